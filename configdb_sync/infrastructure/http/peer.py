"""The description of a remote server."""

from dataclasses import dataclass
from urllib.parse import urlunsplit

from configdb_sync.basics.common.urls import redact_url, split_base_url
from configdb_sync.errors import SettingsError


@dataclass(frozen=True)
class Peer:
    """A description of a remote server for error messages: its name, and hints on how to configure it."""

    name: str
    example_url: str
    """A sample URL for hints."""
    credentials_hint: str
    """A hint that explains how to provide credentials."""
    ca_option: str
    """The option that sets the CA file."""

    def parse_base_url(self, text: str) -> str:
        """Validate the server's URL and strip trailing slashes.

        Raises ``SettingsError`` unless it is HTTP or HTTPS, has a host, and has no credentials, query or fragment.
        """
        if "@" in text:
            raise SettingsError(f"the {self.name} URL must not contain credentials", hint=self.credentials_hint)
        parts = split_base_url(text.strip())
        if parts is None:
            raise SettingsError(
                f"{redact_url(text)!r} is not a valid {self.name} URL", hint=f"use a URL like {self.example_url}"
            )
        return urlunsplit(parts).rstrip("/")
