"""A service's option is masked by its own name, and every option that OpenStack calls secret is masked."""

import pytest

from configdb_sync.basics.common.masking import Masker, contains_mask, is_secret_path

MASKER = Masker(b"k" * 32)

DECLARED_SECRETS = """
    access_key access_token admin_password admin_tenant_name admin_token admin_user attestation_auth_blob
    auth_encryption_key backend_argument backup_gcs_proxy_url backup_swift_key backup_tsm_password chap_password
    cinder_store_password cisco_fc_fabric_password client_secret code connection connection_password coprhd_password
    coprhd_scaleio_rest_server_password eqlx_chap_password fc_fabric_password fixed_key gpfs_user_password
    ha_vrrp_auth_password host_password hp3par_password hpe3par_password hpelefthand_password ldap_dns_password
    memcache_secret_key messaging_urls metadata_encryption_key metadata_proxy_shared_secret metro_san_password
    nas_password nec_ismcli_password netapp_password netapp_sa_password nexenta_password nexenta_rest_password
    passcode password pure_api_token rabbit_password readonly_user_password readonly_user_priv_password
    remote_image_user_password replication_device san_password secondary_san_password secret_key slave_connection
    ssl_key_password stack_domain_admin_password swift_store_config_file swift_store_key swift_store_user
    swift_temp_url_key synology_one_time_pass synology_password telemetry_secret tintri_server_password token
    transport_url vmware_host_password vmware_server_password zadara_password zfssa_initiator_password
    zfssa_target_password
""".split()  # noqa: SIM905
"""The options with ``secret=True`` in the services of Ocata to Rocky and their libraries, and those with
``secret => true`` in the Puppet modules of Fuel 9 and 11."""


def is_masked(title: str) -> bool:
    """Return whether an option's value is masked. That must not depend on the depth of the printed key."""
    key = ("configuration", "nova_config", title, "value")
    results = {
        is_secret_path(key),
        contains_mask(MASKER.mask(key, "plain")),
        contains_mask(MASKER.mask((), {"configuration": {"nova_config": {title: {"value": "plain"}}}})),
    }
    (result,) = results
    return result


def test_declared_secrets_are_masked() -> None:
    assert [name for name in DECLARED_SECRETS if not is_masked(f"DEFAULT/{name}")] == []


@pytest.mark.parametrize(
    "title",
    [
        "mysqld/wsrep_sst_auth",
        "keystone_authtoken/password",
        "database/connection",
        "swift-hash/swift_hash_path_suffix",
    ],
)
def test_secret_option_is_masked_in_any_section(title: str) -> None:
    assert is_masked(title)


@pytest.mark.parametrize(
    "title",
    [
        *(f"keystone_authtoken/{name}" for name in ("auth_uri", "admin_user", "memcached_servers", "token_cache_time")),
        *("filter:authtoken/auth_host", "token/caching", "fernet_tokens/max_active_keys", "ssl/cert_file"),
    ],
)
def test_ordinary_option_is_shown_in_any_section(title: str) -> None:
    assert not is_masked(title)


def test_slash_in_another_key_does_not_hide_a_secret_name() -> None:
    assert is_secret_path(("my_plugin", "files", "secrets/database"))
