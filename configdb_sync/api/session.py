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
from configdb_sync.clock import Clock, SystemClock, new_run_id
from configdb_sync.configdb.client import ConfigDBClient
from configdb_sync.configdb.connect import CATALOG, connect
from configdb_sync.configdb.model import ChangeAuthor
from configdb_sync.errors import ProductError
from configdb_sync.http.session import RetryPolicy
from configdb_sync.http.transport import TransferLimits
from configdb_sync.http.trust import Trust
from configdb_sync.inventory.nodes import Inventory
from configdb_sync.inventory.storage import load_inventory
from configdb_sync.masking import Masker
from configdb_sync.nodes.node_files import shown
from configdb_sync.plugin.fuel_settings import NAME, Master, Section, add_master_defaults, plugin_layers, without_login
from configdb_sync.settings import Settings, SettingsLayer, read_settings
from configdb_sync.state import StateFolder, locate, open_state
from configdb_sync.store.database import Database
from configdb_sync.store.engine import with_key_file
from configdb_sync.store.keyring import Keyring
from configdb_sync.store.opening import open_store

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
        return shown(getpass.getuser())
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
    run: str = field(default_factory=new_run_id)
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
    def state(self) -> StateFolder:
        """The state folder, made if it does not exist."""
        return open_state(locate(self.settings.state, os.environ, root=os.geteuid() == 0))

    @functools.cached_property
    def masker(self) -> Masker:
        """Shows values without secrets."""
        return Masker(self.state.mask_key())

    @property
    def service_id(self) -> str:
        """A service's own identity, made from that of its run: not of the form of a request's."""
        return f"service-{self.run.removeprefix('req-')[:8]}"

    @property
    def configdb_database(self) -> str:
        """URL of the embedded ConfigDB's database."""
        return with_key_file(
            self.settings.configdb_database or self.state.configdb_database_url, self.settings.key_file
        )

    @property
    def readers(self) -> int:
        """How many threads a query reads ConfigDB with. SQLite in this process never waits: more would be slower."""
        local = self.settings.configdb == EMBEDDED and self.configdb_database.startswith("sqlite")
        return 1 if local else self.settings.parallel

    @property
    def database(self) -> str:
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
        return others | dict(self.settings.checked_login())

    def records(self) -> Database:
        """Open the product's own database, its tables up to date."""
        return open_store(self.database)

    def registry(self, connections: int = 8) -> Registry:
        """Open the registry of tenants."""
        from configdb_sync.tenants.registry import Registry, open_registry

        return Registry(open_registry(self.database, connections=connections))

    def seen(self, environment: int) -> dict[str, tuple[str, ...]]:
        """Return the FQDNs under which earlier runs saw nodes, by identity."""
        from configdb_sync.store.records import names_seen

        with closing(self.records()) as database:
            return names_seen(database, environment)

    def load_inventory(self, client: ConfigDBClient, environment_id: int) -> Inventory:
        """Return an environment's nodes. Raises ``UnknownNameError`` if it does not exist, and ``ConfigDBError``."""
        settings, fqdns = self.settings, self.seen(environment_id)
        return load_inventory(
            client, environment_id, levels=settings.levels, data_sources=settings.data_sources, fqdns=fqdns
        )

    def nailgun(self, *, hasty: bool = False) -> NailgunClient | None:
        """Return a client of the Nailgun that the settings name, None if they name none.

        ``hasty``: it stops trying after a few seconds.
        """
        settings = self.settings
        if settings.nailgun is None:
            return None
        from configdb_sync.nailgun.connect import LIMITS, connect

        limits, policy = (_SHORT_TIMEOUTS, RetryPolicy(attempts=1)) if hasty else (LIMITS, None)
        ca_file = settings.authorities("nailgun_ca")
        return connect(settings.nailgun, environ=self.environ, ca_file=ca_file, limits=limits, policy=policy)

    @functools.cached_property
    def versions(self) -> VersionStore:
        """The versions that the product itself keeps; ``client`` closes the store."""
        from configdb_sync.store.versions import VersionStore

        return VersionStore(self.records, self.settings.keep_versions, self.clock)

    @contextmanager
    def client(self, *, comment: str | None = None, policy: RetryPolicy | None = None) -> Iterator[ConfigDBClient]:
        """Yield a client of the ConfigDB that the settings name. The history records its changes (U17).

        ``policy``: how often to retry, if not as often as a run does.
        """
        from configdb_sync.sync.history import recorder

        if self.shared_client is not None:
            yield self.shared_client
            return
        author = ChangeAuthor(run=self.run, author=self.author, comment=comment)
        with closing(self.versions) as versions, self._connect(author, policy) as client:
            client.observe(recorder(versions, client.base, author))
            yield client

    def _connect(self, author: ChangeAuthor, policy: RetryPolicy | None) -> ConfigDBClient:
        settings = self.settings
        if settings.configdb == EMBEDDED:
            return connect_embedded(self.configdb_database, author=author, workers=settings.parallel, policy=policy)
        may_log_in = settings.names_user and settings.configdb_token_file is None
        return connect(
            settings.configdb,
            token_file=settings.file("configdb_token_file"),
            author=author,
            workers=settings.parallel,
            ca_file=settings.authorities("configdb_ca"),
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
        from configdb_sync.nailgun.connect import is_master_web_server, trust_in

        nailgun_url = self.settings.nailgun
        if is_master_web_server(url, MASTER.find_hosts(nailgun_url), nailgun_url):
            return trust_in(self.settings.authorities("nailgun_ca"))
        return Trust()

    def _get_url_on_nailgun(self) -> str | None:
        """Return the address on Nailgun, for a Keystone whose catalog has no ConfigDB (U5)."""
        nailgun = self.nailgun()
        if nailgun is None:
            return None
        with nailgun:
            return f"{nailgun.address}/api/v1/config"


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
        return without_login(add_master_defaults(settings, MASTER, os.environ), layers)

    if env is None:
        return read_with(())

    def ask(layers: Sequence[SettingsLayer]) -> Section | None:
        return _ask_nailgun(Session(read_with(layers)), env)

    layers = plugin_layers(
        MASTER,
        Path(configdb_sync.__file__).parent,
        env,
        staged=staged,
        ask_nailgun=ask if ask_nailgun else None,
    )
    return read_with(layers)


def _ask_nailgun(session: Session, env: int) -> Section | None:
    try:
        client = session.nailgun()
        if client is None:
            return None
        with client:
            plugin = client.plugin_settings(env, NAME)
            origin = f"Nailgun {client.base} ({NAME})"
    except ProductError as error:
        # What needs Nailgun fails later, with a better message.
        _LOG.info("Nailgun was not asked for settings: %s", error)
        return None
    return Section(origin, plugin.values, plugin.metadata) if plugin is not None and plugin.enabled else None
