"""Run the tenant service, with checks before and after it starts listening."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator
from contextlib import AbstractContextManager, contextmanager
from dataclasses import dataclass, field, replace
from http.client import HTTPException
from pathlib import Path
from wsgiref.types import StartResponse, WSGIApplication, WSGIEnvironment

from configdb_sync.api.service import ServiceApi
from configdb_sync.basics.common.clock import SystemClock
from configdb_sync.basics.common.tls_errors import describe_cause
from configdb_sync.configdb.client.client import ConfigDBClient
from configdb_sync.errors import ConfigDBSyncError, SettingsError
from configdb_sync.infrastructure.http.listen_address import ListenAddress
from configdb_sync.infrastructure.policy.enforcer import Policy
from configdb_sync.infrastructure.policy.rules import build_default_rules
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
from configdb_sync.tenants.status_chain import DriverChain
from configdb_sync.tenants.usage import open_usage_log

CreateDrivers = Callable[[Registry, LazyClient, Callable[[str], None]], DriverChain | None]
"""A factory for the chain of status drivers. Its last argument is the chain's ``on_failure`` callback."""


@dataclass(frozen=True)
class TenantsService:
    """The configuration of the service. The callables are factories, which are called in each worker process.

    ``rate`` and ``admin_rate`` limit each client's requests per second on the two endpoints; 0 means no limit.
    ``metrics_tenants`` is how many tenants get their own metrics.
    """

    admin: ListenAddress
    access: Callable[[], Access]
    database_url: str = field(repr=False)
    configdb_database_url: str = field(repr=False)
    transport: TransportOptions = field(default_factory=TransportOptions)
    limits: ApiLimits = field(default_factory=ApiLimits)
    max_listed: int = 100
    unauthenticated: bool = False
    connect: Callable[[], AbstractContextManager[ConfigDBClient]] | None = None
    drivers: CreateDrivers = lambda _registry, _client, _on_failure: None
    documents: Callable[[LazyClient], ServiceApi | None] = lambda _client: None
    usage_log: Path | None = None
    public: ListenAddress | None = None
    public_access: Callable[[Registry], Access] | None = None
    status_page: Callable[[Registry], StatusPage] | None = None
    policy: Callable[[], Policy] = lambda: Policy(SystemClock(), build_default_rules())
    rate: float = 0.0
    admin_rate: float = 0.0
    metrics_tenants: int = 100


def check_listeners(service: TenantsService) -> None:
    """Raise ``SettingsError`` if listening on the configured addresses would be unsafe."""
    check_exposure(service.admin, service.transport, unauthenticated=service.unauthenticated)
    if service.public is not None:
        check_exposure(service.public, service.transport, unauthenticated=False)
        # PortDispatcher relies on different ports.
        if service.public.port == service.admin.port != 0:
            raise SettingsError(
                f"--admin and --public both use port {service.admin.port}",
                hint="use a different port for each endpoint",
            )


def serve(service: TenantsService, on_ready: Callable[[list[str]], None]) -> None:
    """Run the tenant service until it receives SIGTERM or SIGINT.

    ``on_ready`` is called with the endpoint URLs after the startup self-check has passed. Startup can fail with
    ``SettingsError`` or ``StateError``.
    """
    check_listeners(service)
    if service.usage_log is not None:
        open_usage_log(service.usage_log)
    # Migrate the database once. Connections must not be inherited by the workers.
    open_registry(service.database_url, connections=1).close()
    addresses = {"--admin": service.admin} | ({} if service.public is None else {"--public": service.public})

    def check_and_announce(ports: list[int]) -> None:
        listeners = [replace(address, port=port) for address, port in zip(addresses.values(), ports, strict=True)]
        for listener in listeners:
            _check_raw_target(listener, service.transport)
        on_ready([f"{service.transport.scheme}://{listener.format()}" for listener in listeners])

    with metrics.create_metrics_directory() as metrics_directory:
        run_service(
            addresses,
            service.transport,
            lambda ports: _open_application(service, metrics_directory, ports),
            max_body_bytes=max(service.limits.max_body_bytes, MAX_UNEXPECTED_BODY_BYTES),
            on_ready=check_and_announce,
        )


@contextmanager
def _open_application(service: TenantsService, metrics_directory: Path, ports: list[int]) -> Iterator[WSGIApplication]:
    """Set up a worker process, and yield its WSGI application."""
    if service.usage_log is not None:
        open_usage_log(service.usage_log)
    context = _create_context(service, metrics_directory)
    status_page = None if service.status_page is None else service.status_page(context.registry)
    policy = service.policy()

    def create_endpoint(access: Access, *, public: bool) -> TenantsApplication:
        endpoint_context = context
        if status_page is not None and not public:
            endpoint_context = status_page.enable_in_context(context, access, workers=service.transport.workers)
        buckets = create_rate_limiter(context.clock, service.rate if public else service.admin_rate)
        return TenantsApplication(endpoint_context, access, policy, public, buckets, service.transport.behind_proxy)

    admin = create_endpoint(service.access(), public=False)
    if service.public is None or service.public_access is None:
        yield admin
    else:
        _, public_port = ports
        yield PortDispatcher(public_port, admin, create_endpoint(service.public_access(context.registry), public=True))
    close_all_databases()


def _create_context(service: TenantsService, metrics_directory: Path) -> ServiceContext:
    """Open the registry and, if ConfigDB is configured, load the status drivers and start the outbox worker."""
    endpoint_count = 1 if service.public is None else 2
    database = open_registry(service.database_url, connections=endpoint_count * service.transport.threads + 1)
    registry = Registry(database, max_listed=service.max_listed)
    request_metrics = metrics.RequestMetrics(metrics_directory, service.metrics_tenants)
    context = ServiceContext(registry, service.limits, metrics=request_metrics)
    if service.connect is None:
        return context
    client = LazyClient(service.connect)
    return replace(
        context,
        client=client,
        drivers=service.drivers(registry, client, request_metrics.count_driver_failure),
        documents=service.documents(client),
        worker=OutboxWorker(registry, client, context.clock, service.configdb_database_url),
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
        tls = transport.certificate is not None
        problem = find_proxy_problem(listener.host, listener.port, tls=tls, check_proxy=False)
    except (OSError, HTTPException) as error:
        problem = f"cannot connect to {listener.format()}: {describe_cause(error)}"
    if problem is not None:
        raise ConfigDBSyncError(
            f"the service failed its self-check: {problem}",
            hint=f"check that no firewall rule blocks or redirects local connections to {listener.format()}",
        )
