"""How a server's TLS certificate is verified."""

import ssl
from dataclasses import dataclass
from pathlib import Path


@dataclass(frozen=True)
class Trust:
    """The certificates that verify a server.

    ``file`` is a PEM file, or None for the system's CA store. If ``ignore_hostname`` is true, the file is the server's
    own certificate, so the host name is not checked.
    """

    file: Path | None = None
    ignore_hostname: bool = False


def is_server_certificate(path: Path) -> bool:
    """Return whether a PEM file contains only a single non-CA certificate. Return False for an unreadable file."""
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    try:
        context.load_verify_locations(path)
    except OSError:
        return False
    counts = context.cert_store_stats()
    return counts["x509"] == 1 and counts["x509_ca"] == 0
