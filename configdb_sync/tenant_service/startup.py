"""Assemble the tenant service from a session and its options, and run it."""

from collections.abc import Callable
from contextlib import closing
from dataclasses import dataclass, replace
from functools import partial
from pathlib import Path

from configdb_sync.api.admin.serve import read_public_credentials, read_token
from configdb_sync.api.service import ServiceApi
from configdb_sync.api.status import decide_statuses
from configdb_sync.api.wiring.embedded import EMBEDDED
from configdb_sync.api.wiring.outside_changes import track_outside_changes
from configdb_sync.api.wiring.session import Session
from configdb_sync.infrastructure.http.listen_address import ListenAddress
from configdb_sync.infrastructure.http.session import RetryPolicy
from configdb_sync.infrastructure.keystone import clouds
from configdb_sync.infrastructure.keystone.passwords import log_in, revoke
from configdb_sync.infrastructure.policy.enforcer import Policy
from configdb_sync.infrastructure.policy.rules import build_default_rules
from configdb_sync.infrastructure.store.engine import is_postgresql_url, with_application_name
from configdb_sync.infrastructure.web.access import Access, OpenAccess, TokenAccess
from configdb_sync.infrastructure.web.bulkhead import Bulkhead
from configdb_sync.infrastructure.web.service import JsonFormatter, TextFormatter, install_formatter
from configdb_sync.operations.services import peers
from configdb_sync.operations.status.history import StatusHistory
from configdb_sync.tenant_service import service
from configdb_sync.tenant_service.policy import TenantTokenAccess
from configdb_sync.tenant_service.service import TenantServiceOptions
from configdb_sync.tenant_service.status_page.pages import StatusPage
from configdb_sync.tenant_service.status_page.sessions import KeystoneSessions, Sessions, TokenSessions
from configdb_sync.tenants.outbox_worker import LazyClient
from configdb_sync.tenants.registry import Registry
from configdb_sync.tenants.status_chain import DriverChain
from configdb_sync.tenants.status_drivers import DriverServices, load_drivers

_REQUEST_RETRY_POLICY = RetryPolicy(attempts=2, max_elapsed=5.0)
"""A client is waiting for the response, so give up on ConfigDB quickly. Pending work is retried later."""


def run_tenant_service(
    session: Session, options: TenantServiceOptions, on_ready: Callable[[list[str], Path | None], None]
) -> None:
    """Serve the tenant API until SIGTERM or SIGINT.

    ``on_ready`` is called with the endpoints' URLs (the admin endpoint first) and the path of the token file, which is
    None without token authentication. Raises ``SettingsError`` or ``StateError`` before the service starts listening.
    """
    formatter = (
        JsonFormatter(run=session.service_id) if options.log_format == "json" else TextFormatter(session.service_id)
    )
    install_formatter(formatter)
    token_path = (options.token_file or session.state.tenants_token_file) if options.auth == "token" else None

    def announce(urls: list[str]) -> None:
        peers.warn_about_differences(session.database_url)
        on_ready(urls, token_path)

    config = _build_service(session, options)
    if is_postgresql_url(config.database_url):
        label = _describe_server(session, options).label
        config = replace(config, database_url=with_application_name(config.database_url, label))
    service.serve(config, announce)


def _describe_server(session: Session, options: TenantServiceOptions) -> peers.Server:
    uses_tenant_tokens = options.public is not None and read_public_credentials(session, vars(options)) is None
    return peers.describe_server(
        "tenants",
        mask_key=session.state.read_mask_key(),
        token=_read_admin_token(session, options) if options.auth == "token" else None,
        tenants_key=session.state.read_tenants_key() if uses_tenant_tokens else None,
        other_database_url=session.configdb_database_url if session.settings.configdb == EMBEDDED else None,
    )


def _read_admin_token(session: Session, options: TenantServiceOptions) -> str:
    return read_token(options.token_file) if options.token_file else session.state.read_tenants_token()


def check_tenant_service(session: Session, options: TenantServiceOptions) -> dict[str, ListenAddress]:
    """Validate the service options without starting the service.

    Returns the listen addresses, keyed by option name. Invalid options raise the same errors as in
    ``run_tenant_service``.
    """
    config = _build_service(session, options)
    service.check_listeners(options)
    with closing(session.open_registry(connections=1)) as registry:
        config.drivers(registry, LazyClient(session.open_client), lambda _driver: None)
    return options.listeners


def _build_service(session: Session, options: TenantServiceOptions) -> service.TenantsService:
    authentication = _Authentication(
        session, options, options.create_keystone_bulkhead(session), options.create_keystone_bulkhead(session)
    )

    def create_policy() -> Policy:
        return Policy(session.clock, build_default_rules(options.admin_role, options.read_role), options.policy_file)

    def create_driver_chain(
        registry: Registry, client: LazyClient, on_failure: Callable[[str], None]
    ) -> DriverChain | None:
        if options.drivers == "none":
            return None
        names = [name.strip() for name in options.drivers.split(",")]
        history = StatusHistory(registry.database, session.clock)
        decide, track = partial(decide_statuses, session, history), partial(track_outside_changes, session, history)
        drivers = load_drivers(names, DriverServices(registry.database, client, session.clock, decide, track))
        return DriverChain(registry, drivers, session.clock, options.max_age, on_failure)

    def create_status_page(registry: Registry) -> StatusPage:
        return StatusPage(
            history=StatusHistory(registry.database, session.clock, session.settings.levels),
            sessions=authentication.create_sessions,
            secure=options.tls_cert is not None or options.behind_proxy,
        )

    # Each worker creates these objects again. Creating them here detects invalid credentials and policies before the
    # workers are forked.
    authentication.create_admin_access()
    create_policy()
    with closing(session.open_registry(connections=1)) as registry:
        authentication.create_public_access(registry)
    return service.TenantsService(
        options,
        access=authentication.create_admin_access,
        database_url=session.database_url,
        configdb_database_url=session.configdb_database_url,
        public_access=authentication.create_public_access,
        connect=lambda: session.open_client(policy=_REQUEST_RETRY_POLICY),
        drivers=create_driver_chain,
        documents=lambda client: ServiceApi(session, client),
        status_page=create_status_page,
        policy=create_policy,
    )


@dataclass(frozen=True)
class _Authentication:
    """Creates the authenticators for the admin endpoint, the public endpoint and the status page."""

    session: Session
    options: TenantServiceOptions
    admin_bulkhead: Bulkhead
    public_bulkhead: Bulkhead

    def create_admin_access(self) -> Access:
        return self.options.wrap_operator_access(self._create_operator_access(), self.session)

    def create_public_access(self, registry: Registry) -> Access:
        access: Access
        cloud = read_public_credentials(self.session, vars(self.options))
        if cloud is not None:
            access = self.options.create_keystone_access(cloud, self.session, "tenants-public", self.public_bulkhead)
        else:
            access = TenantTokenAccess(self.session.state.read_tenants_key(), registry)
        return self.options.limit_invalid_tokens(access, self.session)

    def create_sessions(self, access: Access) -> Sessions | None:
        """Return the status page's session backend, or None if signing in is not required."""
        if self.options.auth == "keystone":
            environ, in_slot = self.session.environ, self.admin_bulkhead.take_slot()
            # Reuse the masking key, which exists before the service starts. If a worker created a new key, the key
            # would be mistaken for a configuration change.
            cloud, secret_key = clouds.read(environ), self.session.state.read_mask_key()
            return KeystoneSessions(cloud, access, secret_key, in_slot(log_in), in_slot(partial(revoke, environ)))
        operator_access = self._create_operator_access()
        return TokenSessions(operator_access) if isinstance(operator_access, TokenAccess) else None

    def _create_operator_access(self) -> Access:
        options, session = self.options, self.session
        if options.auth == "keystone":
            cloud = clouds.read(session.environ)
            return options.create_password_access(cloud, session, "tenants-admin", self.admin_bulkhead)
        if options.auth == "none":
            return OpenAccess(options.admin_role)
        return TokenAccess(_read_admin_token(session, options), options.admin_role)
