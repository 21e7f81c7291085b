"""The dependencies of the tenant service's handlers, for tests that call an endpoint in the same process."""

from contextlib import nullcontext
from typing import Any
from unittest.mock import Mock

from configdb_sync.api.service import ServiceApi
from configdb_sync.basics.common.clock import SystemClock
from configdb_sync.operations.status.history import StatusHistory
from configdb_sync.tenant_service.context import ServiceContext
from configdb_sync.tenant_service.metrics import RequestMetrics
from configdb_sync.tenants.outbox_worker import OutboxWorker
from configdb_sync.tenants.registry import Registry


def create_context(registry: Registry, documents: ServiceApi | None = None, **fields: Any) -> ServiceContext:
    """Return a context without an outbox worker or request metrics. The default ConfigDB only supports moves."""
    if documents is None:
        documents = Mock(
            spec=ServiceApi, get_client=Mock(), read_revisions=lambda _: {}, lock_environments=lambda _: nullcontext()
        )
        documents.pin_versions.return_value = documents
    metrics = Mock(spec=RequestMetrics, render=lambda **_: b"")
    fields.setdefault("history", StatusHistory(registry.database, SystemClock()))
    return ServiceContext(registry, documents, Mock(spec=OutboxWorker), metrics, **fields)
