"""A certificate authority of one's own and what it has signed, made with OpenSSL's command."""

from __future__ import annotations

import subprocess
from dataclasses import dataclass
from pathlib import Path

_NEW_KEY_OPTIONS = ("-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes")


@dataclass(frozen=True)
class Authority:
    """A private CA: files below ``directory``."""

    directory: Path
    name: str

    @property
    def certificate(self) -> Path:
        """The CA's own certificate."""
        return self.directory / f"{self.name}.pem"

    def sign(self, name: str, *alternatives: str) -> tuple[Path, Path]:
        """Return certificate and key for a server with these names (``DNS:localhost``, ``IP:127.0.0.1``)."""
        certificate, key = self.directory / f"{name}.pem", self.directory / f"{name}.key"
        extensions = ["-addext", f"subjectAltName={','.join(alternatives)}"] if alternatives else []
        _run_openssl(
            *("req", "-x509", *_NEW_KEY_OPTIONS, "-days", "30", "-subj", f"/CN={name}", *extensions),
            *("-addext", "basicConstraints=critical,CA:FALSE"),
            *("-CA", self.certificate, "-CAkey", self.directory / f"{self.name}.key"),
            *("-keyout", key, "-out", certificate),
        )
        return certificate, key

    def sign_expired(self, name: str, *alternatives: str) -> tuple[Path, Path]:
        """Return the same, with a certificate that was good in January 2020."""
        certificate, key = self.directory / f"{name}.pem", self.directory / f"{name}.key"
        work = self.directory / f"{name}.ca"
        work.mkdir()
        (work / "index").touch()
        (work / "conf").write_text(
            f"[ca]\ndefault_ca = one\n[one]\ndatabase = {work}/index\nserial = {work}/serial\n"
            f"new_certs_dir = {work}\ndefault_md = sha256\npolicy = any\n[any]\ncommonName = supplied\n"
            f"[server]\nbasicConstraints = critical,CA:FALSE\nsubjectAltName = {','.join(alternatives)}\n"
        )
        _run_openssl("req", "-new", *_NEW_KEY_OPTIONS, "-subj", f"/CN={name}", "-keyout", key, "-out", work / "request")
        _run_openssl(
            *("ca", "-batch", "-rand_serial", "-config", work / "conf", "-extensions", "server"),
            *("-startdate", "20200101000000Z", "-enddate", "20200201000000Z", "-in", work / "request"),
            *("-cert", self.certificate, "-keyfile", self.directory / f"{self.name}.key", "-out", certificate),
        )
        return certificate, key


def create_authority(directory: Path, name: str) -> Authority:
    """Make a CA in ``directory``."""
    _run_openssl(
        *("req", "-x509", *_NEW_KEY_OPTIONS, "-days", "30", "-subj", f"/CN={name}"),
        *("-addext", "basicConstraints=critical,CA:TRUE", "-addext", "keyUsage=critical,keyCertSign,cRLSign"),
        *("-keyout", directory / f"{name}.key", "-out", directory / f"{name}.pem"),
    )
    return Authority(directory, name)


def _run_openssl(*words: str | Path) -> None:
    done = subprocess.run(["openssl", *map(str, words)], capture_output=True, text=True, check=False, timeout=60)
    if done.returncode:
        raise RuntimeError(f"openssl {words[0]}: {done.stderr[-1000:]}")
