"""A Fuel Master's web server: nginx, configured as Fuel does, in front of Nailgun and Keystone.

HTTP redirects to HTTPS, as with ``force_https``. Keystone receives its internal host name, so its version documents
advertise URLs that clients must not use. As on a real master, requests to Keystone lose their query string and HEAD
requests are rejected.
"""

import contextlib
import socket
import subprocess
import time
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path
from urllib.parse import urlsplit

from tests.peers.proxies import START_TIMEOUT_SECONDS, configure_nginx
from tests.support.ports import find_free_port

_NGINX_CONFIG = """
server {{
    listen 127.0.0.1:{http_port};
    return 301 https://$host:{https_port}$request_uri;
}}
server {{
    listen 127.0.0.1:{https_port} ssl;
    ssl_certificate {certificate};
    ssl_certificate_key {key};
    client_max_body_size 10M;
    location ~ ^/keystone/(.*) {{
        set $below $1;
        if ($request_method !~ ^(GET|POST|PUT|PATCH|DELETE)$) {{
            return 444;
        }}
        proxy_pass http://{keystone}/$below;
        proxy_set_header Host 10.20.0.2:5000;
        proxy_buffering off;
    }}
    location / {{
        root {directory}/static;
    }}
    location /api {{
        if ($request_method !~ ^(GET|POST|PUT|PATCH|DELETE)$) {{
            return 444;
        }}
        proxy_pass http://{nailgun};
    }}
}}
"""


@dataclass(frozen=True)
class FuelMaster:
    """The web server's URLs. ``http_url`` redirects to ``https_url``."""

    http_url: str
    https_url: str


@contextlib.contextmanager
def run_server(
    directory: Path, nailgun_url: str, keystone_url: str, key_pair: tuple[Path, Path]
) -> Iterator[FuelMaster]:
    """Run nginx in front of Nailgun and Keystone. ``key_pair`` is its certificate and private key."""
    (directory / "static").mkdir(parents=True)
    http_port, https_port = find_free_port(), find_free_port()
    certificate, key = key_pair
    config = _NGINX_CONFIG.format(
        http_port=http_port,
        https_port=https_port,
        certificate=certificate,
        key=key,
        keystone=urlsplit(keystone_url).netloc,
        nailgun=urlsplit(nailgun_url).netloc,
        directory=directory,
    )
    log_path = directory / "log"
    with log_path.open("wb") as output:
        process = subprocess.Popen(configure_nginx(directory, config), stdout=output, stderr=output, cwd=directory)
    try:
        for port in (http_port, https_port):
            _wait_until_ready(process, port, log_path)
        yield FuelMaster(f"http://127.0.0.1:{http_port}", f"https://127.0.0.1:{https_port}")
    finally:
        process.terminate()
        process.wait(timeout=START_TIMEOUT_SECONDS)


def _wait_until_ready(process: subprocess.Popen[bytes], port: int, log_path: Path) -> None:
    deadline = time.monotonic() + START_TIMEOUT_SECONDS
    while True:
        assert process.poll() is None, log_path.read_text()
        assert time.monotonic() < deadline, log_path.read_text()
        with contextlib.suppress(OSError), socket.create_connection(("127.0.0.1", port), timeout=5):
            return
        time.sleep(0.05)
