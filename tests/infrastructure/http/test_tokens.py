"""Tokens and their renewal."""

from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest

from configdb_sync.api.admin.serve import read_token
from configdb_sync.errors import SettingsError
from configdb_sync.infrastructure.http import tokens


@pytest.fixture
def token_file(tmp_path: Path) -> Path:
    """An empty private token file."""
    path = tmp_path / "token"
    path.touch(mode=0o600)
    return path


def test_token_file_is_reread_after_a_rejection(token_file: Path) -> None:
    token_file.write_text("one\n")
    token_source = tokens.from_file(token_file)
    assert token_source.get_token() == "one"
    token_file.write_text("two")
    assert token_source.get_token() == "one"
    assert token_source.renew("one") == "two"
    assert token_source.renew("one") == "two"
    assert token_source.renew("two") is None


def test_concurrent_renewals_fetch_one_token() -> None:
    fetches: list[int] = []

    def fetch() -> str:
        fetches.append(1)
        return f"token-{len(fetches)}"

    token_source = tokens.RenewableToken(fetch)
    assert token_source.get_token() == "token-1"
    with ThreadPoolExecutor(8) as pool:
        assert list(pool.map(token_source.renew, ["token-1"] * 8)) == ["token-2"] * 8
    assert len(fetches) == 2


@pytest.mark.parametrize(
    "content",
    [b"", b"\n", b"CANARY two", b"CANARY\x00", "CANARYé".encode(), pytest.param(b"CANARY" * 4000, id="too-long")],
)
def test_invalid_token_is_rejected_and_not_shown(token_file: Path, content: bytes) -> None:
    token_file.write_bytes(content)
    with pytest.raises(SettingsError, match="not a valid token") as exc_info:
        tokens.from_file(token_file).get_token()
    assert "CANARY" not in str(exc_info.value)


@pytest.mark.parametrize("mode", [0o640, 0o604, 0o622, 0o666])
def test_client_and_server_reject_a_token_file_that_is_not_private(token_file: Path, mode: int) -> None:
    """The token gives access to every password of the cloud."""
    token_file.write_text("CANARY-0123456789")
    token_file.chmod(mode)
    for read in (tokens.from_file(token_file).get_token, lambda: read_token(token_file)):
        with pytest.raises(SettingsError, match=f"mode {mode:04o}.*chmod 0600 {token_file}") as exc_info:
            read()
        assert "CANARY" not in str(exc_info.value)
    token_file.chmod(0o400)
    assert tokens.from_file(token_file).get_token() == read_token(token_file) == "CANARY-0123456789"


def test_missing_token_file_is_an_error(tmp_path: Path) -> None:
    with pytest.raises(SettingsError, match="No such file"):
        tokens.from_file(tmp_path / "none").get_token()
