"""What one environment has in ConfigDB: its levels and data sources, and the making of what it lacks (U6)."""

from __future__ import annotations

import threading
from collections.abc import Collection, Iterable, Mapping, Sequence
from functools import partial

from configdb_sync.common.jsonvalues import EMPTY_DIGEST, Document, Json, is_json_equal
from configdb_sync.common.names import (
    RECORDS_DATA_SOURCE,
    LevelPath,
    format_component_name,
    format_records_component_name,
)
from configdb_sync.configdb import addresses, changes
from configdb_sync.configdb.client import ConfigDBClient
from configdb_sync.configdb.model import Component, Definition, DocumentAddress, Etags, StoredEnvironment
from configdb_sync.errors import ConfigDBError, ConfigDBSyncError, EnvironmentMismatchError, NodeError, UnsupportedError
from configdb_sync.inventory.nodes import Node
from configdb_sync.inventory.storage import add_to_index
from configdb_sync.overrides.storage import OverrideStorage
from configdb_sync.settings.parsers import DEFAULT_LEVELS, Levels
from configdb_sync.sync.decision import LevelDocuments
from configdb_sync.sync.owners import NoOwners, Owners
from configdb_sync.sync.plan import EnvironmentChange
from configdb_sync.sync.run_options import RunOptions


class RemoteEnvironment:
    """The environment in ConfigDB as one run sees it. Safe for several threads; one of them at a time makes things."""

    def __init__(self, client: ConfigDBClient, options: RunOptions, owners: Owners | None = None) -> None:
        self._client = client
        self._environment_id = options.environment
        self._addresses = options.addresses
        self._level_names = tuple(name for name, _ in options.levels)
        self._recorded_levels: Levels | None = None
        self._default_tenant = self._tenant = options.tenant
        self._owners: Owners = owners or NoOwners()
        self._registered: dict[str, int] | None = None
        self._component_names: dict[int, str] = {}
        self._records_id: int | None = None
        self._root_records: Document = {}
        self._records_unsupported = False
        self._lock = threading.Lock()
        self.move_lock = threading.Lock()
        """Held while an override is moved: a document over the nodes' is changed for all of them."""
        self._environment: StoredEnvironment | None = None
        self._definitions: dict[str, Definition] = {}
        self._creation_errors: dict[str, ConfigDBError] = {}
        self._absent_at_start = False
        self._is_newly_created = False
        self._missing_at_start: set[str] = set()
        self._outer_levels: dict[tuple[LevelPath, int], LevelDocuments] = {}
        self._claimed: dict[str, str] = {}
        self._etags: dict[LevelPath, dict[int, Etags] | None] = {}

    def load(self) -> None:
        """Read the environment.

        Raises ``EnvironmentMismatchError`` if it has levels that the settings don't know; ``ConfigDBError``.
        """
        self._environment = self._client.get_environment(self._environment_id)
        self._absent_at_start = self._environment is None
        if self._environment is None:
            self._tenant = self._owners.get_home_tenant(self._environment_id, None, self._default_tenant)
            return
        found = self._environment.levels
        if found != self._level_names[: len(found)] and not self._client.has_levels(
            self._environment, self._level_names
        ):
            raise EnvironmentMismatchError(
                f"environment {self._environment_id} in ConfigDB has the hierarchy levels {_format_level_names(found)},"
                f" the settings say {_format_level_names(self._level_names)}; nothing was changed",
                hint="name its levels with --levels, outermost first (nodes=%{uid} is the default)",
            )
        self._load_definitions(self._environment)
        recorded = None
        if self._records_id is not None:
            told = self._client.get_values(self._environment_id, (), self._records_id)
            self._root_records = told
            recorded = told["tenant"] if isinstance(told.get("tenant"), str) else None
            self._check_templates(addresses.read_recorded_levels(told))
        self._tenant = self._owners.get_home_tenant(self._environment_id, recorded, self._default_tenant)

    def _check_templates(self, recorded: Levels | None) -> None:
        """Refuse other templates than the environment's nodes are kept by: no node would find its overrides (U6)."""
        self._recorded_levels = recorded
        if recorded is not None and not self._addresses.starts_with(recorded):
            raise EnvironmentMismatchError(
                f"environment {self._environment_id} keeps its nodes at {addresses.format_levels(recorded)},"
                f" the settings say {addresses.format_levels(self._addresses.levels)}; nothing was changed",
                hint=f"use --levels '{addresses.format_levels(recorded)}'; to begin again at other places, first run"
                f" `configdb-sync config del --env {self._environment_id} -r {RECORDS_DATA_SOURCE} --key levels`",
            )

    def _record_levels(self) -> None:
        """Note the templates where commands and later runs find them, unless they are the default, and always were."""
        levels = self._addresses.levels
        noted = levels == DEFAULT_LEVELS if self._recorded_levels is None else len(self._recorded_levels) == len(levels)
        if self._records_id is None or noted:
            return
        root = DocumentAddress(self._environment_id, (), RECORDS_DATA_SOURCE, self._records_id, innermost=False)
        changes.rewrite(self._client, root, lambda records: addresses.record_levels(records, levels))
        self._recorded_levels = levels

    def _load_definitions(self, environment: StoredEnvironment, components: Sequence[Component] | None = None) -> None:
        listed = self._client.list_components() if components is None else components
        definitions = self._client.get_definitions(environment, listed)
        self._component_names = {component.id: component.name for component in listed}
        own = definitions.get(RECORDS_DATA_SOURCE)
        if own is not None and self._get_component_name(own) == format_records_component_name(self._environment_id):
            self._records_id = own.id
            definitions = {name: found for name, found in definitions.items() if name != RECORDS_DATA_SOURCE}
        self._definitions = definitions

    def _get_component_name(self, definition: Definition) -> str | None:
        return None if definition.component_id is None else self._component_names.get(definition.component_id)

    def check_owner(self, data_source: str) -> None:
        """Raise ``ConfigDBSyncError`` if a data source's tenant is marked for deletion: it isn't worked on then."""
        self._owners.check(self._environment_id, data_source, self._tenant)

    def register(self) -> None:
        """Let the registry know the environment's home and the data sources in its component, if it is there."""
        if self._environment is None:
            return
        name = self._get_home_component()
        ours = {one.name: one.id for one in self._definitions.values() if self._get_component_name(one) == name}
        if ours != self._registered:
            self._owners.register_definitions(self._environment_id, self._tenant, ours)
            self._registered = ours

    @property
    def records_id(self) -> int | None:
        """The definition that holds our own records; None if the environment has none (by now)."""
        return self._records_id

    @property
    def root_records(self) -> Document:
        """The environment's records as ``load`` read them."""
        return self._root_records

    @property
    def overrides(self) -> OverrideStorage:
        """The storage of rules and rendered overrides, with the data sources that exist by now."""
        definitions = {name: definition.id for name, definition in self._definitions.items()}
        if self._records_id is not None:
            definitions[RECORDS_DATA_SOURCE] = self._records_id
        return OverrideStorage(self._client, self._environment_id, definitions)

    def index_nodes(self, nodes: Collection[Node], data_sources: Sequence[Json]) -> None:
        """Add nodes to the inventory. No request is sent if it is up to date."""
        update = partial(add_to_index, nodes=nodes, data_sources=data_sources)
        if self._records_id is not None and nodes and not is_json_equal(update(self._root_records), self._root_records):
            address = DocumentAddress(self._environment_id, (), RECORDS_DATA_SOURCE, self._records_id, innermost=False)
            changes.rewrite(self._client, address, update)

    @property
    def exists(self) -> bool:
        """Whether the environment is in ConfigDB by now."""
        return self._environment is not None

    def has_levels(self, levels: LevelPath) -> bool:
        """Whether the environment has all these levels by now; nothing is stored below the last that it has."""
        return self._environment is not None and len(levels) <= len(self._environment.levels)

    def may_have_documents(self, levels: LevelPath) -> bool:
        """Whether a document may be stored at these levels; none is in an environment that this run has just made.

        What others store there meanwhile is found when the effective data is compared with the prediction (U20).
        """
        return self.has_levels(levels) and not self._is_newly_created

    def note_concurrent_writer(self) -> None:
        """Ask about the nodes that follow even if this run made the environment: others write here."""
        with self._lock:
            self._is_newly_created = False
            self._etags.clear()

    @property
    def data_sources(self) -> tuple[str, ...]:
        """The data sources that the environment has by now."""
        return tuple(self._definitions)

    def is_innermost(self, levels: LevelPath) -> bool:
        """Return whether a level is that of single nodes."""
        return 0 < len(levels) == len(self._level_names)

    def get_definition_id(self, data_source: str) -> int | None:
        """Return the id of a data source's resource definition, None if the environment has none of that name."""
        found = self._definitions.get(data_source)
        return None if found is None else found.id

    def claim_level(self, levels: LevelPath, node: str) -> None:
        """Take the place of a node in the hierarchy; ``NodeError`` if another node of this run has it already.

        A document belongs to the value of its innermost level, whatever the levels over it are: two nodes there would
        overwrite each other's.
        """
        name, value = levels[-1]
        with self._lock:
            owner = self._claimed.setdefault(value, node)
        if owner != node:
            raise NodeError(
                f"its hierarchy level {name} is {value!r}, as that of node {owner}: both would share one document",
                hint="the last level of --levels must differ for each node, as nodes=%{uid} does",
            )

    def require(self, data_sources: Iterable[str]) -> None:
        """Note data sources that nodes have or may get, for ``change``."""
        with self._lock:
            self._missing_at_start.update(name for name in data_sources if name not in self._definitions)

    @property
    def planned_change(self) -> EnvironmentChange:
        """What the environment lacked of all that was wanted; one of which nothing is wanted isn't made."""
        wanted = self._absent_at_start and bool(self._missing_at_start)
        return EnvironmentChange(wanted, self._get_home_component(), tuple(sorted(self._missing_at_start)))

    @property
    def applied_change(self) -> EnvironmentChange:
        """What of ``change`` is there by now."""
        made = tuple(sorted(name for name in self._missing_at_start if name in self._definitions))
        return EnvironmentChange(self._absent_at_start and self.exists, self._get_home_component(), made)

    def create_missing(self, data_sources: Collection[str]) -> None:
        """Make the environment and the tenant's data sources where they are missing.

        What the server can't add is remembered: ``refusal`` tells. Raises ``ConfigDBError`` as the client.
        """
        with self._lock:
            missing = [
                name for name in data_sources if name not in self._definitions and name not in self._creation_errors
            ]
            missing = [name for name in missing if self._has_active_owner(name)]
            if self._environment is None:
                self._create_environment(missing)
            elif len(self._environment.levels) < len(self._level_names):
                self._environment = self._client.extend_levels(self._environment, self._level_names)
            if self._records_id is None and not self._records_unsupported:
                self._add_records_component(self._get_environment())
            if missing and any(name not in self._definitions for name in missing):
                self._add_data_sources(self._get_environment(), missing)
            self._record_levels()
            self.register()

    def can_sync(self, data_sources: Iterable[str]) -> bool:
        """Return whether no data source's tenant is marked for deletion."""
        return all(self._has_active_owner(name) for name in data_sources)

    def _has_active_owner(self, data_source: str) -> bool:
        try:
            self.check_owner(data_source)
        except ConfigDBSyncError:
            return False
        return True

    def get_creation_error(self, data_source: str) -> ConfigDBError | None:
        """Return why the server can't hold a data source, None if it can."""
        return self._creation_errors.get(data_source)

    def _get_environment(self) -> StoredEnvironment:
        assert self._environment is not None
        return self._environment

    def _get_home_component(self) -> str:
        return format_component_name(self._tenant, self._environment_id)

    def _create_environment(self, data_sources: Collection[str]) -> None:
        component = self._client.create_component(self._get_home_component(), list(data_sources))
        records = self._client.create_component(
            format_records_component_name(self._environment_id), [RECORDS_DATA_SOURCE]
        )
        components = [component.id, records.id]
        self._environment = self._client.create_environment(self._environment_id, components, self._level_names)
        self._is_newly_created = self._environment.is_new
        self._load_definitions(self._environment, [component, records])
        if self._records_id is not None:
            document = addresses.record_levels({"tenant": self._tenant}, self._addresses.levels)
            self._client.put_values(self._environment_id, (), self._records_id, document)
            self._recorded_levels = self._addresses.levels

    def _add_data_sources(self, environment: StoredEnvironment, data_sources: Collection[str]) -> None:
        try:
            component = self._client.create_component(self._get_home_component(), list(data_sources))
            if component.id not in environment.components:
                self._environment = self._client.attach_component(environment, component.id)
        except ConfigDBError as error:
            self._creation_errors |= dict.fromkeys(data_sources, error)
            return
        there = {definition.name for definition in component.definitions}
        for name in data_sources:
            if name not in there:
                try:
                    self._client.add_definition(component.id, name)
                except ConfigDBError as error:
                    self._creation_errors[name] = error
        self._load_definitions(self._get_environment())

    def _add_records_component(self, environment: StoredEnvironment) -> None:
        # A server that can't attach a component to an existing environment keeps none: then only this master's own
        # records hold.
        try:
            component = self._client.create_component(
                format_records_component_name(self._environment_id), [RECORDS_DATA_SOURCE]
            )
            self._environment = self._client.attach_component(environment, component.id)
            self._load_definitions(self._environment)
        except UnsupportedError:
            self._records_unsupported = True

    def filter_etags(self, levels: LevelPath, etags: Mapping[int, Etags]) -> Mapping[int, Etags]:
        """Return a level's digests without the environment's own records, which change for other nodes' sake."""
        if self._records_id is None or self._records_id not in etags:
            return etags
        records = etags[self._records_id] if levels else Etags(EMPTY_DIGEST, EMPTY_DIGEST, EMPTY_DIGEST)
        return {**etags, self._records_id: Etags(records.values, records.overrides, EMPTY_DIGEST)}

    def get_outer_etags(self, levels: LevelPath) -> list[Mapping[int, Etags]] | None:
        """Return the filtered digests of each level above the node's, root first, or None if the server has none."""
        found: list[Mapping[int, Etags]] = []
        for depth in range(len(levels)):
            with self._lock:
                if levels[:depth] not in self._etags:
                    self._etags[levels[:depth]] = self._client.get_etags(self._environment_id, levels[:depth])
                etags = self._etags[levels[:depth]]
            if etags is None:
                return None
            found.append(self.filter_etags(levels[:depth], etags))
        return found

    def get_outer_levels(self, definition: int, levels: LevelPath) -> tuple[LevelDocuments, ...]:
        """Return the levels over the node's for one data source, root first; each is read once a run."""
        return tuple(self._read_level(levels[:depth], definition) for depth in range(len(levels)))

    def _read_level(self, levels: LevelPath, definition: int) -> LevelDocuments:
        if not self.may_have_documents(levels):
            return {}, {}
        with self._lock:
            if levels not in self._etags:
                self._etags[levels] = self._client.get_etags(self._environment_id, levels)
            etags = self._etags[levels]
            known = None if etags is None else etags.get(definition)
            if known is not None and known.values == known.overrides == EMPTY_DIGEST:
                return {}, {}
            if (levels, definition) not in self._outer_levels:
                self._outer_levels[levels, definition] = (
                    self._client.get_values(self._environment_id, levels, definition),
                    self._client.get_overrides(self._environment_id, levels, definition),
                )
            return self._outer_levels[levels, definition]


def _format_level_names(levels: tuple[str, ...]) -> str:
    return ", ".join(levels) if levels else "(none)"
