"""Look up the values that shell completion offers.

Nothing here creates or upgrades a database, or retries a request. Any lookup may raise; callers ignore the errors.
"""

from __future__ import annotations

import functools
import os
from collections.abc import Iterator, Sequence
from contextlib import closing, contextmanager, suppress
from dataclasses import dataclass
from pathlib import Path

from configdb_sync.api.arguments import Level, parse_level
from configdb_sync.api.embedded import EMBEDDED
from configdb_sync.api.session import Session
from configdb_sync.backup.archive import CONFIGDB_DATABASE_NAME, STATE_DATABASE_NAME
from configdb_sync.common.masking import Masker
from configdb_sync.common.names import RECORDS_DATA_SOURCE, natural_sort_key
from configdb_sync.configdb.changes import require_environment
from configdb_sync.configdb.client import ConfigDBClient
from configdb_sync.configdb_server.schema import SCHEMA
from configdb_sync.hiera.keys import format_key
from configdb_sync.http.session import NO_RETRIES
from configdb_sync.inventory.keys import get_value, parse_key
from configdb_sync.inventory.nodes import Inventory, list_roles
from configdb_sync.inventory.storage import load_inventory
from configdb_sync.overrides.storage import OverrideStorage
from configdb_sync.settings.state_directory import locate_state
from configdb_sync.store.bootstrap import is_schema_current
from configdb_sync.store.database import Database
from configdb_sync.store.engine import parse_database_url
from configdb_sync.store.records import load_fqdns
from configdb_sync.store.runs import RunStore
from configdb_sync.tenants import queries

_MAX_RUNS = 50
_MAX_TENANTS = 1000


@dataclass(frozen=True)
class Suggestions:
    """The names that exist in an installation. ``explicit_environment_id`` is the environment that the user chose."""

    session: Session
    explicit_environment_id: int | None = None

    def iter_environment_ids(self) -> Iterator[int]:
        """Yield the IDs of recently synced environments, then those in ConfigDB, which may be slow to respond."""
        with suppress(Exception), self._open_database() as database:
            runs = RunStore(database, self.session.clock).list_recent(None, _MAX_RUNS)
            yield from sorted({run.environment for run in runs})
        with self._open_client() as client:
            yield from sorted(environment.id for environment in client.list_environments())

    def list_node_names(self) -> list[str]:
        """Return every name of every node."""
        return [alias for node in self._inventory.nodes for alias in node.aliases]

    def list_roles(self) -> list[str]:
        """Return the roles of the nodes."""
        return list(list_roles(self._inventory.nodes))

    def iter_levels(self, parent_level: Level = None) -> Iterator[str]:
        """Yield ``name=value`` for the hierarchy levels that ``parent_level`` does not specify yet."""
        parent_names = {name for name, _ in parse_level(parent_level)}
        with self._open_client() as client:
            for name in require_environment(client, self._environment_id).levels:
                if name not in parent_names:
                    for value in sorted(client.list_level_values(self._environment_id, name), key=natural_sort_key):
                        yield f"{name}={value}"

    def list_data_sources(self) -> list[str]:
        """Return the names of the data sources."""
        with self._open_client() as client:
            return sorted(self._get_definition_ids_by_data_source(client))

    def iter_keys(
        self, parent_key: str, *, data_source: str | None, level: Level, nodes: Sequence[str], roles: Sequence[str]
    ) -> Iterator[str]:
        """Yield the keys directly below the key ``parent_key``, or the top-level keys if it is empty.

        They are read at ``level``, or else on the first selected node, from one data source or from all.
        """
        if level:
            level_path = self._inventory.resolve_levels(parse_level(level))
        else:
            level_path = self._inventory.select(nodes, roles)[0].levels
        with self._open_client() as client:
            definition_ids = self._get_definition_ids_by_data_source(client)
            documents = {
                name: client.get_effective(self._environment_id, level_path, definition_id)
                for name, definition_id in definition_ids.items()
            }
            storage = OverrideStorage.open(client, self._environment_id)
            # No placeholder is shown, so the masking key, which might have to be created, is not needed.
            masker = storage.load_masker(Masker(b""), storage.read_rules()).with_secrets_in(documents.values())
        parent_path = parse_key(parent_key) if parent_key else ()
        for document in [documents[data_source]] if data_source else documents.values():
            block = get_value(document, parent_path)
            for key in block if isinstance(block, dict) else ():
                # Skip segments that need quotes, because the shell would strip them.
                if format_key([key]) == key and key.isprintable() and masker.mask_path((*parent_path, key))[-1] == key:
                    yield f"{parent_key}.{key}" if parent_key else key

    def list_run_ids(self) -> list[str]:
        """Return the IDs of recent runs, newest first."""
        with self._open_database() as database:
            runs = RunStore(database, self.session.clock).list_recent(self.explicit_environment_id, _MAX_RUNS)
        return [run.id for run in runs]

    def list_tenant_ids(self) -> list[str]:
        """Return the IDs of the tenants."""
        with self._open_database() as database:
            page = database.read(lambda connection: queries.list_tenants(connection, None, _MAX_TENANTS))
        return [tenant.id for tenant in page.items]

    @functools.cached_property
    def _environment_id(self) -> int:
        """The chosen, configured or only environment. Raises ``ValueError`` if there is no single candidate."""
        for environment_id in (self.explicit_environment_id, self.session.settings.env):
            if environment_id is not None:
                return environment_id
        with self._open_client() as client:
            (only_id,) = (environment.id for environment in client.list_environments() if environment.id > 0)
        return only_id

    @functools.cached_property
    def _inventory(self) -> Inventory:
        with self._open_database() as database:
            fqdns = load_fqdns(database, self._environment_id)
        with self._open_client() as client:
            levels = self.session.settings.levels
            return load_inventory(client, self._environment_id, levels=levels, data_sources=(), fqdns=fqdns)

    def _get_definition_ids_by_data_source(self, client: ConfigDBClient) -> dict[str, int]:
        definitions = client.get_definitions(require_environment(client, self._environment_id))
        return {name: definition.id for name, definition in definitions.items() if name != RECORDS_DATA_SOURCE}

    @contextmanager
    def _open_database(self) -> Iterator[Database]:
        """Yield the state database without creating or migrating it. Raises ``LookupError`` if it is missing."""
        self._require_database(self.session.settings.database, STATE_DATABASE_NAME)
        database = Database(self.session.database_url, description="the state database", outage_timeout=0)
        with closing(database):
            yield database

    @contextmanager
    def _open_client(self) -> Iterator[ConfigDBClient]:
        """Yield a ConfigDB client that does not retry. Raises ``LookupError`` if it would change a database."""
        if self.session.settings.configdb == EMBEDDED:
            self._require_database(self.session.settings.configdb_database, CONFIGDB_DATABASE_NAME)
            if not is_schema_current(self.session.configdb_database_url, SCHEMA, description="ConfigDB"):
                raise LookupError("opening the embedded ConfigDB would upgrade its schema")
        with self.session.open_client(policy=NO_RETRIES) as client:
            yield client

    def _require_database(self, raw_url: str | None, default_file_name: str) -> None:
        """Raise ``LookupError`` if the database is an SQLite file that does not exist yet."""
        if raw_url is None:
            path = locate_state(self.session.settings.state, os.environ, is_root=os.geteuid() == 0) / default_file_name
        else:
            url = parse_database_url(raw_url, default_file_name)
            if url.get_backend_name() != "sqlite":
                return
            path = Path(url.database or "")
        if not path.exists():
            raise LookupError(f"{path} does not exist")
