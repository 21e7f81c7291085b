"""Run the built-in ConfigDB as a network service."""

import functools
from collections.abc import Callable, Iterator, Mapping
from contextlib import contextmanager, suppress
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Any, Literal

from configdb_sync.api.wiring.server_hooks import SessionHooks
from configdb_sync.api.wiring.session import Session
from configdb_sync.basics.common.private_files import read_private_file
from configdb_sync.configdb.server import app
from configdb_sync.configdb.server.messages import ServerLimits
from configdb_sync.configdb.server.schema import open_configdb
from configdb_sync.errors import ConfigDBSyncError, SettingsError
from configdb_sync.infrastructure.http.listen_address import ListenAddress, parse_listen_address
from configdb_sync.infrastructure.keystone import clouds, passwords
from configdb_sync.infrastructure.policy.enforcer import Policy
from configdb_sync.infrastructure.policy.rules import build_default_rules
from configdb_sync.infrastructure.store.bootstrap import open_store
from configdb_sync.infrastructure.store.database import Database, close_all_databases
from configdb_sync.infrastructure.store.engine import is_postgresql_url, parse_database_url, with_application_name
from configdb_sync.infrastructure.store.sqlite_files import has_database
from configdb_sync.infrastructure.web.access import Access, MetricsAccess, OpenAccess, TokenAccess
from configdb_sync.infrastructure.web.bulkhead import Bulkhead
from configdb_sync.infrastructure.web.keystone_access import KeystoneAccess
from configdb_sync.infrastructure.web.password_access import PasswordAccess
from configdb_sync.infrastructure.web.rate_limits import limit_invalid_tokens
from configdb_sync.infrastructure.web.service import TransportOptions, check_exposure, run_service
from configdb_sync.operations.services import peers
from configdb_sync.operations.status.gauges import render_gauges

_MIN_TOKEN_LENGTH = 16


@dataclass(frozen=True, kw_only=True)
class ServiceOptions(TransportOptions):
    """The options that the ConfigDB server and the tenant service share.

    Attributes:
        operator_projects: The operators' Keystone projects, as a comma-separated list of IDs or names. Project names
            are looked up in the Keystone domain that contains the service's own project.
        refused_rate: The number of invalid tokens per second that one client address may send. The limit applies to all
            worker processes together.
    """

    auth: Literal["token", "keystone", "none"] = "token"
    token_file: Path | None = None
    metrics_token_file: Path | None = None
    operator_projects: str = "admin,services"
    policy_file: Path | None = None
    refused_rate: float = 10
    read_role: str | None = None

    def create_policy(self, session: Session, operator_role: str) -> Policy:
        """Load the policy that the service enforces. Raises ``SettingsError`` if it is invalid."""
        return Policy(session.clock, build_default_rules(operator_role, self.read_role), self.policy_file)

    def create_keystone_bulkhead(self, session: Session) -> Bulkhead:
        """Create a ``Bulkhead``, which limits how many of an endpoint's threads may call Keystone concurrently.

        The limit is one less than ``threads``, so that one thread remains free for other work when Keystone hangs.
        With a single thread, the limit is 1.
        """
        return Bulkhead("Keystone", session.clock, max(1, self.threads - 1))

    def create_keystone_access(
        self, cloud: clouds.Cloud, session: Session, endpoint: str, bulkhead: Bulkhead
    ) -> Access:
        """Create the Keystone authentication handler for an endpoint.

        ``endpoint`` is the endpoint's name, which must be unique within the process.
        """
        projects = [project.strip() for project in self.operator_projects.split(",")]
        return KeystoneAccess(cloud, projects, session.clock, name=f"configdb-sync-{endpoint}", bulkhead=bulkhead)

    def create_password_access(
        self, cloud: clouds.Cloud, session: Session, endpoint: str, bulkhead: Bulkhead
    ) -> Access:
        """Like ``create_keystone_access``, but also accept the password of a user in the service's project."""

        def log_in(username: str, password: str) -> str:
            with bulkhead.take_slot():
                return passwords.log_in(passwords.build_login(cloud, username, password))

        return PasswordAccess(self.create_keystone_access(cloud, session, endpoint, bulkhead), log_in)

    def wrap_operator_access(self, access: Access, session: Session) -> Access:
        """Extend the operators' authentication handler to accept the metrics token and rate-limit invalid tokens."""
        if self.metrics_token_file is not None:
            access = MetricsAccess(access, read_token(self.metrics_token_file))
        return access if self.auth == "none" else self.limit_invalid_tokens(access, session)

    def limit_invalid_tokens(self, access: Access, session: Session) -> Access:
        """Wrap an authentication handler so that it rate-limits invalid tokens.

        Each worker process enforces an equal share of ``refused_rate``.
        """
        return limit_invalid_tokens(
            access, session.clock, self.refused_rate / self.workers, keystone=self.auth == "keystone"
        )


@dataclass(frozen=True, kw_only=True)
class ConfigDBServerOptions(ServiceOptions):
    """The options of the ConfigDB server.

    Attributes:
        body_limit: The maximum size of a request body, in MiB.
        versions: The number of versions to keep for each document.
    """

    listen: str = "127.0.0.1:8082"
    write_role: str = "admin"
    body_limit: int = 64
    versions: int = 30


def run_configdb_server(
    session: Session, options: ConfigDBServerOptions, on_ready: Callable[[str, Path | None], None]
) -> None:
    """Run the ConfigDB server until it receives SIGTERM or SIGINT.

    When the server is ready, ``on_ready`` is called with the server's URL and the path of the token file. The path is
    None unless token authentication is used. Raises ``SettingsError`` or ``StateError`` if the server cannot start.
    """
    token_path = (options.token_file or session.state.token_file) if options.auth == "token" else None
    cloud, token = _read_credentials(session, options)
    database_url = session.configdb_database_url
    if is_postgresql_url(database_url):
        server = peers.describe_server(
            "configdb",
            mask_key=session.state.read_mask_key(),
            token=token or None,
            tenants_key=None,
            other_database_url=session.database_url,
        )
        database_url = with_application_name(database_url, server.label)
    listen = _check_startup(session, options, database_url)
    limits = ServerLimits(max_body_bytes=options.body_limit * 1024 * 1024, max_versions=options.versions)

    # Each worker calls the next three functions after the fork.
    @functools.cache
    def open_state_database() -> Database:
        return open_store(session.database_url, connections=options.threads)

    def create_hooks(application: app.ConfigDBApplication) -> SessionHooks:
        # SQLite needs free space to open a database that no process has open. Keep the state database open, so that
        # node names can be resolved on a full disk. Any error is reported by the requests that need the database.
        with suppress(ConfigDBSyncError):
            if has_database(parse_database_url(session.database_url, "the state database"), "the state database"):
                open_state_database()
        hooks = SessionHooks(replace(session, get_shared_database=open_state_database), application)
        hooks.finish_changes()
        return hooks

    @contextmanager
    def open_application(_ports: list[int]) -> Iterator[app.ConfigDBApplication]:
        yield app.create_app(
            database_url,
            access=_create_access(session, options, cloud, token),
            policy=options.create_policy(session, options.write_role),
            limits=limits,
            connections=options.threads,
            behind_proxy=options.behind_proxy,
            render_metrics=lambda: render_gauges(open_state_database(), session.clock),
        ).with_hooks(create_hooks)
        close_all_databases()

    def announce(ports: list[int]) -> None:
        peers.warn_about_differences(session.configdb_database_url)
        on_ready(f"{options.scheme}://{listen.format(ports[0])}", token_path)

    run_service(
        {"--listen": listen}, options, open_application, max_body_bytes=limits.max_body_bytes, on_ready=announce
    )


def check_configdb_server(session: Session, values: Mapping[str, Any]) -> dict[str, ListenAddress]:
    """Validate the server's options without starting it, and return ``{"listen": address}``.

    Invalid options raise the same errors as in ``run_configdb_server``.
    """
    options = ConfigDBServerOptions(**values)
    cloud, token = _read_credentials(session, options)
    listen = _check_startup(session, options, session.configdb_database_url)
    _create_access(session, options, cloud, token)
    return {"listen": listen}


def _read_credentials(session: Session, options: ConfigDBServerOptions) -> tuple[clouds.Cloud | None, str]:
    """Return the Keystone credentials and the token. Whichever the server does not use is None or empty."""
    if options.auth == "token":
        return None, session.state.read_token() if options.token_file is None else read_token(options.token_file)
    return clouds.read(session.environ) if options.auth == "keystone" else None, ""


def _check_startup(session: Session, options: ConfigDBServerOptions, database_url: str) -> ListenAddress:
    """Before the fork, report an invalid policy, an unsafe address or an unusable database. Return the address."""
    options.create_policy(session, options.write_role)
    listen = parse_listen_address(options.listen)
    check_exposure(listen, options, unauthenticated=options.auth == "none")
    open_configdb(database_url, connections=1).close()  # connections must not be inherited by the workers
    return listen


def _create_access(session: Session, options: ConfigDBServerOptions, cloud: clouds.Cloud | None, token: str) -> Access:
    if options.auth == "none":
        access: Access = OpenAccess(options.write_role)
    elif cloud is None:
        access = TokenAccess(token, options.write_role, realm="configdb")
    else:
        access = options.create_password_access(cloud, session, "configdb", options.create_keystone_bulkhead(session))
    return options.wrap_operator_access(access, session)


def read_public_credentials(session: Session, options: Mapping[str, Any]) -> clouds.Cloud | None:
    """Return the Keystone credentials for the tenant service's public endpoint.

    Args:
        options: The options of ``serve tenants``, keyed by their names in the settings file.

    Returns:
        The credentials, or None if the endpoint uses tenant tokens instead of Keystone.

    Raises:
        SettingsError: The credentials cannot be read.
    """
    if options.get("auth") != "keystone" or options.get("tenant_tokens"):
        return None
    if options.get("public_cloud") is None:
        return clouds.read(session.environ)
    # Drop the service's OS_* variables, because they would take precedence over the entry in clouds.yaml.
    unrelated_variables = {
        name: value
        for name, value in session.environ.items()
        if name == "OS_CLIENT_CONFIG_FILE" or not name.startswith("OS_")
    }
    return clouds.read(unrelated_variables | {"OS_CLOUD": options["public_cloud"]})


def read_token(path: Path) -> str:
    """Read a service's token from a file with mode 0600. Raises ``SettingsError``."""
    hint = f"use a file with a token of at least {_MIN_TOKEN_LENGTH} printable ASCII characters"
    token = read_private_file(path, "the token file", hint=hint).decode("latin-1").strip()
    if len(token) < _MIN_TOKEN_LENGTH or not token.isascii() or not token.isprintable():
        raise SettingsError(f"the token file {path} does not contain a valid token", hint=hint)
    return token
