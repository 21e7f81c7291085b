"""The key file, and encryption with its keys."""

import stat
from pathlib import Path

import pytest
from hypothesis import given
from hypothesis import strategies as st

from configdb_sync.errors import SettingsError
from configdb_sync.infrastructure.store import keyring
from configdb_sync.infrastructure.store.keyring import MAGIC, EncryptionKeyError, Keyring, get_key_id, is_encrypted

DESCRIPTION = "the database"


@pytest.fixture
def key_file(tmp_path: Path) -> Path:
    keyring.create_key_file(tmp_path / "keys")
    return tmp_path / "keys"


@pytest.fixture(scope="session")
def shared_keyring(tmp_path_factory: pytest.TempPathFactory) -> Keyring:
    key_file = tmp_path_factory.mktemp("keys") / "keys"
    keyring.create_key_file(key_file)
    return Keyring(key_file)


@given(st.binary(max_size=300))
def test_encrypt_and_decrypt_round_trip(shared_keyring: Keyring, content: bytes) -> None:
    ciphertext = shared_keyring.encrypt(content)
    assert is_encrypted(ciphertext)
    assert get_key_id(ciphertext) == shared_keyring.primary.id
    assert shared_keyring.decrypt(ciphertext, DESCRIPTION) == content
    assert len(content) < 8 or content not in ciphertext
    assert shared_keyring.encrypt(content) != ciphertext


@pytest.mark.slow
@given(st.binary(min_size=1, max_size=80), st.data())
def test_modified_ciphertext_is_rejected(shared_keyring: Keyring, content: bytes, data: st.DataObject) -> None:
    ciphertext = bytearray(shared_keyring.encrypt(content))
    position = data.draw(st.integers(len(MAGIC), len(ciphertext) - 1))
    ciphertext[position] ^= data.draw(st.integers(1, 255))
    with pytest.raises(EncryptionKeyError, match="key"):
        shared_keyring.decrypt(bytes(ciphertext), DESCRIPTION)


@given(st.integers(0, 200))
def test_truncated_ciphertext_is_rejected(shared_keyring: Keyring, length: int) -> None:
    ciphertext = shared_keyring.encrypt(b"x" * 60)
    header_length = len(shared_keyring.primary.prefix)
    with pytest.raises(EncryptionKeyError, match="key"):
        shared_keyring.decrypt(ciphertext[: min(header_length + length, len(ciphertext) - 1)], DESCRIPTION)


def test_new_key_file_is_private_and_existing_file_is_not_overwritten(key_file: Path) -> None:
    assert stat.S_IMODE(key_file.stat().st_mode) == 0o600
    before = key_file.read_bytes()
    with pytest.raises(SettingsError, match="exists"):
        keyring.create_key_file(key_file)
    assert key_file.read_bytes() == before


def test_missing_directory_hint_does_not_suggest_add_key(tmp_path: Path) -> None:
    with pytest.raises(SettingsError, match="existing directory") as exc_info:
        keyring.create_key_file(tmp_path / "none" / "keys")
    assert "encryption add-key" not in str(exc_info.value)


def test_key_file_must_be_private(key_file: Path) -> None:
    key_file.chmod(0o640)
    with pytest.raises(SettingsError, match="chmod 0600"):
        Keyring(key_file)


@pytest.mark.parametrize(
    ("content", "pattern"), [("", "no key"), ("# none\n", "no key"), ("SECRET-LINE\n", "line 1.*your copy")]
)
def test_invalid_key_file_is_rejected_and_not_shown(key_file: Path, content: str, pattern: str) -> None:
    key_file.write_text(content)
    with pytest.raises(SettingsError, match=pattern) as exc_info:
        Keyring(key_file)
    assert "SECRET" not in str(exc_info.value)


def test_missing_key_file_suggests_create_key(tmp_path: Path) -> None:
    with pytest.raises(SettingsError, match="encryption create-key"):
        Keyring(tmp_path / "lost")


def test_open_keyring_encrypts_with_a_newly_added_key(key_file: Path) -> None:
    live_keyring = Keyring(key_file)
    old_ciphertext = live_keyring.encrypt(b"old")
    new_key = keyring.add_key(key_file)
    assert stat.S_IMODE(key_file.stat().st_mode) == 0o600
    assert get_key_id(live_keyring.encrypt(b"new")) == new_key.id
    assert live_keyring.decrypt(old_ciphertext, DESCRIPTION) == b"old"


def test_error_names_a_dropped_key(key_file: Path) -> None:
    old_key = Keyring(key_file).primary
    ciphertext = Keyring(key_file).encrypt(b"old")
    keyring.add_key(key_file)
    keyring.drop_key(key_file, old_key.id, check_unused=lambda: None)
    with pytest.raises(
        EncryptionKeyError, match=f"the database is encrypted with key {old_key.id}, which is not in {key_file}"
    ) as exc_info:
        Keyring(key_file).decrypt(ciphertext, DESCRIPTION)
    assert f"{key_file}.dropped-{old_key.id}" in exc_info.value.hint


def test_primary_key_and_used_key_cannot_be_dropped(key_file: Path) -> None:
    first_key = Keyring(key_file).primary
    with pytest.raises(SettingsError, match="primary key"):
        keyring.drop_key(key_file, first_key.id, check_unused=lambda: None)
    keyring.add_key(key_file)
    before = key_file.read_bytes()

    def report_in_use() -> None:
        raise EncryptionKeyError("in use", hint="wait")

    with pytest.raises(EncryptionKeyError, match="in use"):
        keyring.drop_key(key_file, first_key.id, report_in_use)
    with pytest.raises(SettingsError, match="no key 'unknown'"):
        keyring.drop_key(key_file, "unknown", check_unused=lambda: None)
    assert key_file.read_bytes() == before
    assert [entry.name for entry in key_file.parent.iterdir()] == ["keys"]


def test_keys_stay_loaded_while_the_file_is_missing(key_file: Path) -> None:
    live_keyring = Keyring(key_file)
    ciphertext = live_keyring.encrypt(b"x")
    key_file.unlink()
    assert live_keyring.decrypt(ciphertext, DESCRIPTION) == b"x"
    assert live_keyring.decrypt(live_keyring.encrypt(b"y"), DESCRIPTION) == b"y"


def test_address_depends_on_the_digest_and_the_key(key_file: Path) -> None:
    live_keyring = Keyring(key_file)
    digest = "0" * 64
    address = live_keyring.derive_address(digest)
    assert address == live_keyring.derive_address(digest)
    assert len(address) == len(digest)
    assert address.startswith("k")
    assert address != live_keyring.derive_address("1" * 64)
    keyring.add_key(key_file)
    assert live_keyring.derive_address(digest) != address


def test_repr_hides_the_key(key_file: Path) -> None:
    assert Keyring(key_file).primary.text.decode() not in repr(Keyring(key_file).primary)


def test_symlink_to_the_key_file_is_preserved(tmp_path: Path) -> None:
    file, link = tmp_path / "target/keys", tmp_path / "keys"
    file.parent.mkdir()
    old_key = keyring.create_key_file(file)
    link.symlink_to(file)
    new_key = keyring.add_key(link)
    assert link.is_symlink()
    assert [key.id for key in keyring.read_key_file(file)] == [new_key.id, old_key.id]
    keyring.drop_key(link, old_key.id, check_unused=lambda: None)
    assert link.is_symlink()
    assert [key.id for key in keyring.read_key_file(file)] == [new_key.id]
