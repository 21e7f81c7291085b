"""The options of a run."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass
from enum import Enum
from functools import cached_property
from typing import Any

from configdb_sync.basics.common.stages import Stage
from configdb_sync.basics.hiera.data_source_config import check_entries
from configdb_sync.basics.settings.parsers import DEFAULT_LEVELS, DEFAULT_PARALLEL, Levels
from configdb_sync.configdb.client.addresses import Addresses


class Accept(Enum):
    """The side that wins where a file and ConfigDB differ, and a run cannot tell which is right."""

    NEITHER = "neither"
    NODE = "node"
    CONFIGDB = "configdb"


class ChangeHandling(Enum):
    """What a run does with changes that were made on a node: upload them, leave them in the files, or undo them."""

    UPLOAD = "upload"
    KEEP = "keep"
    UNDO = "undo"


@dataclass(frozen=True)
class RunOptions:
    """The options of a run.

    Attributes:
        environment: The environment's ID, which the facts of each node must confirm (U4).
        nodes: The IDs of the nodes to process. Empty means all.
        within: If set, leave out all nodes with other IDs. Unlike ``nodes``, these may be offline or gone.
        levels: The hierarchy as (level name, template) pairs, from the outermost level to the node's.
        data_sources: Entries to add to the default list of data sources (U7).
        parallel: The number of nodes to process at once.
        unsafe_share: The share of its keys, from 0 to 1, that a document may lose without approval.
        plan_digest: If set, apply only the plan with this digest.
        stage: The stage that started the run, or None for a manual run.
    """

    environment: int
    nodes: tuple[str, ...] = ()
    tenant: str = "admin"
    levels: Levels = DEFAULT_LEVELS
    data_sources: tuple[str | Mapping[str, Any], ...] = ()
    parallel: int = DEFAULT_PARALLEL
    accept: Accept = Accept.NEITHER
    node_changes: ChangeHandling = ChangeHandling.UPLOAD
    unsafe_share: float = 0.5
    plan_digest: str | None = None
    stage: Stage | None = None
    within: frozenset[str] | None = None

    def check(self) -> None:
        """Raise ``SettingsError`` for invalid options, which would otherwise be reported once for each node."""
        check_entries(self.data_sources)
        self.addresses.validate()

    @property
    def is_narrowed(self) -> bool:
        """Whether the run looks only at some of the nodes."""
        return bool(self.nodes) or self.within is not None

    @property
    def ambiguity_winner(self) -> Accept:
        """The side that wins for ambiguous keys. Restoring a node takes ConfigDB's."""
        is_restore = self.node_changes is ChangeHandling.UNDO and self.accept is Accept.NEITHER
        return Accept.CONFIGDB if is_restore else self.accept

    @cached_property
    def addresses(self) -> Addresses:
        """Maps the environment's nodes to their levels in ConfigDB."""
        return Addresses(self.environment, self.levels)
