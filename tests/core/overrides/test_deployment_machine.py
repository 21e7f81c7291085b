"""No history of rules, settings and plugins makes a stage fail, or leaves a wrong value unreported.

``test_machine.py`` predicts every file, and so needs files whose own values are known. Here tasks compute files from
overridden values, and only what an operator relies on is asserted.
"""

import shutil
import tempfile
from collections.abc import Iterator, Sequence
from contextlib import ExitStack, closing, contextmanager
from functools import partial
from itertools import count
from pathlib import Path
from typing import Any

import pytest
import sqlalchemy as sa
from hypothesis import strategies as st
from hypothesis.stateful import RuleBasedStateMachine, initialize, invariant, precondition, rule

from configdb_sync.basics.common.exit_codes import ExitCode
from configdb_sync.infrastructure.store.records import mark_records_restored
from configdb_sync.infrastructure.store.schema import RECORDS
from tests.core.overrides.deployments import (
    COMPUTED,
    FIRST_PASSWORD,
    HIERARCHY,
    PASSWORD,
    STAGES,
    compute_globals,
    compute_plugin_values,
    format_url,
    open_fuel,
    run_computing_plugin,
    run_copying_plugin,
    run_dumping_plugin,
)
from tests.core.sync.fingerprint_audit import audit_skipped_nodes
from tests.support.cloud import DEFAULT_SETTINGS, Cloud
from tests.support.command_line import CommandLine, Result
from tests.support.overview import assert_overview_is_sum_of_nodes
from tests.support.state_machines import run_slow_machine
from tests.support.uneven_clouds import add_unrelated_files

pytestmark = pytest.mark.slow

MAX_NODES = 4
ONLY_IN_RULES = "ours"
"""A value that Fuel never has."""
FUEL_VALUES: dict[str, list[Any]] = {
    "storage.size": ["small", "big"],
    "storage.lvm": [False, True],
    "example.mode": ["local", "remote"],
    "example.is_full": [False, True],
}
RULE_SETS: list[dict[str, Any]] = [
    {"storage.size": ONLY_IN_RULES},
    {"storage.size": "big"},
    {"manage_volumes": True},
    {"storage.lvm": True, "manage_volumes": True},
    {"example.mode": "remote", "endpoint": "remote.example"},
    {"example.is_full": False},
    {"endpoint": "remote.example"},
    {"endpoint": ONLY_IN_RULES, "limits.low": ONLY_IN_RULES},
]
PLUGINS = st.sampled_from([run_computing_plugin, run_copying_plugin, run_dumping_plugin])
INDEXES = st.integers(0, MAX_NODES - 1)


class DeploymentMachine(RuleBasedStateMachine):
    """All rules are for all nodes, and temporary. With ``deploys``, a step ends with an ordinary deployment."""

    def __init__(self, parent: Path) -> None:
        super().__init__()
        directory = Path(tempfile.mkdtemp(dir=parent))
        self.resources = ExitStack()
        self.resources.callback(shutil.rmtree, directory)
        audit_skipped_nodes(self.resources.enter_context(pytest.MonkeyPatch.context()))
        cloud = Cloud(directory / "nodes", CommandLine(directory / "state"), dict(DEFAULT_SETTINGS))
        self.cloud = self.resources.enter_context(closing(cloud))
        self.fuel = self.resources.enter_context(open_fuel(cloud, "controller", "compute"))
        for node_id in self.fuel.node_ids:
            add_unrelated_files(cloud.root, node_id)
        self.overrides: dict[str, Any] = {}
        self.passwords = (f"Secret-{number}-" for number in count())
        self.fuel_passwords = [FIRST_PASSWORD]
        self.backup: Sequence[sa.RowMapping] = ()

    def teardown(self) -> None:
        self.resources.close()

    @initialize(plugins=st.dictionaries(PLUGINS, st.sampled_from(STAGES), min_size=1))
    def deploy_first(self, plugins: dict[Any, str]) -> None:
        self.fuel.plugins = plugins
        self.deploy_if(True)

    @invariant()
    def assert_overview_is_true(self) -> None:
        pages = assert_overview_is_sum_of_nodes(self.cloud, failed_ids=())
        assert pages.keys() >= set(map(str, self.fuel.node_ids))

    # Operators

    @rule(rules=st.sampled_from(RULE_SETS), deploys=st.booleans())
    def set_rules(self, rules: dict[str, Any], deploys: bool) -> None:
        self.cloud.env.overrides.set_many(rules, all_nodes=True, duration="1h", new_key=True, change_type=True)
        self.overrides |= rules
        self.deploy_if(deploys)

    @rule(with_copies=st.booleans(), deploys=st.booleans())
    def override_password(self, with_copies: bool, deploys: bool) -> None:
        password = next(self.passwords)
        copies = dict.fromkeys(["url", "sql_connection"] if with_copies else [], format_url(password))
        self.set_rules({PASSWORD: password, **copies}, deploys)

    @precondition(lambda self: self.overrides)
    @rule(index=INDEXES, deploys=st.booleans())
    def unset_rule(self, index: int, deploys: bool) -> None:
        key = list(self.overrides)[index % len(self.overrides)]
        self.cloud.env.overrides.unset(key, all_nodes=True)
        del self.overrides[key]
        self.deploy_if(deploys)

    @precondition(lambda self: self.overrides)
    @rule()
    def let_rules_expire(self) -> None:
        self.cloud.clock.advance(3600)
        self.overrides.clear()
        self.deploy_if(True)
        self.cloud.cli("watch")
        reported_ids = {finding.node for finding in self.fuel.list_findings("unknown-origin", "globals-stale")}
        for node_id, _ in self.find_files_with(ONLY_IN_RULES):
            assert str(node_id) in reported_ids

    @rule(index=INDEXES, node_changes=st.sampled_from(["upload", "keep"]))
    def sync_one_node(self, index: int, node_changes: Any) -> None:
        node_id = self.pick_node(index)
        with self.expect_no_retired_password():
            assert not self.cloud.env.sync(node=node_id, node_changes=node_changes).failures
        assert self.look_up_overridden_keys(node_id) == self.overrides

    @rule()
    def return_to_fuels_values(self) -> None:
        """Without rules, running all tasks and settling the findings leaves nothing of any override."""
        self.let_rules_expire()
        self.fuel.deploy(force=True, run_stage=self.run_stage)
        if digest := self.cloud.env.plan(accept="configdb").unsafe_digest:
            self.cloud.env.sync(accept="configdb")
            self.cloud.cli("approve", self.cloud.env.plan().unsafe_digest or digest)
        self.cloud.sync(accept="configdb")
        assert self.fuel.list_findings("unknown-origin", "withheld") == []
        self.fuel.deploy(force=True, run_stage=self.run_stage)
        assert not self.find_files_with(ONLY_IN_RULES)
        for node_id in self.fuel.node_ids:
            assert self.cloud.read(node_id, "globals") == compute_globals(self.fuel.settings)
            assert self.cloud.read(node_id, COMPUTED) in ({}, compute_plugin_values(self.fuel.settings))

    # Fuel

    @rule(key=st.sampled_from(list(FUEL_VALUES)), deploys=st.booleans())
    def change_setting(self, key: str, deploys: bool) -> None:
        block, name = key.split(".")
        self.fuel.save(key, next(value for value in FUEL_VALUES[key] if value != self.fuel.settings[block][name]))
        self.deploy_if(deploys)

    @rule(takes_over=st.booleans())
    def change_password(self, takes_over: bool) -> None:
        password = self.overrides.get(PASSWORD)
        if not takes_over or password is None or password in self.fuel_passwords:
            password = next(self.passwords)
        self.fuel_passwords.append(password)
        self.fuel.save(PASSWORD, password)
        self.deploy_if(True)

    @rule(plugin=PLUGINS, stage=st.sampled_from(STAGES))
    def enable_plugin(self, plugin: Any, stage: str) -> None:
        self.fuel.plugins[plugin] = stage
        self.deploy_if(True)

    @precondition(lambda self: len(self.fuel.node_ids) < MAX_NODES)
    @rule()
    def add_node(self) -> None:
        self.fuel.add_node("controller")
        self.deploy_if(True)

    @rule(index=INDEXES, is_narrowed=st.booleans(), force=st.booleans())
    def deploy_one_node(self, index: int, is_narrowed: bool, force: bool) -> None:
        """In a batch of ``deploy``, the stages sync only that node. Otherwise they sync all."""
        node_id = self.pick_node(index)
        run_stage = partial(self.run_stage, only_id=node_id if is_narrowed else None)
        self.fuel.deploy([node_id], force=force, run_stage=run_stage)

    # Faults

    @rule(index=INDEXES)
    def damage_base_file(self, index: int) -> None:
        node_id = self.pick_node(index)
        self.cloud.path(node_id).write_text("uid: [\n")
        assert self.fuel.run_stage("pre").code == ExitCode.PARTIAL
        self.sync_one_node(index + 1, "upload")
        assert_overview_is_sum_of_nodes(self.cloud, failed_ids=[node_id])
        self.deploy_one_node(index, is_narrowed=True, force=True)

    @rule(is_restored=st.booleans())
    def lose_records(self, is_restored: bool) -> None:
        """The state is lost, or goes back to the backup that the last such step has made."""
        with closing(self.cloud.env.session.open_database()) as database:
            rows = database.read(lambda connection: connection.execute(sa.select(RECORDS)).mappings().all())

            def replace_rows(connection: sa.Connection) -> None:
                connection.execute(sa.delete(RECORDS))
                for row in self.backup if is_restored else ():
                    connection.execute(sa.insert(RECORDS), dict(row))

            database.write(replace_rows)
            mark_records_restored(database)
        self.backup = rows

    # Helpers

    def pick_node(self, index: int) -> int:
        return self.fuel.node_ids[index % len(self.fuel.node_ids)]

    def deploy_if(self, deploys: bool) -> None:
        if deploys:
            self.fuel.deploy(run_stage=self.run_stage)

    def find_files_with(self, *texts: str) -> set[tuple[int, str]]:
        paths = {
            (node_id, source): self.cloud.path(node_id, source)
            for node_id in self.fuel.node_ids
            for source in HIERARCHY
        }
        return {
            file for file, path in paths.items() if path.exists() and any(text in path.read_text() for text in texts)
        }

    def look_up_overridden_keys(self, node_id: int) -> dict[str, Any]:
        return {key: self.fuel.look_up(node_id, key) for key in self.overrides}

    @contextmanager
    def expect_no_retired_password(self) -> Iterator[None]:
        """Check that the block writes a retired password to no file that lacked one."""
        retired_passwords = [password for password in self.fuel_passwords[:-1] if password not in str(self.overrides)]
        files_before = self.find_files_with(*retired_passwords)
        yield
        assert self.find_files_with(*retired_passwords) <= files_before

    def run_stage(self, stage: str, only_id: int | None = None) -> Result:
        """Run a stage, and check that it writes every rule in force and no retired password."""
        with self.expect_no_retired_password():
            result = self.fuel.run_stage(stage, *(("--node", only_id) if only_id else ()))
        if stage != "pre":  # That stage creates no files.
            for node_id in [only_id] if only_id else self.fuel.node_ids:
                assert self.look_up_overridden_keys(node_id) == self.overrides, result.out
        return result


@pytest.mark.parametrize(
    ("examples", "derandomize"),
    [pytest.param(3, True, id="short"), pytest.param(40, False, id="long", marks=pytest.mark.long)],
)
def test_no_stage_fails_without_a_fault(tmp_path: Path, examples: int, derandomize: bool) -> None:
    run_slow_machine(lambda: DeploymentMachine(tmp_path), examples=examples, steps=15, derandomize=derandomize)
