"""Fuzz both endpoints with schemathesis, using the OpenAPI documents that they serve."""

import contextlib
import os
import subprocess
from pathlib import Path

import pytest

from configdb_sync.tenants.errors import TenantNotDeletedError
from tests.peers import schemathesis
from tests.support.command_line import CommandLine
from tests.support.fixtures import ROOT
from tests.tenants.support import CHANGE_INFO, Api, run_service

TIMEOUT_SECONDS = 900
# Some rules cannot be expressed in a schema: dest must be another tenant, a name must not end in action/move, its
# slashes are not encoded, a level may appear only once, and lookups and rules need valid nodes and keys.
_REJECTION_STATUSES = '"401", "403", "404", "409", "410", "412", "501", "503"'
_SETTINGS = f"""
[[operations]]
include-path-regex = "(/action/move|/lookup|/nodes|/[{{](dataSource|name)[}}])$"
checks.positive_data_acceptance.expected-statuses = ["2xx", "3xx", "400", {_REJECTION_STATUSES}]

# Any other method than GET is a request for a tenant with an empty ID, which gets 400.
[[operations]]
include-path = "/v1.0/"
checks.unsupported_method.enabled = false

[checks.negative_data_rejection]
expected-statuses = ["4xx", "501", "503"]

[checks.positive_data_acceptance]
expected-statuses = ["2xx", "3xx", {_REJECTION_STATUSES}]
"""


def run_schemathesis(api: Api, directory: Path, examples: int, *options: str, settings: str = "") -> None:
    (directory / "schemathesis.toml").write_text(_SETTINGS + settings)
    base = f"http://127.0.0.1:{api.port}"
    # All checks are enabled by default. Passing `--checks all` would also enable the one that the settings disable.
    process = subprocess.run(
        [
            *(schemathesis.install(), "--config-file", directory / "schemathesis.toml", "run", f"{base}/openapi.json"),
            *("--header", f"X-Auth-Token: {api.token}", "--generation-deterministic", "--no-color"),
            *("--phases", "examples,coverage,fuzzing", "--max-examples", str(examples), *options),
        ],
        cwd=directory,
        env={**os.environ, "HOME": str(directory)},
        capture_output=True,
        text=True,
        check=False,
        timeout=TIMEOUT_SECONDS,
    )
    assert process.returncode == 0, process.stdout[-20_000:] + process.stderr
    assert "Tested: " in process.stdout


@pytest.mark.long
@pytest.mark.needs("schemathesis")
def test_responses_match_the_openapi_document(tmp_path: Path) -> None:
    with run_service(tmp_path / "state", "--drivers", "none", "--public", "127.0.0.1:0", "--rate", "0") as service:
        registry = service.registry
        # Schemathesis tries the simplest names first, so these let it reach existing resources.
        for tenant_id in ("0", "1", "00"):
            registry.create(CHANGE_INFO, tenant_id)
        registry.register(CHANGE_INFO, "0", 0, {"0": None, "1": None})
        run_schemathesis(service.admin, tmp_path, 60)

        with contextlib.suppress(TenantNotDeletedError):
            registry.recover(CHANGE_INFO, "0")
        registry.register(CHANGE_INFO, "0", 10, {"0": None, "1": None})
        run_schemathesis(service.connect_as_user("0"), tmp_path, 20)


@pytest.mark.long
@pytest.mark.needs("schemathesis")
def test_routes_for_tools_match_the_openapi_document(cli: CommandLine, tmp_path: Path) -> None:
    """The URL is fixed, so that the requests reach the rules and the nodes of a synced cloud."""
    assert cli("sync", "--from", ROOT / "examples/small-cloud").code == 0
    paths = ("--include-path-regex", "^/environments/[^/]+/(rules|nodes$)")
    with run_service(cli.state, "--drivers", "none") as service:
        service.admin.put(
            "/environments/1/rules/tool", json={"overrides": [{"key": "debug", "value": True, "all": True}]}
        )
        settings = '[parameters]\n"path.environment" = "1"\n"path.name" = "tool"\n'
        run_schemathesis(service.admin, tmp_path, 200, *paths, settings=settings)
