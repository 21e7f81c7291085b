"""A state machine for one document of one node, using only the pure parts of a run.

It is faster than ``test_sync_machine``, so it explores more: files are edited and dumped, records are lost, the user
picks a side, nodes move to another environment, and runs are killed.
"""

import hashlib
import itertools
import re
from collections.abc import Callable, Collection
from contextlib import suppress
from dataclasses import dataclass, field, replace
from types import SimpleNamespace
from typing import Any, NamedTuple, cast

import pytest
from hypothesis import HealthCheck, settings
from hypothesis import strategies as st
from hypothesis.stateful import RuleBasedStateMachine, initialize, precondition, rule, run_state_machine_as_test

from configdb_sync.basics.common.jsonvalues import ABSENT, find_changed_paths, hash_document, is_json_equal
from configdb_sync.basics.common.masking import Masker
from configdb_sync.basics.hiera.documents import HieraReader
from configdb_sync.basics.hiera.keys import KeyPath
from configdb_sync.configdb.client.level_merge import merge_levels
from configdb_sync.core.inventory.keys import get_value, is_overlapping
from configdb_sync.core.overrides.model.ledger import KeyDigest, Ledger, compute_digest
from configdb_sync.core.overrides.model.rule_set import NO_RULES
from configdb_sync.core.sync.attribute.base_values import SourceDocument
from configdb_sync.core.sync.attribute.documents import derive_file_values
from configdb_sync.core.sync.attribute.lost_records import attach_record
from configdb_sync.core.sync.attribute.origin import Evidence
from configdb_sync.core.sync.decide.decision import Decision, decide_document
from configdb_sync.core.sync.options import Accept, RunOptions
from configdb_sync.core.sync.plan import FileAction
from configdb_sync.core.sync.read.active_rules import RunRules
from configdb_sync.core.sync.read.configdb_node import RemoteNode
from configdb_sync.core.sync.read.node import NodeRecords
from configdb_sync.core.sync.write.file_content import PreparedWrite, prepare_write
from configdb_sync.errors import AmbiguousError
from configdb_sync.fuel.nodes.node_files import NodeFile
from configdb_sync.infrastructure.store.records import EMPTY_RECORD, NewerRecord, Record, decode_record, encode_record
from tests.core.sync.editing import (
    EMPTY_FILE,
    add_comments,
    create_restyler,
    drop_comments,
    edit_override,
    reverse_blocks,
)

DATA_SOURCE = "globals"
ENVIRONMENTS = (5, 6)
READER = HieraReader()
RULES = SimpleNamespace(rule_set=NO_RULES, masker=Masker(b"key"))
OVERRIDE_VALUE = re.compile(r"'[a-j]{4}'")


@dataclass
class Environment:
    """One environment's data in ConfigDB. It implements the part of ``RemoteNode`` that planning a file uses."""

    values: dict[str, Any] = field(default_factory=dict)
    overrides: dict[str, Any] = field(default_factory=dict)
    has_values: bool = False
    ledger: Ledger = field(default_factory=Ledger)

    def get_values(self, _name: str) -> dict[str, Any]:
        return self.values

    def get_effective(self, _name: str) -> dict[str, Any]:
        return merge_levels([(self.values, self.overrides)])

    def has_overrides(self, _name: str) -> bool:
        return bool(self.overrides)

    def get_values_digest(self, _name: str) -> str:
        return hash_document(self.values)

    def get_effective_digest(self, name: str) -> str:
        return hash_document(self.get_effective(name))

    has_etags = False

    def infer_digests_from_effective(self, *_: object) -> None:
        pass


class SavedRecord(NamedTuple):
    """An encoded local record. A higher ``order`` is newer."""

    order: int
    body: bytes


class DocumentMachine(RuleBasedStateMachine):
    def __init__(self) -> None:
        super().__init__()
        self.numbers = itertools.count(1000)
        self.order = itertools.count(1)
        self.environments = {number: Environment() for number in ENVIRONMENTS}
        self.env = ENVIRONMENTS[0]
        self.records: dict[int, SavedRecord] = {}  # The local record of the file, by environment.
        self.file_text: str | None = None  # The file as it is on the node.
        self.own_text: str | None = None  # The file as it would be without overrides.
        self.is_text_known = True  # Removing all overrides must restore own_text byte for byte.
        self.has_moved = False
        self.has_lost_records = False
        self.has_adopted_override = False  # An override may have become the node's own value.
        self.has_own_values = True  # A record or this environment has the present values below the overrides.
        self.visited: set[int] = set()  # The environments to which the node's values were ever uploaded.

    @property
    def current_environment(self) -> Environment:
        return self.environments[self.env]

    @property
    def other_env(self) -> int:
        """The ID of the environment that the node is not in."""
        return next(env for env in ENVIRONMENTS if env != self.env)

    @property
    def own_values(self) -> dict[str, Any]:
        return {} if self.own_text is None else dict(READER.read(self.own_text.encode()).values)

    @property
    def file_values(self) -> dict[str, Any]:
        return {} if self.file_text is None else dict(READER.read(self.file_text.encode()).values)

    # The node

    @initialize(keys=st.sampled_from(["both", "block"]))
    def create_file(self, keys: str) -> None:
        self.node_rewrites_file(keys)

    @rule(keys=st.sampled_from(["flat", "block", "both"]))
    def node_rewrites_file(self, keys: str) -> None:
        flat_number, x_number, y_number = (next(self.numbers) for _ in range(3))
        flat = f"flat: {flat_number} # mine\n" if keys != "block" else ""
        block = f"block:\n  x: {x_number}   # first\n  y:\n  - {y_number}\n" if keys != "flat" else ""
        self.file_text = self.own_text = f"# written by the node\n{flat}{block}"
        self.is_text_known, self.has_adopted_override = True, False

    @rule(
        edit=st.one_of(st.sampled_from([reverse_blocks, add_comments]), st.tuples(st.integers(1, 4), st.booleans())),
    )
    def node_edits_other_blocks(self, edit: Any) -> None:
        """Apply ``edit``, which is a function of the text or an (indent, first) pair for ``create_restyler``."""
        change: Callable[[str], str] = edit
        if isinstance(edit, tuple):
            indent, first = edit
            change = create_restyler(next(self.numbers), indent, first=first)
        if self.file_text is not None and self.file_text != EMPTY_FILE and change(self.file_text) != self.file_text:
            # A comment on a key that only an override added remains after the key is removed.
            has_flat, has_own_flat = "\nflat:" in self.file_text, "\nflat:" in (self.own_text or "")
            keeps_text = edit is not add_comments or has_flat == has_own_flat
            self.is_text_known = self.is_text_known and self.own_text is not None and keeps_text
            self.file_text = change(self.file_text)
            self.own_text = change(self.own_text or "")

    @rule(index=st.integers(0, 3))
    def node_changes_a_leaf(self, index: int) -> None:
        """Replace one of the node's own numbers that no override hides with a new number."""
        file_text, own_text = self.file_text or "", self.own_text or ""
        own_numbers = [number for number in range(1000, 2000) if str(number) in file_text and str(number) in own_text]
        if own_numbers:
            old, new = str(own_numbers[index % len(own_numbers)]), str(next(self.numbers))
            self.is_text_known = self.is_text_known and file_text == own_text
            self.file_text, self.own_text = file_text.replace(old, new), own_text.replace(old, new)

    @rule()
    def person_edits_an_override(self) -> None:
        self.run_to_completion()
        if self.file_text is not None and not self.has_adopted_override:
            self.file_text = edit_override(self.file_text)
            self.is_text_known = False
            self.run_to_completion()

    @rule(is_fuels=st.booleans())
    def file_is_rewritten_with_its_overrides(self, *, is_fuels: bool) -> None:
        """Either Fuel now has the overrides' very values, or a plugin loads and dumps the file. The user knows."""
        self.run_to_completion()
        if self.file_text is None:
            return
        self.file_text, stored_values = drop_comments(self.file_text), self.current_environment.values
        self.own_text, self.is_text_known = self.own_text or "", False
        decision = self.run_once(Accept.NEITHER)
        assert (decision.ambiguous_keys, decision.undecided_leaves) == ((), ())
        assert is_json_equal(self.current_environment.values, stored_values)
        self.run_once(Accept.NODE if is_fuels else Accept.CONFIGDB)
        if is_fuels:
            self.own_text, self.has_adopted_override = drop_comments(self.file_text), True
        self.run_to_completion()

    @rule()
    def node_removes_the_file(self) -> None:
        self.file_text = self.own_text = None
        self.is_text_known = True

    @precondition(lambda self: not self.has_adopted_override)
    @rule()
    def move_node_to_other_environment(self) -> None:
        self.env = self.other_env
        self.has_moved = True

    def is_file_recorded(self) -> bool:
        """Return whether the file matches the newest record, which identifies it in any environment."""
        newest = max(self.records.values(), default=None)
        digest = None if self.file_text is None else hashlib.sha256(self.file_text.encode()).hexdigest()
        return newest is not None and digest in decode_record(newest.body).file_digests

    # ConfigDB and the local records

    @rule(key=st.sampled_from(["flat", "block", "block.x", "block.y", "block.z", "added"]))
    def add_override(self, key: str) -> None:
        top_key, _, leaf_key = key.partition(".")
        # Overrides are unique strings of letters, so they cannot be confused with the node's numbers.
        value: Any = "".join(chr(ord("a") + int(digit)) for digit in str(next(self.numbers)))
        if leaf_key:
            base = merge_levels([(self.current_environment.values, self.current_environment.overrides)]).get(top_key)
            value = {**(base if isinstance(base, dict) else {}), leaf_key: value}
        self.current_environment.overrides = {**self.current_environment.overrides, top_key: value}

    @rule()
    def remove_overrides(self) -> None:
        self.current_environment.overrides = {}

    @rule()
    def lose_records(self) -> None:
        self.has_lost_records = True
        self.records.clear()
        self.is_text_known = self.is_text_known and self.file_text == self.own_text

    # Runs

    def load_records(self) -> NodeRecords:
        """Return the record of the current environment, and the newer one of the other."""
        records = {env: decode_record(saved.body) for env, saved in self.records.items()}
        newest_env = max(self.records, key=lambda env: self.records[env].order, default=self.env)
        local = {DATA_SOURCE: records[self.env]} if self.env in records else {}
        if newest_env == self.env:
            return NodeRecords(local, {})
        newer = NewerRecord(records[newest_env], is_other_environment=True, is_other_source=False)
        return NodeRecords(local, {DATA_SOURCE: newer})

    def plan_document(self, accept: Accept) -> tuple[Decision, PreparedWrite]:
        """Plan the file as a run would."""
        content = None if self.file_text is None else self.file_text.encode()
        document = None if content is None else READER.read(content)
        digest = "" if content is None else hashlib.sha256(content).hexdigest()
        file = None if content is None else NodeFile("globals.yaml", "/x", content, digest)
        remote = cast(RemoteNode, self.current_environment)
        source = SourceDocument(DATA_SOURCE, "globals.yaml", file, document, is_new_node=not remote.has_values)
        source = attach_record(source, self.load_records(), remote, is_stage=False)
        source = replace(source, evidence=Evidence(source.is_rewritten))
        node_values, _ = derive_file_values(source, remote, RunOptions(self.env, accept=accept), cast(RunRules, RULES))
        decision = decide_document(node_values, (), self.current_environment.overrides)
        return decision, prepare_write(decision, {})

    def save_record(self, record: Record) -> None:
        """Store a record as a run does. An empty record is deleted."""
        self.records[self.env] = SavedRecord(next(self.order), encode_record(record))
        if record == EMPTY_RECORD:
            del self.records[self.env]

    def run_once(self, accept: Accept, kill_point: str = "") -> Decision:
        """Carry out a run's steps. If ``kill_point`` names a step, end there as if the run had been killed."""
        if self.has_moved and not self.is_file_recorded():
            # Without any record, the values below the overrides are only in the former environment's documents.
            self.has_own_values = self.has_own_values and not self.has_lost_records and self.env not in self.visited
            self.has_lost_records = True
        if self.has_lost_records and not self.own_values and self.file_text != self.own_text:
            # Without a record, a file of the node's that had no values looks like one that we created.
            self.own_text, self.is_text_known = None, False
        decision, prepared = self.plan_document(accept)
        if kill_point == "before the upload":
            return decision
        self.current_environment.values = dict(decision.node_values.values)
        self.current_environment.has_values = True  # At least the node's base file has been uploaded.
        self.visited.add(self.env)
        if kill_point == "before the record":
            return decision
        self.save_record(prepared.pending_record)
        if kill_point == "before the write":
            return decision
        if decision.file_action is FileAction.REMOVE:
            self.file_text = None
        elif decision.file_action is not FileAction.NONE and prepared.content is not None:
            self.file_text = prepared.content.decode()
        if kill_point != "before the confirmation":
            self.save_record(prepared.confirmed_record)
            paths = find_changed_paths(self.current_environment.values, dict(decision.target))
            synced = (KeyDigest(path, DATA_SOURCE, compute_digest(get_value(decision.target, path))) for path in paths)
            self.current_environment.ledger = Ledger(synced=frozenset(synced))
        return decision

    @rule(
        kill_point=st.sampled_from(
            ["before the upload", "before the record", "before the write", "before the confirmation"]
        )
    )
    def kill_run(self, kill_point: str) -> None:
        with suppress(AmbiguousError):
            self.run_once(Accept.NEITHER, kill_point)

    @rule(accept=st.sampled_from([Accept.NODE, Accept.CONFIGDB]))
    def run_to_completion(self, accept: Accept = Accept.NODE) -> None:
        """Finish a run, accepting a side if it asks, and check that the file and ConfigDB match the model."""
        previous_file_values = self.file_values
        had_accepted_override = OVERRIDE_VALUE.search(repr(self.current_environment.values))
        try:
            decision = self.run_once(Accept.NEITHER)
        except AmbiguousError:
            # Only the marker knows of the overrides, and the user makes them permanent.
            assert self.has_lost_records
            assert not self.current_environment.values
            self.own_text, self.is_text_known, self.has_adopted_override = self.file_text, False, True
            decision = self.run_once(Accept.NODE)
        unknown_leaves = decision.node_values.unknown_leaves
        for path in decision.undecided_leaves:
            assert get_value(self.file_values, path) == get_value(previous_file_values, path)
        if any(value is not ABSENT for value in unknown_leaves.values()) or decision.source.ambiguous_leaves:
            assert self.has_lost_records
            self.run_once(accept)
            self.check_values_after_accept(accept, unknown_leaves)
        elif unknown_leaves:
            # The node's new file lacks a leaf that an override had removed as well.
            self.run_once(Accept.NODE)
            # If an override now replaces the whole block with a scalar, that leaf can no longer be taken from the file.
            if self.has_lost_records or had_accepted_override:
                self.check_values_after_accept(Accept.NODE, unknown_leaves)
        if not self.has_own_values and had_accepted_override:
            # The user once made an override the node's own here. Without a record, its return looks like that value.
            self.check_values_after_accept(Accept.NODE, ())
        assert is_json_equal(self.current_environment.values, self.own_values)
        assert is_json_equal(self.file_values, merge_levels([(self.own_values, self.current_environment.overrides)]))
        self.has_lost_records = self.has_moved = False
        self.has_own_values = True

    def check_values_after_accept(self, accept: Accept, unknown_leaves: Collection[KeyPath]) -> None:
        """Check that only the leaves in question may differ from the node's own, and with ConfigDB's side none."""
        values = self.current_environment.values
        changed_paths = list(find_changed_paths(self.own_values, values))
        if self.has_own_values:
            assert all(any(is_overlapping(path, leaf) for leaf in unknown_leaves) for path in changed_paths)
        if self.has_own_values and accept is Accept.CONFIGDB:
            # A leaf that both an override and the node have removed comes back, as the user has asked.
            assert all(get_value(self.own_values, path) is ABSENT for path in changed_paths)
            assert not OVERRIDE_VALUE.search(repr(values)) or self.has_adopted_override
        if changed_paths:
            self.own_text = (
                "".join(f"{key}: {value!r}\n".replace("None", "null") for key, value in values.items()) or None
            )
            self.is_text_known = False
            self.has_adopted_override = True

    @precondition(lambda self: not self.has_lost_records)
    @rule(
        key=st.sampled_from(["flat", "block", "block.x", "block.y", "added"]),
        accept=st.sampled_from([Accept.NODE, Accept.CONFIGDB]),
        index=st.integers(0, 3),
    )
    def resolve_ambiguity_with_override_in_file(self, key: str, accept: Accept, index: int) -> None:
        self.add_override(key)
        self.run_to_completion()
        if not self.has_moved:
            self.lose_records()
        self.node_changes_a_leaf(index)
        self.run_to_completion(accept)
        self.remove_overrides()
        self.run_to_completion()

    @precondition(lambda self: not self.has_lost_records and not self.has_adopted_override)
    @rule(
        key=st.sampled_from(["flat", "block", "block.x", "block.y", "added"]),
        accept=st.sampled_from([Accept.NODE, Accept.CONFIGDB]),
        index=st.one_of(st.none(), st.integers(0, 3)),
        moves_back=st.booleans(),
    )
    def move_with_override_to_new_master(
        self, key: str, accept: Accept, index: int | None, *, moves_back: bool
    ) -> None:
        if moves_back:
            self.move_node_to_other_environment()
            self.run_to_completion()
        self.add_override(key)
        self.run_to_completion()
        self.move_node_to_other_environment()
        self.lose_records()
        if index is not None:
            self.node_changes_a_leaf(index)
        self.run_to_completion(accept)

    def teardown(self) -> None:
        self.run_to_completion()
        self.remove_overrides()
        self.run_to_completion()
        assert self.file_text == self.own_text or not self.is_text_known
        assert self.file_text is not None or self.own_text is None


TestDocumentMachine = DocumentMachine.TestCase
TestDocumentMachine.settings = settings(
    max_examples=100,
    stateful_step_count=15,
    deadline=None,
    report_multiple_bugs=False,
    suppress_health_check=list(HealthCheck),
)


@pytest.mark.parametrize("edit", [reverse_blocks, add_comments, (4, True), (1, False)])
def test_original_text_is_restored_after_edits_to_other_blocks(edit: Any) -> None:
    machine = DocumentMachine()
    machine.create_file(keys="both")
    machine.add_override(key="block.x")
    machine.run_to_completion(accept=Accept.NODE)
    machine.node_edits_other_blocks(edit=edit)
    machine.remove_overrides()
    machine.run_to_completion(accept=Accept.NODE)
    assert machine.is_text_known
    assert machine.file_text == machine.own_text


def test_created_file_is_kept_after_the_node_edits_it() -> None:
    machine = DocumentMachine()
    machine.create_file(keys="both")
    machine.node_removes_the_file()
    machine.add_override(key="added")
    machine.run_to_completion(accept=Accept.NODE)
    machine.node_edits_other_blocks(edit=add_comments)
    machine.run_to_completion(accept=Accept.NODE)
    machine.remove_overrides()
    machine.run_to_completion(accept=Accept.NODE)
    assert machine.file_text is not None


@pytest.mark.long
def test_document_machine_long_run() -> None:
    run_state_machine_as_test(
        DocumentMachine, settings=settings(DocumentMachine.TestCase.settings, max_examples=5000, stateful_step_count=30)
    )


def test_edited_override_survives_two_moves_and_the_loss_of_the_records() -> None:
    machine = DocumentMachine()
    machine.create_file(keys="both")
    machine.add_override(key="added")
    machine.person_edits_an_override()
    machine.node_edits_other_blocks(edit=(1, False))
    machine.move_with_override_to_new_master(accept=Accept.NODE, index=None, key="added", moves_back=True)
    machine.teardown()
