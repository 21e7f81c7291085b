"""U31 as a state machine: files are overridden in both kinds of document, and runs are killed at any point.

No override is lost or attributed to another file, and no conflict is decided automatically. After a complete run, each
override exists exactly once and is in its file.
"""

from __future__ import annotations

import itertools
import shutil
import tempfile
from pathlib import Path
from typing import Any

import pytest
import yaml
from hypothesis import HealthCheck, Phase, settings
from hypothesis import strategies as st
from hypothesis.stateful import RuleBasedStateMachine, initialize, rule, run_state_machine_as_test

from configdb_sync.common import failpoints
from configdb_sync.common.exit_codes import ExitCode
from configdb_sync.common.jsonvalues import is_json_equal
from configdb_sync.configdb.level_merge import merge_levels
from tests.support import lcm
from tests.support.command_line import create_command_line
from tests.support.processes import fork, wait_for_child
from tests.support.takeover import DIRECTORY_ENTRIES, FQDN, DirectoryEntry, LcmCloud, build_levels, create_lcm_cloud

FAILPOINTS = sorted(failpoints.TAKEOVER_NAMES | failpoints.RUN_NAMES)
ENTRIES = [
    entry for entry in DIRECTORY_ENTRIES if entry.directory in {"plugins", "override/node", "override/configuration"}
]
Document = dict[str, Any]


class TakeoverMachine(RuleBasedStateMachine):
    def __init__(self) -> None:
        super().__init__()
        self.directory = Path(tempfile.mkdtemp(prefix="takeover-machine-"))
        self.patch = pytest.MonkeyPatch()
        self.command_line = create_command_line(self.directory / "state", self.patch)
        self.numbers = itertools.count(1000)

    def teardown(self) -> None:
        self.patch.undo()
        shutil.rmtree(self.directory)

    @initialize(is_tuning_box=st.booleans())
    def create_cloud(self, *, is_tuning_box: bool) -> None:
        self.command_line.mimics_tuning_box = is_tuning_box
        self.cloud: LcmCloud = create_lcm_cloud(self.command_line, self.directory, 5).upload()
        self.node_values = {entry: self.cloud.read_file(entry.path) for entry in ENTRIES}
        self.directory_values = {
            directory: self.cloud.get_values(directory) for directory in ("plugins", "override/configuration")
        }
        self.paths = self.cloud.list_paths()

    def read_overrides(self, entry: DirectoryEntry, node: str | None) -> tuple[Document | None, Document]:
        """Return a file's override in its directory document (or None), and the overrides of its own data source."""
        directory, stem, data_source = entry
        with self.cloud.open_client() as client:
            environment = client.get_environment(5)
            assert environment is not None
            definitions = client.get_definitions(environment)
            directory_override = client.get_overrides(5, build_levels(node), definitions[directory].id)
            file_overrides = (
                client.get_overrides(5, build_levels(node), definitions[data_source].id)
                if data_source in definitions
                else {}
            )
        return directory_override.get(stem), {
            key: value for key, value in file_overrides.items() if data_source != directory or key not in (stem, "x.y")
        }

    @property
    def targets(self) -> list[tuple[DirectoryEntry, str | None]]:
        """Each file with the levels to override it at: node 1 and, unless it is per-node, the root (None)."""
        return [(entry, node) for entry in ENTRIES for node in ("1", None) if node == "1" or FQDN not in entry.stem]

    @rule(
        entry=st.sampled_from(ENTRIES),
        keys=st.lists(st.sampled_from(["a", "b"]), min_size=1, max_size=2, unique=True),
        at_root=st.booleans(),
    )
    def override_in_directory_document(self, entry: DirectoryEntry, keys: list[str], *, at_root: bool) -> None:
        directory, stem, _ = entry
        node = None if at_root and FQDN not in stem else "1"
        overrides = self.cloud.get_overrides(directory, node)
        self.cloud.put_overrides(directory, {**overrides, stem: {key: next(self.numbers) for key in keys}}, node)

    @rule(entry=st.sampled_from(ENTRIES), key=st.sampled_from(["a", "b"]), should_remove=st.booleans())
    def override_in_own_data_source(self, entry: DirectoryEntry, key: str, *, should_remove: bool) -> None:
        directory, stem, data_source = entry
        directory_override, file_overrides = self.read_overrides(entry, "1")
        if not file_overrides and directory_override is None and data_source not in lcm.DATA_SOURCES:
            return  # The data source may not exist yet.
        file_overrides.pop(key, None)
        if not should_remove:
            file_overrides[key] = next(self.numbers)
        preserved_overrides = (
            {stem: directory_override} if directory == data_source and directory_override is not None else {}
        )
        with self.cloud.open_client() as client:
            environment = client.get_environment(5)
            assert environment is not None
            definitions = client.get_definitions(environment)
            if data_source in definitions:
                client.put_overrides(
                    5, build_levels("1"), definitions[data_source].id, {**preserved_overrides, **file_overrides}
                )

    @rule(point=st.sampled_from(FAILPOINTS), count=st.integers(1, 3))
    def kill_run(self, point: str, count: int) -> None:
        before = {target: self.read_overrides(*target) for target in self.targets}
        wait_for_child(fork(lambda: self.cloud.sync("--parallel", 1), f"{point}:{count}"))
        for target in self.targets:
            self.check_override_not_lost(before[target], self.read_overrides(*target))

    def check_override_not_lost(
        self, before: tuple[Document | None, Document], after: tuple[Document | None, Document]
    ) -> None:
        """Check that an override is unchanged, or was copied or moved without replacing a conflicting value.

        ``before`` and ``after`` are results of ``read_overrides``.
        """
        directory_override, file_overrides = before
        merged_overrides = {**file_overrides, **(directory_override or {})}
        if after == before:
            return
        assert directory_override is not None
        assert all(
            key not in file_overrides or file_overrides[key] == directory_override[key] for key in directory_override
        )
        assert after in ((directory_override, merged_overrides), (None, merged_overrides))

    @rule()
    def run_to_completion(self) -> None:
        """Run a sync, and check that it moved exactly the overrides without conflicts and wrote them to the files."""
        before = {target: self.read_overrides(*target) for target in self.targets}
        conflicting_targets = {
            target
            for target, (directory_override, file_overrides) in before.items()
            if directory_override is not None
            and any(key in file_overrides and file_overrides[key] != value for key, value in directory_override.items())
        }
        result = self.cloud.sync("--parallel", 1)
        assert result.code == (ExitCode.PARTIAL if conflicting_targets else ExitCode.OK), result.out + result.err
        conflicting_entries = {entry for entry, _ in conflicting_targets}
        for (entry, node), (directory_override, file_overrides) in before.items():
            after = self.read_overrides(entry, node)
            if (entry, node) in conflicting_targets:
                assert after == (directory_override, file_overrides)
            elif entry in conflicting_entries:
                self.check_override_not_lost((directory_override, file_overrides), after)
            else:
                assert after == (None, {**file_overrides, **(directory_override or {})})
        for entry in ENTRIES:
            if entry not in conflicting_entries:
                _, root_overrides = self.read_overrides(entry, None)
                _, node_overrides = self.read_overrides(entry, "1")
                levels = [({}, root_overrides), (self.node_values[entry], node_overrides)]
                assert is_json_equal(self.cloud.read_file(entry.path), merge_levels(levels)), entry
                assert is_json_equal(self.cloud.get_values(entry.data_source), self.node_values[entry]), entry
        for directory, values in self.directory_values.items():
            assert self.cloud.get_values(directory) == values
        assert self.cloud.list_paths() == self.paths
        if not conflicting_targets:
            self.command_line.pop_writes()
            assert self.cloud.sync("--parallel", 1).code == ExitCode.OK
            assert self.command_line.pop_writes() == []

    @rule(entry=st.sampled_from(ENTRIES))
    def node_rewrites_file(self, entry: DirectoryEntry) -> None:
        """Complete a run first: until then, the node's edit cannot be distinguished from the old plugin's."""
        self.resolve_conflicts()
        self.node_values[entry] = {**self.node_values[entry], "own": next(self.numbers), "a": next(self.numbers)}
        path = self.cloud.nodes_dir / f"node-1/etc/hiera/{entry.path}.yaml"
        path.write_text(yaml.safe_dump(self.node_values[entry]))

    def resolve_conflicts(self) -> None:
        """Remove the overrides from the directory documents, so that the next run has no conflicts."""
        for directory in {entry.directory for entry in ENTRIES}:
            for node in ("1", None):
                stems = {stem for entry_directory, stem, _ in ENTRIES if entry_directory == directory}
                overrides = self.cloud.get_overrides(directory, node)
                remaining_overrides = {key: value for key, value in overrides.items() if key not in stems}
                if remaining_overrides != overrides:
                    self.cloud.put_overrides(directory, remaining_overrides, node)
        self.run_to_completion()


TestTakeoverMachine = TakeoverMachine.TestCase
TestTakeoverMachine.settings = settings(
    max_examples=4,
    stateful_step_count=6,
    deadline=None,
    report_multiple_bugs=False,
    phases=[Phase.explicit, Phase.reuse, Phase.generate],
    suppress_health_check=list(HealthCheck),
)


@pytest.mark.long
def test_takeover_machine_long_run() -> None:
    run_state_machine_as_test(
        TakeoverMachine, settings=settings(TakeoverMachine.TestCase.settings, max_examples=200, stateful_step_count=15)
    )
