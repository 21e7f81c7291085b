"""Who a node is, by its base files and the settings: checked against where it was found (U4); its levels and data
sources (U7). Pure.

A run must not write anything that changes the answer (U18). Otherwise the next run would refuse the node, and could not
take the override away again.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping
from dataclasses import dataclass, field

from configdb_sync.common.jsonvalues import Document, Json
from configdb_sync.common.names import LevelPath
from configdb_sync.errors import ConfigDBSyncError, EnvironmentMismatchError, NodeError, NodeFileError
from configdb_sync.hiera.data_source_config import list_data_sources
from configdb_sync.hiera.data_sources import DataSource
from configdb_sync.hiera.layouts import Layout, NodeFacts, extract_facts, would_change_layout
from configdb_sync.nailgun.roster import Roster
from configdb_sync.nodes.node_files import NodeSnapshot
from configdb_sync.sync.decision import Decision, FileAction
from configdb_sync.sync.run_options import RunOptions


@dataclass(frozen=True)
class NodeIdentifier:
    """What a run's options, and Nailgun where it is asked, make of nodes' base files."""

    options: RunOptions
    roster: Roster | None = None

    def check(self, read: NodeSnapshot, facts: NodeFacts, layout: Layout) -> None:
        """Raise ``NodeError`` or ``EnvironmentMismatchError`` if the facts contradict where the node was found."""
        where = " and ".join(layout.base_files)
        if facts.uid != read.node_id:
            raise NodeError(
                f"its facts say uid {facts.uid}, but it was found as node {read.node_id}",
                hint="nothing of it was touched; put its own files there",
                file=where,
            )
        if facts.environment != self.options.environment:
            raise EnvironmentMismatchError(
                f"it belongs to environment {facts.environment} (fact deployment_id), not {self.options.environment}",
                hint=f"use --env {facts.environment}",
                file=where,
            )
        if self.roster is not None:
            self.roster.check(facts.uid, facts.fqdn)

    def list_data_sources(self, layout: Layout, base: Mapping[str, Json]) -> tuple[DataSource, ...]:
        """Return the data sources of a node with these base files; ``SettingsError`` for an entry that is wrong."""
        return list_data_sources(layout, base, self.options.data_sources)

    def identify(self, layout: Layout, base: Mapping[str, Document]) -> tuple[NodeFacts, LevelPath, tuple[str, ...]]:
        """Return who a node with these base files is, its place in ConfigDB, and the names of its data sources."""
        facts = extract_facts(layout, base)
        names = tuple(source.name for source in self.list_data_sources(layout, facts.scope))
        return facts, self.options.addresses.resolve_facts(facts.scope), names


@dataclass(frozen=True)
class IdentityGuard:
    """Keeps a run from changing who a node is. ``base``: the values of its base files, by path. ``identity``: returns
    what must stay the same, or raises."""

    layout: Layout
    base: Mapping[str, Document] = field(repr=False)
    identify: Callable[[Mapping[str, Document]], object]

    def check(self, path: str, decision: Decision) -> None:
        """Raise ``NodeFileError`` if what is to be written would make the node look like another one.

        What the node itself means by its files is what counts, not what an override made of them.
        """
        if decision.write is FileAction.CREATE and would_change_layout(path, self.layout):
            raise NodeFileError(
                "there are overrides for it, but with this file the node would look like one of another Fuel release;"
                " the file was not created",
                hint="remove them, and override a file that the node has instead",
            )
        if (
            decision.write is not FileAction.NONE
            and path in self.base
            and not self._is_identity_preserved(path, decision)
        ):
            raise NodeFileError(
                "an override changes what identifies the node (uid, deployment_id, fqdn, hostname, a hierarchy"
                " level or the list of data sources); the file was left alone",
                hint="remove the override",
            )

    def _is_identity_preserved(self, path: str, decision: Decision) -> bool:
        try:
            after = self.identify({**self.base, path: decision.target})
            return after == self.identify({**self.base, path: decision.node_values.values})
        except ConfigDBSyncError:
            return False
