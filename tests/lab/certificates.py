"""A private certificate authority for tests, built on the ``openssl`` command."""

import subprocess
from dataclasses import dataclass
from pathlib import Path

from tests.support.tools import require_tool

_NEW_KEY_OPTIONS = ("-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes")


@dataclass(frozen=True)
class Authority:
    """A CA whose files are in ``directory``."""

    directory: Path
    name: str

    @property
    def certificate(self) -> Path:
        """The path of the CA certificate."""
        return self.directory / f"{self.name}.pem"

    def sign(self, name: str, *alt_names: str) -> tuple[Path, Path]:
        """Issue a server certificate for names such as ``DNS:localhost``. Returns the certificate and key paths."""
        certificate, key = self.directory / f"{name}.pem", self.directory / f"{name}.key"
        extensions = ["-addext", f"subjectAltName={','.join(alt_names)}"] if alt_names else []
        _run_openssl(
            *("req", "-x509", *_NEW_KEY_OPTIONS, "-days", "30", "-subj", f"/CN={name}", *extensions),
            *("-addext", "basicConstraints=critical,CA:FALSE"),
            *("-CA", self.certificate, "-CAkey", self.directory / f"{self.name}.key"),
            *("-keyout", key, "-out", certificate),
        )
        return certificate, key

    def sign_expired(self, name: str, *alt_names: str) -> tuple[Path, Path]:
        """Like ``sign``, but the certificate was valid only in January 2020."""
        certificate, key = self.directory / f"{name}.pem", self.directory / f"{name}.key"
        work_dir = self.directory / f"{name}.ca"
        work_dir.mkdir()
        (work_dir / "index").touch()
        (work_dir / "conf").write_text(
            f"[ca]\ndefault_ca = one\n[one]\ndatabase = {work_dir}/index\nserial = {work_dir}/serial\n"
            f"new_certs_dir = {work_dir}\ndefault_md = sha256\npolicy = any\n[any]\ncommonName = supplied\n"
            f"[server]\nbasicConstraints = critical,CA:FALSE\nsubjectAltName = {','.join(alt_names)}\n"
        )
        _run_openssl(
            "req", "-new", *_NEW_KEY_OPTIONS, "-subj", f"/CN={name}", "-keyout", key, "-out", work_dir / "request"
        )
        _run_openssl(
            *("ca", "-batch", "-rand_serial", "-config", work_dir / "conf", "-extensions", "server"),
            *("-startdate", "20200101000000Z", "-enddate", "20200201000000Z", "-in", work_dir / "request"),
            *("-cert", self.certificate, "-keyfile", self.directory / f"{self.name}.key", "-out", certificate),
        )
        return certificate, key


def create_authority(directory: Path, name: str) -> Authority:
    """Create a CA in ``directory``."""
    _run_openssl(
        *("req", "-x509", *_NEW_KEY_OPTIONS, "-days", "30", "-subj", f"/CN={name}"),
        *("-addext", "basicConstraints=critical,CA:TRUE", "-addext", "keyUsage=critical,keyCertSign,cRLSign"),
        *("-keyout", directory / f"{name}.key", "-out", directory / f"{name}.pem"),
    )
    return Authority(directory, name)


def create_master_certificate(directory: Path) -> tuple[Path, Path]:
    """Create a self-signed certificate like a Fuel master's. Returns the certificate and key paths."""
    certificate, key = directory / "nginx.crt", directory / "nginx.key"
    _run_openssl(
        *("req", "-x509", "-newkey", "rsa:2048", "-nodes", "-days", "2", "-subj", "/CN=fuel.master.local"),
        # As on a master, it is not a CA and lists the IP address as a DNS name.
        *("-config", "/dev/null", "-addext", "subjectAltName=DNS:127.0.0.1"),
        *("-keyout", key, "-out", certificate),
    )
    return certificate, key


def _run_openssl(*arguments: str | Path) -> None:
    require_tool("openssl")
    process = subprocess.run(["openssl", *map(str, arguments)], capture_output=True, text=True, check=False, timeout=60)
    if process.returncode:
        raise RuntimeError(f"openssl {arguments[0]}: {process.stderr[-1000:]}")
