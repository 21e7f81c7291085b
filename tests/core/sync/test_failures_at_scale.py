"""What a run keeps of a failed node is small, however large the node's files and its faults are."""

import gc
import shutil
from collections.abc import Callable, Iterator
from pathlib import Path

import msgspec
import pytest
import yaml

from configdb_sync import Workspace
from configdb_sync.basics.hiera.documents import HieraDocument
from configdb_sync.basics.hiera.marker import Marker, replace_marker
from configdb_sync.core.sync.report.formats import render_for_storage
from configdb_sync.fuel.nodes.node_files import NodeFile
from configdb_sync.infrastructure.http.transport import HttpRequest, HttpResponse
from tests.core.sync.helpers import delete_local_records
from tests.support.command_line import CommandLine
from tests.support.trees import create_node_tree

MAX_STORED_BYTES_PER_NODE = 20_000
LONG_TEXT = "x" * 50_000
MANY_KEYS = "".join(f"key{number}: old\n" for number in range(300))

Damage = Callable[[Path, CommandLine], object]
"""Damages a synced node, given its Hiera directory."""


def append(name: str, text: str) -> Damage:
    def append_text(hiera_dir: Path, _cli: CommandLine) -> None:
        with (hiera_dir / name).open("a", encoding="utf-8", errors="surrogateescape") as file:
            file.write(text)

    return append_text


def reject(name: str, method: str, path_part: str, status: int = 400) -> Damage:
    def respond(request: HttpRequest) -> HttpResponse | None:
        if request.method != method or path_part not in request.path:
            return None
        return HttpResponse(status, {"content-type": "application/json"}, msgspec.json.encode({"msg": LONG_TEXT}))

    def change_file_and_reject(hiera_dir: Path, cli: CommandLine) -> None:
        (hiera_dir / name).parent.mkdir(exist_ok=True)
        append(name, "a: 1\n")(hiera_dir, cli)
        cli.interceptor = respond

    return change_file_and_reject


def make_all_keys_ambiguous(hiera_dir: Path, cli: CommandLine) -> None:
    marker = Marker(changed=tuple((key,) for key in yaml.safe_load(MANY_KEYS)))
    (hiera_dir / "globals.yaml").write_bytes(replace_marker(MANY_KEYS.replace(": old", ": new").encode(), marker))
    delete_local_records(cli)


def remove_files_before_the_write(hiera_dir: Path, cli: CommandLine) -> None:
    def remove_files(request: HttpRequest) -> None:
        if request.method == "PUT":
            shutil.rmtree(hiera_dir, ignore_errors=True)

    assert cli("override", "set", "key1=new", "--node", "1", "--env", "5").code == 0
    append("globals.yaml", "a: 1\n")(hiera_dir, cli)
    cli.interceptor = remove_files


def make_file_too_large(hiera_dir: Path, _cli: CommandLine) -> None:
    with (hiera_dir / "globals.yaml").open("wb") as file:
        file.truncate(1 << 30)


DAMAGES: dict[str, Damage] = {
    "unparsable base file": append("astute.yaml", "a: [\n"),
    "unparsable file": append("globals.yaml", "a: [\n"),
    "unsupported tag": append("globals.yaml", f"a: !{LONG_TEXT} b\n"),
    "not UTF-8": append("globals.yaml", "\udcff"),
    "alias bomb": append("globals.yaml", f"a: &a {LONG_TEXT}\nb: [{'*a, ' * 50}]\n"),
    "duplicate keys": append("globals.yaml", "key1: old\n" * 500),
    "nested duplicate keys": append("globals.yaml", "a:\n" + "  b: 1\n" * 500),
    "long node ID": append("astute.yaml", f"uid: {LONG_TEXT}\n"),
    "long environment ID": append("astute.yaml", f"deployment_id: {LONG_TEXT}\n"),
    "too large": make_file_too_large,
    "not deployed": lambda hiera_dir, _cli: shutil.rmtree(hiera_dir),
    "unsafe": lambda hiera_dir, _cli: (hiera_dir / "globals.yaml").write_text("a: 1\n"),
    "ambiguous": make_all_keys_ambiguous,
    "upload rejected": reject("globals.yaml", "PUT", "/nodes/"),
    "upload not found": reject("globals.yaml", "PUT", "/nodes/", 404),
    "write fails": remove_files_before_the_write,
    "data source rejected": reject("plugins/new.yaml", "POST", "/components"),
}


@pytest.fixture
def no_garbage_collection() -> Iterator[None]:
    """Keep reference cycles alive. In a large run, too, they outlive the collector's frequent passes."""
    gc.freeze()  # Hide the existing objects from gc.get_objects.
    gc.disable()
    yield
    gc.enable()
    gc.unfreeze()


@pytest.mark.slow
@pytest.mark.usefixtures("no_garbage_collection")
@pytest.mark.parametrize("damage", DAMAGES.values(), ids=DAMAGES)
def test_failed_node_leaves_no_file_in_memory_and_a_short_report(
    damage: Damage, cli: CommandLine, tmp_path: Path
) -> None:
    hiera_dir = create_node_tree(tmp_path / "trees", "1", globals=MANY_KEYS)
    with Workspace(state=cli.state) as workspace:
        assert not workspace.environment(5, tmp_path / "trees").sync().problems
    damage(hiera_dir, cli)
    with Workspace(state=cli.state) as workspace:
        environment = workspace.environment(5, tmp_path / "trees")
        plan, report = environment.plan(), environment.sync()
        assert not {NodeFile, HieraDocument} & set(map(type, gc.get_objects()))
    assert report.problems or "duplicate key" in str(plan.nodes[0].notes)
    if damage is make_all_keys_ambiguous:
        assert "... (300) expired or was removed" in report.problems[-1].message
    for error in (*plan.problems, *report.problems):
        assert (error.__traceback__, error.__cause__, error.__context__) == (None, None, None)
    assert len(msgspec.json.encode(render_for_storage(report))) < MAX_STORED_BYTES_PER_NODE
