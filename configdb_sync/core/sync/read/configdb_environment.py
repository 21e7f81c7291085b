"""Read an environment's levels and data sources from ConfigDB, and create any that are missing.

The *bookkeeping* data source is reserved for configdb-sync's metadata. The *home tenant* is the tenant that becomes the
owner of the environment's new data sources. These data sources are grouped in a ConfigDB component called the *home
component*.
"""

import threading
from collections.abc import Collection, Iterable, Mapping, Sequence
from functools import partial

from configdb_sync.basics.common import formats
from configdb_sync.basics.common.clock import Clock
from configdb_sync.basics.common.jsonvalues import EMPTY_DIGEST, Document, Json, is_json_equal
from configdb_sync.basics.common.masking import Path
from configdb_sync.basics.common.names import (
    BOOKKEEPING_DATA_SOURCE,
    LevelPath,
    format_bookkeeping_component_name,
    format_component_name,
    format_extra_component_name,
)
from configdb_sync.basics.settings.parsers import Levels
from configdb_sync.configdb.client import addresses, changes
from configdb_sync.configdb.client.client import ConfigDBClient
from configdb_sync.configdb.client.model import (
    OVERRIDES,
    VALUES,
    Component,
    Definition,
    DocumentAddress,
    Etags,
    StoredEnvironment,
)
from configdb_sync.core.inventory.nodes import Node, get_innermost_value
from configdb_sync.core.inventory.storage import add_to_index, remember_data_sources
from configdb_sync.core.overrides.model.secrets import add_secret_fields, read_secret_fields
from configdb_sync.core.overrides.model.tenant_secrets import add_plugin_blocks
from configdb_sync.core.overrides.store.storage import OverrideStorage
from configdb_sync.core.sync.options import RunOptions
from configdb_sync.core.sync.owners import Owners
from configdb_sync.core.sync.plan import EnvironmentChange
from configdb_sync.errors import ConfigDBError, ConfigDBSyncError, EnvironmentMismatchError, NodeError, UnsupportedError

_LCM_DIRECTORY_SOURCES = frozenset({"override", "plugins"})
"""Data sources in which fuel-plugin-lcm stores all files of a directory. It always creates both."""


LevelDocuments = tuple[Document, Document]
"""A level's values and overrides."""


class RemoteEnvironment:
    """Access to an environment in ConfigDB, with data cached for the duration of one sync. Thread-safe."""

    def __init__(
        self,
        client: ConfigDBClient,
        options: RunOptions,
        clock: Clock,
        owners: Owners,
        secret_fields: frozenset[Path] = frozenset(),
    ) -> None:
        self._client = client
        self._clock = clock
        self._environment_id = options.environment
        self.addresses = options.addresses
        """The nodes' levels. In a stage, ``load`` replaces the settings with the levels of earlier syncs."""
        self._is_stage = options.stage is not None
        self._recorded_levels: Levels | None = None
        self._default_tenant = self._tenant = options.tenant
        self._owners = owners
        self._registered_definitions: dict[str, int] | None = None
        self._component_names: dict[int, str] = {}
        self.bookkeeping_id: int | None = None
        """The ID of the data source that holds configdb-sync's metadata, or None if it does not exist yet."""
        self.root_bookkeeping: Document = {}
        """configdb-sync's metadata for the whole environment, as read by ``load``."""
        self._unstored_secret_fields = secret_fields
        self._bookkeeping_unsupported = False
        self._lock = threading.Lock()
        self._environment: StoredEnvironment | None = None
        self._definitions: dict[str, Definition] = {}
        self._creation_errors: dict[str, ConfigDBError] = {}
        self._was_missing = False
        self._is_newly_created = False
        self._missing_sources: set[str] = set()
        self._outer_documents: dict[tuple[LevelPath, int, str], dict[str, Json]] = {}
        self._level_owners: dict[str, str] = {}
        self._etags: dict[LevelPath, dict[int, Etags] | None] = {}

    def load(self) -> None:
        """Read the environment from ConfigDB.

        Raises:
            EnvironmentMismatchError: The environment's levels differ from the settings, or it was populated by
                fuel-plugin-lcm.
        """
        self._environment = self._client.get_environment(self._environment_id)
        self._was_missing = self._environment is None
        if self._environment is None:
            self._tenant = self._owners.get_home_tenant(self._environment_id, None, self._default_tenant)
            return
        self._load_definitions(self._environment)
        recorded_tenant = None
        if self.bookkeeping_id is not None:
            self.root_bookkeeping = self._client.get_values(self._environment_id, (), self.bookkeeping_id)
            formats.ENVIRONMENT_BOOKKEEPING.check(self.root_bookkeeping)
            if isinstance(self.root_bookkeeping.get("tenant"), str):
                recorded_tenant = self.root_bookkeeping["tenant"]
            self._recorded_levels = addresses.read_recorded_levels(self.root_bookkeeping)
        if self._is_stage and self._recorded_levels is not None:
            # A changed setting must neither fail Fuel's deployment nor move the nodes away from their overrides.
            self.addresses = addresses.Addresses(self._environment_id, self._recorded_levels)
        self._check_levels(self._environment)
        self._reject_lcm_environment()
        self._tenant = self._owners.get_home_tenant(self._environment_id, recorded_tenant, self._default_tenant)

    @property
    def _level_names(self) -> tuple[str, ...]:
        return tuple(name for name, _ in self.addresses.levels)

    def _reject_lcm_environment(self) -> None:
        """Raise ``EnvironmentMismatchError`` if the environment was populated by fuel-plugin-lcm.

        That plugin stores a whole directory in one document. A sync would ignore the overrides in such a document, or
        mistake the file names in ``override/node`` for keys.

        The check is skipped if the bookkeeping data source exists, because the environment has then passed it before.
        """
        if self.bookkeeping_id is None and self._definitions.keys() >= _LCM_DIRECTORY_SOURCES:
            raise EnvironmentMismatchError(
                f"environment {self._environment_id} in ConfigDB has data from fuel-plugin-lcm: its data sources"
                " 'override' and 'plugins' hold whole directories, which cannot be synced; nothing was changed",
                hint="use another ConfigDB, as docs/how-to/migrate-from-lcm.md describes",
            )

    def _check_levels(self, environment: StoredEnvironment) -> None:
        """Raise ``EnvironmentMismatchError`` if the settings differ from the stored level names or templates.

        Different templates would move the nodes to other levels, where their overrides no longer apply.
        """
        stored_names, recorded_levels = environment.levels, self._recorded_levels
        is_prefix = stored_names == self._level_names[: len(stored_names)]
        if not is_prefix and not self._client.has_levels(environment, self._level_names):
            raise EnvironmentMismatchError(
                f"environment {self._environment_id} has the hierarchy levels {_format_level_names(stored_names)},"
                f" but the settings have {_format_level_names(self._level_names)}; nothing was changed",
                hint="set `levels` to the environment's levels, outermost first; the default is 'nodes=%{uid}'. If"
                " another tool has changed the levels, `configdb-sync doctor` shows the repair",
            )
        if recorded_levels is not None and not self.addresses.starts_with(recorded_levels):
            raise EnvironmentMismatchError(
                f"environment {self._environment_id} stores its nodes at {addresses.format_levels(recorded_levels)},"
                f" but the settings have {addresses.format_levels(self.addresses.levels)}; nothing was changed",
                hint=f"set `levels` to '{addresses.format_levels(recorded_levels)}'; to start over with new levels,"
                f" run `configdb-sync config del --env {self._environment_id} -r {BOOKKEEPING_DATA_SOURCE}"
                " --key levels`, and then sync with --accept-configdb, which keeps the rules",
            )

    def _store_level_templates(self) -> None:
        """Store the level templates for later syncs and commands."""
        levels = self.addresses.levels
        if self.bookkeeping_id is None or len(self._recorded_levels or ()) == len(levels):
            return
        self._update_root_bookkeeping(partial(addresses.with_recorded_levels, levels=levels))
        self._recorded_levels = levels

    def store_secret_fields(self) -> None:
        """Store in ConfigDB the names of the fields that Nailgun reports as secret.

        Other commands use the names to mask the fields' values, so call this before uploading the values. Raises
        ``ConfigDBError``.
        """
        fields = self._unstored_secret_fields - read_secret_fields(self.root_bookkeeping)
        if fields and self.bookkeeping_id is not None:
            self._update_root_bookkeeping(partial(add_secret_fields, fields=fields))
            self._unstored_secret_fields = frozenset()

    def _load_definitions(self, environment: StoredEnvironment, components: Sequence[Component] | None = None) -> None:
        """Cache the environment's data sources, the ID of its bookkeeping data source, and the names of components."""
        all_components = self._client.list_components() if components is None else components
        definitions = self._client.get_definitions(environment, all_components)
        self._component_names = {component.id: component.name for component in all_components}
        bookkeeping_definition = definitions.get(BOOKKEEPING_DATA_SOURCE)
        bookkeeping_component = format_bookkeeping_component_name(self._environment_id)
        if (
            bookkeeping_definition is not None
            and self._get_component_name(bookkeeping_definition) == bookkeeping_component
        ):
            self.bookkeeping_id = definitions.pop(BOOKKEEPING_DATA_SOURCE).id
        self._definitions = definitions

    def _get_component_name(self, definition: Definition) -> str | None:
        return None if definition.component_id is None else self._component_names.get(definition.component_id)

    def check_name(self, data_source: str) -> None:
        """Raise ``ConfigDBSyncError`` if no tenant can own a data source with this name."""
        self._owners.check_name(data_source)

    def register_with_owners(self) -> None:
        """Add the environment's data sources and their default owner (the home tenant) to the tenant registry.

        Does nothing if the environment does not exist.
        """
        if self._environment is None:
            return
        component_name = self._format_home_component_name()
        definition_ids = {
            definition.name: definition.id
            for definition in self._definitions.values()
            if self._get_component_name(definition)
            in {component_name, format_extra_component_name(definition.name, self._environment_id)}
        }
        if definition_ids != self._registered_definitions:
            self._owners.register_definitions(self._environment_id, self._tenant, definition_ids)
            self._registered_definitions = definition_ids

    @property
    def overrides(self) -> OverrideStorage:
        """The storage of rules and rendered overrides, for the data sources that currently exist."""
        definitions = {name: definition.id for name, definition in self._definitions.items()}
        if self.bookkeeping_id is not None:
            definitions[BOOKKEEPING_DATA_SOURCE] = self.bookkeeping_id
        return OverrideStorage(self._client, self._environment_id, definitions, self._clock)

    def index_nodes(
        self,
        nodes: Collection[Node],
        options: RunOptions,
        existing_ids: Collection[str] | None,
        plugin_blocks: Collection[str] = (),
    ) -> None:
        """Add or update nodes in the node index that ConfigDB stores for the environment, and list their plugins.

        The data sources in ``options`` are stored too. Nothing is written if all of this is already up to date. See
        ``add_to_index`` and ``add_plugin_blocks`` for the other arguments.
        """

        def update(bookkeeping: Document) -> dict[str, Json]:
            if options.remembers_data_sources:
                bookkeeping = remember_data_sources(bookkeeping, options.requested_data_sources)
            bookkeeping = add_to_index(bookkeeping, nodes, options.data_sources, existing_ids)
            return add_plugin_blocks(bookkeeping, plugin_blocks)

        if (
            self.bookkeeping_id is not None
            and nodes
            and not is_json_equal(update(self.root_bookkeeping), self.root_bookkeeping)
        ):
            self._update_root_bookkeeping(update)

    def _update_root_bookkeeping(self, update: changes.Transform) -> None:
        assert self.bookkeeping_id is not None
        root = DocumentAddress(self._environment_id, (), BOOKKEEPING_DATA_SOURCE, self.bookkeeping_id)
        changes.update_document(self._client, root, update)

    @property
    def exists(self) -> bool:
        """Whether the environment currently exists in ConfigDB."""
        return self._environment is not None

    def has_levels(self, levels: LevelPath) -> bool:
        """Return whether the environment exists in ConfigDB and has at least as many levels as the given path."""
        return self._environment is not None and len(levels) <= len(self._environment.levels)

    def may_have_documents(self, levels: LevelPath) -> bool:
        """Return whether ConfigDB might have documents at a level path. If not, the caller can skip reading them.

        An environment that this sync has just created is assumed to be empty. If another client has already written to
        it, the sync detects the write when it verifies the effective data.
        """
        return self.has_levels(levels) and not self._is_newly_created

    def stop_assuming_empty(self) -> None:
        """Stop assuming that a newly created environment is empty, because another client writes to it."""
        with self._lock:
            self._is_newly_created = False
            self._etags.clear()

    @property
    def data_sources(self) -> tuple[str, ...]:
        """The names of the environment's current data sources."""
        return tuple(self._definitions)

    def get_definition_id(self, data_source: str) -> int | None:
        """Return the ID of a data source's resource definition, or None if there is none."""
        definition = self._definitions.get(data_source)
        return None if definition is None else definition.id

    def reserve_levels(self, nodes: Iterable[Node]) -> None:
        """Reserve the levels that ``nodes`` already use in ConfigDB, so that no other node can claim them."""
        self._level_owners |= {get_innermost_value(node.levels): node.id for node in nodes}

    def claim_level(self, levels: LevelPath, node_id: str) -> None:
        """Reserve a node's level for this run. Raises ``NodeError`` if another node has reserved it.

        ConfigDB identifies a document by its innermost level alone, such as ``nodes=1``. Two nodes with the same
        innermost level would therefore overwrite each other's documents.
        """
        name, value = levels[-1]
        with self._lock:
            owner_id = self._level_owners.setdefault(value, node_id)
        if owner_id != node_id:
            raise NodeError(
                f"hierarchy level {name!r} is {value!r} for both this node and node {owner_id}; they would share data",
                hint="the last level in `levels` must be unique for each node, like 'nodes=%{uid}'. If the other node"
                " was removed or renamed, either sync all nodes or set `nailgun`, so that the sync sees it is gone",
                cause=f"shared level {name}={value}",
            )

    def require_data_sources(self, data_sources: Iterable[str]) -> None:
        """Declare the data sources that the sync needs. Missing data sources are added to ``planned_change``."""
        with self._lock:
            self._missing_sources.update(name for name in data_sources if name not in self._definitions)

    @property
    def planned_change(self) -> EnvironmentChange:
        """The objects to create in ConfigDB. A missing environment is created only if a data source is needed."""
        creates_environment = self._was_missing and bool(self._missing_sources)
        return EnvironmentChange(
            creates_environment, self._format_home_component_name(), tuple(sorted(self._missing_sources))
        )

    @property
    def applied_change(self) -> EnvironmentChange:
        """The part of ``planned_change`` that has been created so far."""
        created_sources = tuple(sorted(name for name in self._missing_sources if name in self._definitions))
        return EnvironmentChange(self._was_missing and self.exists, self._format_home_component_name(), created_sources)

    def create_missing(self, data_sources: Collection[str]) -> None:
        """Create the environment and the given data sources if they are missing. Raises ``ConfigDBError``.

        If the server cannot add a data source, the error is saved so that the other data sources can still be synced.
        ``check_created`` raises the saved error when the sync tries to upload to the missing data source.
        """
        with self._lock:
            tried_names = {*self._definitions, *self._creation_errors}
            missing_sources = [name for name in data_sources if name not in tried_names and self._is_valid_name(name)]
            if self._environment is None:
                self._create_environment(missing_sources)
            elif len(self._environment.levels) < len(self._level_names):
                self._environment = self._client.extend_levels(self._environment, self._level_names)
            if self.bookkeeping_id is None and not self._bookkeeping_unsupported:
                self._add_bookkeeping_component(self._get_environment())
            if any(name not in self._definitions for name in missing_sources):
                self._add_data_sources(self._get_environment(), missing_sources)
            self._store_level_templates()
            self.store_secret_fields()
            self.register_with_owners()

    def _is_valid_name(self, data_source: str) -> bool:
        try:
            self.check_name(data_source)
        except ConfigDBSyncError:
            return False
        return True

    def check_created(self, data_source: str) -> None:
        """Raise the ``ConfigDBError`` that prevented the creation of a data source, if any."""
        if data_source in self._creation_errors:
            # Raise a copy for each node. A shared exception would accumulate the traceback frames of all nodes.
            raise self._creation_errors[data_source].detach()

    def _get_environment(self) -> StoredEnvironment:
        assert self._environment is not None
        return self._environment

    def _format_home_component_name(self) -> str:
        return format_component_name(self._tenant, self._environment_id)

    def _create_environment(self, data_sources: Collection[str]) -> None:
        """Create the environment, with one component for ``data_sources`` and one for configdb-sync's metadata."""
        component = self._client.create_component(self._format_home_component_name(), list(data_sources))
        bookkeeping_component = self._client.create_component(
            format_bookkeeping_component_name(self._environment_id), [BOOKKEEPING_DATA_SOURCE]
        )
        component_ids = [component.id, bookkeeping_component.id]
        self._environment = self._client.create_environment(self._environment_id, component_ids, self._level_names)
        self._is_newly_created = self._environment.is_new
        self._load_definitions(self._environment, [component, bookkeeping_component])
        if self.bookkeeping_id is not None:
            document = addresses.with_recorded_levels({"tenant": self._tenant}, self.addresses.levels)
            self._client.put_values(
                self._environment_id, (), self.bookkeeping_id, formats.ENVIRONMENT_BOOKKEEPING.add_version(document)
            )
            self._recorded_levels = self.addresses.levels

    def _add_data_sources(self, environment: StoredEnvironment, data_sources: Collection[str]) -> None:
        """Add data sources to the home tenant's component. Errors are saved, and raised later by ``check_created``."""
        if not self._client.get_capabilities().supports_updates:
            self._add_extra_components(environment, data_sources)
            return
        try:
            component = self._client.create_component(self._format_home_component_name(), list(data_sources))
            if component.id not in environment.components:
                self._environment = self._client.attach_component(environment, component.id)
        except ConfigDBError as error:
            self._creation_errors |= dict.fromkeys(data_sources, error.detach())
            return
        existing_names = {definition.name for definition in component.definitions}
        for name in data_sources:
            if name not in existing_names:
                try:
                    self._client.add_definition(component.id, name)
                except ConfigDBError as error:
                    self._creation_errors[name] = error.detach()
        self._load_definitions(self._get_environment())

    def _add_extra_components(self, environment: StoredEnvironment, data_sources: Collection[str]) -> None:
        """Create a separate component for each new data source, for servers that cannot modify components.

        See ``has_extra_component``.
        """
        for name in data_sources:
            if name not in self._definitions:
                self._client.create_component(format_extra_component_name(name, self._environment_id), [name])
        self._load_definitions(environment)

    def _add_bookkeeping_component(self, environment: StoredEnvironment) -> None:
        # If the server cannot attach a component to an existing environment, only the local records are used.
        try:
            component = self._client.create_component(
                format_bookkeeping_component_name(self._environment_id), [BOOKKEEPING_DATA_SOURCE]
            )
            self._environment = self._client.attach_component(environment, component.id)
            self._load_definitions(self._environment)
        except UnsupportedError:
            self._bookkeeping_unsupported = True

    def omit_shared_bookkeeping_etags(self, levels: LevelPath, etags: Mapping[int, Etags]) -> Mapping[int, Etags]:
        """Return a level's ETags without those that depend on configdb-sync's environment-wide metadata.

        A sync uses the ETags to skip unchanged nodes. The metadata changes whenever a node is added, so including it
        would make all other nodes appear changed. The same is true of the archive of older changes.
        """
        if self.bookkeeping_id is None or self.bookkeeping_id not in etags:
            return etags
        bookkeeping_etags = etags[self.bookkeeping_id] if levels else Etags(EMPTY_DIGEST, EMPTY_DIGEST, EMPTY_DIGEST)
        file_ids = {definition.id for definition in self._definitions.values()}
        return {
            **{definition_id: digests for definition_id, digests in etags.items() if definition_id in file_ids},
            self.bookkeeping_id: Etags(bookkeeping_etags.values, bookkeeping_etags.overrides, EMPTY_DIGEST),
        }

    def get_outer_etags(self, levels: LevelPath) -> list[Mapping[int, Etags]] | None:
        """Return the ETags of each level above the node, starting at the root and ignoring environment-wide metadata.

        Return None if the server does not support ETags.
        """
        outer_etags: list[Mapping[int, Etags]] = []
        for depth in range(len(levels)):
            with self._lock:
                if levels[:depth] not in self._etags:
                    self._etags[levels[:depth]] = self._client.get_etags(self._environment_id, levels[:depth])
                etags = self._etags[levels[:depth]]
            if etags is None:
                return None
            outer_etags.append(self.omit_shared_bookkeeping_etags(levels[:depth], etags))
        return outer_etags

    def get_outer_levels(self, definition_id: int, levels: LevelPath) -> tuple[LevelDocuments, ...]:
        """Return a data source's documents at each level above the node, starting at the root. Results are cached."""
        read = partial(self._read_outer_document, definition_id)
        return tuple((read(levels[:depth], VALUES), read(levels[:depth], OVERRIDES)) for depth in range(len(levels)))

    def has_outer_overrides(self, definition_id: int, levels: LevelPath) -> bool:
        """Return whether a data source has overrides at a level above the node's."""
        return any(self._read_outer_document(definition_id, levels[:depth], OVERRIDES) for depth in range(len(levels)))

    def _read_outer_document(self, definition_id: int, levels: LevelPath, kind: str) -> dict[str, Json]:
        """Return a data source's values or overrides at an outer level. Each document is fetched at most once."""
        if not self.may_have_documents(levels):
            return {}
        with self._lock:
            if levels not in self._etags:
                self._etags[levels] = self._client.get_etags(self._environment_id, levels)
            etags = self._etags[levels]
            document_etags = None if etags is None else etags.get(definition_id)
            if document_etags is not None and document_etags.values == document_etags.overrides == EMPTY_DIGEST:
                return {}
            if (levels, definition_id, kind) not in self._outer_documents:
                fetch = self._client.get_values if kind == VALUES else self._client.get_overrides
                self._outer_documents[levels, definition_id, kind] = fetch(self._environment_id, levels, definition_id)
            return self._outer_documents[levels, definition_id, kind]


def _format_level_names(level_names: tuple[str, ...]) -> str:
    return ", ".join(level_names) if level_names else "(none)"
