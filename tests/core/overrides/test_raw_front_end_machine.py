"""Whichever front ends write, every key that no write names has Fuel's current value.

The model knows only which keys the writes name, and with which values. ``test_machine.py`` checks which write wins.
"""

import json
import shutil
import tempfile
from collections.abc import Callable, Iterator
from contextlib import ExitStack, closing, contextmanager
from copy import deepcopy
from dataclasses import dataclass, field
from functools import partial
from itertools import count, product
from pathlib import Path
from typing import Any, NamedTuple

import pytest
from hypothesis import strategies as st
from hypothesis.stateful import RuleBasedStateMachine, initialize, invariant, precondition, rule

from configdb_sync.api.wiring import embedded
from configdb_sync.api.wiring.server_hooks import SessionHooks
from configdb_sync.configdb.server.app import create_app
from configdb_sync.core.history.entries import ChangeEntry
from configdb_sync.errors import SettingsError
from configdb_sync.infrastructure.http.transport import InProcessTransport
from tests.core.overrides.model import HIERARCHY, Files, KeyPath, build_mapping, iter_leaves
from tests.support.admin_endpoint import open_admin_endpoint
from tests.support.cloud import DEFAULT_SETTINGS, ENVIRONMENT_ID, Cloud
from tests.support.command_line import CommandLine
from tests.support.configdb_server import Api
from tests.support.state_machines import run_slow_machine

pytestmark = pytest.mark.slow

type Leaves = dict[KeyPath, Any]
type Scope = str | int
type Address = tuple[int | None, str]
"""A raw document's node (None for the environment) and data source."""

ROLES = {1: "controller", 2: "compute"}
PATHS = [("rabbit", "user"), ("rabbit", "password"), ("rabbit", "tls", "key"), ("rabbit", "tls", "ca"), ("zone",)]
FUEL_SOURCES = {1: ("globals", "astute"), 2: ("astute",)}
"""The files that have the keys. In any other file, an override must borrow the block of a lower file."""

INDEXES = st.integers(0, 5)
NAMED_PATHS = st.sampled_from([*PATHS, ("rabbit", "new")])
ADDRESSES = st.tuples(st.sampled_from([None, *ROLES]), st.sampled_from(HIERARCHY))
ENTRIES = st.tuples(st.sampled_from(["all", "compute", *ROLES]), NAMED_PATHS, st.integers(1, 3))
"""A rule's scope, its leaf, and the length of its key. If the key is shorter than the leaf, the value is a mapping."""
THEN = st.sampled_from(["nothing", "sync", "fuel", "fuel sync"])


class OwnedRule(NamedTuple):
    """A rule with one leaf. The owner None is the command line."""

    owner: str | None
    path: KeyPath
    value: str


@dataclass
class RawDocument:
    """A raw document as it was sent.

    Attributes:
        named: The leaves that are not plain copies. The server may still find another origin for such a leaf, such as a
            rule that is shadowed on the node.
        pinned: The named leaves that cannot be copies.
    """

    sent: Leaves = field(default_factory=dict)
    named: set[KeyPath] = field(default_factory=set)
    pinned: set[KeyPath] = field(default_factory=set)


@dataclass
class Writes:
    """The writes that are in force. Rules are stored by scope and key."""

    rules: dict[tuple[Scope, KeyPath], OwnedRule] = field(default_factory=dict)
    documents: dict[Address, RawDocument] = field(default_factory=dict)

    def find_values(self, node_id: int, sources: tuple[str, ...], path: KeyPath) -> tuple[list[Any], bool]:
        """Return the values that writes give a key in these data sources, and whether one of them must be in force."""
        scopes = {"all", ROLES[node_id], node_id}
        values = [item.value for (scope, _), item in self.rules.items() if scope in scopes and item.path == path]
        # A rule must change at least the value in Hiera, unless its key is new and the node's own document has it.
        is_outranked = any(owner == node_id and path in item.named for (owner, _), item in self.documents.items())
        is_pinned = bool(values) and sources[0] == HIERARCHY[0] and not (is_outranked and path not in PATHS)
        for address in product([None, node_id], sources):
            document = self.documents.get(address, RawDocument())
            values += [document.sent[path]] if path in document.named else []
            is_pinned |= path in document.pinned
        return values, is_pinned


def find_leaves(files: Files, source: str, key: str) -> Leaves:
    """Return the leaves of the block that Hiera finds in ``source`` or below it."""
    lower_files = (files.get(lower, {}) for lower in HIERARCHY[HIERARCHY.index(source) :])
    return next((dict(iter_leaves(file[key], (key,))) for file in lower_files if key in file), {})


def pick_item(items: Any, index: int) -> Any:
    return list(items)[index % len(items)]


def build_selector(scope: Scope, all_nodes_key: str = "all_nodes") -> dict[str, Any]:
    return {all_nodes_key: True} if scope == "all" else {"node" if scope in ROLES else "role": scope}


def is_accepted(command: Callable[[], object]) -> bool:
    """Run a command, and return False if it needs force."""
    try:
        command()
    except SettingsError as error:
        if "force" not in str(error):
            raise
        return False
    return True


class FrontEndMachine(RuleBasedStateMachine):
    """Writes through every front end. ``then`` says whether Fuel changes its values afterward, and whether a sync runs.

    Without its hooks, the server stores raw documents as an external tuning-box does, and a sync must adopt them.
    """

    def __init__(self, parent: Path, *, is_hooked: bool) -> None:
        super().__init__()
        self.is_hooked = is_hooked
        self.directory = Path(tempfile.mkdtemp(dir=parent))
        self.resources = ExitStack()
        self.resources.callback(shutil.rmtree, self.directory)
        server = self.resources.enter_context(closing(create_app(f"sqlite:///{self.directory}/configdb.sqlite")))
        patch = self.resources.enter_context(pytest.MonkeyPatch.context())
        patch.setattr(embedded, "_create_transport", lambda *_: InProcessTransport(server))
        self.cloud = Cloud(self.directory / "nodes", CommandLine(self.directory / "state"), dict(DEFAULT_SETTINGS))
        self.resources.callback(self.cloud.close)
        self.env = self.cloud.env
        self.api = Api(server.with_hooks(partial(SessionHooks, self.env.session)) if is_hooked else server)
        self.tenant_api = self.resources.enter_context(open_admin_endpoint(self.env.session))
        self.numbers = count(1)
        self.writes, self.previous_writes = Writes(), Writes()
        self.fuel: dict[int, Files] = {node_id: {} for node_id in ROLES}
        self.uploaded = self.fuel
        self.plays: dict[Address, Leaves] = {}
        """What tools have last PUT. They send it again, whatever has happened since."""

    def teardown(self) -> None:
        self.resources.close()

    @initialize(entry=ENTRIES, address=ADDRESSES, path=NAMED_PATHS, then=THEN)
    def deploy(self, entry: tuple[Scope, KeyPath, int], address: Address, path: KeyPath, then: str) -> None:
        for node_id, role in ROLES.items():
            self.cloud.add_node(node_id, role)
        self.continue_with("fuel sync")
        self.set_rule(entry, "nothing")
        self.put_document(address, path, copies_block=True, then=then)

    @invariant()
    def assert_effective_data_follows_fuel(self) -> None:
        for node_id in ROLES:
            self.assert_only_named_keys_differ(node_id, self.read_effective(node_id), self.uploaded[node_id])

    # Rules

    @rule(entry=ENTRIES, then=THEN)
    def set_rule(self, entry: tuple[Scope, KeyPath, int], then: str) -> None:
        def send(entries: list[dict[str, Any]]) -> bool:
            [fields], selector = entries, build_selector(entry[0])
            return is_accepted(lambda: self.env.overrides.set(fields["key"], fields["value"], new_key=True, **selector))

        self.declare_rules(None, [entry], send)
        self.continue_with(then)

    @precondition(lambda self: self.writes.rules)
    @rule(index=INDEXES, then=THEN)
    def unset_rule(self, index: int, then: str) -> None:
        scope, key = pick_item(self.writes.rules, index)
        with self.record_change():
            self.env.overrides.unset(".".join(key), **build_selector(scope))
            del self.writes.rules[scope, key]
        self.continue_with(then)

    @rule(entries=st.lists(ENTRIES, max_size=2), then=THEN)
    def apply_file(self, entries: list[tuple[Scope, KeyPath, int]], then: str) -> None:
        def send(overrides: list[dict[str, Any]]) -> bool:
            path = self.directory / "overrides.yaml"
            path.write_text(json.dumps({"version": 1, "name": "file", "overrides": overrides}))
            return is_accepted(lambda: self.env.overrides.apply(path, prune=True))

        self.declare_rules("file", entries, send)
        self.continue_with(then)

    @rule(entries=st.lists(ENTRIES, max_size=2), then=THEN)
    def send_rule_set(self, entries: list[tuple[Scope, KeyPath, int]], then: str) -> None:
        def send(overrides: list[dict[str, Any]]) -> bool:
            url = f"/environments/{ENVIRONMENT_ID}/rules/tool"
            is_deletion = not overrides and any(item.owner == "tool" for item in self.writes.rules.values())
            reply = (
                self.tenant_api("DELETE", url) if is_deletion else self.tenant_api("PUT", url, {"overrides": overrides})
            )
            assert reply.status in {200, 409}, reply.json
            return reply.status == 200

        self.declare_rules("tool", entries, send)
        self.continue_with(then)

    # Raw documents

    @rule(address=ADDRESSES, path=NAMED_PATHS, copies_block=st.booleans(), then=THEN)
    def put_document(self, address: Address, path: KeyPath, copies_block: bool, then: str) -> None:
        """Send one key with a new value, either alone or in a copy of its block.

        The environment's copy has only the leaves that all nodes share, because one node's own values are refused.
        """
        node_id, source = address
        members = [node_id] if node_id else ROLES
        first, *others = (find_leaves(self.read_effective(member), source, path[0]) for member in members)
        shared = {key: value for key, value in first.items() if all(other.get(key) == value for other in others)}
        leaves = shared if copies_block else {}
        self.plays[address] = leaves | {path: self.generate_value()}
        self.put_leaves(address, self.plays[address], then, new_path=path)

    @rule(index=INDEXES, is_rotated=st.booleans(), then=THEN)
    def send_document_again(self, index: int, is_rotated: bool, then: str) -> None:
        self.continue_with("fuel sync" if is_rotated else "nothing")
        address = pick_item(self.plays, index)
        self.put_leaves(address, self.plays[address], then)

    @rule(index=INDEXES, path=NAMED_PATHS, then=THEN)
    def send_stale_document_with_a_new_value(self, index: int, path: KeyPath, then: str) -> None:
        self.continue_with("fuel sync")
        address = pick_item(self.plays, index)
        self.plays[address] |= {path: self.generate_value()}
        self.put_leaves(address, self.plays[address], then, new_path=path)

    @rule(address=ADDRESSES, path=NAMED_PATHS, is_current_value=st.booleans(), is_http=st.booleans(), then=THEN)
    def set_key(self, address: Address, path: KeyPath, is_current_value: bool, is_http: bool, then: str) -> None:
        node_id, source = address
        current = find_leaves(self.read_effective(node_id or 1), source, path[0])
        value = current[path] if is_current_value and path in current else self.generate_value()
        with self.edit_document(address) as document:
            if is_http and self.is_hooked:  # tuning-box 0.1.0 has no key operations.
                self.call("PATCH", address, "overrides/keys/set", [[*path, value]])
            else:
                self.env.config.override({".".join(path): value}, data_source=source, node=node_id, new_key=True)
            document.named.add(path)
            document.pinned.add(path)
        assert document.sent[path] == value
        self.continue_with(then)

    @precondition(lambda self: self.list_pinned_keys())
    @rule(index=INDEXES, length=st.integers(1, 3), is_http=st.booleans(), then=THEN)
    def delete_key(self, index: int, length: int, is_http: bool, then: str) -> None:
        address, path = pick_item(self.list_pinned_keys(), index)
        with self.edit_document(address) as document:
            if is_http and self.is_hooked:
                self.call("PATCH", address, "overrides/keys/delete", [path[:length]])
            else:
                self.env.config.remove_override(".".join(path[:length]), data_source=address[1], node=address[0])
        assert all(named[:length] != path[:length] for named in document.pinned)
        self.continue_with(then)

    # All overrides

    @rule(then=THEN)
    def undo(self, then: str) -> None:
        self.env.history.undo()
        self.writes, self.previous_writes = self.previous_writes, self.writes
        self.continue_with(then)

    @rule(then=THEN)
    def clear(self, then: str) -> None:
        with self.record_change():
            self.env.overrides.clear()
            self.writes = Writes()
        self.continue_with(then)

    # Helpers

    def generate_value(self, prefix: str = "written") -> str:
        return f"{prefix}-{next(self.numbers)}"

    def list_pinned_keys(self) -> list[tuple[Address, KeyPath]]:
        return [(address, path) for address, item in self.writes.documents.items() for path in sorted(item.pinned)]

    def call(self, method: str, address: Address, suffix: str, body: Any = ...) -> Any:
        node_id, source = address
        level = "" if node_id is None else f"/nodes/{node_id}"
        url = f"/environments/{ENVIRONMENT_ID}{level}/resources/{source}/{suffix}"
        return self.api.request_ok(method, url, body, follow_redirects=True)

    def read_effective(self, node_id: int) -> Files:
        return {source: self.call("GET", (node_id, source), "values?effective") for source in HIERARCHY}

    def read_last_revision(self) -> int:
        entries = self.env.history.list(limit=1000).entries
        return max((entry.change.revision for entry in entries if isinstance(entry, ChangeEntry)), default=0)

    @contextmanager
    def record_change(self) -> Iterator[None]:
        """Remember what an undo must restore. A write that changes nothing has no history entry."""
        writes, revision = deepcopy(self.writes), self.read_last_revision()
        yield
        if self.read_last_revision() != revision:
            self.previous_writes = writes

    @contextmanager
    def edit_document(self, address: Address) -> Iterator[RawDocument]:
        """Yield the model of a document whose keys are changed singly. A key that has gone is no longer named."""
        with self.record_change():
            document = self.writes.documents.setdefault(address, RawDocument())
            yield document
        node_id, source = address
        content = self.env.config.get(source, level=node_id and f"nodes={node_id}", kind="overrides")
        document.sent = dict(iter_leaves(content))
        document.named &= document.sent.keys()
        document.pinned &= document.sent.keys()

    def declare_rules(
        self, owner: str | None, entries: list[tuple[Scope, KeyPath, int]], send: Callable[[list[dict[str, Any]]], bool]
    ) -> None:
        """Send an owner's rules. They must be rejected if, and only if, another owner has one of their keys."""
        declared = {
            (scope, path[:length]): OwnedRule(owner, path, self.generate_value()) for scope, path, length in entries
        }
        overrides = [
            {"key": ".".join(key), "new_key": True}
            | {"value": build_mapping({("value", *item.path[len(key) :]): item.value})["value"]}
            | build_selector(scope, all_nodes_key="all")
            for (scope, key), item in declared.items()
        ]
        has_rival = any(
            old.owner != owner and old_scope == scope and (old_key == key or old.path == new.path)
            for ((old_scope, old_key), old), ((scope, key), new) in product(self.writes.rules.items(), declared.items())
        )
        with self.record_change():
            assert send(overrides) != has_rival
            if not has_rival:
                kept = {name: item for name, item in self.writes.rules.items() if owner is None or item.owner != owner}
                self.writes.rules = kept | declared

    def put_leaves(self, address: Address, leaves: Leaves, then: str, new_path: KeyPath | None = None) -> None:
        """PUT a document. A leaf that was sent before keeps its class, and any other is a copy if it is current."""
        node_id, source = address
        files = [self.read_effective(member) for member in ([node_id] if node_id else ROLES)]
        old, new = self.writes.documents.get(address, RawDocument()), RawDocument(dict(leaves))
        for path, value in leaves.items():
            if old.sent.get(path) == value:
                is_named, is_pinned = path in old.named, path in old.pinned
            else:
                is_pinned = path == new_path or (len(path) == 1 and self.is_hooked)
                is_current = all(find_leaves(item, source, path[0]).get(path) == value for item in files)
                # A pinned leaf that is edited to another rule's value stays pinned.
                is_edited_pin = path in old.named and not value.startswith("fuel")
                is_named = len(path) == 1 or is_edited_pin or not is_current
            new.named |= {path} if is_named else set()
            new.pinned |= {path} if is_pinned else set()
        with self.record_change():
            self.call("PUT", address, "overrides", build_mapping(leaves))
            self.writes.documents[address] = new
            if self.is_hooked:
                assert self.call("GET", address, "overrides") == build_mapping(leaves)
            self.continue_with(then if self.is_hooked else f"{then} sync")

    def continue_with(self, actions: str) -> None:
        if "fuel" in actions:
            blocks = {
                source: build_mapping({path: self.generate_value("fuel") for path in PATHS})
                for source in FUEL_SOURCES[1]
            }
            # Fuel's globals task copies this password, and a sync relies on that when an override of it ends.
            blocks["globals"]["rabbit"]["password"] = blocks["astute"]["rabbit"]["password"]
            self.fuel = {node_id: {name: blocks[name] for name in names} for node_id, names in FUEL_SOURCES.items()}
            for node_id, files in self.fuel.items():
                for source, document in files.items():
                    self.cloud.rewrite(node_id, source, **document)
        if "sync" in actions:
            report = self.env.sync()
            assert report.exit_code == 0, str(report)
            self.uploaded = self.fuel
            for node_id in ROLES:
                files = {source: self.cloud.read(node_id, source) for source in HIERARCHY}
                self.assert_only_named_keys_differ(node_id, files, self.fuel[node_id])
                assert self.read_effective(node_id) == files

    def assert_only_named_keys_differ(self, node_id: int, files: Files, fuel: Files) -> None:
        for (position, source), key in product(enumerate(HIERARCHY), ("rabbit", "zone")):
            actual, expected = find_leaves(files, source, key), find_leaves(fuel, source, key)
            base_source = next(lower for lower in HIERARCHY[position:] if lower in fuel)
            for path in {*actual, *expected, *([("rabbit", "new")] if key == "rabbit" else [])}:
                values, is_pinned = self.writes.find_values(
                    node_id, HIERARCHY[position : HIERARCHY.index(base_source) + 1], path
                )
                allowed = values if is_pinned else [*values, expected.get(path)]
                assert actual.get(path) in allowed, (node_id, source, path)


@pytest.mark.parametrize("is_hooked", [True, False], ids=["hooked", "adopted"])
@pytest.mark.parametrize(
    ("examples", "derandomize"),
    [pytest.param(4, True, id="short"), pytest.param(100, False, id="long", marks=pytest.mark.long)],
)
def test_keys_that_no_write_names_follow_fuel(
    tmp_path: Path, examples: int, derandomize: bool, is_hooked: bool
) -> None:
    run_slow_machine(
        lambda: FrontEndMachine(tmp_path, is_hooked=is_hooked), examples=examples, steps=20, derandomize=derandomize
    )
