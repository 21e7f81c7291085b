"""Every endpoint and header of the server is documented."""

import re
from pathlib import Path

from configdb_sync.basics.common.names import RENDERED_HEADER
from configdb_sync.configdb.server import messages, routes
from configdb_sync.infrastructure.web.access import AUTHOR_HEADER

DOCS = Path(__file__).resolve().parents[3] / "docs/reference"


def test_every_endpoint_is_documented() -> None:
    text = (DOCS / "configdb-api.md").read_text("utf-8")
    for route in routes.ROUTES:
        pattern = route.pattern
        if "<document" in pattern or pattern.endswith(("/etags", "/healthz", routes.METRICS_PATH)):
            continue
        url = re.sub(r"<any\([a-z,]+\):operation>", "{operation}", pattern)
        url = url.replace("<id_or_name:level>", "{id or name}")
        url = re.sub(r"<id:\w+>", "{id}", url)
        for method in route.methods:
            assert re.search(rf"^\| `[^|]*\b{method}\b[^|]*{re.escape(url)}`", text, re.MULTILINE), (method, url)
    for suffix in ("etags", "/values/history", "/revert`", "/overrides/keys/{operation}"):
        assert suffix in text


def test_every_header_is_documented() -> None:
    text = (DOCS / "configdb-api.md").read_text("utf-8")
    for name in (
        AUTHOR_HEADER,
        messages.RUN_HEADER,
        messages.COMMENT_HEADER,
        RENDERED_HEADER,
        "X-Configdb-Version",
        "Server-Product",
    ):
        assert name in text
