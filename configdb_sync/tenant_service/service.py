"""Assemble the tenant service from a session and its options, check it, and run it."""

from collections.abc import Callable, Iterator
from contextlib import closing, contextmanager
from dataclasses import dataclass, replace
from functools import partial
from http.client import HTTPException
from pathlib import Path
from wsgiref.types import WSGIApplication

from configdb_sync.api.admin.serve import ServiceOptions, read_public_credentials, read_token
from configdb_sync.api.service import ServiceApi
from configdb_sync.api.status import decide_statuses
from configdb_sync.api.tenants import build_outbox
from configdb_sync.api.wiring.embedded import EMBEDDED
from configdb_sync.api.wiring.outside_changes import track_outside_changes
from configdb_sync.api.wiring.session import Session
from configdb_sync.basics.common.tls_errors import describe_cause
from configdb_sync.errors import ConfigDBSyncError, SettingsError
from configdb_sync.infrastructure.http.listen_address import ListenAddress, parse_listen_address
from configdb_sync.infrastructure.http.session import RetryPolicy
from configdb_sync.infrastructure.keystone import clouds
from configdb_sync.infrastructure.keystone.passwords import log_in, revoke
from configdb_sync.infrastructure.store.database import close_all_databases
from configdb_sync.infrastructure.store.engine import is_postgresql_url, with_application_name
from configdb_sync.infrastructure.web.access import Access, OpenAccess, TokenAccess
from configdb_sync.infrastructure.web.rate_limits import create_rate_limiter
from configdb_sync.infrastructure.web.service import (
    JsonFormatter,
    TextFormatter,
    TransportOptions,
    check_exposure,
    install_formatter,
    run_service,
)
from configdb_sync.operations.services import peers
from configdb_sync.operations.status.history import StatusHistory
from configdb_sync.tenant_service import metrics
from configdb_sync.tenant_service.app import TenantsApplication
from configdb_sync.tenant_service.context import ApiLimits, ServiceContext
from configdb_sync.tenant_service.messages import MAX_UNEXPECTED_BODY_BYTES
from configdb_sync.tenant_service.policy import TenantTokenAccess
from configdb_sync.tenant_service.sessions import KeystoneSessions, Sessions, TokenSessions
from configdb_sync.tenant_service.sign_in import SignIn, SignInFailures
from configdb_sync.tenants.outbox_worker import LazyClient, OutboxWorker
from configdb_sync.tenants.proxy_check import find_proxy_problem
from configdb_sync.tenants.registry import Registry, open_registry
from configdb_sync.tenants.results import DEFAULT_RETENTION_DAYS
from configdb_sync.tenants.rows import MICROSECONDS_PER_DAY
from configdb_sync.tenants.status_chain import DriverChain
from configdb_sync.tenants.status_drivers import DEFAULT_DRIVERS, DriverServices, load_drivers
from configdb_sync.tenants.usage import open_usage_log

_REQUEST_RETRY_POLICY = RetryPolicy(attempts=2, max_elapsed=5.0)
"""A client is waiting for the response, so give up on ConfigDB quickly. Pending work is retried later."""


@dataclass(frozen=True, kw_only=True)
class TenantServiceOptions(ServiceOptions):
    """The options of the tenant service; see ``configdb-sync serve tenants --help``.

    ``retention`` is in days, ``max_age`` in seconds, and the rates are requests per second for each worker.
    """

    admin: str = "127.0.0.1:8083"
    public: str | None = None
    admin_role: str = "admin"
    tenant_tokens: bool = False
    public_cloud: str | None = None
    retention: float = DEFAULT_RETENTION_DAYS
    listed: int = 100
    drivers: str = ",".join(DEFAULT_DRIVERS)
    max_age: float = 10
    usage_log: Path | None = None
    rate: float = 100
    admin_rate: float = 0
    metrics_tenants: int = 100
    log_format: str = "text"

    @property
    def listeners(self) -> dict[str, ListenAddress]:
        """The addresses of the enabled endpoints, by name. Raises ``SettingsError`` for a malformed address."""
        addresses = {"admin": self.admin, "public": self.public}
        return {name: parse_listen_address(text, f"--{name}") for name, text in addresses.items() if text is not None}


class TenantService:
    """Creates the parts of the service. Each worker process creates separate parts after it has been forked.

    Raises ``SettingsError`` if the credentials or the policy are invalid.
    """

    def __init__(self, session: Session, options: TenantServiceOptions) -> None:
        self.session = session
        self.options = options
        self._admin_bulkhead = options.create_keystone_bulkhead(session)
        self._public_bulkhead = options.create_keystone_bulkhead(session)
        self._sign_in_failures = SignInFailures(session.clock)
        # Each worker creates these objects again. Creating them here detects invalid credentials and policies before
        # the workers are forked.
        self.create_admin_access()
        options.create_policy(session, options.admin_role)
        # This also migrates the database once. Connections must not be inherited by the workers.
        with closing(session.open_registry(connections=1)) as registry:
            self.create_public_access(registry)

    def create_driver_chain(
        self, registry: Registry, client: LazyClient, on_failure: Callable[[str], None]
    ) -> DriverChain | None:
        """Load the status drivers, or return None if they are disabled."""
        options, session = self.options, self.session
        if options.drivers == "none":
            return None
        names = [name.strip() for name in options.drivers.split(",")]
        history = StatusHistory(registry.database, session.clock)
        decide, track = partial(decide_statuses, session, history), partial(track_outside_changes, session, history)
        drivers = load_drivers(names, DriverServices(registry.database, client, session.clock, decide, track))
        return DriverChain(registry, drivers, session.clock, options.max_age, on_failure)

    def create_context(self, database_url: str, metrics_directory: Path) -> ServiceContext:
        """Open the registry, load the status drivers and start the outbox worker."""
        options, session = self.options, self.session
        database = open_registry(database_url, connections=len(options.listeners) * options.threads + 1)
        registry = Registry(database, max_listed=options.listed)
        request_metrics = metrics.RequestMetrics(metrics_directory, options.metrics_tenants)
        client = LazyClient(partial(session.open_client, policy=_REQUEST_RETRY_POLICY))
        documents = ServiceApi(replace(session, get_shared_database=lambda: database), client)
        documents.finish_changes()
        return ServiceContext(
            registry,
            limits=ApiLimits(retention=int(options.retention * MICROSECONDS_PER_DAY)),
            metrics=request_metrics,
            drivers=self.create_driver_chain(registry, client, request_metrics.count_driver_failure),
            documents=documents,
            history=StatusHistory(registry.database, session.clock, session.settings.levels),
            worker=OutboxWorker(build_outbox(session, registry, client)),
        )

    def add_status_page(self, context: ServiceContext, access: Access) -> ServiceContext:
        """Return the admin endpoint's context, with the status page's sign-in."""
        sign_in = None
        if (sessions := self.create_sessions(access)) is not None:
            secure = self.options.tls_cert is not None or self.options.behind_proxy
            sign_in = SignIn(sessions, context.registry, context.clock, self._sign_in_failures, secure=secure)
        return replace(context, sign_in=sign_in)

    def create_admin_access(self) -> Access:
        """Create the admin endpoint's authenticator."""
        return self.options.wrap_operator_access(self._create_operator_access(), self.session)

    def create_public_access(self, registry: Registry) -> Access:
        """Create the public endpoint's authenticator."""
        access: Access
        cloud = read_public_credentials(self.session, vars(self.options))
        if cloud is not None:
            access = self.options.create_keystone_access(cloud, self.session, "tenants-public", self._public_bulkhead)
        else:
            access = TenantTokenAccess(self.session.state.read_tenants_key(), registry)
        return self.options.limit_invalid_tokens(access, self.session)

    def create_sessions(self, access: Access) -> Sessions | None:
        """Return the status page's session backend, or None if signing in is not required."""
        if self.options.auth == "keystone":
            environ, in_slot = self.session.environ, self._admin_bulkhead.take_slot()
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
            return options.create_password_access(cloud, session, "tenants-admin", self._admin_bulkhead)
        if options.auth == "none":
            return OpenAccess(options.admin_role)
        return TokenAccess(_read_admin_token(session, options), options.admin_role)


def check_listeners(options: TenantServiceOptions) -> None:
    """Raise ``SettingsError`` if listening on the configured addresses would be unsafe."""
    admin, public = options.listeners["admin"], options.listeners.get("public")
    check_exposure(admin, options, unauthenticated=options.auth == "none")
    if public is not None:
        check_exposure(public, options, unauthenticated=False)
        # Requests are dispatched to the endpoints by port.
        if public.port == admin.port != 0:
            raise SettingsError(
                f"--admin and --public both use port {admin.port}", hint="use a different port for each endpoint"
            )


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

    service, database_url = TenantService(session, options), session.database_url
    if is_postgresql_url(database_url):
        database_url = with_application_name(database_url, _describe_server(session, options).label)
    check_listeners(options)
    if options.usage_log is not None:
        open_usage_log(options.usage_log)
    addresses = {f"--{name}": address for name, address in options.listeners.items()}

    def check_and_announce(ports: list[int]) -> None:
        listeners = [replace(address, port=port) for address, port in zip(addresses.values(), ports, strict=True)]
        for listener in listeners:
            _check_raw_target(listener, options)
        peers.warn_about_differences(session.database_url)
        on_ready([f"{options.scheme}://{listener.format()}" for listener in listeners], token_path)

    with metrics.create_metrics_directory() as metrics_directory:
        run_service(
            addresses,
            options,
            partial(_open_application, service, database_url, metrics_directory),
            max_body_bytes=max(ApiLimits.max_body_bytes, MAX_UNEXPECTED_BODY_BYTES),
            on_ready=check_and_announce,
        )


def check_tenant_service(session: Session, options: TenantServiceOptions) -> dict[str, ListenAddress]:
    """Validate the service options without starting the service.

    Returns the listen addresses, keyed by option name. Invalid options raise the same errors as in
    ``run_tenant_service``.
    """
    service = TenantService(session, options)
    check_listeners(options)
    with closing(session.open_registry(connections=1)) as registry:
        service.create_driver_chain(registry, LazyClient(session.open_client), lambda _driver: None)
    return options.listeners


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


@contextmanager
def _open_application(
    service: TenantService, database_url: str, metrics_directory: Path, ports: list[int]
) -> Iterator[WSGIApplication]:
    """Set up a worker process, and yield its WSGI application."""
    options = service.options
    if options.usage_log is not None:
        open_usage_log(options.usage_log)
    context = service.create_context(database_url, metrics_directory)
    policy = options.create_policy(service.session, options.admin_role)

    def create_endpoint(access: Access, *, public: bool) -> TenantsApplication:
        endpoint_context = context if public else service.add_status_page(context, access)
        buckets = create_rate_limiter(context.clock, options.rate if public else options.admin_rate)
        return TenantsApplication(endpoint_context, access, policy, public, buckets, options.behind_proxy)

    endpoints = [create_endpoint(service.create_admin_access(), public=False)]
    if options.public is not None:
        endpoints.append(create_endpoint(service.create_public_access(context.registry), public=True))
    # A request's endpoint is selected by the listening port, which a client cannot forge.
    endpoints_by_port = dict(zip(map(str, ports), endpoints, strict=True))
    yield lambda environ, start_response: endpoints_by_port[environ["SERVER_PORT"]](environ, start_response)
    close_all_databases()


def _check_raw_target(listener: ListenAddress, transport: TransportOptions) -> None:
    """Check that request URLs reach the application undecoded. Raises ``ConfigDBSyncError`` otherwise."""
    try:
        tls = transport.tls_cert is not None
        problem = find_proxy_problem(listener.host, listener.port, tls=tls, check_proxy=False)
    except (OSError, HTTPException) as error:
        problem = f"cannot connect to {listener.format()}: {describe_cause(error)}"
    if problem is not None:
        raise ConfigDBSyncError(
            f"the service failed its self-check: {problem}",
            hint=f"check that no firewall rule blocks or redirects local connections to {listener.format()}",
        )
