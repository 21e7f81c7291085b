"""Inspect service options on the nodes, for changes to the overrides, ``lookup`` and ``deploy``.

Syncs do not use this module.
"""

from collections.abc import Callable
from dataclasses import dataclass, replace
from functools import cached_property
from pathlib import Path
from typing import Any

from configdb_sync.api.wiring.override_access import open_editor
from configdb_sync.api.wiring.session import Session
from configdb_sync.core.overrides.editor import OverrideEditor
from configdb_sync.core.overrides.report.results import ChangeResult
from configdb_sync.core.overrides.validate.validated_changes import check_and_change
from configdb_sync.errors import SettingsError
from configdb_sync.fuel.nodes.option_facts import (
    OptionInspection,
    OptionInspector,
    OptionQueries,
    build_failed_inspection,
)
lazy from configdb_sync.api.wiring.sources import find_last_source, get_provider
lazy from configdb_sync.fuel.nodes.services import NodeServices

_CONNECT_SECONDS = 3
_REPLY_SECONDS = 5


@dataclass(frozen=True)
class OptionChecker:
    """Inspects and validates service options on an environment's nodes.

    Attributes:
        source: How to reach the nodes. The default is the source of the last sync.
        use_full_timeouts: Use the configured MCollective timeouts and retries. By default, the checker waits only a few
            seconds for an unresponsive message bus or node.
    """

    session: Session
    environment_id: int
    source: str | Path | None = None
    use_full_timeouts: bool = False

    @property
    def cache_file(self) -> Path:
        """The path of the file in which warnings about service options are cached."""
        return self.session.state.get_option_cache_file(self.environment_id)

    @cached_property
    def services(self) -> NodeServices | None:
        """The client for the nodes' services, or None if the nodes are not accessed over MCollective."""
        try:
            source = self.source or find_last_source(self.session, self.environment_id)
        except SettingsError:
            return None
        return get_provider(source).get_services(self.bus_session)

    @property
    def can_inspect(self) -> bool:
        """Whether the nodes are accessed over MCollective."""
        return self.services is not None

    @property
    def bus_session(self) -> Session:
        """A copy of the session with the MCollective timeouts that this checker uses."""
        settings = self.session.settings
        if not self.use_full_timeouts:
            settings = replace(
                settings,
                mco_attempts=1,
                mco_connect_limit=min(settings.mco_connect_limit, _CONNECT_SECONDS),
                mco_timeout=min(settings.mco_timeout, _REPLY_SECONDS),
            )
        return replace(self.session, settings=settings)

    @cached_property
    def inspector(self) -> OptionInspector | None:
        """The object that queries the nodes for option values, or None if MCollective is not used."""
        return OptionInspector(self.services) if self.services else None

    def inspect_options(self, queries: OptionQueries) -> OptionInspection:
        """Inspect service options on the nodes, and return the results by node.

        If a node cannot be inspected, its result contains the reason. Raises ``ConfigDBError`` if the node list cannot
        be loaded.
        """
        if not queries or self.inspector is None:
            return build_failed_inspection(queries, "the nodes are not read over MCollective")
        with self.session.open_client() as client:
            inventory = self.session.load_inventory(client, self.environment_id)
        listed_nodes = self.session.query_nailgun(lambda nailgun: nailgun.list_nodes(self.environment_id), "the nodes")
        if listed_nodes is None:
            online_ids = set(queries).difference(inventory.missing_ids)
        else:
            online_ids = {node.uid for node in listed_nodes if node.online}
        roles = {node.id: node.roles for node in inventory.nodes if node.id in online_ids}
        online_queries = {node_id: node_queries for node_id, node_queries in queries.items() if node_id in roles}
        results = self.inspector.inspect_options(online_queries, roles)
        return build_failed_inspection(queries, "the node is offline, or has left the environment") | results


def change_overrides[ResultT: ChangeResult](
    session: Session,
    environment_id: int,
    source: str | Path | None,
    change: Callable[[OverrideEditor], ResultT],
    *,
    dry_run: bool,
    with_readers: bool = True,
    check_unchanged: bool = True,
) -> ResultT:
    """Call ``change`` with an override editor, once or twice. See ``check_and_change`` and ``open_editor``."""

    def run(**fields: Any) -> ResultT:
        with open_editor(session, environment_id, dry_run=dry_run, with_readers=with_readers) as editor:
            return change(replace(editor, **fields))

    checker = OptionChecker(session, environment_id, source)
    return check_and_change(run, checker, dry_run=dry_run, check_unchanged=check_unchanged)
