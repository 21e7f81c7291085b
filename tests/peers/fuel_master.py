"""The web server of a Fuel Master: nginx with what Fuel's own settings of it say, before Nailgun and Keystone.

http leads to https, as with ``force_https``. Keystone is asked under the name that it has behind the web server, so it
says that its versions are where nobody may go. As on a master, requests to Keystone lose their query string, and HEAD
is refused.
"""

from __future__ import annotations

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
    listen 127.0.0.1:{plain};
    return 301 https://$host:{secure}$request_uri;
}}
server {{
    listen 127.0.0.1:{secure} ssl;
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
    """Its addresses: ``plain`` leads to ``secure``."""

    http_url: str
    https_url: str


@contextlib.contextmanager
def run_server(
    directory: Path, nailgun_url: str, keystone_url: str, key_pair: tuple[Path, Path]
) -> Iterator[FuelMaster]:
    """Yield the web server before the Nailgun and the Keystone at these addresses, with this certificate and key."""
    (directory / "static").mkdir(parents=True)
    plain, secure = find_free_port(), find_free_port()
    text = _NGINX_CONFIG.format(
        plain=plain,
        secure=secure,
        certificate=key_pair[0],
        key=key_pair[1],
        keystone=urlsplit(keystone_url).netloc,
        nailgun=urlsplit(nailgun_url).netloc,
        directory=directory,
    )
    log = directory / "log"
    with log.open("wb") as output:
        process = subprocess.Popen(configure_nginx(directory, text), stdout=output, stderr=output, cwd=directory)
    try:
        for port in (plain, secure):
            _wait_until_ready(process, port, log)
        yield FuelMaster(f"http://127.0.0.1:{plain}", f"https://127.0.0.1:{secure}")
    finally:
        process.terminate()
        process.wait(timeout=START_TIMEOUT_SECONDS)


def _wait_until_ready(process: subprocess.Popen[bytes], port: int, log: Path) -> None:
    deadline = time.monotonic() + START_TIMEOUT_SECONDS
    while True:
        assert process.poll() is None, log.read_text()
        assert time.monotonic() < deadline, log.read_text()
        with contextlib.suppress(OSError), socket.create_connection(("127.0.0.1", port), 5):
            return
        time.sleep(0.05)
