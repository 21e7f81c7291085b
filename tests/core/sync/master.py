"""A master that runs syncs without the command line, which costs several times as much as a small sync itself."""

import itertools
import os
from collections.abc import Callable
from contextlib import nullcontext
from dataclasses import dataclass, field, replace
from pathlib import Path
from typing import Any

import pytest
import yaml

from configdb_sync.basics.common import failpoints
from configdb_sync.basics.common.masking import Masker
from configdb_sync.basics.common.names import LevelPath
from configdb_sync.basics.settings.parsers import DEFAULT_LEVELS
from configdb_sync.configdb.client.client import ConfigDBClient
from configdb_sync.core.inventory.storage import load_inventory
from configdb_sync.core.overrides.editor import OverrideEditor, WriteAccess
from configdb_sync.core.overrides.model.history_entries import Change
from configdb_sync.core.overrides.model.ledger import Ledger
from configdb_sync.core.overrides.model.rules import Rule
from configdb_sync.core.overrides.store.storage import OverrideStorage
from configdb_sync.core.sync.limits import Deadline
from configdb_sync.core.sync.locked_run import RunSession
from configdb_sync.core.sync.options import RunOptions
from configdb_sync.core.sync.report.outcome import Report
from configdb_sync.core.sync.report.progress import NullListener, RunProgress
from configdb_sync.core.sync.run import Run
from configdb_sync.errors import ConfigDBSyncError
from configdb_sync.fuel.nailgun.model import NailgunNode
from configdb_sync.fuel.nailgun.node_list import NailgunNodeList
from configdb_sync.fuel.nodes.directory import DirectoryNodes
from configdb_sync.infrastructure.http.transport import HttpRequest, HttpResponse
from configdb_sync.infrastructure.store.database import Database
from configdb_sync.infrastructure.store.records import EMPTY_RECORD, RecordStore
from configdb_sync.infrastructure.store.runs import RunInfo
from tests.support.clocks import ManualClock
from tests.support.command_line import CommandLine
from tests.support.owners import NoOwners
from tests.support.trees import create_node_tree

ENV = 5


class KilledError(Exception):
    """Ends a run at a failpoint, in place of a signal."""


@dataclass
class Master:
    """The real databases of a master, and a directory of nodes. Methods refer to node 1 unless told otherwise.

    Attributes:
        cli: Records the client's requests, and can intercept them.
        run_fields: Replaces fields of each ``Run``, such as its node list.
    """

    directory: Path
    client: ConfigDBClient
    database: Database
    clock: ManualClock
    cli: CommandLine
    run_fields: dict[str, Any] = field(default_factory=dict)
    _run_numbers: itertools.count[int] = field(default_factory=itertools.count)

    def add_node(self, node: str = "1", **files: str) -> None:
        """Create a node as ``create_node_tree`` does."""
        create_node_tree(self.directory, node, ENV, **files)

    def get_path(self, data_source: str, node: str = "1") -> Path:
        """Return the path of a node's file."""
        return self.directory / f"node-{node}/etc/hiera/{data_source}.yaml"

    def read(self, data_source: str, node: str = "1") -> Any:
        """Return the data in a node's file."""
        return yaml.safe_load(self.get_path(data_source, node).read_text())

    def edit(self, data_source: str, old: str, new: str, node: str = "1") -> None:
        """Replace text in a node's file, as an editor does."""
        path = self.get_path(data_source, node)
        assert old in path.read_text()
        path.write_text(path.read_text().replace(old, new))

    def rewrite(self, data_source: str, **values: Any) -> None:
        """Write a whole file again with some new values, as Fuel does. That drops its marker."""
        self.get_path(data_source).write_text(yaml.safe_dump(self.read(data_source) | values))

    def use_nailgun(self, status: str = "ready", **fields: Any) -> None:
        """Let later runs see a Nailgun that has node 1. ``fields`` are those of ``NailgunNode``."""
        node = NailgunNode(1, "node-1.example.com", status, True, False, ("compute", "ceph-osd"))
        self.run_fields["node_list"] = NailgunNodeList("http://nailgun", ENV, [replace(node, **fields)])

    @property
    def nodes(self) -> DirectoryNodes:
        """The nodes in the directory."""
        return DirectoryNodes(self.directory, env=ENV)

    @property
    def storage(self) -> OverrideStorage:
        """The environment's overrides. There must have been a sync."""
        return OverrideStorage.open(self.client, ENV)

    @property
    def records(self) -> RecordStore:
        """The local records of the nodes."""
        return RecordStore(self.database, self.nodes.location, ENV, "test")

    def locate(self, data_source: str, node: str = "1") -> tuple[int, LevelPath, int]:
        """Return the arguments with which the client addresses a node's document."""
        return ENV, (("nodes", node),), self.storage.definitions[data_source]

    def get_values(self, data_source: str, node: str = "1") -> Any:
        """Return a node's values in ConfigDB."""
        return self.client.get_values(*self.locate(data_source, node))

    def read_ledger(self) -> Ledger:
        """Return the node's ledger in ConfigDB."""
        return self.storage.read_ledger((("nodes", "1"),))

    def set_overrides(self, data_source: str, overrides: dict[str, Any], node: str = "1") -> None:
        """Replace the raw overrides of a node's document."""
        self.client.put_overrides(*self.locate(data_source, node), overrides)

    def set_rules(self, *rules: Rule) -> None:
        """Replace the rules, and leave their rendering to the next sync."""
        storage = self.storage
        current = storage.read_rules()
        change = Change(
            revision=current.revision + 1,
            action="set",
            author="alice",
            time=self.clock.now(),
            added=rules,
            removed=current.rules,
        )
        assert storage.write_rules(current.apply(change), *storage.read_rules_document())

    def lose_rules(self) -> None:
        """Remove the rules without a trace in the history."""
        storage = self.storage
        rule_set = replace(storage.read_rules(), rules=(), history=())
        assert storage.write_rules(rule_set, *storage.read_rules_document(), has_history_entry=False)

    def lose_records(self, *data_sources: str) -> None:
        """Delete the node's records of these data sources, by default of all."""
        self.records.save("1", dict.fromkeys(data_sources or self.records.load("1"), EMPTY_RECORD))

    def format_url_path(self, data_source: str, kind: str) -> str:
        """Return the end of the URL of the node's ``values`` or ``overrides``."""
        return f"/nodes/1/resources/{self.storage.definitions[data_source]}/{kind}"

    def fail_requests(self, method: str, path_part: str, status: int = 400) -> None:
        """Answer the matching requests to ConfigDB with an error from now on."""

        def intercept(request: HttpRequest) -> HttpResponse | None:
            return HttpResponse(status) if request.method == method and path_part in request.path else None

        self.cli.interceptor = intercept

    def build_run(self, **options: Any) -> Run:
        """Return a run with these ``RunOptions``, which takes one node at a time."""
        run = Run(
            run_id=f"req-{next(self._run_numbers)}",
            client=self.client,
            nodes=self.nodes,
            database=self.database,
            masker=Masker(key=b"test"),
            options=RunOptions(**{"environment": ENV, "parallel": 1, **options}),
            listener=NullListener(),
            clock=self.clock,
            owners=NoOwners(),
            open_editor=lambda check_writable=None, **_: nullcontext(
                self.build_editor(check_writable, run.options.levels)
            ),
        )
        return replace(run, **self.run_fields)

    def build_editor(self, check_writable=lambda _source: None, levels=DEFAULT_LEVELS) -> OverrideEditor:
        """Return an editor that records nothing in the state database."""
        inventory = load_inventory(self.client, ENV, levels=levels, data_sources=(), fqdns={})
        return OverrideEditor(
            self.storage,
            inventory,
            Masker(key=b"test"),
            self.clock.now(),
            load_tracked=dict,
            load_edited_keys=lambda _node_id: (),
            access=WriteAccess(check_writable, lambda *_: None, lambda _: None),
            author="alice",
            reader_map=None,
            has_nailgun=False,
        )

    def build_session(self, *, time_limit: float | None = None, **options: Any) -> RunSession:
        """Return a run with the lock, the journal and the approvals."""
        run = self.build_run(**options)
        environment, stage = run.options.environment, run.options.stage and run.options.stage.value
        info = RunInfo(run.run_id, environment, run.nodes.location, "alice", "master", os.getpid(), stage=stage)
        progress = RunProgress(run.run_id, environment, self.clock, stage)
        return RunSession(run, info, self.directory.parent, Deadline(self.clock, time_limit), progress)

    def sync(self, **options: Any) -> Report:
        """Sync with the options of ``build_session``."""
        return self.build_session(**options).sync()

    def sync_override(self, data_source: str, overrides: dict[str, Any]) -> Report:
        """Sync for the first time, then set raw overrides and sync them."""
        self.sync()
        self.set_overrides(data_source, overrides)
        report = self.sync()
        # A test of an override that was never adopted would prove nothing.
        assert [item for node in report.nodes for item in node.plan.warnings if "is invalid" in item.message] == []
        return report

    def sync_with(self, step: str, action: Callable[[], object], **options: Any) -> Report:
        """Sync, and call ``action`` when the run first reaches the failpoint ``step``."""
        actions = {step: action}

        def hit(name: str) -> None:
            if name in actions:
                actions.pop(name)()

        with pytest.MonkeyPatch.context() as patch:
            patch.setattr(failpoints, "hit", hit)
            report = self.sync(**options)
        assert not actions, f"the run did not reach {step}"
        return report

    def kill_sync(self, step: str, **options: Any) -> None:
        """Start a sync that ends at the failpoint ``step``."""

        def kill() -> None:
            raise KilledError

        with pytest.raises(KilledError):
            self.sync_with(step, kill, **options)


def list_errors(report: Report) -> list[type[ConfigDBSyncError]]:
    """Return the type of each problem in a report."""
    return [type(problem) for problem in report.problems]
