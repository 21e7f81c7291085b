"""Runs ``serve configdb`` or ``serve tenants`` in a subprocess."""

from __future__ import annotations

import contextlib
import os
import re
import subprocess
import sys
from collections.abc import Iterator
from typing import Any

import requests

URL = re.compile(r"ConfigDB listens on (\S+)\n")


@contextlib.contextmanager
def run_configdb_server(
    *arguments: str, environ: dict[str, str] | None = None
) -> Iterator[tuple[str, subprocess.Popen[str]]]:
    """Start the server on a free loopback port, with warnings as errors. Yield its URL and process."""
    # keystonemiddleware depends on webob, which imports the deprecated cgi module.
    warning_options = ["-W", "error", "-W", "ignore:'cgi' is deprecated:DeprecationWarning"]
    command = [sys.executable, *warning_options, "-m", "configdb_sync", "serve", "configdb"]
    command += ["--listen", "127.0.0.1:0", *arguments]
    process = subprocess.Popen(
        command, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True, env=environ or dict(os.environ)
    )
    try:
        assert process.stdout is not None
        match = URL.fullmatch(process.stdout.readline())
        assert match, process.communicate(timeout=20)
        yield match[1], process
    finally:
        process.terminate()
        process.communicate(timeout=20)


@contextlib.contextmanager
def run_tenant_endpoint(endpoint: str, environ: dict[str, str]) -> Iterator[str]:
    """Start the tenant service on free loopback ports, and yield the URL of its "admin" or "public" endpoint."""
    command = [sys.executable, "-m", "configdb_sync", "serve", "tenants", "--admin=127.0.0.1:0", "--public=127.0.0.1:0"]
    process = subprocess.Popen(command, stdout=subprocess.PIPE, text=True, env=environ)
    try:
        assert process.stdout is not None
        announcement = next(line for line in process.stdout if re.search(f" {endpoint} .* listens on ", line))
        yield announcement.split()[-1]
    finally:
        process.terminate()
        process.communicate(timeout=20)


def create_sample_environment(url: str, headers: dict[str, str] | None = None) -> None:
    """Create component ``fuel`` and environment 5 on the ConfigDB server at ``url``."""

    def post(path: str, body: Any) -> None:
        response = requests.post(url + path, json=body, headers=headers, timeout=20)
        assert response.status_code == 201, response.text

    post("/components", {"name": "fuel", "resource_definitions": [{"name": "globals"}]})
    post("/environments", {"id": 5, "components": ["fuel"], "hierarchy_levels": ["cluster", "nodes"]})
