"""Run nginx or HAProxy with the configuration from the documentation, on other ports and paths."""

import contextlib
import os
import re
import socket
import ssl
import subprocess
import time
from collections.abc import Iterable, Iterator, Mapping
from dataclasses import dataclass
from pathlib import Path

from peers import ensure_tool

from tests.lab.certificates import create_authority
from tests.support.ports import find_free_port

DOCUMENT = Path(__file__).resolve().parents[2] / "docs/how-to/services.md"
START_TIMEOUT_SECONDS = 30.0
KINDS = ("nginx", "haproxy")


@dataclass(frozen=True)
class Proxy:
    """A running proxy: TLS ports of the admin and the public endpoint."""

    admin_port: int
    public_port: int


def get_skip_reason(kind: str) -> str | None:
    """Return why this proxy cannot run here, or None."""
    for program in (kind, "openssl"):
        if ensure_tool(program) is None:
            return f"{program} is not installed here"
    return None


def read_documented_config(kind: str) -> str:
    """Return the proxy's configuration as the documentation shows it."""
    match = re.search(rf"```{kind}\n(.*?)```", DOCUMENT.read_text(encoding="utf-8"), re.DOTALL)
    assert match, f"the document has no settings for {kind}"
    return match[1]


@contextlib.contextmanager
def run_proxy(
    kind: str, directory: Path, admin_port: int, public_port: int, replacements: Mapping[str, str] | None = None
) -> Iterator[Proxy]:
    """Yield a proxy in front of two loopback ports. ``replacements`` are applied to the documented configuration."""
    directory.mkdir(parents=True, exist_ok=True)
    ports = {"8083": admin_port, "8084": public_port, "9443": find_free_port(), "9444": find_free_port()}
    config_text = read_documented_config(kind)
    for old, new in (replacements or {}).items():
        assert old in config_text, old
        config_text = config_text.replace(old, new)
    for old, port in ports.items():
        assert len(re.findall(rf"\b{old}\b", config_text)) == 1, f"{old} in {kind}'s settings"
        config_text = re.sub(rf"\b{old}\b", str(port), config_text)
    certificate, key = create_authority(directory, "ca").sign("proxy", "IP:127.0.0.1")
    bundle = directory / "both.pem"
    bundle.write_text(certificate.read_text() + key.read_text())
    for old, path in (("/etc/ssl/tenants.key", key), ("/etc/ssl/tenants.pem", bundle)):
        config_text = config_text.replace(old, str(path))
    command = configure_nginx(directory, config_text) if kind == "nginx" else _configure_haproxy(directory, config_text)
    with _run_process(command, directory, (ports["9443"], ports["9444"])):
        yield Proxy(ports["9443"], ports["9444"])


def run_haproxy(directory: Path, config_text: str, ports: Iterable[int]) -> contextlib.AbstractContextManager[None]:
    """Run HAProxy with a complete configuration, and wait until ``/healthz`` passes on each TLS port."""
    return _run_process(_configure_haproxy(directory, config_text), directory, ports)


@contextlib.contextmanager
def _run_process(command: list[str], directory: Path, ports: Iterable[int]) -> Iterator[None]:
    log_path = directory / "log"
    with log_path.open("wb") as output:
        process = subprocess.Popen(command, stdout=output, stderr=output, cwd=directory)
    try:
        _wait_until_ready(process, ports, log_path)
        yield
    finally:
        process.terminate()
        process.wait(timeout=START_TIMEOUT_SECONDS)


def configure_nginx(directory: Path, config_text: str) -> list[str]:
    """Write an nginx configuration with ``config_text`` in place of ``conf.d``, and return the command to run it."""
    temp_path_directives = "".join(
        f"{name}_temp_path {directory}/{name};\n" for name in ("client_body", "proxy", "fastcgi", "uwsgi", "scgi")
    )
    config_path = directory / "nginx.conf"
    user_directive = "user root;\n" if os.geteuid() == 0 else ""  # the default user could not write to this directory
    # Like Debian's nginx.conf, but in the foreground. Fuel's sets the timeouts, and nginx rejects a repeated directive.
    timeouts = "client_header_timeout 3s;\nclient_body_timeout 3s;\nkeepalive_timeout 65;\n"
    config_path.write_text(
        f"{user_directive}daemon off;\nworker_processes 1;\npid {directory}/pid;\nerror_log stderr;\nevents {{}}\n"
        f"http {{\naccess_log off;\nsendfile on;\ntcp_nopush on;\ngzip on;\n{timeouts}{temp_path_directives}"
        f"{config_text}}}\n"
    )
    return ["nginx", "-p", str(directory), "-c", str(config_path), "-e", "stderr"]


def _configure_haproxy(directory: Path, config_text: str) -> list[str]:
    """Write the configuration file, and return the command that runs HAProxy with it."""
    config_path = directory / "haproxy.cfg"
    config_path.write_text(config_text)
    return ["haproxy", "-db", "-f", str(config_path)]


def _wait_until_ready(process: subprocess.Popen[bytes], ports: Iterable[int], log_path: Path) -> None:
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
    deadline = time.monotonic() + START_TIMEOUT_SECONDS
    for port in ports:
        while True:
            assert process.poll() is None, log_path.read_text()
            assert time.monotonic() < deadline, log_path.read_text()
            with (
                contextlib.suppress(OSError),
                socket.create_connection(("127.0.0.1", port), timeout=5) as plain_socket,
                context.wrap_socket(plain_socket) as connection,
            ):
                connection.sendall(b"GET /healthz HTTP/1.1\r\nHost: x\r\nConnection: close\r\n\r\n")
                if connection.recv(4096).startswith(b"HTTP/1.1 200 "):
                    break
            time.sleep(0.05)
