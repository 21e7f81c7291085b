"""After any history, a sync gives each file Fuel's latest values plus the overrides in force.

The model here predicts every file exactly, through failures and lost state. Copied leaves and re-sent raw documents are
the subject of ``test_raw_front_end_machine.py``.
"""

import json
import re
import shutil
import tempfile
from collections import Counter
from collections.abc import Callable
from contextlib import ExitStack, closing
from datetime import timedelta
from functools import partial
from itertools import count
from pathlib import Path
from typing import Any

import pytest
from hypothesis import strategies as st
from hypothesis.stateful import RuleBasedStateMachine, initialize, invariant, precondition, rule

from configdb_sync.api import REMOVE
from configdb_sync.api.wiring import embedded
from configdb_sync.api.wiring.server_hooks import SessionHooks
from configdb_sync.basics.common.exit_codes import ExitCode
from configdb_sync.basics.common.stages import Stage
from configdb_sync.configdb.server.app import create_app
from configdb_sync.core.overrides.tracking.states import State
from configdb_sync.core.sync.stages import StageResult, format_stage_log
from configdb_sync.errors import AmbiguousError, NodeFileError, SettingsError
from configdb_sync.fuel.nodes.directory import DirectoryNodes
from configdb_sync.infrastructure.http.transport import InProcessTransport
from tests.basics.hiera.ruby_oracle import start_ruby_oracle
from tests.core.overrides.interruptions import run_until_killed
from tests.core.overrides.model import HIERARCHY, REMOVED, Model, RawBlocks, Rule, iter_leaves
from tests.core.overrides.outputs import Outputs
from tests.core.sync.fingerprint_audit import audit_skipped_nodes
from tests.support import failpoint_names
from tests.support.cloud import DEFAULT_SETTINGS, Cloud
from tests.support.command_line import CommandLine
from tests.support.configdb_server import Api
from tests.support.nailgun import create_nailgun, serve_in_process
from tests.support.state_machines import run_slow_machine
from tests.support.statuses import assert_all_views_agree
from tests.support.uneven_clouds import add_unrelated_files

pytestmark = pytest.mark.slow

MAX_NODES = 3
VALUES: dict[str, list[Any]] = {
    "nova.port": [-1, -2, REMOVED],
    "workers": [-1, -2, None],
    "nova": [{"port": -3}, {"db": {"host": "block"}, "ips": []}],
    "nova.db": [{"host": "inner"}, {}, REMOVED],
    "nova.db.host": ["a", "b", REMOVED],
    "nova.ips": [["a"], ["a", "b"]],
    "new.leaf": ["a", "b"],
}
RAW_KEYS = ("nova", "workers", "new")

# An index picks one of the nodes or rules that exist when the step runs.
INDEXES = st.integers(0, 5)
KILLS = st.none() | st.integers(0, 10)
RULES = st.sampled_from(list(VALUES)).flatmap(
    lambda key: st.builds(
        Rule,
        scope=st.sampled_from(["all", "compute", "controller", 0, 1, 2]),
        key=st.just(key),
        value=st.sampled_from(VALUES[key]),
        source=st.sampled_from([None, None, None, *HIERARCHY]),
        expiry=st.sampled_from([None, None, 60, 120]),
        manager=st.none(),
        replace=st.booleans(),
    )
)


def pick_item(items: Any, index: int) -> Any:
    """Return the item at ``index``, wrapping around so that any generated index is valid."""
    return list(items)[index % len(items)]


def build_scope_argument(scope: str | int, all_nodes_key: str = "all_nodes") -> dict[str, Any]:
    """Return the keyword argument, or the field of an overrides file, that selects a model rule's scope."""
    return {all_nodes_key: True} if scope == "all" else {"node" if isinstance(scope, int) else "role": scope}


def build_raw_block(node_id: int | None, source: str, key: str) -> Any:
    """Return a block whose nested leaves no other write has, so that none of them is a copy.

    With ``workers``, a node's raw override pins the very value that it inherits.
    """
    name, number = f"{node_id or 'all'} in {source}", 10 * (node_id or 0) + HIERARCHY.index(source)
    return {"nova": {"port": -10 - number, "db": {"host": name}}, "workers": -9, "new": {f"raw{number}": True}}[key]


class OverridesMachine(RuleBasedStateMachine):
    """Applies each step to a real workspace and to the model.

    With ``sync``, a step ends by syncing and comparing the two. ``kill_after`` is the number of writes and failpoints
    that a command may pass before it is killed, or None to let it finish.
    """

    def __init__(self, parent: Path) -> None:
        super().__init__()
        self.was_killed = False
        self.directory = Path(tempfile.mkdtemp(dir=parent))
        self.resources = ExitStack()
        self.resources.callback(shutil.rmtree, self.directory)
        # One server for all commands: it outlives the state directory, and starting one for each would be slow.
        self.server = create_app(f"sqlite:///{self.directory}/configdb.sqlite")
        self.resources.callback(self.server.close)
        patch = self.resources.enter_context(pytest.MonkeyPatch.context())
        audit_skipped_nodes(patch)
        patch.setattr(embedded, "_create_transport", lambda *_: InProcessTransport(self.server))
        self.cloud = Cloud(self.directory / "nodes", CommandLine(self.directory / "state"), dict(DEFAULT_SETTINGS))
        self.ruby = self.resources.enter_context(start_ruby_oracle())
        self.model = Model()
        self.previous_overrides: tuple[list[Rule], RawBlocks] = [], {}
        self.synced_node_ids: list[int] = []
        self.node_ids, self.fresh_values = count(1), count(100)
        self.was_state_ever_lost = self.are_records_lost = False
        self.has_fuel_dropped_key = False
        self.restyled_files: set[tuple[int, str]] = set()

    def teardown(self) -> None:
        self.cloud.close()
        self.resources.close()

    @initialize(rules=st.lists(RULES, min_size=2, max_size=4), inherited_key=st.sampled_from([None, *RAW_KEYS]))
    def deploy(self, rules: list[Rule], inherited_key: str | None) -> None:
        self.create_node("primary-controller")
        self.create_node("compute")
        self.run_globals(0, ["nova", "workers"], sync=True)
        if inherited_key is not None:
            self.put_raw_override(None, "astute", inherited_key, is_hooked=True, sync=False)
        for generated_rule in rules:
            self.set_rule(generated_rule, kill_after=None, sync=False)
        self.optionally_sync_and_check(sync=True)

    @invariant()
    def assert_outputs_agree(self) -> None:
        now = self.cloud.clock.elapsed
        expected = {node_id: self.model.predict_files(node_id, now) for node_id in self.model.fuel}
        Outputs(self.cloud).assert_files_agree(self.ruby, expected, self.model.fuel)
        assert_all_views_agree(self.cloud.env.session, self.cloud.environment_id, was_killed=self.was_killed)
        self.was_killed = False

    # Operators

    @rule(generated_rule=RULES, kill_after=KILLS, sync=st.booleans())
    def set_rule(self, generated_rule: Rule, kill_after: int | None, sync: bool) -> None:
        new_rule = self.resolve_scope_and_expiry(generated_rule)
        # Any new rule also replaces the temporary rule with the same scope and key.
        replaced_ids = {new_rule.id, (new_rule.scope, new_rule.key, True)}
        self.change_rules_with_force(
            lambda force: self.cloud.env.overrides.set(
                new_rule.key,
                REMOVE if new_rule.value == REMOVED else new_rule.value,
                data_source=new_rule.source,
                until=self.format_expiry(new_rule),
                replace=new_rule.replace,
                force=force,
                new_key=True,
                new_node=True,
                **build_scope_argument(new_rule.scope),
            ),
            [old_rule for old_rule in self.model.rules if old_rule.id not in replaced_ids],
            [new_rule],
            kill_after,
        )
        self.optionally_sync_and_check(sync)

    @precondition(lambda self: self.model.rules)
    @rule(index=INDEXES, generated_rule=RULES, value_index=INDEXES, kill_after=KILLS, sync=st.booleans())
    def set_same_key_again(
        self, index: int, generated_rule: Rule, value_index: int, kill_after: int | None, sync: bool
    ) -> None:
        old_rule = pick_item(self.model.rules, index)
        scope = list(self.model.fuel).index(old_rule.scope) if old_rule.scope in self.model.fuel else old_rule.scope
        self.set_rule(
            generated_rule._replace(scope=scope, key=old_rule.key, value=pick_item(VALUES[old_rule.key], value_index)),
            kill_after,
            sync,
        )

    @precondition(lambda self: self.model.rules)
    @rule(index=INDEXES, kill_after=KILLS, sync=st.booleans())
    def unset_rule(self, index: int, kill_after: int | None, sync: bool) -> None:
        scope, key, _ = pick_item(self.model.rules, index).id
        remaining_rules = [old_rule for old_rule in self.model.rules if (old_rule.scope, old_rule.key) != (scope, key)]
        self.change_rules(
            lambda: self.cloud.env.overrides.unset(key, **build_scope_argument(scope)), remaining_rules, kill_after
        )
        self.optionally_sync_and_check(sync)

    @rule(kill_after=KILLS, sync=st.booleans())
    def undo(self, kill_after: int | None, sync: bool) -> None:
        rules, raw = self.previous_overrides
        self.change_rules(self.cloud.env.history.undo, rules, kill_after, raw)
        self.optionally_sync_and_check(sync)

    @precondition(lambda self: self.model.rules or self.model.raw)
    @rule(kill_after=KILLS, sync=st.booleans())
    def clear(self, kill_after: int | None, sync: bool) -> None:
        self.change_rules(self.cloud.env.overrides.clear, [], kill_after, {})
        self.optionally_sync_and_check(sync)

    @rule(
        name=st.sampled_from(["a", "b"]),
        generated_rules=st.lists(RULES, max_size=2),
        taken_over=st.lists(INDEXES, max_size=2),
        prune=st.booleans(),
        kill_after=KILLS,
        sync=st.booleans(),
    )
    def apply_file(
        self,
        *,
        name: str,
        generated_rules: list[Rule],
        taken_over: list[int],
        prune: bool,
        kill_after: int | None,
        sync: bool,
    ) -> None:
        permanent_rules = [old_rule for old_rule in self.model.rules if old_rule.expiry is None]
        entries = [
            *(pick_item(permanent_rules, index) for index in taken_over if permanent_rules),
            *map(self.resolve_scope_and_expiry, generated_rules),
        ]
        declared_rules = {entry.id: entry._replace(manager=name) for entry in entries}
        path = self.directory / "overrides.yaml"
        overrides = list(map(self.build_entry, declared_rules.values()))
        path.write_text(json.dumps({"version": 1, "name": name, "overrides": overrides}))
        other_rules = [
            old_rule
            for old_rule in self.model.rules
            if old_rule.id not in declared_rules and not (prune and old_rule.manager == name)
        ]
        self.change_rules_with_force(
            lambda force: self.cloud.env.overrides.apply(path, prune=prune, force=force, new_key=True, new_node=True),
            other_rules,
            list(declared_rules.values()),
            kill_after,
        )
        self.optionally_sync_and_check(sync)

    @rule(index=INDEXES, kill_after=KILLS, is_deployed_first=st.booleans())
    def replace_node(self, index: int, kill_after: int | None, is_deployed_first: bool) -> None:
        old_node_id = pick_item(self.model.fuel, index)
        self.cloud.remove_node(old_node_id)
        new_node_id = self.create_node(self.model.fuel.pop(old_node_id)["astute"]["role"])
        self.optionally_sync_and_check(sync=is_deployed_first)
        moved_rules = [
            old_rule._replace(scope=new_node_id) if old_rule.scope == old_node_id else old_rule
            for old_rule in self.model.rules
        ]
        if moved_rules != self.model.rules:
            self.change_rules(
                lambda: self.cloud.env.nodes.replace(old_node_id, new_node_id, new_node=True), moved_rules, kill_after
            )
        self.optionally_sync_and_check(sync=True)

    @rule(workers=st.sampled_from([None, -1, 7]), has_new_values=st.booleans(), sync=st.booleans())
    def upload_from_nailgun(self, workers: int | None, has_new_values: bool, sync: bool) -> None:
        """Nailgun has what the nodes will get, which may be a rule's very value."""
        astutes = {node_id: files["astute"] for node_id, files in self.model.fuel.items()}
        roles = {node_id: [astute["role"].removeprefix("primary-")] for node_id, astute in astutes.items()}
        nailgun = create_nailgun("9.2", self.cloud.environment_id, roles)
        changes = (self.generate_values() if has_new_values else {}) | ({"workers": workers} if workers else {})
        nailgun.deployment = [astute | changes for astute in astutes.values()]
        with serve_in_process(nailgun) as url:
            result = self.cloud.cli("sync", "--from", "nailgun", "--nailgun", url)
        assert result.code == ExitCode.OK, result.out + result.err
        self.optionally_sync_and_check(sync)

    # Other tools

    @rule(
        index=st.none() | INDEXES,
        source=st.sampled_from(HIERARCHY),
        key=st.sampled_from(RAW_KEYS),
        is_hooked=st.booleans(),
        sync=st.booleans(),
    )
    def put_raw_override(self, index: int | None, source: str, key: str, is_hooked: bool, sync: bool) -> None:
        node_ids = [node_id for node_id in self.synced_node_ids if node_id in self.model.fuel]
        node_id = None if index is None else pick_item(node_ids, index)
        self.write_raw_block(node_id, source, key, build_raw_block(node_id, source, key), is_hooked)
        self.optionally_sync_and_check(sync)

    @precondition(lambda self: self.list_raw_addresses())
    @rule(index=INDEXES, is_hooked=st.booleans(), sync=st.booleans())
    def delete_raw_override(self, index: int, is_hooked: bool, sync: bool) -> None:
        self.write_raw_block(*pick_item(self.list_raw_addresses(), index), REMOVED, is_hooked)
        self.optionally_sync_and_check(sync)

    # Fuel

    @rule(index=INDEXES, what_changes=st.sampled_from(["password", "optional", "all", "nothing"]), sync=st.booleans())
    def rewrite_astute(self, index: int, what_changes: str, sync: bool) -> None:
        node_id = pick_item(self.model.fuel, index)
        astute = self.model.fuel[node_id]["astute"]
        drops_key = "optional" in astute["nova"] and what_changes in {"all", "optional"}
        self.optionally_sync_and_check(drops_key and self.are_records_lost)  # The two questions need opposite answers.
        self.has_fuel_dropped_key |= drops_key
        if what_changes == "all":
            astute |= self.generate_values()
        elif what_changes == "optional" and what_changes in astute["nova"]:
            del astute["nova"][what_changes]
        elif what_changes != "nothing":
            astute["nova"][what_changes] = next(self.fresh_values)
        self.write_file(node_id, "astute", astute)
        self.optionally_sync_and_check(sync)

    @rule(index=INDEXES, keys=st.lists(st.sampled_from(["nova", "workers"]), unique=True), sync=st.booleans())
    def run_globals(self, index: int, keys: list[str], sync: bool) -> None:
        values = self.generate_values()
        # The constant keys keep the file from losing so much that the safety check stops the sync.
        document = dict.fromkeys("abcd", 0) | {key: values[key] for key in keys}
        self.write_file(pick_item(self.model.fuel, index), "globals", document)
        self.optionally_sync_and_check(sync)

    @rule(index=INDEXES, takes_over=st.booleans())
    def run_deployment(self, index: int, takes_over: bool) -> None:
        """Run all stages. With ``takes_over``, someone has put the overrides' very values into Fuel."""
        self.optionally_sync_and_check(sync=True)
        node_id = pick_item(self.model.fuel, index)
        astute, file = self.model.fuel[node_id]["astute"], self.cloud.read(node_id)
        astute["nova"]["password"] = next(self.fresh_values)
        if takes_over:
            own_globals = self.model.fuel[node_id].get("globals", {})
            has_same_override = self.cloud.read(node_id, "globals").get("workers", REMOVED) == file["workers"]
            if has_same_override and own_globals.get("workers", REMOVED) == astute["workers"]:
                own_globals["workers"] = file["workers"]  # The copy of the retired value goes in the stage pre.
            astute["workers"], astute["nova"]["port"] = file["workers"], file["nova"].get("port", 0)
        self.write_file(node_id, "astute", astute)
        self.run_stage(Stage.PRE)
        document = dict.fromkeys("abcd", 0) | self.generate_values() | {"workers": self.cloud.read(node_id)["workers"]}
        own_document = self.model.predict_own_globals(node_id, self.cloud.clock.elapsed, document)
        self.write_file(node_id, "globals", document)
        self.model.fuel[node_id]["globals"] = own_document
        if own_document != document:
            self.restyled_files.add((node_id, "globals"))
        self.run_stage(Stage.MAIN)
        self.run_stage(Stage.POST)
        self.assert_files_match_model()

    @rule(index=INDEXES, source=st.sampled_from(["astute", "override/node"]), stage=st.sampled_from([None, Stage.POST]))
    def load_and_dump(self, index: int, source: str, stage: Stage | None) -> None:
        self.optionally_sync_and_check(sync=True)
        node_id = pick_item(self.model.fuel, index)
        if self.cloud.read(node_id, source) != self.model.fuel[node_id].get(source, {}):
            self.cloud.load_and_dump(node_id, source)
            self.restyled_files.add((node_id, source))
            self.cloud.sync(stage=stage)
            self.assert_files_match_model()
            self.cloud.sync(accept="configdb")
            self.optionally_sync_and_check(sync=True)

    @rule(index=INDEXES, source=st.sampled_from(["astute", "globals"]), is_uploaded=st.booleans())
    def edit_and_restore(self, index: int, source: str, is_uploaded: bool) -> None:
        self.run_deployment(index, takes_over=False)
        node_id = pick_item(self.model.fuel, index)
        own_document = self.model.fuel[node_id][source]
        is_overridden = self.edit_workers(node_id, source)
        self.assert_outputs_agree()
        report = self.cloud.sync(node_changes="upload" if is_uploaded else "keep")
        assert ("was edited on the node" in str(report)) == is_overridden
        self.assert_outputs_agree()
        if is_uploaded:
            self.assert_files_match_model()
        self.model.fuel[node_id][source] = own_document
        self.cloud.sync(node=node_id, node_changes="undo")
        self.optionally_sync_and_check(sync=True)

    @rule(index=INDEXES, sync=st.booleans())
    def edit_and_leave(self, index: int, sync: bool) -> None:
        """Unlike in ``edit_and_restore``, any other steps may come between the edit and the next sync."""
        self.optionally_sync_and_check(sync=True)
        self.edit_workers(pick_item(self.model.fuel, index), "astute")
        self.optionally_sync_and_check(sync)

    @precondition(lambda self: len(self.model.fuel) < MAX_NODES)
    @rule(role=st.sampled_from(["compute", "controller"]), sync=st.booleans())
    def add_node(self, role: str, sync: bool) -> None:
        self.create_node(role)
        self.optionally_sync_and_check(sync)

    # Time and failures

    @rule(seconds=st.sampled_from([60, 120, -60]), is_idle=st.booleans(), sync=st.booleans())
    def move_clock(self, seconds: int, is_idle: bool, sync: bool) -> None:
        self.optionally_sync_and_check(sync=is_idle)
        self.cloud.clock.advance(seconds)
        self.optionally_sync_and_check(sync)

    @rule(generated_rule=RULES, kill_after=st.integers(0, 14), sync=st.booleans())
    def kill_sync(self, generated_rule: Rule, kill_after: int, sync: bool) -> None:
        # A rule that was stored but not rendered gives the sync work in every phase.
        self.set_rule(generated_rule, kill_after=1, sync=False)
        self.sync_until_killed(kill_after)
        self.optionally_sync_and_check(sync)

    @rule(generated_rule=RULES, source=st.sampled_from(HIERARCHY), index=INDEXES)
    def fail_write_in_post_stage(self, generated_rule: Rule, source: str, index: int) -> None:
        self.set_rule(generated_rule, kill_after=None, sync=False)
        failing_id, write = pick_item(self.model.fuel, index), DirectoryNodes.write

        def write_or_fail(nodes: DirectoryNodes, node_id: str, path: str, *arguments: Any) -> Any:
            if node_id == str(failing_id) and path.startswith(source):
                raise NodeFileError("the disk is full")
            return write(nodes, node_id, path, *arguments)

        with pytest.MonkeyPatch.context() as patch:
            patch.setattr(DirectoryNodes, "write", write_or_fail)
            report = self.cloud.env.sync(stage=Stage.POST)
        *_, last_line = format_stage_log(report, StageResult(ExitCode.OK))
        counts = Counter(entry.state for entry in Outputs(self.cloud).list_key_states())
        expected_text = f"keys: {counts[State.PENDING]} pending, {counts[State.SYNCED]} synced"
        assert expected_text in last_line or not (counts[State.PENDING] or counts[State.SYNCED] or "keys:" in last_line)

    @rule(sync=st.booleans())
    def delete_state_directory(self, sync: bool) -> None:
        self.optionally_sync_and_check(self.has_fuel_dropped_key)  # The two questions need opposite answers.
        sync |= self.forget_null_base_values()
        self.cloud.close()
        shutil.rmtree(self.cloud.command_line.state, ignore_errors=True)
        self.was_state_ever_lost = self.are_records_lost = True
        self.optionally_sync_and_check(sync)

    @rule()
    def sync_without_state_and_configdb(self) -> None:
        """A master that has lost everything must name exactly the files with overrides, and change none."""
        self.optionally_sync_and_check(sync=True)
        directory = Path(tempfile.mkdtemp(dir=self.directory))
        with (
            closing(create_app(f"sqlite:///{directory}/configdb.sqlite")) as server,
            pytest.MonkeyPatch.context() as patch,
            closing(Cloud(self.cloud.root, CommandLine(directory / "state"), dict(self.cloud.settings))) as cloud,
        ):
            patch.setattr(embedded, "_create_transport", lambda *_: InProcessTransport(server))
            report = cloud.env.sync()
        assert report.writes == 0
        assert {(problem.node, problem.data_source) for problem in report.problems} == {
            (str(node_id), source)
            for node_id, files in self.model.fuel.items()
            for source in HIERARCHY
            if self.cloud.read(node_id, source) != files.get(source, {})
        }

    # Helpers

    def run_stage(self, stage: Stage) -> None:
        self.cloud.sync(stage=stage)
        self.assert_outputs_agree()

    def forget_null_base_values(self) -> bool:
        """Predict the effect of a lost state on null base values in ``globals``, and return whether there are any.

        ConfigDB also stores null for a base value that is lost, so a sync without records does not trust it. If
        ``astute`` explains the overridden value, the sync takes the base value from there.
        """
        fuel = self.model.fuel
        node_ids = [node_id for node_id in fuel if fuel[node_id].get("globals", {}).get("workers", REMOVED) is None]
        self.optionally_sync_and_check(sync=bool(node_ids))
        for node_id in node_ids:
            value, fuel_value = self.cloud.read(node_id, "globals")["workers"], fuel[node_id]["astute"]["workers"]
            if value is not None and value in (fuel_value, self.cloud.read(node_id)["workers"]):
                fuel[node_id]["globals"]["workers"] = fuel_value
        return bool(node_ids)

    def edit_workers(self, node_id: int, source: str) -> bool:
        """Give ``workers`` in a synced file a new value, as an editor would. Return whether a sync must discard it."""
        files, path, number = self.model.fuel[node_id], self.cloud.path(node_id, source), next(self.fresh_values)
        path.write_text(re.sub(r"(?m)^workers:.*$", f"workers: {number}", path.read_text()))
        self.restyled_files.add((node_id, source))
        own_document, files[source] = files[source], files[source] | {"workers": number}
        is_overridden: bool = self.model.predict_files(node_id, self.cloud.clock.elapsed)[source]["workers"] != number
        # An override that equals Fuel's value leaves no marker. Without Nailgun, the edit then looks like Fuel's.
        is_overridden &= "# Overridden" in path.read_text()
        if is_overridden:
            files[source] = own_document
        return is_overridden

    def generate_values(self) -> dict[str, Any]:
        number = next(self.fresh_values)
        nova = {"port": number, "password": number, "db": {"host": f"h{number}", "user": "u"}, "ips": [f"i{number}"]}
        return {"workers": number, "nova": nova}

    def create_node(self, role: str) -> int:
        node_id = next(self.node_ids)
        self.cloud.add_node(node_id, role, **self.generate_values())
        add_unrelated_files(self.cloud.root, node_id)
        self.model.fuel[node_id] = {"astute": self.cloud.read(node_id)}
        return node_id

    def write_file(self, node_id: int, source: str, document: dict[str, Any]) -> None:
        self.cloud.write(node_id, source, document)
        self.model.fuel[node_id][source] = document
        self.restyled_files.discard((node_id, source))

    def list_raw_addresses(self) -> list[tuple[int | None, str, str]]:
        return [address for address in self.model.raw if address[0] in {None, *self.model.fuel}]

    def write_raw_block(self, node_id: int | None, source: str, key: str, block: Any, is_hooked: bool) -> None:
        """Read a document, change one block and write it back, as a tool that knows nothing of rules would.

        Without its hooks, the server stores the document as tuning-box does, and a sync must adopt the block.
        """
        raw = self.model.raw | {(node_id, source, key): block}
        raw = {address: value for address, value in raw.items() if value != REMOVED}
        level = "" if node_id is None else f"/nodes/{node_id}"
        url = f"/environments/{self.cloud.environment_id}{level}/resources/{source}/overrides"
        # Without the hooks, a write that equals the rendered block leaves no trace.
        is_hooked |= self.cloud.read_overrides(node_id, source).get(key, REMOVED) == block
        hooks = partial(SessionHooks, self.cloud.env.session)
        api = Api(self.server.with_hooks(hooks) if is_hooked else self.server)
        document = api.request_ok("GET", url, follow_redirects=True)
        if is_hooked:
            assert document == {name: old for (*at, name), old in self.model.raw.items() if at == [node_id, source]}
        document = {name: value for name, value in (document | {key: block}).items() if value != REMOVED}
        self.change_rules(
            lambda: api.request_ok("PUT", url, document, follow_redirects=True), self.model.rules, None, raw
        )
        self.optionally_sync_and_check(sync=not is_hooked)

    def resolve_scope_and_expiry(self, generated_rule: Rule) -> Rule:
        """Turn a generated rule's node index into an ID, and its duration into a time."""
        scope, duration = generated_rule.scope, generated_rule.expiry
        if isinstance(scope, int):
            scope = pick_item(self.model.fuel, scope)
        return generated_rule._replace(
            scope=scope,
            expiry=duration and self.cloud.clock.elapsed + duration,
            replace=generated_rule.replace and isinstance(generated_rule.value, dict),
        )

    def format_expiry(self, new_rule: Rule) -> str | None:
        clock = self.cloud.clock
        return (
            None
            if new_rule.expiry is None
            else (clock.now() + timedelta(seconds=new_rule.expiry - clock.elapsed)).isoformat()
        )

    def build_entry(self, new_rule: Rule) -> dict[str, Any]:
        value_fields = {"remove": True} if new_rule.value == REMOVED else {"value": new_rule.value}
        value_fields |= {"replace": True} if new_rule.replace else {}
        other_fields = {"key": new_rule.key, "data_source": new_rule.source, "until": self.format_expiry(new_rule)}
        return other_fields | value_fields | build_scope_argument(new_rule.scope, all_nodes_key="all")

    def change_rules(
        self, command: Callable[[], object], rules: list[Rule], kill_after: int | None, raw: RawBlocks | None = None
    ) -> None:
        """Run a command, and give the model the new overrides unless the command is killed before its first write."""
        run_until_killed(command, kill_after)
        self.was_killed = kill_after is not None
        model, raw = self.model, self.model.raw if raw is None else raw
        if kill_after != 0 and (sorted(rules, key=repr), raw) != (sorted(model.rules, key=repr), model.raw):
            self.previous_overrides, model.rules, model.raw = (model.rules, model.raw), rules, raw

    def change_rules_with_force(
        self, command: Callable[[bool], object], kept_rules: list[Rule], new_rules: list[Rule], kill_after: int | None
    ) -> None:
        """Run ``command(force)``. If a new rule overlaps another owner's rule, it must be rejected without force."""
        now = self.cloud.clock.elapsed
        if any(self.model.find_rivals(new_rule, now) for new_rule in new_rules):
            with pytest.raises(SettingsError, match="force"):
                command(False)
        self.change_rules(lambda: command(True), self.model.take_over(kept_rules, new_rules, now), kill_after)

    def sync_until_killed(self, kill_after: int) -> list[str]:
        """Run a sync that is killed after ``kill_after`` steps, and return the steps that it reached."""
        return run_until_killed(self.cloud.env.sync, kill_after)

    def optionally_sync_and_check(self, sync: bool) -> None:
        """If ``sync`` is true, sync and check that the cloud matches the model."""
        if not sync:
            return
        # If an override has removed the key too, only the user knows that Fuel no longer has it.
        report = self.cloud.env.sync(accept="node" if self.has_fuel_dropped_key else None)
        if self.are_records_lost:
            # Without records, the sync asks about an override that has ended rather than guess.
            assert all(isinstance(problem, AmbiguousError) for problem in report.problems)
            report = self.cloud.env.sync(accept="configdb")
        assert report.exit_code == 0, str(report)
        self.are_records_lost = self.has_fuel_dropped_key = False
        self.synced_node_ids = list(self.model.fuel)
        self.assert_files_match_model()
        self.assert_listing_matches_model()

    def assert_files_match_model(self) -> None:
        cloud = self.cloud
        with cloud.env.session.open_client() as client:
            definitions = client.get_definitions(client.list_environments()[0])
            for node_id, fuel_files in self.model.fuel.items():
                for source, expected in self.model.predict_files(node_id, cloud.clock.elapsed).items():
                    address = cloud.environment_id, (("nodes", str(node_id)),), definitions[source].id
                    assert cloud.read(node_id, source) == expected, (node_id, source)
                    assert client.get_effective(*address) == expected, (node_id, source)
                    assert client.get_values(*address) == fuel_files.get(source, {}), (node_id, source)
                    if (node_id, source) in self.restyled_files:
                        continue
                    assert cloud.path(node_id, source).exists() == bool(expected), (node_id, source)
                    if expected == fuel_files.get(source) and not self.was_state_ever_lost:
                        assert cloud.path(node_id, source).read_bytes() == cloud.read_original(node_id, source)

    def assert_listing_matches_model(self) -> None:
        statuses = self.cloud.env.overrides.list()
        raw_count = sum(status.to_output().kind == "raw" for status in statuses)
        assert raw_count == sum(len([*iter_leaves(block)]) for block in self.model.raw.values())
        assert len(statuses) - raw_count == len(self.model.rules)
        states = [
            state for status in statuses for node_id, state in status.nodes.items() if int(node_id) in self.model.fuel
        ]
        assert State.PENDING not in {state.state for state in states}


@pytest.mark.parametrize(
    ("examples", "derandomize"),
    [pytest.param(4, True, id="short"), pytest.param(100, False, id="long", marks=pytest.mark.long)],
)
def test_node_files_match_the_model_after_random_operations(tmp_path: Path, examples: int, derandomize: bool) -> None:
    run_slow_machine(lambda: OverridesMachine(tmp_path), examples=examples, steps=20, derandomize=derandomize)


@pytest.mark.parametrize("step", [1, -1])
def test_rule_below_a_copied_block_is_shadowed_whichever_was_set_first(
    tmp_path: Path, step: int, request: pytest.FixtureRequest
) -> None:
    machine = OverridesMachine(tmp_path)
    request.addfinalizer(machine.teardown)
    rules = [Rule("all", "nova.ips", ["a", "b"], "globals"), Rule("all", "nova.db", {"host": "inner"}, "override/node")]
    machine.deploy(rules[::step], inherited_key=None)
    states = {status.override.key: status.nodes["1"].state for status in machine.cloud.env.overrides.list()}
    assert states["nova", "ips"] is State.SHADOWED


@pytest.mark.parametrize(
    "follow_up",
    [
        "undo",
        *(pytest.param(name, marks=pytest.mark.long) for name in ("rewrite", "lose", "lose undo", "lose rewrite undo")),
    ],
)
def test_next_sync_recovers_from_a_sync_killed_at_any_step(
    tmp_path: Path, follow_up: str, request: pytest.FixtureRequest
) -> None:
    """Random histories rarely hit one particular step, so try them all."""
    machine = OverridesMachine(tmp_path)
    request.addfinalizer(machine.teardown)
    machine.create_node("compute")
    machine.optionally_sync_and_check(sync=True)
    machine.set_rule(Rule("all", "nova.db.host", "a", "override/node"), kill_after=None, sync=True)
    for kill_after in count():
        machine.set_rule(Rule("all", "nova.port", -1 - kill_after), kill_after=1, sync=False)
        machine.rewrite_astute(0, "password", sync=False)
        steps = machine.sync_until_killed(kill_after)
        if "lose" in follow_up:
            machine.delete_state_directory(sync=False)
        if "rewrite" in follow_up:
            machine.rewrite_astute(0, "all", sync=False)
        if "undo" in follow_up:
            machine.undo(kill_after=None, sync=False)
        machine.optionally_sync_and_check(sync=True)
        if len(steps) <= kill_after:
            break
    assert set(steps) >= failpoint_names.RULES_NAMES


@pytest.mark.slow
def test_change_after_a_watch_leaves_other_keys_synced(tmp_path: Path, request: pytest.FixtureRequest) -> None:
    """A change reads only its own keys, so it must not judge the others that the watch has seen."""
    machine = OverridesMachine(tmp_path)
    request.addfinalizer(machine.teardown)
    pinned = Rule(2, "nova.ips", ["a"], "override/node")
    machine.deploy(rules=[pinned, Rule(2, "nova.ips", ["a", "b"], expiry=60)], inherited_key="new")
    machine.fail_write_in_post_stage(pinned, index=5, source="astute")
    machine.undo(kill_after=None, sync=False)
    machine.assert_outputs_agree()
    machine.unset_rule(index=1, kill_after=None, sync=False)
    machine.assert_outputs_agree()


@pytest.mark.sample("override/node")
@pytest.mark.parametrize("source", ["astute", "override/node"])
def test_outputs_agree_on_an_override_that_ended_before_the_state_was_lost(
    tmp_path: Path, source: str, request: pytest.FixtureRequest
) -> None:
    machine = OverridesMachine(tmp_path)
    request.addfinalizer(machine.teardown)
    machine.deploy([Rule(0, "workers", -1, source)], inherited_key=None)
    machine.unset_rule(index=0, kill_after=None, sync=False)
    machine.delete_state_directory(sync=False)
    assert {finding["kind"] for finding in Outputs(machine.cloud).watch() if finding["node"]} == {"unknown-origin"}
    machine.assert_outputs_agree()
    assert machine.cloud.env.sync().exit_code == ExitCode.PARTIAL
    machine.assert_outputs_agree()
    machine.optionally_sync_and_check(sync=True)


@pytest.mark.sample("fuel-value")
@pytest.mark.parametrize(
    ("value", "source", "base_value"),
    [(100, "globals", 100), (-1, None, 100), (-1, "globals", None)],
    ids=["fuel-value", "copy", "unexplained"],
)
def test_null_base_value_is_not_trusted_after_the_state_was_lost(
    tmp_path: Path, value: int, source: str | None, base_value: int | None, request: pytest.FixtureRequest
) -> None:
    machine = OverridesMachine(tmp_path)
    request.addfinalizer(machine.teardown)
    machine.write_file(machine.create_node("compute"), "globals", {"workers": None})
    machine.optionally_sync_and_check(sync=True)
    machine.set_rule(Rule("all", "workers", value, source), kill_after=None, sync=True)
    machine.delete_state_directory(sync=True)
    assert machine.cloud.call_api("GET", 1, "values", source="globals") == {"workers": base_value}


@pytest.mark.sample("globals-new-value")
@pytest.mark.parametrize(
    ("inherited_key", "host"),
    [(None, "b"), (None, REMOVED), ("nova", "b"), ("nova", "h101")],
    ids=["new-value", "removal", "raw-override", "fuel-value"],
)
@pytest.mark.parametrize("source", ["globals", "override/node"])
def test_copied_block_stays_complete_if_a_rule_is_set_after_the_state_was_lost(
    tmp_path: Path, source: str, inherited_key: str | None, host: str, request: pytest.FixtureRequest
) -> None:
    machine = OverridesMachine(tmp_path)
    request.addfinalizer(machine.teardown)
    machine.deploy([Rule("compute", "nova.ips", ["a"], source)], inherited_key)
    machine.delete_state_directory(sync=False)
    machine.set_rule(Rule("all", "nova.db.host", host), kill_after=None, sync=True)
    assert machine.cloud.call_api("GET", 2, "values", source=source) == {}
