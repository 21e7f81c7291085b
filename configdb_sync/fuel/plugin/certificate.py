"""Create the TLS certificate for the APIs on a Fuel master.

The Fuel UI's certificate cannot be reused. It lists the master's IP addresses as DNS names, so clients such as ``curl``
reject it.
"""

import ipaddress
from collections.abc import Sequence
from contextlib import suppress
from datetime import datetime, timedelta
from pathlib import Path

from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import rsa

from configdb_sync.basics.common.paths import exists
from configdb_sync.basics.common.private_files import write_file_atomically
from configdb_sync.errors import SettingsError

_LIFETIME = timedelta(days=3650)
_MAX_CLOCK_SKEW = timedelta(days=1)


def ensure_certificate(directory: Path, hosts: Sequence[str], now: datetime) -> tuple[Path, Path]:
    """Create a self-signed certificate for ``hosts`` if necessary, and return the certificate and key paths.

    Each host is a name or an IP address. Existing files are reused, because clients keep a copy of the certificate.
    Raises ``SettingsError`` if the files cannot be written.
    """
    name = f"api-{'+'.join(hosts)}"
    certificate_path, key_path = directory / f"{name}.crt", directory / f"{name}.key"
    if exists(certificate_path) and exists(key_path):
        return certificate_path, key_path
    key = rsa.generate_private_key(public_exponent=65537, key_size=2048)
    certificate_pem = _build_certificate(key, hosts, now).public_bytes(serialization.Encoding.PEM)
    key_pem = key.private_bytes(
        serialization.Encoding.PEM, serialization.PrivateFormat.PKCS8, serialization.NoEncryption()
    )
    with SettingsError.wrap(OSError, f"cannot write {certificate_path}", hint="install the plugin, and run as root"):
        # Remove the old certificate first, so that an interruption cannot leave it paired with the new key.
        certificate_path.unlink(missing_ok=True)
        write_file_atomically(key_path, key_pem.decode("ascii"))
        write_file_atomically(certificate_path, certificate_pem.decode("ascii"), mode=0o644)
    return certificate_path, key_path


def _build_certificate(key: rsa.RSAPrivateKey, hosts: Sequence[str], now: datetime) -> x509.Certificate:
    """Build a self-signed certificate as ``openssl req -x509`` does, so that old clients accept it as a CA."""
    # Python 2.7 compares an IP address with the DNS names, so an address is listed in both forms.
    names: list[x509.GeneralName] = list(map(x509.DNSName, hosts))
    for host in hosts:
        with suppress(ValueError):
            names.append(x509.IPAddress(ipaddress.ip_address(host)))
    subject = x509.Name([x509.NameAttribute(x509.NameOID.COMMON_NAME, "ConfigDB")])
    return (
        x509.CertificateBuilder()
        .subject_name(subject)
        .issuer_name(subject)
        .public_key(key.public_key())
        .serial_number(x509.random_serial_number())
        .not_valid_before(now - _MAX_CLOCK_SKEW)
        .not_valid_after(now + _LIFETIME)
        .add_extension(x509.SubjectAlternativeName(names), critical=False)
        .add_extension(x509.BasicConstraints(ca=True, path_length=None), critical=True)
        .add_extension(x509.SubjectKeyIdentifier.from_public_key(key.public_key()), critical=False)
        .add_extension(x509.AuthorityKeyIdentifier.from_issuer_public_key(key.public_key()), critical=False)
        .sign(key, hashes.SHA256())
    )
