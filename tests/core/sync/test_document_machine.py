"""U10, U11, U18, U23, U36: a state machine for one document of one node, using only the pure parts of a run.

It is faster than ``test_sync_machine``, so it explores more: files are edited and dumped, records are lost, the user
picks a side, nodes move to another environment, and runs are killed.
"""

from __future__ import annotations

import hashlib
import itertools
from collections.abc import Callable, Mapping
from contextlib import suppress
from dataclasses import dataclass, field, replace
from types import SimpleNamespace
from typing import Any, NamedTuple, cast

import pytest
from hypothesis import HealthCheck, settings
from hypothesis import strategies as st
from hypothesis.stateful import RuleBasedStateMachine, initialize, precondition, rule, run_state_machine_as_test

from configdb_sync.basics.common.jsonvalues import ABSENT, EMPTY_DIGEST, hash_document, is_json_equal
from configdb_sync.basics.common.masking import Masker
from configdb_sync.basics.hiera.documents import HieraReader
from configdb_sync.configdb.client.level_merge import merge_levels
from configdb_sync.core.overrides.ledger import Ledger
from configdb_sync.core.overrides.rules import NO_RULES
from configdb_sync.core.sync.decision import (
    Accept,
    Decision,
    FileAction,
    decide_document,
)
from configdb_sync.core.sync.digest_records import EMPTY_RECORD, serialize_record
from configdb_sync.core.sync.file_source import FileSource
from configdb_sync.core.sync.node_work import DocumentWork, PreparedWrite, RunContext, SourceDocument, prepare_write
from configdb_sync.core.sync.origin import Evidence
from configdb_sync.core.sync.record_recovery import RecordResolver
from configdb_sync.core.sync.remote_node import RemoteNode
from configdb_sync.core.sync.run_options import RunOptions
from configdb_sync.errors import AmbiguousError
from configdb_sync.fuel.nodes.node_files import NodeFile
from configdb_sync.infrastructure.store.records import Record, decode_record, encode_record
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
BASE_RECORD = Record(values_digest=EMPTY_DIGEST, file_digests=("x",))
BASE_DIGESTS = serialize_record(BASE_RECORD)


@dataclass
class Environment:
    """One environment's data in ConfigDB. It implements the part of ``RemoteNode`` that planning a file uses."""

    values: dict[str, Any] = field(default_factory=dict)
    overrides: dict[str, Any] = field(default_factory=dict)
    digest_records: dict[str, Any] = field(default_factory=dict)
    has_values: bool = False
    ledger: Ledger = field(default_factory=Ledger)

    def get_records(self) -> dict[str, Any]:
        return self.digest_records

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

    def infer_digests_from_effective(self, *_: object) -> None:
        pass

    def has_same_or_no_records(self, records: dict[str, Any], _hierarchy: object = None) -> bool:
        return not self.digest_records or is_json_equal(self.digest_records, records)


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
        self.known_environments: set[int] = set()  # The environments with a record of the node's base file.
        self.file_text: str | None = None  # The file as it is on the node.
        self.own_text: str | None = None  # The file as it would be without overrides.
        self.is_text_known = True  # Removing all overrides must restore own_text byte for byte.
        self.is_in_sync = True  # The last run wrote all current overrides.
        self.are_writes_recorded = True  # Every write is described by a local record or by ConfigDB's digests.
        self.has_moved = False
        self.has_lost_records = False
        self.forgotten_environments: set[int] = set()  # No run has visited them since their records were lost.
        self.has_adopted_override = False  # An override may have become the node's own value.
        self.are_overrides_recognizable = True  # Every written value can still be recognized as an override.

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
        assert (decision.node_values.ambiguous_keys, decision.undecided_leaves) == ((), ())
        assert is_json_equal(self.current_environment.values, stored_values)
        self.run_once(Accept.NODE if is_fuels else Accept.CONFIGDB)
        if is_fuels:
            self.own_text, self.has_adopted_override = drop_comments(self.file_text), True
        self.run_to_completion()

    @rule()
    def node_removes_the_file(self) -> None:
        self.file_text = self.own_text = None
        self.is_text_known = True

    @precondition(
        lambda self: not self.has_adopted_override and (self.are_writes_recorded or not self.has_lost_records)
    )
    @rule()
    def move_node_to_other_environment(self) -> None:
        self.env = self.other_env
        self.is_in_sync, self.has_moved = False, True
        self.are_overrides_recognizable = self.are_overrides_recognizable and not self.has_lost_records

    def is_file_recorded(self) -> bool:
        """Return whether the file matches the newest record, which identifies it in any environment."""
        newest = max(self.records.values(), default=None)
        digest = None if self.file_text is None else hashlib.sha256(self.file_text.encode()).hexdigest()
        return newest is None or digest in decode_record(newest.body).file_digests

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
        self.mark_overrides_changed()

    @rule()
    def remove_overrides(self) -> None:
        self.current_environment.overrides = {}
        self.mark_overrides_changed()

    def mark_overrides_changed(self) -> None:
        """Update the model: files are outdated, and unrecorded overrides in them can no longer be recognized."""
        self.is_in_sync = False
        if self.has_lost_records and not self.are_writes_recorded:
            self.are_overrides_recognizable = False

    @rule(keeps_digests=st.booleans())
    def lose_records(self, *, keeps_digests: bool) -> None:
        """Lose all local records and, unless ``keeps_digests`` is set or the node has moved, ConfigDB's digests."""
        keeps_digests = keeps_digests or self.has_moved
        self.are_writes_recorded = keeps_digests and (self.are_writes_recorded or not self.has_lost_records)
        self.are_overrides_recognizable = (
            self.are_overrides_recognizable and (keeps_digests or self.is_in_sync) and not self.has_moved
        )
        self.has_lost_records = True
        self.records.clear()
        self.forgotten_environments = set(ENVIRONMENTS)
        self.known_environments.clear()
        self.is_text_known = self.is_text_known and self.file_text == self.own_text
        if not keeps_digests:
            for environment in self.environments.values():
                environment.digest_records = {}

    # Runs

    def load_records(self) -> tuple[dict[str, Record], dict[str, Record]]:
        """Return the local records of the current environment, and the newer ones of the other."""
        local_records = {}
        if self.env in self.known_environments:
            local_records["astute"] = BASE_RECORD
        if self.env in self.records:
            local_records[DATA_SOURCE] = decode_record(self.records[self.env].body)
        newest_env = max(self.records, key=lambda env: self.records[env].order, default=self.env)
        foreign_records = {} if newest_env == self.env else {DATA_SOURCE: decode_record(self.records[newest_env].body)}
        return local_records, foreign_records

    def plan_document(self, accept: Accept) -> tuple[bool, Decision, PreparedWrite, Record | None]:
        """Plan the file as a run would.

        Return whether the node is new, the decision, the prepared write, and the record to store before a first upload.
        """
        content = None if self.file_text is None else self.file_text.encode()
        document = None if content is None else READER.read(content)
        digest = "" if content is None else hashlib.sha256(content).hexdigest()
        file = None if content is None else NodeFile("globals.yaml", "/x", content, digest, 0o640, 0, 0)
        remote = self.current_environment
        records = RecordResolver(*self.load_records(), cast(RemoteNode, remote))
        has_lost_record = records.is_unknown_node and remote.has_values
        source = SourceDocument(DATA_SOURCE, "globals.yaml", file, document, None, has_lost_record)
        source = records.attach_record(source)
        source, record = replace(source, evidence=Evidence(source.is_rewritten)), source.record
        context = SimpleNamespace(options=RunOptions(self.env, accept=accept), rules=RULES)
        node_values, _ = FileSource().derive_values(source, cast(RemoteNode, remote), cast(RunContext, context))
        decision = decide_document(document, node_values, (), remote.overrides, record)
        work = DocumentWork(DATA_SOURCE, "globals.yaml", file, document, decision, record, None)
        is_new = records.is_unknown_node and not has_lost_record
        baseline_record = (
            record or Record(values_digest=EMPTY_DIGEST, file_digests=(digest,))
            if is_new and file is not None
            else None
        )
        return is_new, decision, prepare_write(work), baseline_record

    def save_record(self, record: Record) -> None:
        """Store a record locally and its digests in ConfigDB, as a run does. An empty record is deleted."""
        self.records[self.env] = SavedRecord(next(self.order), encode_record(record))
        self.known_environments.add(self.env)
        self.current_environment.digest_records = {"astute": BASE_DIGESTS, DATA_SOURCE: serialize_record(record)}
        if record == EMPTY_RECORD:
            del self.records[self.env], self.current_environment.digest_records[DATA_SOURCE]

    def run_once(self, accept: Accept, kill_point: str = "") -> Decision:
        """Carry out a run's steps. If ``kill_point`` names a step, end there as if the run had been killed."""
        if self.has_moved and (self.env in self.forgotten_environments or not self.is_file_recorded()):
            self.has_lost_records, self.are_overrides_recognizable = True, False
        is_new, decision, prepared, baseline_record = self.plan_document(accept)
        if is_new:
            self.known_environments.add(self.env)
            self.current_environment.digest_records = {
                **self.current_environment.digest_records,
                "astute": BASE_DIGESTS,
            }
        if baseline_record is not None:
            self.save_record(baseline_record)
        if kill_point == "before the upload":
            return decision
        self.current_environment.values = dict(decision.node_values.values)
        self.current_environment.has_values = True  # At least the node's base file has been uploaded.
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
        return decision

    @rule(
        kill_point=st.sampled_from(
            ["before the upload", "before the record", "before the write", "before the confirmation"]
        )
    )
    def kill_run(self, kill_point: str) -> None:
        with suppress(AmbiguousError):
            self.run_once(Accept.NEITHER, kill_point)
        self.is_in_sync = False

    @rule(accept=st.sampled_from([Accept.NODE, Accept.CONFIGDB]))
    def run_to_completion(self, accept: Accept = Accept.NODE) -> None:
        """Finish a run, accepting a side for ambiguous keys, and check that the file and ConfigDB match the model."""
        previous_text, previous_values = self.file_text, dict(self.current_environment.values)
        try:
            decision = self.run_once(Accept.NEITHER)
        except AmbiguousError:
            # Only the marker knows of the overrides, and the user makes them permanent.
            assert self.has_lost_records
            assert not previous_values
            self.own_text, self.is_text_known, self.has_adopted_override = self.file_text, False, True
            decision = self.run_once(Accept.NODE)
        if decision.node_values.unknown_leaves and not decision.node_values.unresolved:
            # The node's new file lacks a leaf that an override had removed as well. Without records, a value may also
            # be that of an override in the node's former environment. Either way the user is asked.
            unknown_values = decision.node_values.unknown_leaves.values()
            assert all(value is ABSENT for value in unknown_values) or (self.has_lost_records and self.has_moved)
            self.run_once(Accept.NODE)
        if decision.node_values.unresolved:
            assert self.has_lost_records
            file_values = {} if self.file_text is None else READER.read(self.file_text.encode()).values
            previous_file_values = {} if previous_text is None else READER.read(previous_text.encode()).values
            for key in decision.node_values.unresolved:
                assert is_json_equal(get_value_as_list(file_values, key), get_value_as_list(previous_file_values, key))
                assert is_json_equal(
                    get_value_as_list(self.current_environment.values, key), get_value_as_list(previous_values, key)
                )
            self.run_once(accept)
            self.check_values_after_accept(accept, previous_values)
        assert is_json_equal(self.current_environment.values, self.own_values)
        file = {} if self.file_text is None else dict(READER.read(self.file_text.encode()).values)
        assert is_json_equal(file, merge_levels([(self.own_values, self.current_environment.overrides)]))
        self.has_lost_records = self.has_moved = False
        self.is_in_sync = self.are_overrides_recognizable = self.are_writes_recorded = True
        self.forgotten_environments.discard(self.env)

    def check_values_after_accept(self, accept: Accept, previous_values: dict[str, Any]) -> None:
        """Check that each key now has the node's value or, if ConfigDB was accepted, the previously stored one."""
        current_values, expected_values = self.current_environment.values, self.own_values
        if self.are_overrides_recognizable and accept is Accept.NODE:
            assert is_json_equal(current_values, expected_values)
        elif self.are_overrides_recognizable:
            for key in {**current_values, **expected_values, **previous_values}:
                assert any(
                    is_json_equal(get_value_as_list(current_values, key), get_value_as_list(values, key))
                    for values in (expected_values, previous_values)
                ), key
        if not is_json_equal(current_values, expected_values):
            self.own_text = (
                "".join(f"{key}: {value!r}\n".replace("None", "null") for key, value in current_values.items()) or None
            )
            self.is_text_known = False
            self.has_adopted_override = True

    @precondition(lambda self: not self.has_lost_records)
    @rule(
        key=st.sampled_from(["flat", "block", "block.x", "block.y", "added"]),
        keeps_digests=st.booleans(),
        accept=st.sampled_from([Accept.NODE, Accept.CONFIGDB]),
        index=st.integers(0, 3),
    )
    def resolve_ambiguity_with_override_in_file(
        self, key: str, accept: Accept, index: int, *, keeps_digests: bool
    ) -> None:
        self.add_override(key)
        self.run_to_completion()
        if not self.has_moved:
            self.lose_records(keeps_digests=keeps_digests)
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
        self.lose_records(keeps_digests=True)
        if index is not None:
            self.node_changes_a_leaf(index)
        self.run_to_completion(accept)

    def teardown(self) -> None:
        self.run_to_completion()
        self.remove_overrides()
        self.run_to_completion()
        assert self.file_text == self.own_text or not self.is_text_known
        assert self.file_text is not None or self.own_text is None


def get_value_as_list(document: Mapping[str, Any], key: str) -> list[Any]:
    """Return a key's value in a list, or an empty list if it is missing, so that missing keys compare too."""
    return [document[key]] if key in document else []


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
