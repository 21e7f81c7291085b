"""For every key of the real environments, the backend gives the same value and type as the files.

The tests cover Hiera 3 and Hiera 5, with the embedded server and with tuning-box 0.1.0.
"""

from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

from tests.hiera_backend.backend import require_programs, run_hiera3, run_hiera5
from tests.hiera_backend.real_nodes import RealNode, iter_real_nodes
from tests.hiera_backend.servers import serve_configdb
from tests.support import fixtures
from tests.support.command_line import create_command_line
from tests.support.service import run_configdb_server

ENVIRONMENTS = (37, 13, 16, 7)
MERGES = ["first", "deep"]


@pytest.fixture(scope="module")
def nodes(tmp_path_factory: pytest.TempPathFactory) -> list[RealNode]:
    require_programs("ruby")
    root = tmp_path_factory.mktemp("real")
    real_nodes: list[RealNode] = []
    for env_id in ENVIRONMENTS:
        real_nodes += iter_real_nodes(env_id, fixtures.copy_environment(env_id, root / f"env-{env_id}"))
    return real_nodes


def sync_to_server(nodes: list[RealNode], state: Path, *server_options: object) -> None:
    """Sync the nodes' environments to a server."""
    with pytest.MonkeyPatch.context() as patch:
        cli = create_command_line(state, patch)
        for env_id, directory in {node.environment: node.datadir.parents[2] for node in nodes}.items():
            result = cli("sync", "--env", env_id, "--from", directory, *server_options)
            # tuning-box cannot add a data source to an existing component, so the backend falls back to that file.
            assert result.code == 0 or "plugins/ldap" in result.out, result.out + result.err


@pytest.fixture(scope="module")
def embedded_settings(nodes: list[RealNode], tmp_path_factory: pytest.TempPathFactory) -> Iterator[dict[str, Any]]:
    """The backend's settings for an embedded server with token authentication."""
    state = tmp_path_factory.mktemp("embedded") / "state"
    token = state / "configdb.token"
    with run_configdb_server("--state", str(state)) as (url, _):
        sync_to_server(nodes, state, "--configdb", url, "--configdb-token-file", token)
        yield {"url": url, "auth": "token", "token_file": str(token)}


@pytest.fixture(scope="module")
def tuning_box_settings(
    nodes: list[RealNode], legacy_url: str, tmp_path_factory: pytest.TempPathFactory
) -> dict[str, Any]:
    """The backend's settings for tuning-box 0.1.0, which has no authentication."""
    sync_to_server(nodes, tmp_path_factory.mktemp("legacy") / "state", "--configdb", legacy_url)
    # tuning-box is slow on a loaded machine. Other tests cover the timeouts.
    return {"url": legacy_url, "auth": "none", "timeout": 60, "time_limit": 60}


def assert_hiera3_matches_files(nodes: list[RealNode], directory: Path, settings: dict[str, Any]) -> None:
    require_programs("hiera")
    report = run_hiera3([node.create_hiera3_case(directory, **settings) for node in nodes], compare=True)
    assert report["differences"] == []
    assert report["warnings"] == []
    key_count = sum(len(node.keys) for node in nodes)
    # Most keys are looked up with more than one merge behavior.
    assert report["lookups"] > 1.5 * key_count > 100


def assert_hiera5_matches_files(nodes: list[RealNode], directory: Path, settings: dict[str, Any]) -> None:
    require_programs("puppet")
    cases = [node.create_hiera5_case(directory, MERGES, **settings) for node in nodes]
    report = run_hiera5(directory, cases, compare=True)
    assert report["differences"] == []
    assert report["errors"] == 0
    assert report["lookups"] == len(MERGES) * sum(len(node.keys) for node in nodes) > 1000


@pytest.mark.needs("real-data")
def test_hiera_3_lookups_in_the_embedded_server_match_the_files(tmp_path: Path) -> None:
    """One environment is enough here, because the other tests cover all of them."""
    nodes = list(iter_real_nodes(16, fixtures.copy_environment(16, tmp_path / "env-16")))
    with serve_configdb(tmp_path / "configdb.sqlite") as server:
        sync_to_server(nodes, tmp_path / "state", "--configdb", server.url)
        assert_hiera3_matches_files(nodes[:2], tmp_path, {"url": server.url})


@pytest.mark.needs("puppet")
def test_hiera_5_lookups_in_the_embedded_server_match_the_files(
    nodes: list[RealNode], embedded_settings: dict[str, Any], tmp_path: Path
) -> None:
    assert_hiera5_matches_files(nodes, tmp_path, embedded_settings)


def test_hiera_3_lookups_in_tuning_box_match_the_files(
    nodes: list[RealNode], tuning_box_settings: dict[str, Any], tmp_path: Path
) -> None:
    assert_hiera3_matches_files(nodes, tmp_path, tuning_box_settings)


@pytest.mark.long
@pytest.mark.needs("puppet")
def test_hiera_5_lookups_in_tuning_box_match_the_files(
    nodes: list[RealNode], tuning_box_settings: dict[str, Any], tmp_path: Path
) -> None:
    assert_hiera5_matches_files(nodes, tmp_path, tuning_box_settings)
