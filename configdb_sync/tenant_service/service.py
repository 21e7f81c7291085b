"""Run the tenant service, with checks before and after it starts listening."""

from collections.abc import Callable, Iterable, Iterator
from contextlib import AbstractContextManager, contextmanager
from dataclasses import dataclass, field, replace
from http.client import HTTPException
from pathlib import Path
from wsgiref.types import StartResponse, WSGIApplication, WSGIEnvironment

from configdb_sync.api.admin.serve import ServiceOptions
from configdb_sync.api.service import ServiceApi
from configdb_sync.basics.common.clock import SystemClock
from configdb_sync.basics.common.tls_errors import describe_cause
from configdb_sync.configdb.client.client import ConfigDBClient
from configdb_sync.errors import ConfigDBSyncError, SettingsError
from configdb_sync.infrastructure.http.listen_address import ListenAddress, parse_listen_address
from configdb_sync.infrastructure.policy.enforcer import Policy
from configdb_sync.infrastructure.store.database import close_all_databases
from configdb_sync.infrastructure.web.access import Access
from configdb_sync.infrastructure.web.rate_limits import create_rate_limiter
from configdb_sync.infrastructure.web.service import TransportOptions, check_exposure, run_service
from configdb_sync.tenant_service import metrics
from configdb_sync.tenant_service.app import TenantsApplication
from configdb_sync.tenant_service.context import ApiLimits, ServiceContext
from configdb_sync.tenant_service.messages import MAX_UNEXPECTED_BODY_BYTES
from configdb_sync.tenant_service.status_page.pages import StatusPage
from configdb_sync.tenants.outbox_worker import LazyClient, OutboxWorker
from configdb_sync.tenants.proxy_check import find_proxy_problem
from configdb_sync.tenants.registry import Registry, open_registry
from configdb_sync.tenants.results import DEFAULT_RETENTION_DAYS
from configdb_sync.tenants.rows import MICROSECONDS_PER_DAY
from configdb_sync.tenants.status_chain import DriverChain
from configdb_sync.tenants.status_drivers import DEFAULT_DRIVERS
from configdb_sync.tenants.usage import open_usage_log

CreateDrivers = Callable[[Registry, LazyClient, Callable[[str], None]], DriverChain | None]
"""A factory for the chain of status drivers. Its last argument is the chain's ``on_failure`` callback."""


@dataclass(frozen=True, kw_only=True)
class TenantServiceOptions(ServiceOptions):
    """The options of the tenant service; see ``configdb-sync serve tenants --help``.

    ``retention`` is in days, ``max_age`` in seconds, and the rates are requests per second for each worker.
    """

    admin: str = "127.0.0.1:8083"
    public: str | None = None
    admin_role: str = "admin"
    read_role: str | None = None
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


@dataclass(frozen=True)
class TenantsService:
    """The configuration of the service. The callables are factories, which are called in each worker process."""

    options: TenantServiceOptions
    database_url: str = field(repr=False)
    configdb_database_url: str = field(repr=False)
    access: Callable[[], Access]
    public_access: Callable[[Registry], Access]
    connect: Callable[[], AbstractContextManager[ConfigDBClient]]
    drivers: CreateDrivers
    documents: Callable[[LazyClient], ServiceApi]
    status_page: Callable[[Registry], StatusPage]
    policy: Callable[[], Policy]


def check_listeners(options: TenantServiceOptions) -> None:
    """Raise ``SettingsError`` if listening on the configured addresses would be unsafe."""
    admin, public = options.listeners["admin"], options.listeners.get("public")
    check_exposure(admin, options, unauthenticated=options.auth == "none")
    if public is not None:
        check_exposure(public, options, unauthenticated=False)
        # PortDispatcher relies on different ports.
        if public.port == admin.port != 0:
            raise SettingsError(
                f"--admin and --public both use port {admin.port}", hint="use a different port for each endpoint"
            )


def serve(service: TenantsService, on_ready: Callable[[list[str]], None]) -> None:
    """Run the tenant service until it receives SIGTERM or SIGINT.

    ``on_ready`` is called with the endpoint URLs after the startup self-check has passed. Startup can fail with
    ``SettingsError`` or ``StateError``.
    """
    options = service.options
    check_listeners(options)
    if options.usage_log is not None:
        open_usage_log(options.usage_log)
    # Migrate the database once. Connections must not be inherited by the workers.
    open_registry(service.database_url, connections=1).close()
    addresses = {f"--{name}": address for name, address in options.listeners.items()}

    def check_and_announce(ports: list[int]) -> None:
        listeners = [replace(address, port=port) for address, port in zip(addresses.values(), ports, strict=True)]
        for listener in listeners:
            _check_raw_target(listener, options)
        on_ready([f"{options.scheme}://{listener.format()}" for listener in listeners])

    with metrics.create_metrics_directory() as metrics_directory:
        run_service(
            addresses,
            options,
            lambda ports: _open_application(service, metrics_directory, ports),
            max_body_bytes=max(ApiLimits.max_body_bytes, MAX_UNEXPECTED_BODY_BYTES),
            on_ready=check_and_announce,
        )


@contextmanager
def _open_application(service: TenantsService, metrics_directory: Path, ports: list[int]) -> Iterator[WSGIApplication]:
    """Set up a worker process, and yield its WSGI application."""
    options = service.options
    if options.usage_log is not None:
        open_usage_log(options.usage_log)
    context = _create_context(service, metrics_directory)
    status_page = service.status_page(context.registry)
    policy = service.policy()

    def create_endpoint(access: Access, *, public: bool) -> TenantsApplication:
        endpoint_context = (
            context if public else status_page.enable_in_context(context, access, workers=options.workers)
        )
        buckets = create_rate_limiter(context.clock, options.rate if public else options.admin_rate)
        return TenantsApplication(endpoint_context, access, policy, public, buckets, options.behind_proxy)

    admin = create_endpoint(service.access(), public=False)
    if options.public is None:
        yield admin
    else:
        _, public_port = ports
        yield PortDispatcher(public_port, admin, create_endpoint(service.public_access(context.registry), public=True))
    close_all_databases()


def _create_context(service: TenantsService, metrics_directory: Path) -> ServiceContext:
    """Open the registry, load the status drivers and start the outbox worker."""
    options = service.options
    database = open_registry(service.database_url, connections=len(options.listeners) * options.threads + 1)
    registry = Registry(database, max_listed=options.listed)
    request_metrics = metrics.RequestMetrics(metrics_directory, options.metrics_tenants)
    client = LazyClient(service.connect)
    documents = service.documents(client)
    documents.finish_changes()
    return ServiceContext(
        registry,
        ApiLimits(retention=int(options.retention * MICROSECONDS_PER_DAY)),
        metrics=request_metrics,
        client=client,
        drivers=service.drivers(registry, client, request_metrics.count_driver_failure),
        documents=documents,
        worker=OutboxWorker(registry, client, SystemClock(), service.configdb_database_url),
    )


@dataclass(frozen=True)
class PortDispatcher:
    """Dispatches requests to the admin or public endpoint by listening port, which a client cannot forge."""

    public_port: int
    admin: TenantsApplication
    public: TenantsApplication

    def __call__(self, environ: WSGIEnvironment, start_response: StartResponse) -> Iterable[bytes]:
        """Pass a request to its endpoint."""
        application = self.public if environ["SERVER_PORT"] == str(self.public_port) else self.admin
        return application(environ, start_response)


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
