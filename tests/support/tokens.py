"""Token sources for tests."""

from pathlib import Path

from configdb_sync.infrastructure.http.tokens import RenewableToken


class FixedToken(RenewableToken):
    """A token that cannot be renewed."""

    def __init__(self, token: str) -> None:
        super().__init__(lambda: token)


def write_token_file(directory: Path, token: str) -> Path:
    """Write ``token`` to a file that only its owner can read."""
    path = directory / "token"
    path.touch(mode=0o600)
    path.write_text(token, encoding="ascii")
    return path
