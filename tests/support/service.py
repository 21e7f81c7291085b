"""Runs ``serve configdb`` or ``serve tenants`` in a subprocess."""

import contextlib
import os
import re
from collections.abc import Iterator
from typing import Any

import requests

from tests.support.processes import WARNINGS_AS_ERRORS, Process, run_in_background

URL = re.compile(r"ConfigDB listens on (\S+)\n")


@contextlib.contextmanager
def run_configdb_server(
    *arguments: str, environ: dict[str, str] | None = None, setup: str = "", new_interpreter: bool = False
) -> Iterator[tuple[str, Process]]:
    """Start the server on a free loopback port, with warnings as errors. Yield its URL and process."""
    command = ("serve", "configdb", "--listen", "127.0.0.1:0", *arguments)
    with run_in_background(
        command, environ or os.environ, setup=WARNINGS_AS_ERRORS + setup, new_interpreter=new_interpreter
    ) as process:
        assert process.stdout is not None
        match = URL.fullmatch(process.stdout.readline())
        assert match, process.communicate(timeout=20)
        yield match[1], process


@contextlib.contextmanager
def run_tenant_endpoint(endpoint: str, environ: dict[str, str]) -> Iterator[str]:
    """Start the tenant service on free loopback ports, and yield the URL of its "admin" or "public" endpoint."""
    with run_in_background(("serve", "tenants", "--admin=127.0.0.1:0", "--public=127.0.0.1:0"), environ) as process:
        assert process.stdout is not None
        announcement = next(line for line in process.stdout if re.search(f" {endpoint} .* listens on ", line))
        yield announcement.split()[-1]


def create_sample_environment(url: str, headers: dict[str, str] | None = None) -> None:
    """Create component ``fuel`` and environment 5 on the ConfigDB server at ``url``."""

    def post(path: str, body: Any) -> None:
        response = requests.post(url + path, json=body, headers=headers, timeout=20)
        assert response.status_code == 201, response.text

    post("/components", {"name": "fuel", "resource_definitions": [{"name": "globals"}]})
    post("/environments", {"id": 5, "components": ["fuel"], "hierarchy_levels": ["cluster", "nodes"]})
