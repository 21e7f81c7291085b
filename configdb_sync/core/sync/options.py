"""The options for a sync run."""

from collections.abc import Collection, Sequence
from dataclasses import dataclass, replace
from enum import Enum
from functools import cached_property

from configdb_sync.basics.common.jsonvalues import Json
from configdb_sync.basics.common.stages import Stage
from configdb_sync.basics.hiera.data_source_config import (
    apply_entries,
    check_entries,
    combine_entries,
    keep_entries,
    replace_entries,
)
from configdb_sync.basics.settings.parsers import DEFAULT_LEVELS, DEFAULT_PARALLEL, Levels
from configdb_sync.configdb.client.addresses import Addresses
from configdb_sync.errors import SettingsError


class Accept(Enum):
    """Which side wins when a file and ConfigDB differ, and the sync cannot determine which is correct."""

    NEITHER = "neither"
    NODE = "node"
    CONFIGDB = "configdb"


class ChangeHandling(Enum):
    """How a sync handles changes made on a node: upload them, leave them in the files, or undo them."""

    UPLOAD = "upload"
    KEEP = "keep"
    UNDO = "undo"


@dataclass(frozen=True)
class RunOptions:
    """The options for a sync run.

    Attributes:
        environment: The environment ID. It must match the ID in each node's files.
        nodes: The IDs of the nodes to process. If empty, all nodes are processed.
        within: If set, only nodes with these IDs are processed. Unlike ``nodes``, it may list offline or removed nodes.
        levels: The hierarchy as (level name, template) pairs, from the outermost level to the node level.
        data_sources: Entries to add to the default list of data sources.
        remembers_data_sources: Whether ``data_sources`` was given for this command, so that later syncs must reuse it.
        requested_data_sources: The entries to remember. Unlike ``data_sources``, they omit those that overrides need.
        parallel: The number of nodes to process concurrently.
        unsafe_share: The fraction of a document's keys, from 0 to 1, that may be removed without approval.
        plan_digest: If set, the sync proceeds only if its plan has this digest.
        stage: The deployment stage that started the sync, or None for a manual sync.
        writes_files: If false, the files that would change stay pending.
    """

    environment: int
    nodes: tuple[str, ...] = ()
    tenant: str = "admin"
    levels: Levels = DEFAULT_LEVELS
    data_sources: tuple[Json, ...] = ()
    remembers_data_sources: bool = False
    requested_data_sources: tuple[Json, ...] = ()
    parallel: int = DEFAULT_PARALLEL
    accept: Accept = Accept.NEITHER
    node_changes: ChangeHandling = ChangeHandling.UPLOAD
    unsafe_share: float = 0.5
    plan_digest: str | None = None
    stage: Stage | None = None
    within: frozenset[str] | None = None
    writes_files: bool = True

    def check(self) -> None:
        """Raise ``SettingsError`` if an option is invalid. Checking early avoids repeating the error for each node."""
        check_entries(self.data_sources)
        self.addresses.validate()

    def with_remembered_data_sources(self, remembered: Sequence[str]) -> RunOptions:
        """Return the options with the entries that an earlier sync was given, unless this sync has its own."""
        merge = replace_entries if self.remembers_data_sources else combine_entries
        options = self._with_data_sources(merge(remembered, self.data_sources))
        return replace(options, requested_data_sources=options.data_sources)

    def with_needed_data_sources(self, earlier: Sequence[Json], overridden: Collection[str]) -> RunOptions:
        """Return the options with the ``earlier`` entries for the data sources whose files still contain overrides.

        Otherwise, Fuel's next deployment would drop these overrides, and no sync could change or revert them.
        """
        return self._with_data_sources(keep_entries(earlier, self.data_sources, overridden))

    def _with_data_sources(self, entries: tuple[Json, ...]) -> RunOptions:
        """Entries that conflict with the settings are dropped, because they must not fail a stage."""
        try:
            apply_entries(entries, ())
        except SettingsError:
            return self
        return replace(self, data_sources=entries)

    @property
    def is_narrowed(self) -> bool:
        """Whether the sync is limited to a subset of the nodes."""
        return bool(self.nodes) or self.within is not None

    @property
    def ambiguity_winner(self) -> Accept:
        """Whether to trust the node or ConfigDB for overridden keys whose sync record is lost.

        The user chooses with ``--accept-node`` or ``--accept-configdb``. If neither flag is given, ``node restore``
        trusts ConfigDB, and any other sync trusts neither side.
        """
        is_restore = self.node_changes is ChangeHandling.UNDO and self.accept is Accept.NEITHER
        return Accept.CONFIGDB if is_restore else self.accept

    @cached_property
    def addresses(self) -> Addresses:
        """Maps the environment's nodes to their levels in ConfigDB."""
        return Addresses(self.environment, self.levels)
