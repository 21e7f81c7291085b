"""The ``Session`` class, which creates clients, database connections and keys from the settings."""

import functools
import getpass
import logging
import os
import threading
from collections.abc import Callable, Hashable, Iterator, Mapping, MutableMapping, Sequence
from contextlib import closing, contextmanager
from dataclasses import dataclass, field, replace
from pathlib import Path
from typing import Any
from weakref import WeakValueDictionary

from configdb_sync.api.wiring.embedded import EMBEDDED, connect_embedded
from configdb_sync.basics.common.clock import Clock, SystemClock, generate_run_id
from configdb_sync.basics.common.masking import Masker
from configdb_sync.basics.common.names import NAILGUN_CONFIGDB_PATH
from configdb_sync.basics.common.optional_steps import log_errors
from configdb_sync.basics.common.package import PACKAGE_DIRECTORY
from configdb_sync.basics.common.paths import is_file
from configdb_sync.basics.common.versioned_cache import VersionedCache
from configdb_sync.basics.settings.loader import Settings, SettingsLayer, read_settings
from configdb_sync.basics.settings.state_directory import (
    SYSTEM_STATE_PATH,
    StateDirectory,
    check_state_exists,
    locate_state,
    open_state,
)
from configdb_sync.configdb.client.client import ConfigDBClient
from configdb_sync.configdb.client.connect import CATALOG, connect
from configdb_sync.configdb.client.model import ChangeAuthor
from configdb_sync.core.inventory.nodes import Inventory
from configdb_sync.core.inventory.storage import load_inventory
from configdb_sync.fuel.nodes.node_files import escape_name
from configdb_sync.fuel.plugin.fuel_settings import (
    PLUGIN_NAME,
    Master,
    PluginSection,
    add_client_credentials,
    add_master_defaults,
    drop_nailgun_without_credentials,
    load_plugin_layers,
)
from configdb_sync.infrastructure.http.session import NO_RETRIES, RetryPolicy
from configdb_sync.infrastructure.http.transport import TransferLimits
from configdb_sync.infrastructure.store.bootstrap import open_store
from configdb_sync.infrastructure.store.database import Database
from configdb_sync.infrastructure.store.engine import with_key_file
from configdb_sync.infrastructure.store.erased_nodes import ErasedNodeStore
from configdb_sync.infrastructure.store.keyring import Keyring
from configdb_sync.infrastructure.store.removed_nodes import RemovedNodeStore
lazy from configdb_sync.fuel.nailgun import connect as nailgun_connect
lazy from configdb_sync.fuel.nailgun.client import NailgunClient
lazy from configdb_sync.infrastructure.http.trust import Trust
lazy from configdb_sync.infrastructure.store.records import load_fqdns
lazy from configdb_sync.tenants.registry import Registry, open_registry

MASTER = Master()
"""Provides access to Fuel's files when this machine is a Fuel master."""
_SHORT_TIMEOUTS = TransferLimits(connect=3.0, read=5.0, total=10.0)


def _get_local_user() -> str:
    try:
        return escape_name(getpass.getuser())
    except KeyError, OSError:
        return f"uid {os.geteuid()}"


@dataclass(frozen=True)
class Session:
    """The settings, together with the resources that are created from them on first use.

    Attributes:
        run_id: The run ID that is recorded with every change.
        is_new_run: Whether nothing has been written with ``run_id`` yet. Set this only for a single operation.
        author: The author that is recorded with every change.
        environment_id: The environment whose plugin settings are included in ``settings``, if any.
        load_settings: A function that loads the settings for another environment.
        shared_client: A ConfigDB client to use instead of opening a new connection. The session does not close it.
        status_caches: What storing the status has computed, by database URL. Copies of the session share it.
        secrets_cache: The secrets of all nodes, by environment. Copies of the session share it.
        shared_masker: The base masker of a service, which remembers the blocks that it has scanned.
        shared_inventory: The inventory to use for its environment instead of reading it again. Only for queries.
        get_shared_database: Returns the state database that a service keeps open, to use instead of new connections.
        show_secrets: Disable masking. Set this only for read-only queries such as lookups, whose results are never
            stored.
        nailgun_timeout: A ``threading.Event`` that is shared by all Nailgun clients during a stage. After one request
            has timed out, the event is set and all the clients stop sending requests, so that the stage does not wait
            for Nailgun again. Outside a stage, this attribute is None.
    """

    settings: Settings
    run_id: str = field(default_factory=generate_run_id)
    is_new_run: bool = False
    author: str = field(default_factory=_get_local_user)
    clock: Clock = field(default_factory=SystemClock)
    environment_id: int | None = None
    load_settings: Callable[..., Settings] | None = field(default=None, repr=False)
    shared_client: ConfigDBClient | None = field(default=None, repr=False)
    shared_masker: Masker | None = field(default=None, repr=False)
    shared_inventory: Inventory | None = field(default=None, repr=False)
    get_shared_database: Callable[[], Database] | None = field(default=None, repr=False)
    show_secrets: bool = False
    nailgun_timeout: threading.Event | None = field(default=None, repr=False)
    status_caches: dict[str, VersionedCache] = field(default_factory=dict, repr=False, compare=False)
    secrets_cache: VersionedCache = field(default_factory=VersionedCache, repr=False, compare=False)
    _databases: MutableMapping[Hashable, Database] = field(
        default_factory=WeakValueDictionary, repr=False, compare=False
    )

    def for_environment(self, environment_id: int, *, offline: bool = False) -> Session:
        """Return a session that includes an environment's plugin settings.

        If ``offline`` is true, the plugin settings are read only from files on the master, so an unresponsive Nailgun
        causes no delay. Raises ``SettingsError`` if the settings are invalid.
        """
        if self.load_settings is None or environment_id == self.environment_id:
            return self
        load_settings = functools.partial(self.load_settings, ask_nailgun=False) if offline else self.load_settings
        return replace(self, settings=load_settings(environment_id), environment_id=environment_id)

    @functools.cached_property
    def state(self) -> StateDirectory:
        """The state directory, created if it does not exist."""
        return open_state(self._locate_state())

    def require_state(self, *, uses_configdb: bool) -> None:
        """Raise ``StateError`` if a command needs data from a state directory that does not exist.

        The purpose of this check is to catch a mistyped ``state`` setting, so it is skipped for the default directory.
        It is also skipped if the data is stored elsewhere, such as in PostgreSQL.

        Args:
            uses_configdb: True if the command needs ConfigDB, and False if it needs the state database.
        """
        settings = self.settings
        if settings.state is None or self._locate_state() == SYSTEM_STATE_PATH:
            return
        if uses_configdb:
            is_in_state_directory = settings.configdb == EMBEDDED and settings.configdb_database is None
        else:
            is_in_state_directory = settings.database is None
        if is_in_state_directory:
            check_state_exists(self._locate_state())

    def _locate_state(self) -> Path:
        return locate_state(self.settings.state, os.environ, is_root=os.geteuid() == 0)

    @functools.cached_property
    def _mask_key(self) -> bytes:
        return self.state.read_mask_key()

    @property
    def masker(self) -> Masker:
        """The base masker, which hides values that look like secrets.

        ``OverrideStorage.load_masker`` extends it with the secrets of a specific environment.
        """
        return self.shared_masker or Masker(self._mask_key, show_secrets=self.show_secrets)

    @property
    def service_id(self) -> str:
        """The ID that identifies a running service in logs, such as ``service-1a2b3c4d``.

        It is derived from the run ID. The ``service-`` prefix distinguishes it from request IDs.
        """
        return f"service-{self.run_id.removeprefix('req-')[:8]}"

    @property
    def configdb_database_url(self) -> str:
        """URL of the embedded ConfigDB's database."""
        return with_key_file(
            self.settings.configdb_database or self.state.configdb_database_url, self.settings.key_file
        )

    @property
    def database_url(self) -> str:
        """URL of the state database, which stores runs, sync records and tenants."""
        return with_key_file(self.settings.database or self.state.database_url, self.settings.key_file)

    @functools.cached_property
    def keyring(self) -> Keyring | None:
        """The encryption keys for stored data, or None if no key file is set. Raises ``SettingsError``."""
        return None if self.settings.key_file is None else Keyring(self.settings.key_file.absolute())

    @property
    def environ(self) -> dict[str, str]:
        """The environment variables to use for Keystone authentication.

        These are the process's variables, except that the ``OS_*`` variables come from the ``login`` setting. Raises
        ``SettingsError`` if the credentials refer to a file that does not exist.
        """
        variables = {name: value for name, value in os.environ.items() if not name.startswith("OS_")}
        return variables | dict(self.settings.validate_login())

    def has_database(self) -> bool:
        """Return whether a state database is configured or exists in the state directory. Nothing is created."""
        return self.settings.database is not None or is_file(StateDirectory(self._locate_state()).database_file)

    def open_database(self) -> Database:
        """Open the state database, and migrate it if necessary.

        The steps of a command open it many times. If an outer step in this thread has it open, they share its
        connections.
        """
        if self.get_shared_database is not None:
            return self.get_shared_database().share()
        # A child process must not use the connections that it has inherited.
        key = (os.getpid(), threading.get_ident(), self.database_url)
        database = self._databases.get(key)
        if database is not None and database.is_open:
            return database.share()
        database = self._databases[key] = open_store(self.database_url)
        return database

    def open_registry(self, connections: int = 8) -> Registry:
        """Open the registry of tenants."""
        return Registry(open_registry(self.database_url, connections=connections))

    def load_inventory(self, client: ConfigDBClient, environment_id: int) -> Inventory:
        """Return the inventory of an environment's nodes.

        Raises ``UnknownNameError`` if the environment does not exist, or another ``ConfigDBError`` if a request fails.
        """
        if self.shared_inventory and self.shared_inventory.addresses.environment == environment_id:
            return self.shared_inventory
        with closing(self.open_database()) as database:
            removed_ids = RemovedNodeStore(database, environment_id).load()
            erased_ids = ErasedNodeStore(database, environment_id).load()
            needs_fqdns = removed_ids or not client.get_capabilities().supports_level_listing
            fqdns = load_fqdns(database, environment_id) if needs_fqdns else {}
        inventory = load_inventory(
            client, environment_id, levels=self.settings.levels, data_sources=self.settings.data_sources, fqdns=fqdns
        )
        forgotten_values = frozenset(
            inventory.addresses.get_level_value(node_id, fqdn)
            for node_id in removed_ids.difference(node.id for node in inventory.nodes)
            for fqdn in fqdns.get(node_id, ())
        )
        inventory = replace(inventory, forgotten_values=forgotten_values)
        return inventory.mark_as_missing(erased_ids).mark_as_removed(removed_ids)

    def connect_nailgun(self, *, fail_fast: bool = False) -> NailgunClient | None:
        """Return a Nailgun client, or None if Nailgun is not configured.

        With ``fail_fast``, the client gives up after a few seconds.
        """
        settings = self.settings
        if settings.nailgun is None:
            return None
        limits, policy = (_SHORT_TIMEOUTS, NO_RETRIES) if fail_fast else (nailgun_connect.DEFAULT_LIMITS, None)
        ca_file = settings.get_ca_file("nailgun_ca")
        return nailgun_connect.connect(
            settings.nailgun,
            environ=self.environ,
            ca_file=ca_file,
            limits=limits,
            policy=policy,
            has_timed_out=self.nailgun_timeout,
        )

    def query_nailgun[T](
        self, query: Callable[[NailgunClient], T], subject: str, *, fail_fast: bool = True
    ) -> T | None:
        """Return the result of an optional query, or None if Nailgun is not configured or the query fails.

        ``subject`` names the requested information in the log.
        """
        with log_errors(f"cannot read {subject} from Nailgun", logging.INFO):
            if nailgun := self.connect_nailgun(fail_fast=fail_fast):
                with nailgun:
                    return query(nailgun)
        return None

    @contextmanager
    def open_client(self, *, comment: str | None = None, policy: RetryPolicy | None = None) -> Iterator[ConfigDBClient]:
        """Yield a client for the configured ConfigDB.

        The client records this session's run ID and author with every write. ``policy`` replaces the default
        retry policy.
        """
        if self.shared_client is not None:
            yield self.shared_client
            return
        author = ChangeAuthor(run=self.run_id, author=self.author, comment=comment)
        with self._connect_configdb(author, policy) as client:
            yield client

    def _connect_configdb(self, author: ChangeAuthor, policy: RetryPolicy | None) -> ConfigDBClient:
        settings = self.settings
        if settings.configdb == EMBEDDED:
            return connect_embedded(self.configdb_database_url, author=author, workers=settings.parallel, policy=policy)
        may_log_in = settings.has_credentials and settings.configdb_token_file is None
        return connect(
            settings.configdb,
            token_file=settings.get_file("configdb_token_file"),
            author=author,
            workers=settings.parallel,
            ca_file=settings.get_ca_file("configdb_ca"),
            insecure=settings.configdb_insecure,
            environ=self.environ if settings.configdb == CATALOG or may_log_in else {},
            get_default_trust=self.get_default_trust,
            fallback=self._get_configdb_url_on_nailgun,
            policy=policy,
        )

    @property
    def master(self) -> Master:
        """An object that provides access to Fuel's files when this machine is a Fuel master."""
        return MASTER

    def get_default_trust(self, url: str) -> Trust:
        """Return how to verify the TLS certificate of a server for which no CA file is configured.

        The Fuel master's web server is verified in the same way as Nailgun. Other servers are verified with the
        system's CA certificates.
        """
        nailgun_url = self.settings.nailgun
        if nailgun_connect.is_master_web_server(url, MASTER.find_hosts(nailgun_url), nailgun_url):
            return nailgun_connect.get_nailgun_trust(self.settings.get_ca_file("nailgun_ca"))
        return Trust()

    def _get_configdb_url_on_nailgun(self) -> str | None:
        """Return the URL of the ConfigDB inside Nailgun, which is used if Keystone's catalog lists no ConfigDB."""
        nailgun = self.connect_nailgun()
        if nailgun is None:
            return None
        with nailgun:
            return f"{nailgun.resolved_url}{NAILGUN_CONFIGDB_PATH}"


def open_session(
    explicit_settings: Mapping[str, Any],
    settings_file: str | Path | None = None,
    *,
    environment_id: int | None = None,
    staged: bool = False,
    ask_nailgun: bool = True,
    author: str | None = None,
    clock: Clock | None = None,
) -> Session:
    """Read the settings and return a session.

    Args:
        explicit_settings: Settings that take precedence over all other sources. None values are ignored.
        environment_id: On a Fuel master, also load this environment's plugin settings.
        staged: Whether the session runs a stage of a deployment. If so, the plugin settings in the master's files take
            precedence over the settings in Nailgun.
        ask_nailgun: Read the plugin settings from Nailgun as well as from the master's files.

    Raises:
        SettingsError: A setting is invalid.
    """
    path = settings_file or os.environ.get("CONFIGDB_SYNC_SETTINGS")
    nailgun_timeout = threading.Event() if staged else None
    load_settings = functools.partial(
        _load_settings,
        explicit_settings,
        os.environ,
        Path(path) if path else None,
        staged=staged,
        ask_nailgun=ask_nailgun,
        nailgun_timeout=nailgun_timeout,
    )
    return Session(
        load_settings(environment_id),
        author=author or _get_local_user(),
        clock=clock or SystemClock(),
        environment_id=environment_id,
        load_settings=load_settings,
        nailgun_timeout=nailgun_timeout,
    )


def open_service_session() -> Session:
    """Return a session with the same settings that the systemd services use.

    The settings are read as for the root user, and this process's environment variables are ignored.
    """
    state_path = locate_state(read_settings({}, {}).state, {}, is_root=True)
    load_settings = functools.partial(
        _load_settings, {"state": str(state_path)}, {}, None, staged=False, ask_nailgun=False
    )
    return Session(load_settings(None), load_settings=load_settings)


def _load_settings(
    explicit_settings: Mapping[str, Any],
    environ: Mapping[str, str],
    settings_file: Path | None,
    environment_id: int | None,
    *,
    staged: bool,
    ask_nailgun: bool,
    nailgun_timeout: threading.Event | None = None,
) -> Settings:
    def read_with_layers(layers: Sequence[SettingsLayer]) -> Settings:
        settings = add_client_credentials(
            read_settings(explicit_settings, environ, settings_file, layers), MASTER, layers
        )
        return drop_nailgun_without_credentials(add_master_defaults(settings, MASTER, environ), layers)

    if environment_id is None:
        return read_with_layers(())

    def fetch_from_nailgun(layers: Sequence[SettingsLayer]) -> PluginSection | None:
        session = Session(read_with_layers(layers), nailgun_timeout=nailgun_timeout)
        fetch = functools.partial(_fetch_plugin_settings, environment_id=environment_id)
        # If this query fails, the operations that need Nailgun fail later, with a better message.
        return session.query_nailgun(fetch, "the plugin settings", fail_fast=False)

    layers = load_plugin_layers(
        MASTER,
        PACKAGE_DIRECTORY,
        environment_id,
        staged=staged,
        fetch_from_nailgun=fetch_from_nailgun if ask_nailgun else None,
    )
    return read_with_layers(layers)


def _fetch_plugin_settings(nailgun: NailgunClient, environment_id: int) -> PluginSection | None:
    """Return the plugin's settings from Nailgun, or None if the plugin is disabled."""
    plugin = nailgun.get_plugin_settings(environment_id, PLUGIN_NAME)
    origin = f"Nailgun {nailgun.url} ({PLUGIN_NAME})"
    return PluginSection(origin, plugin.values, plugin.metadata) if plugin is not None and plugin.enabled else None
