"""Check that all outputs agree about each key, and that the files confirm it."""

from collections import Counter
from collections.abc import Mapping, Sequence
from contextlib import closing
from dataclasses import dataclass
from typing import Any

from prometheus_client.parser import text_string_to_metric_families

from configdb_sync.api.wiring.override_access import open_view
from configdb_sync.api.wiring.tracking import refresh_deployments
from configdb_sync.basics.common.exit_codes import ExitCode
from configdb_sync.core.inventory.keys import iter_leaves
from configdb_sync.core.overrides.tracking.states import KeyState, State
from configdb_sync.operations.status.gauges import render_gauges
from configdb_sync.operations.status.parameters import MatrixQuery
from configdb_sync.operations.status.views.matrix import get_matrix
from tests.basics.hiera.ruby_oracle import RubyOracle
from tests.core.overrides.model import Files
from tests.support.cloud import Cloud
from tests.support.overview import open_status_reader

File = tuple[str, str]
"""A node ID and a data source."""


@dataclass(frozen=True)
class Outputs:
    """Reads what the commands, the page and the metrics say about a cloud."""

    cloud: Cloud

    def list_key_states(self) -> list[KeyState]:
        with open_view(self.cloud.env.session, self.cloud.environment_id) as view:
            return view.list_key_states()

    def watch(self) -> list[dict[str, Any]]:
        (environment,) = self.cloud.cli("watch", "--from", self.cloud.root, "-f", "json").json["environments"]
        assert environment["last_completed"] == environment["finished"], environment
        return list(environment["findings"])

    def read_gauges(self) -> Counter[str]:
        with closing(self.cloud.env.session.open_database()) as database:
            families = text_string_to_metric_families(render_gauges(database, self.cloud.clock).decode())
        samples = (sample for family in families for sample in family.samples)
        return Counter({sample.name.removeprefix("configdb_sync_"): int(sample.value) for sample in samples})

    def read_page(self) -> dict[File, Sequence[State]]:
        """Return the states of the files on the status page, and check its counts."""
        with open_status_reader(self.cloud) as reader:
            view = get_matrix(reader, self.cloud.environment_id, MatrixQuery()).view
        files: dict[File, Sequence[State]] = {
            (row.node, column.name): states
            for row in view.nodes
            for column, states in zip(view.data_sources, row.states, strict=True)
        }
        assert +Counter(view.state_counts) == Counter(state for states in files.values() for state in states)
        return files

    def assert_commands_agree(self, states: Sequence[KeyState]) -> bool:
        """Check ``override list`` and ``status``. Return whether the environment has a status."""
        by_key = {(entry.node, entry.key): entry.state for entry in states}
        listed = set()
        for override in self.cloud.cli("override", "list", "-f", "json").json["overrides"]:
            # A merged mapping is one entry here, but one key for each leaf in the other outputs.
            key = tuple(override["key"])
            paths = [key] if override.get("replace") else dict(iter_leaves(override["value"], key))
            for group in override["states"]:
                for node_id in group["nodes"]:
                    listed |= {(node_id, path) for path in paths}
                    if group["state"] not in {State.SHADOWED, State.BLOCKED, State.MISSING}:
                        assert group["state"] in {by_key.get((node_id, path)) for path in paths}, override
        assert listed >= by_key.keys()
        status, counts = self.cloud.cli("status", "--exit-code", "-f", "json"), Counter(by_key.values())
        if status.code == ExitCode.USAGE:  # The state directory is new.
            return False
        status_counts = status.json["environments"][0]["overridden_keys"] or {"pending": 0, "synced": 0}
        assert (status_counts["pending"], status_counts["synced"]) == (counts[State.PENDING], counts[State.SYNCED])
        assert status.code != ExitCode.OK or not counts[State.PENDING]
        return True

    def assert_all_agree(self) -> tuple[list[KeyState], list[dict[str, Any]]]:
        """Run the watch and compare all outputs. Return the states of the keys, and the findings."""
        findings, states = self.watch(), self.list_key_states()
        counts, gauges = Counter(entry.state for entry in states), self.read_gauges()
        post = refresh_deployments(self.cloud.env.session, self.cloud.environment_id).progress
        assert (gauges["keys_pending"], gauges["keys_synced"]) == (counts[State.PENDING], counts[State.SYNCED])
        assert (post.pending, post.synced) == (counts[State.PENDING], counts[State.SYNCED])
        pending, drifted = _count_pending_keys(findings, states), count_by_file(findings, State.DRIFTED)
        # The finding about an edit stays while its file cannot be read, so it may name keys that it no longer covers.
        pending.update(_count_edited_overrides(findings) & (_count_keys_by_file(states, State.PENDING) - pending))
        assert +pending == _count_keys_by_file(states, State.PENDING)
        assert gauges["keys_drifted"] == drifted.total()
        if self.assert_commands_agree(states):
            page = self.read_page()
            undecided = count_by_file(findings, "withheld") + count_by_file(findings, "unknown-origin")
            for state, files in (
                (State.PENDING, pending),
                (State.DRIFTED, drifted),
                (State.WITHHELD, undecided),
                (State.SYNCED, _count_keys_by_file(states, State.SYNCED)),
            ):
                assert {file for file in page if state in page[file]} == files.keys() & page.keys(), state
        return states, findings

    def assert_files_agree(self, ruby: RubyOracle, expected: Mapping[int, Files], fuel: Mapping[int, Files]) -> None:
        """Compare all outputs with each other and with the files.

        ``expected`` has what the files should hold, and ``fuel`` what they would hold without overrides.
        """
        if self.cloud.command_line.state.exists():
            self.assert_commands_agree(self.list_key_states())  # They must not need the watch for that.
        states, findings = self.assert_all_agree()
        pending, drifted = _count_pending_keys(findings, states), count_by_file(findings, State.DRIFTED)
        failed_ids = {finding["node"] for finding in findings if finding["kind"] in {"node-failed", "withheld"}}
        for node_id, wanted in expected.items():
            node = str(node_id)
            files = {source: self._read_with_ruby(ruby, node_id, source) for source in wanted}
            for entry in states:
                for source in entry.data_sources if (entry.node, entry.state) == (node, State.SYNCED) else ():
                    assert _dig(files[source], entry.key) == _dig(wanted[source], entry.key), entry
            if node in failed_ids:
                continue
            differing = {source for source in wanted if files[source] != wanted[source]}
            pending_sources = {source for pending_id, source in pending if pending_id == node}
            stored = self._read_stored(node_id)
            if any(stored.get(source, ({}, {}))[0] != fuel[node_id].get(source, {}) for source in wanted):
                # ConfigDB's idea of the node is outdated, so the keys may be expected in other files.
                assert pending_sources or any(drifted_id == node for drifted_id, _ in drifted), node
            elif all(drifted_id != node for drifted_id, _ in drifted):
                unrendered = {source for source in wanted if stored[source][1] != wanted[source]}
                assert pending_sources == differing | unrendered, (node, findings)

    def _read_stored(self, node_id: int) -> dict[str, tuple[Any, Any]]:
        """Return a node's values and effective data in ConfigDB, by data source."""
        environment_id = self.cloud.environment_id
        with open_view(self.cloud.env.session, environment_id) as view:
            client = view.storage.client
            return {
                source: (
                    client.get_values(environment_id, node.levels, definition),
                    client.get_effective(environment_id, node.levels, definition),
                )
                for node in view.inventory.nodes
                for source, definition in view.storage.definitions.items()
                if node.id == str(node_id)
            }

    def _read_with_ruby(self, ruby: RubyOracle, node_id: int, source: str) -> Any:
        path = self.cloud.path(node_id, source)
        return _decode(ruby.read_one(path.read_bytes())) if path.exists() else {}


def count_by_file(findings: Sequence[Mapping[str, Any]], kind: str) -> Counter[File]:
    """Return the number of keys that the findings of a kind name in each file. It may be 0."""
    return Counter({(item["node"], item["data_source"]): item["count"] for item in findings if item["kind"] == kind})


def _count_pending_keys(findings: Sequence[Mapping[str, Any]], states: Sequence[KeyState]) -> Counter[File]:
    """Return the numbers of pending keys that the findings report.

    A file that waits only for the operator's decision has no finding of the kind ``pending``: a sync would not help.
    """
    counts = count_by_file(findings, State.PENDING)
    undecided_files = count_by_file(findings, "unknown-origin").keys() - counts.keys()
    for file, key_count in _count_keys_by_file(states, State.PENDING).items():
        if file in undecided_files:
            counts[file] = key_count
    return counts


def _count_edited_overrides(findings: Sequence[Mapping[str, Any]]) -> Counter[File]:
    """Return the numbers of pending keys that a finding about an edit names, because they have none of their own."""
    counts: Counter[File] = Counter()
    for finding in findings:
        if names := finding["text"].partition("will discard the edit to ")[2].partition(", because")[0]:
            listed, _, more = names.removesuffix(" more").partition(" and ")
            counts[finding["node"], finding["data_source"]] = len(listed.split(", ")) + int(more or 0)
    return counts


def _count_keys_by_file(states: Sequence[KeyState], state: State) -> Counter[File]:
    return Counter((entry.node, source) for entry in states if entry.state is state for source in entry.data_sources)


def _dig(value: Any, key: Sequence[str]) -> Any:
    for name in key:
        value = value.get(name, ...) if isinstance(value, dict) else ...
    return value


def _decode(value: Any) -> Any:
    """Convert a value from the oracle's format. A type that JSON lacks stays tagged, and so equals no plain value."""
    match value:
        case {"h": pairs}:
            return {_decode(key): _decode(item) for key, item in pairs}
        case {"a": items}:
            return list(map(_decode, items))
        case {"i": text}:
            return int(text)
        case {"s": text}:
            return text
    return value
