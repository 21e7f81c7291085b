"""End-to-end syncs of a recorded environment over a real bus with real daemons."""

import gzip
import hashlib
import os
import random
import shutil
import threading
from collections.abc import Callable, Iterator
from contextlib import ExitStack
from pathlib import Path
from typing import Any
from unittest import mock

import pytest

from configdb_sync.basics.common.blocks import LargeBlockCache
from configdb_sync.errors import FileChangedError, NodeError, NodeFileError
from configdb_sync.fuel.mcollective import broker
from configdb_sync.fuel.mcollective.client import BusRpc
from configdb_sync.fuel.mcollective.outcomes import Outcome
from configdb_sync.fuel.nodes.mcollective import MCollectiveNodes
from configdb_sync.fuel.nodes.node_files import NodeFile, NodeSnapshot
from configdb_sync.fuel.nodes.remote.agents import Agents
from tests.fuel.nodes.trees import get_permissions, is_directory
from tests.lab import laboratory
from tests.lab.laboratory import SILENCE_SECONDS, Laboratory
from tests.lab.silence import expect_replies_only_from
from tests.support import fixtures
from tests.support.command_line import SKIP_TYPO_CHECKS, CommandLine, snapshot, snapshot_contents

ENVIRONMENT = 37
NODE_IDS = ("121", "124", "125", "127")
CANARY = "CANARY-7f3"


@pytest.fixture(scope="module")
def lab(needs_mcollective: None) -> Iterator[Laboratory]:
    fixtures.require_data()
    reason = laboratory.find_missing_prerequisite()
    if reason is not None:
        pytest.skip(reason)
    with laboratory.run_laboratory(NODE_IDS) as running_lab:
        yield running_lab


@pytest.fixture
def nodes_dir(lab: Laboratory, tmp_path: Path) -> Path:
    """Install each node's recorded files with Fuel 9's symlinks and modes, and return the nodes' parent directory."""
    source = fixtures.copy_environment(ENVIRONMENT, tmp_path / "trees")
    for node_id, node in lab.nodes.items():
        for directory in (node.hiera, node.fuel):
            for path in directory.iterdir():
                shutil.rmtree(path) if path.is_dir() else path.unlink()
        etc = source / f"node-{node_id}/etc"
        cluster = node.fuel / f"cluster/{ENVIRONMENT}"
        cluster.mkdir(parents=True)
        shutil.copy(etc / "astute.yaml", cluster / "astute.yaml")
        shutil.copy(etc / "hiera/globals.yaml", node.hiera / "globals.yaml")
        (node.hiera / "astute.yaml").symlink_to(f"/etc/fuel/cluster/{ENVIRONMENT}/astute.yaml")
        (cluster / "astute.yaml").chmod(0o640)
        (node.hiera / "globals.yaml").chmod(0o600)
        os.chown(node.hiera / "globals.yaml", 7, 8)
    lab.wait_for_nodes()
    return lab.directory / "nodes"


@pytest.fixture
def nodes(lab: Laboratory, nodes_dir: Path) -> Iterator[MCollectiveNodes]:
    with BusRpc(lab.build_settings()) as bus:
        yield MCollectiveNodes(bus, env=ENVIRONMENT, timeout=20, expected_ids=NODE_IDS)


@pytest.fixture
def run_over_bus(lab: Laboratory, nodes_dir: Path, cli: CommandLine) -> Callable[..., Any]:
    """A function that runs a CLI command on the laboratory's nodes."""

    def run_command(command: str, *extra_options: object) -> Any:
        # Naming the nodes ends discovery as soon as they have all replied.
        node_options = () if "--node" in extra_options else ("--node", ",".join(NODE_IDS))
        bus_options = ("--from", "mcollective", "--mco-config", lab.config, "--mco-timeout", 20, *node_options)
        return cli(command, "--env", ENVIRONMENT, *bus_options, *extra_options)

    return run_command


def snapshot_all_nodes(nodes_dir: Path) -> dict[str, tuple[object, ...]]:
    return {
        f"{node_id}/{path}": attributes
        for node_id in NODE_IDS
        for path, attributes in snapshot(nodes_dir / node_id / "root").items()
    }


def read_file(nodes: MCollectiveNodes, path: str, node_id: str = "121") -> NodeFile:
    (node_snapshot,) = nodes.read([node_id])
    assert isinstance(node_snapshot, NodeSnapshot), node_snapshot
    return node_snapshot.files[path]


def test_sync_writes_overrides_and_is_idempotent(
    lab: Laboratory, nodes_dir: Path, run_over_bus: Callable[..., Any], cli: CommandLine
) -> None:
    before = snapshot_all_nodes(nodes_dir)
    first_run = run_over_bus("sync", "--format", "json")
    assert (first_run.code, first_run.err) == (0, "")
    assert [node["node"] for node in first_run.json["nodes"]] == list(NODE_IDS)
    assert snapshot_all_nodes(nodes_dir) == before

    override = ("config", "override", *SKIP_TYPO_CHECKS, "--env", ENVIRONMENT, "-r", "globals", "--level", "nodes=124")
    assert cli(*override, "--key", "debug", "--value", "true", "--type", "json").code == 0
    assert cli(*override, "--key", "use_syslog", "--value", "false", "--type", "json").code == 0
    astute_override = (
        "config",
        "override",
        *SKIP_TYPO_CHECKS,
        "--env",
        ENVIRONMENT,
        "-r",
        "astute",
        "--level",
        "nodes=121",
    )
    assert (
        cli(*astute_override, "--key", "canary_password", "--value-file", "-", "--type", "str", stdin=CANARY).code == 0
    )
    plan = run_over_bus("plan")
    assert plan.code == 0
    assert CANARY not in plan.out
    second_run = run_over_bus("sync", "--format", "json")
    assert (second_run.code, second_run.json["writes"]) == (0, 2)
    assert "use_syslog: false" in (nodes_dir / "124/root/etc/hiera/globals.yaml").read_text()
    assert CANARY in (nodes_dir / f"121/root/etc/fuel/cluster/{ENVIRONMENT}/astute.yaml").read_text()
    after = snapshot_all_nodes(nodes_dir)
    changed_paths = {path for path in before | after if before.get(path) != after.get(path)}
    written_paths = {"121/etc/fuel/cluster/37/astute.yaml", "124/etc/hiera/globals.yaml"}
    assert {path for path in changed_paths if not is_directory(after[path])} == written_paths
    for path in written_paths:
        assert get_permissions(after[path]) == get_permissions(before[path])

    third_run = run_over_bus("sync", "--format", "json")
    assert (third_run.code, third_run.json["uploads"], third_run.json["writes"]) == (0, 0, 0)
    assert snapshot_all_nodes(nodes_dir) == after


def test_override_file_is_created_and_removed(
    nodes_dir: Path, run_over_bus: Callable[..., Any], cli: CommandLine
) -> None:
    before = {node: snapshot_contents(nodes_dir / node / "root") for node in NODE_IDS}
    assert run_over_bus("sync").code == 0
    target_options = ("--env", ENVIRONMENT, "-r", "override/plugins", "--level", "nodes=125")
    result = cli(
        "config", "override", *SKIP_TYPO_CHECKS, *target_options, "--key", "lma", "--value", "1", "--type", "json"
    )
    assert result.code == 0, result.err
    assert run_over_bus("sync").code == 0
    path = nodes_dir / "125/root/etc/hiera/override/plugins.yaml"
    assert "lma: 1" in path.read_text()
    assert cli("config", "rm-override", *target_options, "--key", "lma").code == 0
    assert run_over_bus("sync").code == 0
    assert {node: snapshot_contents(nodes_dir / node / "root") for node in NODE_IDS} == before


def test_secrets_stay_out_of_process_lists_and_output(
    lab: Laboratory, nodes_dir: Path, run_over_bus: Callable[..., Any], cli: CommandLine, tmp_path: Path
) -> None:
    """``tests/isolation/test_logs.py`` searches the logs."""
    assert run_over_bus("sync").code == 0
    target_options = ("--env", ENVIRONMENT, "-r", "globals", "--level", "nodes=121")
    secret_options = ("--key", "canary_password", "--value-file", "-", "--type", "str")
    assert cli("config", "override", *SKIP_TYPO_CHECKS, *target_options, *secret_options, stdin=CANARY).code == 0
    leaking_commands: list[str] = []
    stop = threading.Event()

    def scan_process_list() -> None:
        while not stop.wait(0.001):
            for process in Path("/proc").iterdir():
                if process.name.isdigit():
                    try:
                        command_line = (process / "cmdline").read_bytes()
                    except OSError:
                        continue
                    if CANARY.encode() in command_line:
                        leaking_commands.append(command_line.decode(errors="replace"))

    watcher = threading.Thread(target=scan_process_list)
    watcher.start()
    try:
        result = run_over_bus("sync", "--report", tmp_path / "report.json")
    finally:
        stop.set()
        watcher.join()
    assert result.code == 0
    assert CANARY in (nodes_dir / "121/root/etc/hiera/globals.yaml").read_text()
    assert not leaking_commands
    for text in (result.out, result.err, (tmp_path / "report.json").read_text()):
        assert CANARY not in text
        assert lab.psk not in text
        assert lab.broker.password not in text


def test_read_returns_content_and_attributes(nodes_dir: Path, nodes: MCollectiveNodes) -> None:
    assert list(nodes.list_ids()) == list(NODE_IDS)
    assert nodes.location == "nodes"
    snapshots = {outcome.node_id: outcome for outcome in nodes.read(NODE_IDS) if isinstance(outcome, NodeSnapshot)}
    assert sorted(snapshots) == list(NODE_IDS)
    for node_id, node_snapshot in snapshots.items():
        assert node_snapshot.errors == {}
        for file in node_snapshot.files.values():
            path = nodes_dir / node_id / "root" / file.target.lstrip("/")
            assert file.content == path.read_bytes()
        assert node_snapshot.files["astute.yaml"].target == f"/etc/fuel/cluster/{ENVIRONMENT}/astute.yaml"


def test_large_binary_content_round_trips(nodes_dir: Path, nodes: MCollectiveNodes) -> None:
    """Incompressible content needs several messages in each direction."""
    content = random.Random(0).randbytes(4_000_000)
    large_file = nodes.write("121", "override/large.yaml", content, None)
    assert read_file(nodes, "override/large.yaml") == large_file
    small_file = nodes.write("121", "override/large.yaml", b"\n", large_file)
    assert read_file(nodes, "override/large.yaml").content == b"\n"
    nodes.remove("121", small_file)
    assert not (nodes_dir / "121/root/etc/hiera/override").exists()


@pytest.mark.sample("0-astute.yaml", "60000-override/new.yaml")
@pytest.mark.parametrize("path", ["astute.yaml", "override/new.yaml"])
@pytest.mark.parametrize("line_count", [0, 1, 60_000])
def test_compressed_write_arrives_intact(
    nodes_dir: Path, nodes: MCollectiveNodes, monkeypatch: pytest.MonkeyPatch, path: str, line_count: int
) -> None:
    """An empty file, a small one, and 2 MB of non-ASCII text each take one upload of less than 500 KB."""
    content = "".join(f"node-{number}: {{name: \N{SNOWMAN}, role: compute}}\n" for number in range(line_count)).encode()
    upload_sizes: list[int] = []
    upload = Agents.upload_each

    def record_upload(self: Agents, files: dict[str, tuple[str, bytes]]) -> Iterator[Outcome]:
        upload_sizes.extend(len(part) for _, part in files.values())
        return upload(self, files)

    monkeypatch.setattr(Agents, "upload_each", record_upload)
    file = nodes.write("121", path, content, read_file(nodes, path) if path == "astute.yaml" else None)
    assert (nodes_dir / "121/root" / file.target.lstrip("/")).read_bytes() == content
    assert len(upload_sizes) == 1
    assert upload_sizes[0] < 500_000
    assert not list(nodes_dir.rglob(".configdb-sync.*.tmp"))


def test_file_changed_after_reading_is_not_overwritten(nodes_dir: Path, nodes: MCollectiveNodes) -> None:
    file = read_file(nodes, "globals.yaml")
    path = nodes_dir / "121/root/etc/hiera/globals.yaml"
    path.write_bytes(b"theirs: 1\n")
    with pytest.raises(FileChangedError, match=r"node 121, file globals\.yaml"):
        nodes.write("121", "globals.yaml", b"ours: 1\n", file)
    assert path.read_bytes() == b"theirs: 1\n"


@pytest.mark.long
def test_concurrent_reader_sees_only_complete_files(nodes_dir: Path, nodes: MCollectiveNodes) -> None:
    """The file is written over the bus and through the symlink."""
    file = read_file(nodes, "astute.yaml")
    valid_digests = {file.sha256}
    path = nodes_dir / f"121/root/etc/fuel/cluster/{ENVIRONMENT}/astute.yaml"
    stop = threading.Event()
    invalid_digests: list[str] = []

    def read_until_stopped() -> None:
        while not stop.is_set():
            digest = hashlib.sha256(path.read_bytes()).hexdigest()
            if digest not in valid_digests:
                invalid_digests.append(digest)

    reader = threading.Thread(target=read_until_stopped)
    reader.start()
    try:
        for number in range(100):
            content = file.content + b"number: %d\n" % number
            valid_digests.add(hashlib.sha256(content).hexdigest())
            file = nodes.write("121", "astute.yaml", content, file)
    finally:
        stop.set()
        reader.join()
    assert not invalid_digests


def test_daemon_killed_before_the_rename_leaves_the_old_file(
    lab: Laboratory, nodes_dir: Path, nodes: MCollectiveNodes, monkeypatch: pytest.MonkeyPatch
) -> None:
    node = lab.nodes["121"]
    file = read_file(nodes, "globals.yaml")
    upload = Agents.upload_each

    def upload_and_kill(self: Agents, files: dict[str, tuple[str, bytes]]) -> list[Outcome]:
        outcomes = list(upload(self, files))
        # The laboratory's nodes share this machine's /var/run.
        shutil.rmtree(Path(files["121"][0]).parent)
        node.process.kill()
        silence.enter_context(expect_replies_only_from())
        return outcomes

    monkeypatch.setattr(Agents, "upload_each", upload_and_kill)
    short_timeout_nodes = MCollectiveNodes(nodes._rpc, env=ENVIRONMENT, timeout=SILENCE_SECONDS)
    message = r"node 121, file globals\.yaml: cannot be written: the node did not respond"
    with ExitStack() as silence, pytest.raises(NodeFileError, match=message):
        short_timeout_nodes.write("121", "globals.yaml", b"ours: 1\n", file)
    monkeypatch.undo()
    path = nodes_dir / "121/root/etc/hiera/globals.yaml"
    assert path.read_bytes() == file.content
    node.process.start()
    lab.wait_for_nodes(["121"])
    nodes.write("121", "globals.yaml", b"ours: 1\n", file)
    assert path.read_bytes() == b"ours: 1\n"
    assert not list(path.parent.glob(".configdb-sync.*"))


def test_unresponsive_node_is_reported_and_the_others_continue(
    lab: Laboratory, nodes_dir: Path, nodes: MCollectiveNodes, run_over_bus: Callable[..., Any]
) -> None:
    """Silence must not pass as success, nor stop the other nodes."""
    lab.nodes["125"].process.pause()
    try:
        short_timeout_nodes = MCollectiveNodes(nodes._rpc, env=ENVIRONMENT, timeout=SILENCE_SECONDS)
        with expect_replies_only_from("121", "124", "127"):
            outcomes = list(short_timeout_nodes.read(NODE_IDS))
        errors = [outcome for outcome in outcomes if isinstance(outcome, NodeError)]
        assert [error.node for error in errors] == ["125"]
        assert f"did not respond: no reply within {SILENCE_SECONDS} s" in errors[0].message
        with expect_replies_only_from("121"):
            result = run_over_bus("sync", "--node", "121,125", "--mco-timeout", SILENCE_SECONDS, "--format", "json")
        assert result.code == 3
        assert {node["node"]: len(node["problems"]) for node in result.json["nodes"]} == {"121": 0, "125": 1}
    finally:
        lab.nodes["125"].process.resume()


@pytest.mark.long
def test_broker_outage_fails_pending_work_and_a_retry_succeeds(
    lab: Laboratory, nodes_dir: Path, nodes: MCollectiveNodes
) -> None:
    """The outage interrupts a read and a write. The daemons reconnect by themselves."""
    file = read_file(nodes, "globals.yaml")
    outcomes = nodes.read(NODE_IDS)
    assert isinstance(next(outcomes), NodeSnapshot)
    lab.broker.server.kill()
    remaining_outcomes = list(outcomes)
    assert len(remaining_outcomes) == 3
    for outcome in remaining_outcomes:
        assert isinstance(outcome, NodeSnapshot) or "broker" in outcome.message
    with pytest.raises(NodeFileError, match=r"node 121, file globals\.yaml: cannot be written: .*broker"):
        nodes.write("121", "globals.yaml", b"ours: 1\n", file)
    lab.broker.start()
    lab.wait_for_nodes()
    nodes.write("121", "globals.yaml", b"ours: 1\n", file)
    assert (nodes_dir / "121/root/etc/hiera/globals.yaml").read_bytes() == b"ours: 1\n"


def test_wrong_psk_finds_no_nodes(lab: Laboratory, nodes_dir: Path, cli: CommandLine, tmp_path: Path) -> None:
    """Nodes ignore a request with the wrong key, which must not look like an empty environment."""
    config = tmp_path / "client.cfg"
    config.write_text(lab.config.read_text().replace(lab.psk, "another-key"))
    with expect_replies_only_from():
        result = cli("plan", "--env", ENVIRONMENT, "--from", "mcollective", "--mco-config", config)
    assert result.code == 8
    assert "no node responded on the bus within 5 s" in result.err
    assert "another-key" not in result.err
    assert result.out == ""


def test_block_that_nodes_share_is_compressed_once(nodes_dir: Path, nodes: MCollectiveNodes) -> None:
    """Each node unpacks a file of several gzip members."""
    shared_block = "nodes:\n" + "".join(f"- \N{SNOWMAN} {number}\n" for number in range(50_000))
    with LargeBlockCache().activate(), mock.patch("gzip.compress", wraps=gzip.compress) as compress:
        for node_id in NODE_IDS:
            content = f"# header\nfqdn: node-{node_id}\n{shared_block}uid: {node_id}".encode()
            file = nodes.write(node_id, "override/new.yaml", content, None)
            assert (nodes_dir / node_id / "root" / file.target.lstrip("/")).read_bytes() == content
    assert sum(b"nodes:" in call.args[0] for call in compress.call_args_list) == 1


def test_writes_reuse_the_connection_to_the_broker(nodes: MCollectiveNodes) -> None:
    with mock.patch.object(broker, "BrokerConnection", wraps=broker.BrokerConnection) as connect:
        for node_id in NODE_IDS:
            nodes.write(node_id, "override/new.yaml", b"a: 1\n", None)
    assert connect.call_count == 1
