"""Secrets in a cloud's settings are never shown (U3, U20)."""

from __future__ import annotations

import json

import pytest
from hypothesis import given
from hypothesis import strategies as st

from configdb_sync.common.masking import Masker, is_secret_name

MASKER = Masker(b"k" * 32)

SECRET_NAMES = [
    "password", "db_password", "user_password", "passwd", "root_password", "metering_secret", "auth_key", "admin_key",
    "mon_key", "bootstrap_osd_key", "metadata_proxy_shared_secret", "DEFAULT/rabbit_password", "admin_token",
    "erlang_cookie", "wsrep_sst_password", "cert_data", "private_key", "authkeys", "psk", "PASSWORD", "swift_hash_salt",
    "configdb_pass", "ssh_key", "api_key", "apikey", "apiKey", "auth_key_2", "fernet_keys", "secret_key", "fixed_key",
    "radosgw_key", "swift_tempurl_key", "ssl/key_private", "tls-private", "mco_pskey", "db_pwd", "bindpw", "rootPw",
    "passwords", "DEFAULT/host_key", "snmp_community", "private_key_data", "secret_source_password", "admin.key",
]  # fmt: skip
ORDINARY_NAMES = [
    "debug", "fqdn", "uid", "keystone", "keystone_roles", "user", "management_vip", "network_metadata", "passthrough",
    "monkey", "keyboard", "roles", "tenant", "certain",
    "key", "keys", "Key", "key1", "/key", "_key", "key_name", "public_key", "sshPublicKey", "primary_key",
    "default_private_net", "neutron/private", "private", "private_vip", "token_provider", "cert_source",
    "token_expiration", "bypass", "pass_through", "compass", "password_length",
]  # fmt: skip


def test_secret_names_are_recognized() -> None:
    assert [name for name in SECRET_NAMES if not is_secret_name(name)] == []


def test_ordinary_names_are_not_secret() -> None:
    assert [name for name in ORDINARY_NAMES if is_secret_name(name)] == []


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
