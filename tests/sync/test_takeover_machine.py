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
from configdb_sync.common.jsonvalues import is_json_equal
from configdb_sync.configdb.level_merge import merge_levels
from tests.support import lcm
from tests.support.processes import fork, wait_for_child
from tests.support.product import create_product
from tests.support.takeover import DIRECTORY_ENTRIES, FQDN, LcmCloud, build_levels, create_lcm_cloud

FAILPOINTS = sorted(failpoints.TAKEOVER_NAMES | failpoints.RUN_NAMES)
ENTRIES = [row for row in DIRECTORY_ENTRIES if row[0] in {"plugins", "override/node", "override/configuration"}]
Document = dict[str, Any]


class TakeoverMachine(RuleBasedStateMachine):
    def __init__(self) -> None:
        super().__init__()
        self.directory = Path(tempfile.mkdtemp(prefix="takeover-machine-"))
        self.patch = pytest.MonkeyPatch()
        self.product = create_product(self.directory / "state", self.patch)
        self.numbers = itertools.count(1000)

    def teardown(self) -> None:
        self.patch.undo()
        shutil.rmtree(self.directory)

    @initialize(is_tuning_box=st.booleans())
    def create_cloud(self, *, is_tuning_box: bool) -> None:
        self.product.mimics_tuning_box = is_tuning_box
        self.cloud: LcmCloud = create_lcm_cloud(self.product, self.directory, 5).upload()
        self.node_values = {row: self.cloud.read_file(f"{row[0]}/{row[1]}") for row in ENTRIES}
        self.directory_values = {
            directory: self.cloud.get_values(directory) for directory in ("plugins", "override/configuration")
        }
        self.paths = self.cloud.list_paths()

    def read_overrides(self, row: tuple[str, str, str], node: str | None) -> tuple[Document | None, Document]:
        """Return a file's override in its directory document (or None), and the overrides of its own data source."""
        directory, stem, name = row
        with self.cloud.open_client() as client:
            environment = client.get_environment(5)
            assert environment is not None
            definitions = client.get_definitions(environment)
            directory_override = client.get_overrides(5, build_levels(node), definitions[directory].id)
            file_overrides = (
                client.get_overrides(5, build_levels(node), definitions[name].id) if name in definitions else {}
            )
        return directory_override.get(stem), {
            key: value for key, value in file_overrides.items() if name != directory or key not in (stem, "x.y")
        }

    @property
    def targets(self) -> list[tuple[tuple[str, str, str], str | None]]:
        return [(row, node) for row in ENTRIES for node in ("1", None) if node == "1" or FQDN not in row[1]]

    @rule(
        row=st.sampled_from(ENTRIES),
        keys=st.lists(st.sampled_from(["a", "b"]), min_size=1, max_size=2, unique=True),
        at_root=st.booleans(),
    )
    def override_in_directory_document(self, row: tuple[str, str, str], keys: list[str], *, at_root: bool) -> None:
        directory, stem, _ = row
        node = None if at_root and FQDN not in stem else "1"
        overrides = self.cloud.get_overrides(directory, node)
        self.cloud.put_overrides(directory, {**overrides, stem: {key: next(self.numbers) for key in keys}}, node)

    @rule(row=st.sampled_from(ENTRIES), key=st.sampled_from(["a", "b"]), should_remove=st.booleans())
    def override_in_own_data_source(self, row: tuple[str, str, str], key: str, *, should_remove: bool) -> None:
        directory, stem, name = row
        directory_override, file_overrides = self.read_overrides(row, "1")
        if not file_overrides and directory_override is None and name not in lcm.DATA_SOURCES:
            return  # The data source may not exist yet.
        file_overrides.pop(key, None)
        if not should_remove:
            file_overrides[key] = next(self.numbers)
        preserved_overrides = {stem: directory_override} if directory == name and directory_override is not None else {}
        with self.cloud.open_client() as client:
            environment = client.get_environment(5)
            assert environment is not None
            definitions = client.get_definitions(environment)
            if name in definitions:
                client.put_overrides(
                    5, build_levels("1"), definitions[name].id, {**preserved_overrides, **file_overrides}
                )

    @rule(point=st.sampled_from(FAILPOINTS), count=st.integers(1, 3))
    def kill_run(self, point: str, count: int) -> None:
        before = {target: self.read_overrides(*target) for target in self.targets}
        wait_for_child(fork(lambda: self.cloud.sync("--parallel", 1), f"{point}:{count}"))
        for target in self.targets:
            self.check_move(before[target], self.read_overrides(*target))

    def check_move(self, before: tuple[Document | None, Document], after: tuple[Document | None, Document]) -> None:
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
        before = {target: self.read_overrides(*target) for target in self.targets}
        conflicting_targets = {
            target
            for target, (directory_override, file_overrides) in before.items()
            if directory_override is not None
            and any(key in file_overrides and file_overrides[key] != value for key, value in directory_override.items())
        }
        result = self.cloud.sync("--parallel", 1)
        assert result.code == (3 if conflicting_targets else 0), result.out + result.err
        for target, (directory_override, file_overrides) in before.items():
            after = self.read_overrides(*target)
            if target in conflicting_targets:
                assert after == (directory_override, file_overrides)
            elif any(row == target[0] for row, _ in conflicting_targets):
                self.check_move((directory_override, file_overrides), after)
            else:
                assert after == (None, {**file_overrides, **(directory_override or {})})
        for row in ENTRIES:
            if not any(other == row for other, _ in conflicting_targets):
                levels = [
                    ({}, self.read_overrides(row, None)[1]),
                    (self.node_values[row], self.read_overrides(row, "1")[1]),
                ]
                assert is_json_equal(self.cloud.read_file(f"{row[0]}/{row[1]}"), merge_levels(levels)), row
                assert is_json_equal(self.cloud.get_values(row[2]), self.node_values[row]), row
        for directory, values in self.directory_values.items():
            assert self.cloud.get_values(directory) == values
        assert self.cloud.list_paths() == self.paths
        if not conflicting_targets:
            self.product.pop_writes()
            assert self.cloud.sync("--parallel", 1).code == 0
            assert self.product.pop_writes() == []

    @rule(row=st.sampled_from(ENTRIES))
    def node_rewrites_file(self, row: tuple[str, str, str]) -> None:
        """Complete a run first: until then, the node's edit cannot be distinguished from the old plugin's."""
        self.resolve_conflicts()
        self.node_values[row] = {**self.node_values[row], "own": next(self.numbers), "a": next(self.numbers)}
        path = self.cloud.trees / f"node-1/etc/hiera/{row[0]}/{row[1]}.yaml"
        path.write_text(yaml.safe_dump(self.node_values[row]))

    def resolve_conflicts(self) -> None:
        """Remove the overrides from the directory documents, so that the next run has no conflicts."""
        for directory in {row[0] for row in ENTRIES}:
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
