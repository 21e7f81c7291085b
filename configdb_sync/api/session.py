"""Settings, and the clients, databases and keys that are created from them (U3)."""

from __future__ import annotations

import functools
import getpass
import logging
import os
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import closing, contextmanager
from dataclasses import dataclass, field, replace
from pathlib import Path
from typing import TYPE_CHECKING, Any

import configdb_sync
from configdb_sync.api.embedded import EMBEDDED, connect_embedded
from configdb_sync.common.clock import Clock, SystemClock, generate_run_id
from configdb_sync.common.masking import Masker
from configdb_sync.configdb.client import ConfigDBClient
from configdb_sync.configdb.connect import CATALOG, connect
from configdb_sync.configdb.model import ChangeAuthor
from configdb_sync.errors import ConfigDBSyncError
from configdb_sync.http.session import RetryPolicy
from configdb_sync.http.transport import TransferLimits
from configdb_sync.http.trust import Trust
from configdb_sync.inventory.nodes import Inventory
from configdb_sync.inventory.storage import load_inventory
from configdb_sync.nodes.node_files import escape_name
from configdb_sync.plugin.fuel_settings import (
    PLUGIN_NAME,
    Master,
    PluginSection,
    add_master_defaults,
    drop_nailgun_without_login,
    load_plugin_layers,
)
from configdb_sync.settings.loader import Settings, SettingsLayer, read_settings
from configdb_sync.settings.state_directory import StateDirectory, locate_state, open_state
from configdb_sync.store.bootstrap import open_store
from configdb_sync.store.database import Database
from configdb_sync.store.engine import with_key_file
from configdb_sync.store.keyring import Keyring

if TYPE_CHECKING:
    from configdb_sync.nailgun.client import NailgunClient
    from configdb_sync.store.versions import VersionStore
    from configdb_sync.tenants.registry import Registry

MASTER = Master()
"""Where a Fuel Master's files are: on this machine, if it is one."""
_LOG = logging.getLogger(__name__)
_SHORT_TIMEOUTS = TransferLimits(connect=3.0, read=5.0, total=10.0)


def _get_local_user() -> str:
    try:
        return escape_name(getpass.getuser())
    except (KeyError, OSError):
        return f"uid {os.geteuid()}"


@dataclass(frozen=True)
class Session:
    """Settings, and the resources that are created from them on first use.

    ``run`` and ``author`` are recorded with every change. ``environment_id`` is the environment whose plugin settings
    are included in ``settings``, if any. ``load_settings`` reads the settings for another environment.
    ``shared_client`` is used instead of a new connection, and is left open.
    """

    settings: Settings
    run_id: str = field(default_factory=generate_run_id)
    author: str = field(default_factory=_get_local_user)
    clock: Clock = field(default_factory=SystemClock)
    environment_id: int | None = None
    load_settings: Callable[[int], Settings] | None = field(default=None, repr=False)
    shared_client: ConfigDBClient | None = field(default=None, repr=False)

    def for_environment(self, environment_id: int) -> Session:
        """Return a session that includes an environment's plugin settings. Raises ``SettingsError``."""
        if self.load_settings is None or environment_id == self.environment_id:
            return self
        return replace(self, settings=self.load_settings(environment_id), environment_id=environment_id)

    def close(self) -> None:
        """Close the version store if it was used. Other connections are closed by the code that opens them."""
        if "versions" in vars(self):
            self.versions.close()

    @functools.cached_property
    def state(self) -> StateDirectory:
        """The state directory, made if it does not exist."""
        return open_state(locate_state(self.settings.state, os.environ, is_root=os.geteuid() == 0))

    @functools.cached_property
    def masker(self) -> Masker:
        """Shows values without secrets."""
        return Masker(self.state.read_mask_key())

    @property
    def service_id(self) -> str:
        """A service's own identity, made from that of its run: not of the form of a request's."""
        return f"service-{self.run_id.removeprefix('req-')[:8]}"

    @property
    def configdb_database_url(self) -> str:
        """URL of the embedded ConfigDB's database."""
        return with_key_file(
            self.settings.configdb_database or self.state.configdb_database_url, self.settings.key_file
        )

    @property
    def reader_threads(self) -> int:
        """How many threads a query reads ConfigDB with. SQLite in this process never waits: more would be slower."""
        local = self.settings.configdb == EMBEDDED and self.configdb_database_url.startswith("sqlite")
        return 1 if local else self.settings.parallel

    @property
    def database_url(self) -> str:
        """URL of the product's own database."""
        return with_key_file(self.settings.database or self.state.database_url, self.settings.key_file)

    @functools.cached_property
    def keyring(self) -> Keyring | None:
        """The keys that stored contents are encrypted with, None if no key file is set. Raises ``SettingsError``."""
        return None if self.settings.key_file is None else Keyring(self.settings.key_file.absolute())

    @property
    def environ(self) -> dict[str, str]:
        """The variables that a login to Keystone is read from: the settings' login replaces this process's ``OS_*``.

        Raises ``SettingsError`` if a file that the login names does not exist.
        """
        others = {name: value for name, value in os.environ.items() if not name.startswith("OS_")}
        return others | dict(self.settings.validate_login())

    def open_database(self) -> Database:
        """Open the product's own database, its tables up to date."""
        return open_store(self.database_url)

    def open_registry(self, connections: int = 8) -> Registry:
        """Open the registry of tenants."""
        from configdb_sync.tenants.registry import Registry, open_registry

        return Registry(open_registry(self.database_url, connections=connections))

    def load_known_fqdns(self, environment: int) -> dict[str, tuple[str, ...]]:
        """Return the FQDNs under which earlier runs saw nodes, by identity."""
        from configdb_sync.store.records import load_fqdns

        with closing(self.open_database()) as database:
            return load_fqdns(database, environment)

    def load_inventory(self, client: ConfigDBClient, environment_id: int) -> Inventory:
        """Return an environment's nodes. Raises ``UnknownNameError`` if it does not exist, and ``ConfigDBError``."""
        settings, fqdns = self.settings, self.load_known_fqdns(environment_id)
        return load_inventory(
            client, environment_id, levels=settings.levels, data_sources=settings.data_sources, fqdns=fqdns
        )

    def connect_nailgun(self, *, fail_fast: bool = False) -> NailgunClient | None:
        """Return a client of the Nailgun that the settings name, None if they name none.

        ``hasty``: it stops trying after a few seconds.
        """
        settings = self.settings
        if settings.nailgun is None:
            return None
        from configdb_sync.nailgun.connect import DEFAULT_LIMITS, connect

        limits, policy = (_SHORT_TIMEOUTS, RetryPolicy(attempts=1)) if fail_fast else (DEFAULT_LIMITS, None)
        ca_file = settings.get_ca_file("nailgun_ca")
        return connect(settings.nailgun, environ=self.environ, ca_file=ca_file, limits=limits, policy=policy)

    @functools.cached_property
    def versions(self) -> VersionStore:
        """The versions that the product itself keeps; ``client`` closes the store."""
        from configdb_sync.store.versions import VersionStore

        return VersionStore(self.open_database, self.settings.keep_versions, self.clock)

    @contextmanager
    def open_client(self, *, comment: str | None = None, policy: RetryPolicy | None = None) -> Iterator[ConfigDBClient]:
        """Yield a client of the ConfigDB that the settings name. The history records its changes (U17).

        ``policy``: how often to retry, if not as often as a run does.
        """
        from configdb_sync.sync.version_history import create_recorder

        if self.shared_client is not None:
            yield self.shared_client
            return
        author = ChangeAuthor(run=self.run_id, author=self.author, comment=comment)
        with closing(self.versions) as versions, self._connect(author, policy) as client:
            client.observe(create_recorder(versions, client.base_url, author))
            yield client

    def _connect(self, author: ChangeAuthor, policy: RetryPolicy | None) -> ConfigDBClient:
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
            fallback=self._get_url_on_nailgun,
            policy=policy,
        )

    def list_member_ids(self, environment: int) -> frozenset[str] | None:
        """Return the IDs of an environment's nodes without asking Nailgun; see ``Master.list_node_ids``."""
        return MASTER.list_node_ids(environment)

    def get_default_trust(self, url: str) -> Trust:
        """Return what verifies the server at ``url`` if the settings name no CA file for it (U12)."""
        from configdb_sync.nailgun.connect import get_nailgun_trust, is_master_web_server

        nailgun_url = self.settings.nailgun
        if is_master_web_server(url, MASTER.find_hosts(nailgun_url), nailgun_url):
            return get_nailgun_trust(self.settings.get_ca_file("nailgun_ca"))
        return Trust()

    def _get_url_on_nailgun(self) -> str | None:
        """Return the address on Nailgun, for a Keystone whose catalog has no ConfigDB (U5)."""
        nailgun = self.connect_nailgun()
        if nailgun is None:
            return None
        with nailgun:
            return f"{nailgun.resolved_url}/api/v1/config"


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
    """Read the settings and return a session (U3). Raises ``SettingsError``.

    ``explicit_settings`` take precedence over all others; None means not given. On a Fuel master, the plugin settings
    of ``environment_id`` are included. They come from the master's files and, with ``ask_nailgun``, from Nailgun. The
    files win during a deployment (``staged``).
    """
    path = settings_file or os.environ.get("CONFIGDB_SYNC_SETTINGS")
    load_settings = functools.partial(
        _load_settings, explicit_settings, Path(path) if path else None, staged=staged, ask_nailgun=ask_nailgun
    )
    return Session(
        load_settings(environment_id),
        author=author or _get_local_user(),
        clock=clock or SystemClock(),
        environment_id=environment_id,
        load_settings=load_settings,
    )


def _load_settings(
    explicit_settings: Mapping[str, Any], file: Path | None, env: int | None, *, staged: bool, ask_nailgun: bool
) -> Settings:
    def read_with(layers: Sequence[SettingsLayer]) -> Settings:
        settings = read_settings(explicit_settings, os.environ, file, layers)
        return drop_nailgun_without_login(add_master_defaults(settings, MASTER, os.environ), layers)

    if env is None:
        return read_with(())

    def ask(layers: Sequence[SettingsLayer]) -> PluginSection | None:
        return _fetch_plugin_settings(Session(read_with(layers)), env)

    layers = load_plugin_layers(
        MASTER,
        Path(configdb_sync.__file__).parent,
        env,
        staged=staged,
        fetch_from_nailgun=ask if ask_nailgun else None,
    )
    return read_with(layers)


def _fetch_plugin_settings(session: Session, env: int) -> PluginSection | None:
    try:
        client = session.connect_nailgun()
        if client is None:
            return None
        with client:
            plugin = client.get_plugin_settings(env, PLUGIN_NAME)
            origin = f"Nailgun {client.url} ({PLUGIN_NAME})"
    except ConfigDBSyncError as error:
        # What needs Nailgun fails later, with a better message.
        _LOG.info("Nailgun was not asked for settings: %s", error)
        return None
    return PluginSection(origin, plugin.values, plugin.metadata) if plugin is not None and plugin.enabled else None
