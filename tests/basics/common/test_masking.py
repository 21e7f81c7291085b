"""Secrets in a cloud's settings are never shown."""

import json

import pytest
from hypothesis import given
from hypothesis import strategies as st

from configdb_sync.basics.common.jsonvalues import iter_scalars
from configdb_sync.basics.common.masking import Masker, is_secret_path
from configdb_sync.basics.common.secret_patterns import is_secret_name
from configdb_sync.basics.hiera.documents import HieraReader
from tests.support.canaries import SECRET_TEXTS, build_secret_settings
from tests.support.fixtures import require_data

MASKER = Masker(b"k" * 32)

SECRET_NAMES = [
    "password", "db_password", "user_password", "passwd", "root_password", "metering_secret", "auth_key", "admin_key",
    "mon_key", "bootstrap_osd_key", "metadata_proxy_shared_secret", "DEFAULT/rabbit_password", "admin_token",
    "erlang_cookie", "wsrep_sst_password", "cert_data", "private_key", "authkeys", "psk", "PASSWORD", "swift_hash_salt",
    "configdb_pass", "ssh_key", "api_key", "apikey", "apiKey", "auth_key_2", "fernet_keys", "secret_key", "fixed_key",
    "radosgw_key", "swift_tempurl_key", "ssl/key_private", "tls-private", "mco_pskey", "db_pwd", "bindpw", "rootPw",
    "passwords", "DEFAULT/host_key", "snmp_community", "private_key_data", "secret_source_password", "admin.key",
    "community", "read_community", "rocommunity", "communities", "community_ro", "Authorization", "wsrep_sst_auth",
]  # fmt: skip
ORDINARY_NAMES = [
    "debug", "fqdn", "uid", "keystone", "keystone_roles", "user", "management_vip", "network_metadata", "passthrough",
    "monkey", "keyboard", "roles", "tenant", "certain",
    "key", "keys", "Key", "key1", "/key", "_key", "key_name", "public_key", "sshPublicKey", "primary_key",
    "default_private_net", "neutron/private", "private", "private_vip", "token_provider", "cert_source",
    "token_expiration", "bypass", "pass_through", "compass", "password_length", "bgp_community", "community_repo",
]  # fmt: skip


def test_secret_names_are_recognized() -> None:
    assert [name for name in SECRET_NAMES if not is_secret_name(name)] == []


def test_ordinary_names_are_not_secret() -> None:
    assert [name for name in ORDINARY_NAMES if is_secret_name(name)] == []


@pytest.mark.slow
@given(st.sampled_from(SECRET_NAMES), st.text(min_size=6), st.lists(st.sampled_from(["a", "b", "0"]), max_size=3))
def test_everything_below_a_secret_name_is_masked(name: str, canary: str, parent_keys: list[str]) -> None:
    canary = f"CANARY{canary}"
    value: object = {name: {"deep": [canary, {"er": canary}]}}
    for key in parent_keys:
        value = {key: value}
    assert "CANARY" not in json.dumps(MASKER.mask((), value))
    assert "CANARY" not in str(MASKER.mask(("x", name), canary))


@pytest.mark.parametrize(
    "text",
    [
        "-----BEGIN RSA PRIVATE KEY-----\nMII",
        "mysql://nova:hunter22@10.0.0.1/nova",
        "amqp://:s3cret9@host",
        "connection password=hunter22 host=x",
        "AQDWBqNXAAAAABAAT0qwqsMZTndkc8abcdefgh==",
    ],
)
def test_texts_that_look_like_secrets_are_masked_under_any_name(text: str) -> None:
    assert str(MASKER.mask(("url",), text)).startswith("<masked ")


def test_placeholder_depends_on_the_value_and_the_masking_key() -> None:
    placeholder = MASKER.mask(("password",), "same")
    assert placeholder == MASKER.mask(("other_password",), "same")
    assert placeholder != MASKER.mask(("password",), "other")
    assert placeholder != Masker(b"j" * 32).mask(("password",), "same")


def test_null_booleans_and_empty_strings_are_not_masked() -> None:
    assert MASKER.mask(("password",), None) is None
    assert MASKER.mask(("token_enabled",), True) is True
    assert MASKER.mask(("password",), "") == ""


def test_repr_hides_the_key() -> None:
    assert "kkk" not in repr(MASKER)


@pytest.mark.parametrize("form", SECRET_TEXTS)
def test_secret_is_found_in_a_text(form: str) -> None:
    assert not is_secret_name(form)
    assert str(MASKER.mask((form,), SECRET_TEXTS[form].format("x7Kq2mPz"))).startswith("<masked ")


@pytest.mark.parametrize(
    "text",
    [
        "http://10.0.0.2:8080/users/ann@example.com",
        "https://[fd00::1]:5000/a@b",
        "ssh://git@git.example.com/repo",
        "rsync://10.20.0.2:/plugins/a-1.0/ by ann@example.com",
        "ALL=(ALL) NOPASSWD: ALL",
        "nova::keystone::authtoken::region",
        '{"use_token": true, "password": ""}',
        "tool --password --verbose",
        "console=tty0 rootdelay=90 nomodeset",
        "Enter the password for the user",
    ],
)
def test_ordinary_texts_are_not_masked(text: str) -> None:
    assert MASKER.mask(("text",), text) == text


def test_common_words_are_not_followed_to_other_keys() -> None:
    """Masking the user would give the password away."""
    document = {"user": "admin", "password": "admin", "ssl_cert": "/etc/ssl/a.pem", "file": "/etc/ssl/a.pem"}
    masked_document = MASKER.with_secrets_in([document]).mask((), document)
    assert {key for key in document if masked_document[key] == document[key]} == {"user", "file"}


def test_masking_twice_changes_nothing() -> None:
    document = build_secret_settings(1)
    masker = MASKER.with_secrets_in([document])
    assert masker.mask((), masker.mask((), document)) == masker.mask((), document)


@pytest.mark.needs("real-data")
def test_real_settings_have_no_false_positive() -> None:
    """In these, a secret either has a secret name or is in a URL. None is masked as a copy or by its neighbors."""
    for directory in sorted((require_data() / "recorded").glob("*/node-*")):
        # Links are recorded as text.
        paths = [path for path in directory.rglob("*.yaml") if b": " in path.read_bytes()]
        documents = [HieraReader().read(path.read_bytes()).values for path in paths]
        masker = MASKER.with_secrets_in(documents)
        for path, leaf in (leaf for document in documents for leaf in iter_scalars(document)):
            assert masker.mask_path(path) == path
            assert is_secret_path(path) or masker.mask(path, leaf) == leaf or "://" in leaf, path


@pytest.mark.parametrize("secret_count", [0, 1000])
def test_secret_is_found_inside_a_text_among_few_or_many_others(secret_count: int) -> None:
    long_secret = "0123456789" * 10
    other_secrets = (f"secret-{number:04}" for number in range(secret_count))
    masker = Masker(b"k" * 32, secret_values=frozenset({"short", "secret", long_secret, *other_secrets}))
    for text in ("short", "secrets", "a secret", "a secret b", f"a{long_secret[:64]}"):
        assert masker.contains_secret_value(text), text
    for text in ("", "shorter", "a secre", "ecret", f"a{long_secret[:63]}"):
        assert not masker.contains_secret_value(text), text


@pytest.mark.parametrize(
    ("url", "is_secret"),
    [
        ("https://chat.example.com/hooks/xk3f9a1qzjy8mrw5tb7ce4hn2o", True),
        ("https://hooks.example.com/services/T01/B02/aBcDeFgHiJkLmNoPqRsTuVwX", True),
        ("https://events.example.com/integration/0f1e2d3c4b5a69788796a5b4c3d2e1f0/enqueue", True),
        ("curl https://example.com/in/aB3dE5fG7hI9jK1lM2nO4pQ6", True),
        ("http://10.0.0.2:8080/v1/AUTH_0f1e2d3c4b5a69788796a5b4c3d2e1f0", False),
        ("http://mirror.example.com/snapshots/9.0-2016-06-23-164100/RPM-GPG-KEY-mos9.0", False),
        ("https://example.com/docs/how-to-configure-webhooks", False),
        ("http://10.0.0.2:5000/v3/auth/tokens", False),
    ],
)
def test_token_in_a_url_is_told_from_an_ordinary_path(url: str, is_secret: bool) -> None:
    assert (Masker(b"key").mask(("address",), url) != url) == is_secret
