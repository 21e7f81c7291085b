"""A token source for tests."""

from configdb_sync.infrastructure.http.tokens import RenewableToken


class FixedToken(RenewableToken):
    """A token that cannot be renewed."""

    def __init__(self, token: str) -> None:
        super().__init__(lambda: token)
