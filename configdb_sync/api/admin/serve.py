"""Run the built-in ConfigDB as a network service."""

import functools
from collections.abc import Callable, Mapping
from contextlib import suppress
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Any, Literal

from configdb_sync.api.wiring.server_hooks import SessionHooks
from configdb_sync.api.wiring.session import Session
from configdb_sync.basics.common.private_files import read_private_file
from configdb_sync.configdb.server import app
from configdb_sync.configdb.server.messages import ServerLimits
from configdb_sync.errors import ConfigDBSyncError, SettingsError
from configdb_sync.infrastructure.http.listen_address import ListenAddress, parse_listen_address
from configdb_sync.infrastructure.keystone import clouds, passwords
from configdb_sync.infrastructure.policy.enforcer import Policy
from configdb_sync.infrastructure.policy.rules import build_default_rules
from configdb_sync.infrastructure.store.bootstrap import open_store
from configdb_sync.infrastructure.store.database import Database
from configdb_sync.infrastructure.store.engine import is_postgresql_url, parse_database_url, with_application_name
from configdb_sync.infrastructure.store.sqlite_files import has_database
from configdb_sync.infrastructure.web.access import Access, MetricsAccess, OpenAccess, TokenAccess
from configdb_sync.infrastructure.web.bulkhead import Bulkhead
from configdb_sync.infrastructure.web.keystone_access import KeystoneAccess
from configdb_sync.infrastructure.web.password_access import PasswordAccess
from configdb_sync.infrastructure.web.rate_limits import limit_invalid_tokens
from configdb_sync.infrastructure.web.service import TransportOptions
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
    read_role: str | None = None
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

    def announce(url: str) -> None:
        peers.warn_about_differences(session.configdb_database_url)
        on_ready(url, token_path)

    app.serve(_build_server_settings(session, options, is_serving=True), announce)


def check_configdb_server(session: Session, options: Mapping[str, Any]) -> dict[str, ListenAddress]:
    """Validate the server's options without starting it, and return ``{"listen": address}``.

    Invalid options raise the same errors as in ``run_configdb_server``.
    """
    settings = _build_server_settings(session, ConfigDBServerOptions(**options))
    app.check_settings(settings)
    settings.access()
    return {"listen": settings.listen}


def _build_server_settings(
    session: Session, options: ConfigDBServerOptions, *, is_serving: bool = False
) -> app.ServerSettings:
    cloud = clouds.read(session.environ) if options.auth == "keystone" else None
    token = ""
    if options.auth == "token":
        token = session.state.read_token() if options.token_file is None else read_token(options.token_file)
    database_url = session.configdb_database_url
    if is_serving and is_postgresql_url(database_url):
        server = peers.describe_server(
            "configdb",
            mask_key=session.state.read_mask_key(),
            token=token or None,
            tenants_key=None,
            other_database_url=session.database_url,
        )
        database_url = with_application_name(database_url, server.label)

    # Each worker calls the next four functions after the fork.
    def create_access() -> Access:
        if options.auth == "none":
            access: Access = OpenAccess(options.write_role)
        elif cloud is None:
            access = TokenAccess(token, options.write_role, realm="configdb")
        else:
            bulkhead = options.create_keystone_bulkhead(session)
            access = options.create_password_access(cloud, session, "configdb", bulkhead)
        return options.wrap_operator_access(access, session)

    def create_policy() -> Policy:
        return Policy(session.clock, build_default_rules(options.write_role, options.read_role), options.policy_file)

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

    create_policy()  # Reports an invalid policy before the fork.
    return app.ServerSettings(
        listen=parse_listen_address(options.listen),
        transport=options,
        access=create_access,
        create_hooks=create_hooks,
        database_url=database_url,
        policy=create_policy,
        unauthenticated=options.auth == "none",
        limits=ServerLimits(max_body_bytes=options.body_limit * 1024 * 1024, max_versions=options.versions),
        render_metrics=lambda: render_gauges(open_state_database(), session.clock),
    )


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
