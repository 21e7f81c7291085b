"""How many requests a run sends, and that the ones it saves hide no change."""

import json
from collections.abc import Callable, Iterator
from pathlib import Path

import pytest

from configdb_sync.api.wiring.embedded import connect_embedded
from configdb_sync.basics.common.exit_codes import ExitCode
from configdb_sync.configdb.client.client import ConfigDBClient
from configdb_sync.infrastructure.http.transport import HttpRequest
from tests.core.sync.helpers import remove_override, set_override
from tests.support.command_line import CommandLine, Result, snapshot_contents
from tests.support.trees import create_node_tree

pytestmark = pytest.mark.slow

NODES = ("1", "2", "3")
FILES = {f"plugins__{name}": f"{name}: 1\n" for name in "abc"}
FILES_PER_NODE = len(FILES) + 2  # Every node also has astute and globals.
EMPTY_DATA_SOURCES = 13
"""The number of default data sources for which no node has a file."""
DEBUG_OFF = "debug: false"


@pytest.fixture
def nodes_dir(tmp_path: Path) -> Path:
    for node in NODES:
        create_node_tree(tmp_path / "trees", node, 5, **FILES)
    return tmp_path / "trees"


@pytest.fixture
def other_client(cli: CommandLine) -> Iterator[ConfigDBClient]:
    """Another client of the same ConfigDB."""
    cli.state.mkdir(mode=0o700, exist_ok=True)
    with connect_embedded(f"sqlite:///{cli.state / 'configdb.sqlite'}") as client:
        yield client


def sync(cli: CommandLine, nodes_dir: Path, *options: object) -> Result:
    cli.requests.clear()
    return cli("sync", "--env", 5, "--from", nodes_dir, *options)


def count_requests(cli: CommandLine) -> dict[str, int]:
    """Count the requests for nodes' documents by method and kind, and all remaining ones as "other"."""
    counts: dict[str, int] = {}
    for request in cli.requests:
        kind = request.path.rpartition("/")[2] if "/nodes/" in request.path else "other"
        name = kind if kind == "other" else f"{request.method} {kind}"
        counts[name] = counts.get(name, 0) + 1
    return counts


def get_astute_path(nodes_dir: Path, node_id: str) -> Path:
    return nodes_dir / f"node-{node_id}/etc/fuel/cluster/5/astute.yaml"


def get_astute_definition_id(client: ConfigDBClient) -> int:
    return next(
        definition.id
        for component in client.list_components()
        for definition in component.definitions
        if definition.name == "astute"
    )


def call_before_first_request(
    cli: CommandLine, predicate: Callable[[HttpRequest], bool], action: Callable[[], None]
) -> None:
    """Call ``action`` just before the server handles the first request that matches."""
    matching_requests: list[HttpRequest] = []

    def intercept(request: HttpRequest) -> None:
        if not matching_requests and predicate(request):
            matching_requests.append(request)
            action()

    cli.interceptor = intercept


def test_first_run_reads_nothing_from_a_new_environment(cli: CommandLine, nodes_dir: Path) -> None:
    cli.mimics_tuning_box = True
    assert sync(cli, nodes_dir, "--parallel", 1).code == ExitCode.OK
    file_count, environment_requests = FILES_PER_NODE * len(NODES), 9
    assert count_requests(cli) == {
        "PUT values": file_count,
        "GET values?effective": file_count,
        "other": environment_requests,
    }
    assert len(cli.requests) <= 2 * FILES_PER_NODE * len(NODES) + environment_requests


def test_idle_run_without_etags_reads_only_effective_data(cli: CommandLine, nodes_dir: Path) -> None:
    cli.mimics_tuning_box = True
    sync(cli, nodes_dir)
    before = snapshot_contents(nodes_dir)
    assert sync(cli, nodes_dir).code == ExitCode.OK
    assert count_requests(cli) == {
        "GET values?effective": (FILES_PER_NODE + EMPTY_DATA_SOURCES) * len(NODES),
        "GET values": len(NODES),  # the records
        "other": 6 + FILES_PER_NODE + EMPTY_DATA_SOURCES,  # with the root level's overrides, once for all nodes
    }
    assert snapshot_contents(nodes_dir) == before


def test_run_with_etags_reads_each_node_with_one_request(cli: CommandLine, nodes_dir: Path) -> None:
    sync(cli, nodes_dir)
    assert count_requests(cli) == {
        "PUT values": FILES_PER_NODE * len(NODES),
        "GET etags": len(NODES),
        "other": 9,
    }
    assert sync(cli, nodes_dir).code == ExitCode.OK
    assert count_requests(cli) == {"GET etags": len(NODES), "other": 6}


def test_only_changed_documents_are_fetched(cli: CommandLine, nodes_dir: Path) -> None:
    cli.mimics_tuning_box = True
    sync(cli, nodes_dir)
    get_astute_path(nodes_dir, "2").write_text(
        get_astute_path(nodes_dir, "2").read_text().replace(DEBUG_OFF, "debug: true")
    )
    assert sync(cli, nodes_dir).code == ExitCode.OK
    counts = count_requests(cli)
    assert counts["GET values"] == len(NODES) + 1  # Each node's records, and the changed document.
    assert counts["GET overrides"] == counts["PUT values"] == 1
    # As in an idle run, plus the root level's values.
    assert counts["other"] == 6 + FILES_PER_NODE + EMPTY_DATA_SOURCES + 1


def test_override_is_written_and_removed_without_etags(cli: CommandLine, nodes_dir: Path) -> None:
    cli.mimics_tuning_box = True
    sync(cli, nodes_dir)
    before = snapshot_contents(nodes_dir)
    set_override(cli, "astute", "3", "debug", True)
    assert sync(cli, nodes_dir).code == ExitCode.OK
    assert "debug: true" in get_astute_path(nodes_dir, "3").read_text()
    assert sync(cli, nodes_dir).code == ExitCode.OK
    # Each node's records and ledger, and the overridden node's documents.
    counts = count_requests(cli)
    assert (counts["GET values"], counts["GET overrides"]) == (len(NODES) + 3, len(NODES) + 3)
    remove_override(cli, "astute", "3", "debug")
    assert sync(cli, nodes_dir).code == ExitCode.OK
    assert snapshot_contents(nodes_dir) == before


def test_override_equal_to_the_value_applies_after_the_node_changes_it(
    cli: CommandLine, nodes_dir: Path, other_client: ConfigDBClient
) -> None:
    cli.mimics_tuning_box = True
    sync(cli, nodes_dir)
    address = (5, (("nodes", "3"),), get_astute_definition_id(other_client))
    other_client.put_overrides(*address, {"debug": False})
    assert sync(cli, nodes_dir).code == ExitCode.OK
    get_astute_path(nodes_dir, "3").write_text(
        get_astute_path(nodes_dir, "3").read_text().replace(DEBUG_OFF, "debug: true")
    )
    assert sync(cli, nodes_dir).code == ExitCode.OK
    assert other_client.get_values(*address)["debug"] is True
    assert DEBUG_OFF in get_astute_path(nodes_dir, "3").read_text()


def test_externally_replaced_values_are_restored(
    cli: CommandLine, nodes_dir: Path, other_client: ConfigDBClient
) -> None:
    cli.mimics_tuning_box = True
    sync(cli, nodes_dir)
    address = (5, (("nodes", "3"),), get_astute_definition_id(other_client))
    before = other_client.get_values(*address)
    other_client.put_values(*address, {**before, "debug": "theirs"})
    result = sync(cli, nodes_dir)
    assert "someone else changed its values" in result.out
    assert other_client.get_values(*address) == before


def test_override_added_during_the_first_run_is_not_lost(
    cli: CommandLine, nodes_dir: Path, other_client: ConfigDBClient
) -> None:
    cli.mimics_tuning_box = True

    def add_overrides() -> None:
        for node in ("2", "3"):
            other_client.put_overrides(5, (("nodes", node),), get_astute_definition_id(other_client), {"debug": True})

    call_before_first_request(
        cli, lambda request: request.method == "PUT" and "/nodes/1/" in request.path, add_overrides
    )
    result = sync(cli, nodes_dir, "--parallel", 1, "--format", "json")
    assert result.code == ExitCode.CONFIGDB
    (problem,) = [error for node in json.loads(result.out)["nodes"] for error in node["problems"]]
    assert "('debug')" in problem["message"]
    assert "run the sync again" in json.dumps(problem)
    assert DEBUG_OFF in get_astute_path(nodes_dir, "2").read_text()
    # After the mismatch on node 2, the run no longer assumes that node 3 has no overrides.
    assert "debug: true" in get_astute_path(nodes_dir, "3").read_text()
    assert sync(cli, nodes_dir).code == ExitCode.OK
    assert "debug: true" in get_astute_path(nodes_dir, "2").read_text()
    assert other_client.get_overrides(5, (("nodes", "2"),), get_astute_definition_id(other_client)) == {"debug": True}


def test_concurrently_created_environment_is_not_assumed_empty(
    cli: CommandLine, nodes_dir: Path, other_client: ConfigDBClient
) -> None:
    cli.mimics_tuning_box = True

    def create_environment() -> None:
        other_client.create_environment(5, [component.id for component in other_client.list_components()], ["nodes"])
        other_client.put_overrides(5, (("nodes", "3"),), get_astute_definition_id(other_client), {"debug": True})

    call_before_first_request(
        cli, lambda request: (request.method, request.path) == ("POST", "/environments"), create_environment
    )
    assert sync(cli, nodes_dir, "--parallel", 1).code == ExitCode.OK
    assert "debug: true" in get_astute_path(nodes_dir, "3").read_text()
    assert DEBUG_OFF in get_astute_path(nodes_dir, "2").read_text()
