"""Syncs as a state machine: after a complete run, no override is stuck, duplicated or lost.

The model is the text that each node last wrote to each file (``NodeText``). Every number in these texts is unique.
Overrides are read from ConfigDB itself.
"""

import itertools
import re
import shutil
import tempfile
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import pytest
from hypothesis import HealthCheck, Phase, settings
from hypothesis import strategies as st
from hypothesis.stateful import (
    RuleBasedStateMachine,
    initialize,
    invariant,
    precondition,
    rule,
    run_state_machine_as_test,
)

from configdb_sync.api import Workspace
from configdb_sync.basics.common.exit_codes import ExitCode
from configdb_sync.basics.common.jsonvalues import ABSENT, find_changed_paths, is_json_equal
from configdb_sync.basics.hiera.documents import HieraReader
from configdb_sync.core.inventory.keys import get_value, iter_leaves, parse_key
from configdb_sync.infrastructure.http.transport import HttpRequest, HttpResponse
from tests.core.sync.editing import (
    EMPTY_FILE,
    add_comments,
    create_restyler,
    drop_comments,
    edit_override,
    reverse_blocks,
)
from tests.core.sync.fingerprint_audit import audit_skipped_nodes
from tests.core.sync.helpers import change_stored_value, delete_local_records
from tests.support import failpoint_names
from tests.support.command_line import SKIP_TYPO_CHECKS, CommandLine, Result, create_command_line
from tests.support.processes import fork, wait_for_child
from tests.support.statuses import assert_all_views_agree
from tests.support.uneven_clouds import add_unrelated_files

ENV, OTHER_ENV = 5, 6
SOURCES = ("globals", "override/common")
NODES = ("1", "2")
OVERRIDE_VALUE = re.compile(r"'([a-j]{4})'")
NOT_SYNCED = re.compile(r"environment \d+ does not exist in ConfigDB|\bno (data source|node)\b")


def has_succeeded(result: Result) -> bool:
    """Return whether a ``config`` command succeeded. It may fail only because no run has created its target yet."""
    if result.code != ExitCode.OK:
        assert result.code == ExitCode.USAGE, result.out + result.err
        assert NOT_SYNCED.search(result.err), result.err
    return result.code == ExitCode.OK


@dataclass
class NodeText:
    """The text that a node last wrote to a file. If not ``is_exact``, only its values are known, not its bytes."""

    text: str | None
    is_exact: bool = True

    @property
    def values(self) -> dict[str, Any]:
        return {} if self.text is None else dict(HieraReader().read(self.text.encode()).values)


class SyncMachine(RuleBasedStateMachine):
    def __init__(self) -> None:
        super().__init__()
        self.directory = Path(tempfile.mkdtemp(prefix="sync-machine-"))
        self.patch = pytest.MonkeyPatch()
        audit_skipped_nodes(self.patch)
        self.command_line: CommandLine = create_command_line(self.directory / "state", self.patch)
        self.nodes_dir = self.directory / "trees"
        self.numbers = itertools.count(1000)
        self.node_texts: dict[tuple[str, str], NodeText] = {}
        self.has_lost_records = False
        self.env = dict.fromkeys(NODES, ENV)
        self.moved_nodes: set[str] = set()  # No complete run has seen them in their new environment.
        self.synced_files: dict[str, list[bytes | None]] = {}  # Each node's files after the last complete run.
        self.accepted_overrides: set[str] = set()  # The user has made these values a node's own.
        self.has_disputed_values = False  # A node has moved since, so its two environments may disagree on them.
        self.are_overrides_recognizable = True  # Every written value can still be recognized as an override.

    def teardown(self) -> None:
        try:
            if self.node_texts:
                self.remove_all_overrides()
                self.run_to_completion()
                for (node, source), node_text in self.node_texts.items():
                    path = self.get_path(node, source)
                    assert (path.read_text() if path.exists() else None) == node_text.text or not node_text.is_exact
                    assert path.exists() or node_text.text is None
        finally:
            self.patch.undo()
            shutil.rmtree(self.directory)

    @invariant()
    def assert_statuses_agree(self) -> None:
        with Workspace(self.command_line.state) as workspace:
            for env in sorted(set(self.env.values())):
                assert_all_views_agree(workspace.environment(env).session, env)

    # The nodes

    def get_path(self, node: str, source: str) -> Path:
        return self.nodes_dir / f"node-{node}/etc/hiera/{source}.yaml"

    def generate_text(self, keys: list[str]) -> str:
        lines = ["# written by the node\n"]
        for key in keys:
            first_number, second_number = next(self.numbers), next(self.numbers)
            lines.append(
                f"{key}: {first_number}\n"
                if key == "flat"
                else f"{key}:\n  x: {first_number}   # first\n  y:\n  - {second_number}\n"
            )
        return "".join(lines)

    def write_node_file(self, node: str, source: str, keys: list[str]) -> None:
        text = self.generate_text(keys)
        self.get_path(node, source).parent.mkdir(parents=True, exist_ok=True)
        self.get_path(node, source).write_text(text)
        self.node_texts[node, source] = NodeText(text)

    @initialize()
    def create_nodes(self) -> None:
        for node in NODES:
            self.add_node(node)

    def add_node(self, node: str) -> None:
        base_file = self.nodes_dir / f"node-{node}/etc/hiera/astute.yaml"
        base_file.parent.mkdir(parents=True)
        self.write_base_file(node)
        add_unrelated_files(self.nodes_dir, int(node))
        self.write_node_file(node, "globals", ["flat", "block"])
        self.node_texts[node, "override/common"] = NodeText(None)

    def write_base_file(self, node: str) -> None:
        base_file = self.nodes_dir / f"node-{node}/etc/hiera/astute.yaml"
        base_file.write_text(f"uid: '{node}'\ndeployment_id: {self.env[node]}\nfqdn: node-{node}.example.com\n")

    @precondition(lambda self: not self.has_lost_records)
    @rule(node=st.sampled_from(NODES), edits_file=st.booleans(), moves_back=st.booleans())
    def node_moves_to_another_environment(self, node: str, *, edits_file: bool, moves_back: bool) -> None:
        """The node keeps its files, including the overrides of the environment that it leaves."""
        self.env[node] = ENV if self.env[node] == OTHER_ENV else OTHER_ENV
        self.write_base_file(node)
        self.moved_nodes.add(node)
        if edits_file:
            self.apply_edit(node, "globals", self.create_restyle_edit(3, first=False))
        if moves_back:
            self.run_to_completion()
            self.node_moves_to_another_environment(node, edits_file=False, moves_back=False)

    def read_files(self, node: str) -> list[bytes | None]:
        paths = (self.get_path(node, source) for source in SOURCES)
        return [path.read_bytes() if path.exists() else None for path in paths]

    def forget_records_of_moved_nodes(self) -> None:
        """Update the model: the records of a node's former environment only explain files that are unchanged."""
        self.has_disputed_values |= bool(self.moved_nodes and self.accepted_overrides)
        has_changed_files = any(self.read_files(node) != self.synced_files.get(node) for node in self.moved_nodes)
        if has_changed_files or self.has_disputed_values:
            self.has_lost_records, self.are_overrides_recognizable = True, False
            self.forget_original_texts()

    def create_restyle_edit(self, indent: int, *, first: bool) -> Callable[[str], str]:
        return create_restyler(next(self.numbers), indent, first=first)

    @rule(
        node=st.sampled_from(NODES),
        source=st.sampled_from(SOURCES),
        edit=st.one_of(st.sampled_from([reverse_blocks, add_comments]), st.tuples(st.integers(1, 4), st.booleans())),
    )
    def node_edits_a_file(self, node: str, source: str, edit: Any) -> None:
        """Apply ``edit``, which is a function of the text or an (indent, first) pair for ``create_restyler``."""
        if isinstance(edit, tuple):
            indent, first = edit
            edit = self.create_restyle_edit(indent, first=first)
        self.apply_edit(node, source, edit)

    def apply_edit(self, node: str, source: str, edit: Callable[[str], str]) -> None:
        """Apply an edit to a node's file and to the model's text of it, unless the file is missing or empty."""
        path, node_text = self.get_path(node, source), self.node_texts[node, source]
        text = path.read_text() if path.exists() else EMPTY_FILE
        if text != EMPTY_FILE and edit(text) != text:
            had_file = node_text.text is not None
            path.write_text(edit(text))
            self.node_texts[node, source] = NodeText(
                edit(node_text.text or ""), is_exact=node_text.is_exact and had_file
            )

    @rule(node=st.sampled_from(NODES))
    def reinstall_node(self, node: str) -> None:
        shutil.rmtree(self.nodes_dir / f"node-{node}")
        self.add_node(node)

    @rule(node=st.sampled_from(NODES), source=st.sampled_from(SOURCES), keys=st.sampled_from(["flat", "block", "both"]))
    def node_rewrites_file(self, node: str, source: str, keys: str) -> None:
        self.write_node_file(node, source, ["flat", "block"] if keys == "both" else [keys])

    @rule(node=st.sampled_from(NODES), source=st.sampled_from(SOURCES))
    def node_changes_leaf(self, node: str, source: str) -> None:
        """Replace one of the node's own numbers that no override hides with a new number."""
        node_text, path = self.node_texts[node, source], self.get_path(node, source)
        text = path.read_text() if path.exists() else ""
        own_numbers = [
            number for number in range(1000, 9999) if str(number) in text and str(number) in (node_text.text or "")
        ]
        if own_numbers:
            old, new = str(own_numbers[0]), str(next(self.numbers))
            self.node_texts[node, source] = NodeText(
                (node_text.text or "").replace(old, new), is_exact=node_text.is_exact and text == node_text.text
            )
            path.write_text(text.replace(old, new))

    @rule(
        node=st.sampled_from(NODES),
        source=st.sampled_from(SOURCES),
        author=st.sampled_from(["person", "plugin", "fuel"]),
    )
    def overrides_are_touched(self, node: str, source: str, author: str) -> None:
        """A person edits them, a plugin loads and dumps them, or Fuel writes their very values."""
        self.run_to_completion()
        path, own_text = self.get_path(node, source), self.node_texts[node, source].text or ""
        if not path.exists() or OVERRIDE_VALUE.search(repr(self.node_texts[node, source].values)):
            return  # The edit could not tell the overrides from one that has become the node's own value.
        path.write_text(edit_override(path.read_text()) if author == "person" else drop_comments(path.read_text()))
        self.node_texts[node, source] = NodeText(path.read_text() if author == "fuel" else own_text, is_exact=False)
        assert self.sync(env=self.env[node]).code == ExitCode.OK
        if author != "person":
            self.sync_all_environments("--accept-node" if author == "fuel" else "--accept-configdb")
        self.run_to_completion()

    @rule(node=st.sampled_from(NODES))
    def node_removes_a_file(self, node: str) -> None:
        self.get_path(node, "override/common").unlink(missing_ok=True)
        self.node_texts[node, "override/common"] = NodeText(None)

    # ConfigDB

    def get_address_options(self, node: str, source: str) -> tuple[object, ...]:
        return ("--env", self.env[node], "-r", source, "--level", f"nodes={node}")

    def get_overrides(self, node: str, source: str) -> dict[str, Any]:
        return self.get_document(node, source, "--overrides")

    def get_values(self, node: str, source: str) -> dict[str, Any]:
        return self.get_document(node, source, "--values")

    def get_document(self, node: str, source: str, kind: str) -> dict[str, Any]:
        result = self.command_line(
            "config", "get", *self.get_address_options(node, source), kind, "--show-secrets", "--format", "json"
        )
        document: dict[str, Any] = result.json if has_succeeded(result) else {}
        return document

    @property
    def is_environment_synced(self) -> bool:
        return has_succeeded(self.command_line("config", "get", *self.get_address_options("1", "globals")))

    @precondition(lambda self: self.is_environment_synced)
    @rule(
        node=st.sampled_from(NODES),
        source=st.sampled_from(SOURCES),
        key=st.sampled_from(["flat", "block", "block.x", "block.y", "added"]),
    )
    def add_override(self, node: str, source: str, key: str) -> None:
        # Overrides are unique strings of letters, so they cannot be confused with the node's numbers.
        value = "".join(chr(ord("a") + int(digit)) for digit in str(next(self.numbers)))
        if "." in key and isinstance(self.find_block(node, source), str):
            return  # A string has no keys to override.
        assignment = ("--key", key, "--type", "str", "--value", value)
        if has_succeeded(
            self.command_line(
                "config", "override", *SKIP_TYPO_CHECKS, *self.get_address_options(node, source), *assignment
            )
        ):
            assert get_value(self.get_overrides(node, source), parse_key(key)) == value

    def find_block(self, node: str, source: str) -> Any:
        """Return the ``block`` that a nested key would go into. A file without one copies that of globals."""
        documents = (get(node, name) for name in (source, "globals") for get in (self.get_overrides, self.get_values))
        return next((document["block"] for document in documents if "block" in document), None)

    def read_borrowed_block(self, node: str, source: str) -> Any:
        """Return the ``block`` of globals, into which a file without one merges its override."""
        path = self.get_path(node, "globals")
        return HieraReader().read(path.read_bytes()).values.get("block") if source != "globals" else None

    @precondition(lambda self: self.is_environment_synced)
    @rule(node=st.sampled_from(NODES), source=st.sampled_from(SOURCES))
    def remove_overrides(self, node: str, source: str) -> None:
        if self.get_overrides(node, source):
            result = self.command_line("config", "rm-override", *self.get_address_options(node, source), "--all-keys")
            assert result.code == ExitCode.OK, result.err

    def remove_all_overrides(self) -> None:
        for node, source in self.node_texts:
            self.remove_overrides(node, source)

    # Runs

    def list_node_ids(self, env: int) -> list[str]:
        return [node for node in NODES if self.env[node] == env]

    def sync(self, *options: object, env: int = ENV) -> Any:
        selection = () if self.list_node_ids(env) == list(NODES) else ("--node", ",".join(self.list_node_ids(env)))
        return self.command_line("sync", "--env", env, "--from", self.nodes_dir, "--parallel", 1, *selection, *options)

    def sync_all_environments(self, *options: object) -> None:
        for env in sorted(set(self.env.values())):
            self.sync(*options, env=env)

    @rule(side=st.sampled_from(["node", "configdb"]))
    def run_to_completion(self, side: str = "node") -> None:
        """Sync each environment, accepting ``side`` and approving unsafe changes as needed. Then check all files."""
        self.forget_records_of_moved_nodes()
        for env in sorted(set(self.env.values())):
            result = self.sync(env=env)
            if result.code == ExitCode.PARTIAL and self.has_lost_records and "--accept-node" in result.out:
                self.resolve_ambiguity(env, side)
            else:
                self.approve_if_withheld(result, env=env)
                if self.has_lost_records:
                    self.settle_announced_doubts(env)
        if self.has_disputed_values:
            self.follow_disputed_values()
        self.accepted_overrides.update(OVERRIDE_VALUE.findall(repr([text.values for text in self.node_texts.values()])))
        self.has_lost_records, self.are_overrides_recognizable = False, True
        self.moved_nodes, self.synced_files = set(), {node: self.read_files(node) for node in NODES}
        self.check_files_and_values()

    def approve_if_withheld(self, result: Result, *options: object, env: int) -> None:
        """Approve what a sync with these options has withheld, and repeat it. It must have had no other problem."""
        if result.code == ExitCode.UNSAFE:
            digest = result.out.split("configdb-sync approve ")[1].split("`")[0]
            assert self.command_line("approve", digest).code == ExitCode.OK
            result = self.sync(*options, env=env)
        assert result.code == ExitCode.OK, result.out + result.err

    def settle_announced_doubts(self, env: int) -> None:
        """Confirm ConfigDB's own values below an override that has replaced an ambiguous value.

        The sync succeeds while that override is in force, and announces that it will ask when the override ends.
        """
        if "cannot tell whether Fuel now sets" in self.sync("--format", "json", env=env).out:
            assert self.sync("--accept-configdb", env=env).code == ExitCode.OK

    def resolve_ambiguity(self, env: int, side: str) -> None:
        """Check that ambiguous keys are unchanged on both sides, then accept one side."""
        node_ids = self.list_node_ids(env)
        files = {(node, source): self.get_path(node, source) for node, source in self.node_texts if node in node_ids}
        before = {document: path.read_bytes() for document, path in files.items() if path.exists()}
        stored = {document: self.get_values(*document) for document in files}
        result = self.sync(env=env)
        assert result.code in {ExitCode.PARTIAL, ExitCode.UNSAFE}
        assert {document: path.read_bytes() for document, path in files.items() if path.exists()} == before
        assert {document: self.get_values(*document) for document in files} == stored
        self.approve_if_withheld(self.sync(f"--accept-{side}", env=env), f"--accept-{side}", env=env)
        for document in files:
            values, node_text = self.get_values(*document), self.node_texts[document]
            if self.are_overrides_recognizable:
                file = NodeText(before.get(document, b"").decode())
                self.check_values_after_accept(values, node_text.values, file if side == "node" else None)
            self.adopt_stored_values(document, values)

    def follow_disputed_values(self) -> None:
        """Update the model: a value may be the node's own in one environment, and an override in the other.

        A run may ask about it or take either view, so ConfigDB may have either version of its key, but of no other.
        """
        for document, node_text in self.node_texts.items():
            stored, own = self.get_values(*document), node_text.values
            for key in {**stored, **own}:
                versions = (stored.get(key), own.get(key))
                if versions[0] != versions[1]:
                    assert self.accepted_overrides.intersection(OVERRIDE_VALUE.findall(repr(versions))), (document, key)
            self.adopt_stored_values(document, stored)

    def adopt_stored_values(self, document: tuple[str, str], values: dict[str, Any]) -> None:
        if not is_json_equal(values, self.node_texts[document].values):
            lines = [f"{name}: {value!r}\n".replace("None", "null") for name, value in values.items()]
            self.node_texts[document] = NodeText("".join(lines) or None, is_exact=False)

    def check_values_after_accept(
        self, values: dict[str, Any], node_values: dict[str, Any], accepted_file: NodeText | None
    ) -> None:
        """Check that no value of the node's is lost, except where the user has accepted the file's in its place."""
        for path in find_changed_paths(node_values, values):
            assert accepted_file is not None, path
            assert is_json_equal(get_value(values, path), get_value(accepted_file.values, path)), path

    def check_files_and_values(self) -> None:
        """Check that each file has its effective data, ConfigDB has the node's own values, and no temporary file
        remains.
        """
        for (node, source), node_text in self.node_texts.items():
            path = self.get_path(node, source)
            file = dict(HieraReader().read(path.read_bytes()).values) if path.exists() else {}
            expected = dict(node_text.values)
            for key, block in self.get_overrides(node, source).items():
                base = expected.get(key, self.read_borrowed_block(node, source) if key == "block" else None)
                expected[key] = base | block if isinstance(base, dict) and isinstance(block, dict) else block
            assert is_json_equal(file, expected), (node, source)
            assert is_json_equal(self.get_values(node, source), node_text.values), (node, source)
        hidden_files = [path.name for path in self.nodes_dir.rglob("*") if path.name.startswith(".") and path.is_file()]
        assert [name for name in hidden_files if not name.endswith(".directory")] == []

    @rule(failpoint=st.sampled_from(sorted(failpoint_names.RUN_NAMES)), count=st.integers(1, 4))
    def kill_run(self, failpoint: str, count: int) -> None:
        wait_for_child(fork(self.sync_all_environments, f"{failpoint}:{count}"))

    @precondition(lambda self: self.is_environment_synced)
    @rule(
        node=st.sampled_from(NODES),
        keys=st.lists(st.sampled_from(["flat", "block", "block.x", None]), min_size=2, max_size=2),
        failpoint=st.sampled_from(["after-upload", "before-record", "after-record", "before-write", "after-write"]),
    )
    def kill_run_during_write(self, node: str, keys: list[str | None], failpoint: str) -> None:
        """Kill the run that writes a second override while the first is already in the file."""
        for key in keys:
            if key is None:
                self.remove_overrides(node, "globals")
            else:
                self.add_override(node, "globals", key)
            if key is keys[0]:
                self.run_to_completion()
        wait_for_child(fork(lambda: self.sync("--node", node, env=self.env[node]), f"{failpoint}:1"))

    @rule()
    def run_twice_concurrently(self) -> None:
        for process_id in [fork(self.sync_all_environments) for _ in range(2)]:
            wait_for_child(process_id)

    @precondition(lambda self: set(self.env.values()) == {ENV})
    @rule()
    def lose_records(self) -> None:
        delete_local_records(self.command_line)
        self.has_lost_records = True
        self.forget_original_texts()

    def forget_original_texts(self) -> None:
        """Stop expecting the original bytes of files that contain overrides: without local records, they are lost."""
        for key, node_text in self.node_texts.items():
            path = self.get_path(*key)
            node_text.is_exact = node_text.is_exact and (path.read_text() if path.exists() else None) == node_text.text
            if not node_text.is_exact and not node_text.values:  # It now looks like a file that we created.
                node_text.text = None

    @precondition(
        lambda self: self.is_environment_synced and not self.has_lost_records and set(self.env.values()) == {ENV}
    )
    @rule(
        node=st.sampled_from(NODES),
        key=st.sampled_from(["flat", "block", "block.x", "block.y", "added"]),
        side=st.sampled_from(["node", "configdb"]),
    )
    def edit_after_losing_records(self, node: str, key: str, side: str) -> None:
        """The node edits a file with an override. Then the user accepts a side and removes the override."""
        self.add_override(node, "globals", key)
        self.run_to_completion()
        self.lose_records()
        self.node_changes_leaf(node, "globals")
        self.run_to_completion(side)
        self.remove_all_overrides()
        self.run_to_completion()

    @precondition(lambda self: set(self.env.values()) == {ENV})
    @rule(
        node=st.sampled_from(NODES),
        source=st.sampled_from(SOURCES),
        key=st.sampled_from(["flat", "block", "block.x", "block.y", None]),
        loses_records=st.booleans(),
    )
    def stored_values_are_deleted(self, node: str, source: str, key: str | None, *, loses_records: bool) -> None:
        """Someone deletes a key, or all, from ConfigDB's values. No value in the file may be lost because of that.

        Without a local record, the values below overrides are gone. The user keeps the overrides in their place.
        """
        self.run_to_completion()
        own_values, path = self.node_texts[node, source].values, self.get_path(node, source)
        if not own_values or (key is not None and get_value(own_values, parse_key(key)) is ABSENT):
            return
        file_values = NodeText(path.read_text()).values
        change_stored_value(self.command_line, source, node, parse_key(key) if key else (), ABSENT, self.env[node])
        if loses_records:
            self.lose_records()
            self.sync()
            self.remove_overrides(node, source)
            self.sync()
            assert self.sync("--accept-node").code == ExitCode.OK
            new_values = NodeText(path.read_text()).values
            for leaf_path, own_leaf in iter_leaves(own_values, ()):
                file_leaf = get_value(file_values, leaf_path)
                assert get_value(new_values, leaf_path) in (own_leaf, file_leaf), leaf_path
            self.node_texts[node, source] = NodeText(path.read_text(), is_exact=False)
        self.run_to_completion()

    @rule(success_count=st.integers(0, 12))
    def fail_configdb_requests(self, success_count: int) -> None:
        """Run a sync during which every request for a node fails, except for the first ``success_count`` of them."""
        request_counter = itertools.count()

        def intercept(request: HttpRequest) -> HttpResponse | None:
            error_response = HttpResponse(400, {"content-type": "text/html"}, b"<html>gateway</html>")
            return error_response if "/nodes/" in request.path and next(request_counter) >= success_count else None

        self.command_line.interceptor = intercept
        self.sync_all_environments()
        self.command_line.interceptor = None


TestSyncMachine = pytest.mark.slow(SyncMachine.TestCase)
TestSyncMachine.settings = settings(
    max_examples=3,
    stateful_step_count=8,
    deadline=None,
    report_multiple_bugs=False,
    phases=[Phase.explicit, Phase.reuse, Phase.generate],
    suppress_health_check=list(HealthCheck),
)


@pytest.mark.slow
def test_accepted_side_that_removes_all_keys_still_needs_approval(request: pytest.FixtureRequest) -> None:
    machine = SyncMachine()
    request.addfinalizer(machine.teardown)
    machine.create_nodes()
    machine.node_rewrites_file("2", "globals", "block")
    machine.run_to_completion()
    machine.lose_records()
    machine.node_rewrites_file("2", "globals", "flat")
    machine.run_to_completion()
    assert list(machine.get_values("2", "globals")) == ["flat"]


@pytest.mark.slow
def test_override_that_was_accepted_after_a_move_is_still_one_in_its_environment(
    request: pytest.FixtureRequest,
) -> None:
    machine = SyncMachine()
    request.addfinalizer(machine.teardown)
    machine.create_nodes()
    machine.run_to_completion()
    own_value = machine.get_values("1", "globals")["flat"]
    machine.add_override("1", "globals", "flat")
    machine.run_to_completion()
    machine.node_moves_to_another_environment("1", edits_file=True, moves_back=True)
    machine.node_edits_a_file("1", "globals", (2, True))
    machine.run_to_completion()
    assert machine.get_values("1", "globals")["flat"] == own_value


@pytest.mark.slow
def test_override_that_replaces_an_ambiguous_value_can_be_removed() -> None:
    machine = SyncMachine()
    machine.create_nodes()
    machine.run_to_completion()
    machine.add_override("1", "globals", "block.y")
    machine.run_to_completion()
    machine.lose_records()
    machine.node_changes_leaf("1", "globals")
    machine.add_override("1", "globals", "block.y")
    machine.run_to_completion()
    machine.teardown()


@pytest.mark.long
def test_sync_machine_long_run() -> None:
    run_state_machine_as_test(
        SyncMachine, settings=settings(SyncMachine.TestCase.settings, max_examples=300, stateful_step_count=25)
    )
