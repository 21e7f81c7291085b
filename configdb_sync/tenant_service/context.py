"""The limits and dependencies that are shared by all requests to an endpoint."""

from dataclasses import dataclass, field

from configdb_sync.api.service import ServiceApi
from configdb_sync.basics.common.clock import Clock, SystemClock
from configdb_sync.basics.common.versioned_cache import VersionedCache
from configdb_sync.operations.status.configdb_probe import ConfigDBProbe
from configdb_sync.operations.status.history import StatusHistory
from configdb_sync.tenant_service.metrics import RequestMetrics
from configdb_sync.tenant_service.sign_in import SignIn
from configdb_sync.tenants.outbox_worker import OutboxWorker
from configdb_sync.tenants.parameters import PageLimits
from configdb_sync.tenants.registry import Registry
from configdb_sync.tenants.results import DEFAULT_RETENTION_DAYS
from configdb_sync.tenants.rows import MICROSECONDS_PER_DAY
from configdb_sync.tenants.status_chain import DriverChain

_MAX_ETAGS = 1000


@dataclass(frozen=True)
class ApiLimits(PageLimits):
    """The limits of an endpoint. ``retention`` is how long a deleted tenant can be recovered, in microseconds."""

    max_body_bytes: int = 1024 * 1024
    retention: int = DEFAULT_RETENTION_DAYS * MICROSECONDS_PER_DAY


@dataclass(frozen=True)
class ServiceContext:
    """The dependencies of the request handlers.

    If ``sign_in`` is None, the status page does not require signing in, and is served only on loopback addresses.
    ``etags`` belongs to ``cache_etag``.
    """

    registry: Registry
    documents: ServiceApi
    worker: OutboxWorker
    metrics: RequestMetrics
    history: StatusHistory
    limits: ApiLimits = field(default_factory=ApiLimits)
    drivers: DriverChain | None = None
    sign_in: SignIn | None = None
    probe: ConfigDBProbe = field(default_factory=ConfigDBProbe)
    etags: VersionedCache = field(default_factory=lambda: VersionedCache(_MAX_ETAGS))
    clock: Clock = field(default_factory=SystemClock)
