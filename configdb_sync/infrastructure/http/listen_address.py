"""The address on which a server listens."""

from dataclasses import dataclass

from configdb_sync.basics.common.urls import is_loopback_host
from configdb_sync.errors import SettingsError


@dataclass(frozen=True)
class ListenAddress:
    """A host and port to listen on. With port 0, the system picks a free port."""

    host: str
    port: int

    @property
    def is_loopback(self) -> bool:
        """Whether the address is reachable only from this machine."""
        return is_loopback_host(self.host)

    def format(self, port: int | None = None) -> str:
        """Return ``host:port`` as written in a URL."""
        host = f"[{self.host}]" if ":" in self.host else self.host
        return f"{host}:{self.port if port is None else port}"


def parse_listen_address(text: str, flag: str = "--listen") -> ListenAddress:
    """Parse ``HOST:PORT``, such as ``[::1]:8082``. Raises ``SettingsError``."""
    host, colon, port = text.rpartition(":")
    if host.startswith("[") and host.endswith("]"):
        host = host[1:-1]
    elif ":" in host:
        host = ""
    if not (host and colon and port.isascii() and port.isdigit() and int(port) < 65536):
        raise SettingsError(
            f"{flag} must be HOST:PORT, not {text!r}",
            hint="for example, use 127.0.0.1:8082 or [::1]:8082; port 0 picks a free port",
        )
    return ListenAddress(host, int(port))
