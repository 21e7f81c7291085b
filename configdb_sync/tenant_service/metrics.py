"""Prometheus metrics of the tenant service, summed over all worker processes.

The number of distinct ``tenant`` labels is limited. Tenants beyond the limit are counted under ``/other``. A label is
assigned on a tenant's first successful request, so that requests for nonexistent tenants cannot exhaust the limit.
"""

import fcntl
import json
import os
import shutil
import tempfile
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from prometheus_client import Counter, Histogram, values
from prometheus_client.core import GaugeMetricFamily
from prometheus_client.multiprocess import MultiProcessCollector

from configdb_sync.basics.common.private_files import is_disk_full
from configdb_sync.operations.status.gauges import render_families

# These labels cannot collide with a tenant ID, which never contains a slash.
OTHER_TENANTS = "/other"
NO_TENANT = "/none"

_PREFIX = "configdb_sync_tenants"
_METHODS = frozenset({"GET", "HEAD", "PUT", "POST", "DELETE"})
_BUCKET_SECONDS = (0.001, 0.0025, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 1.0, 5.0)


@contextmanager
def create_metrics_directory() -> Iterator[Path]:
    """Create the temporary directory in which the workers share their metrics. Call this before forking them."""
    directory = Path(tempfile.mkdtemp(prefix="configdb-sync-metrics-"))
    os.environ["PROMETHEUS_MULTIPROC_DIR"] = str(directory)
    # prometheus-client chose its single-process mode when it was imported, before the variable was set.
    values.ValueClass = values.get_value_class()  # type: ignore[no-untyped-call]
    try:
        yield directory
    finally:
        shutil.rmtree(directory, ignore_errors=True)


def _create_counter(name: str, description: str, *labels: str) -> Counter:
    return Counter(f"{_PREFIX}_{name}", description, labels, registry=None)


class RequestMetrics:
    """The metrics of one worker process. Up to ``max_tenants`` tenants get their own label. Thread-safe."""

    def __init__(self, directory: Path, max_tenants: int) -> None:
        self._directory = directory
        self._max_tenants = max_tenants
        self._labeled_tenants: frozenset[str] = frozenset()
        self._known_series: set[object] = set()
        self._requests = _create_counter(
            "requests", "Requests by endpoint, method and status", "endpoint", "method", "status"
        )
        self._tenant_requests = _create_counter(
            "usage_requests", "Requests by tenant and HTTP status class", "tenant", "status"
        )
        self._tenant_bytes = _create_counter("usage_response_bytes", "Bytes of response bodies by tenant", "tenant")
        self._driver_failures = _create_counter(
            "status_driver_failures", "Polls of status drivers that failed or hung", "driver"
        )
        self._durations = Histogram(
            f"{_PREFIX}_request_seconds", "Duration of requests", ("endpoint",), registry=None, buckets=_BUCKET_SECONDS
        )

    def count_request(
        self, endpoint: str, method: str, *, status: int, tenant: str | None, body_bytes: int, seconds: float
    ) -> None:
        """Count a finished request."""
        label = self._select_tenant_label(tenant, is_successful=status < 400)
        method = method if method in _METHODS else "other"
        if not self._has_space_for((endpoint, method, status, label)):
            return
        self._requests.labels(endpoint, method, status).inc()
        self._tenant_requests.labels(label, f"{status // 100}xx").inc()
        self._tenant_bytes.labels(label).inc(body_bytes)
        self._durations.labels(endpoint).observe(seconds)

    def count_driver_failure(self, driver_name: str) -> None:
        """Count a failed poll of a status driver."""
        if self._has_space_for(driver_name):
            self._driver_failures.labels(driver_name).inc()

    def render(self, *, outbox_size: int) -> bytes:
        """Return the metrics of all workers in Prometheus's text format."""
        requests = MultiProcessCollector(None, str(self._directory)).collect()  # type: ignore[no-untyped-call]
        # A `Gauge` is unsuitable, because each worker would store a separate value.
        outbox = GaugeMetricFamily(f"{_PREFIX}_outbox_waiting", "Changes not yet applied to ConfigDB", outbox_size)
        return render_families([*requests, outbox])

    def _has_space_for(self, series: object) -> bool:
        """Return whether a combination of labels can be counted.

        prometheus-client adds new labels to a sparse, memory-mapped file. On a full disk, SIGBUS would kill the worker.
        """
        if series not in self._known_series and is_disk_full(self._directory):
            return False
        self._known_series.add(series)
        return True

    def _select_tenant_label(self, tenant_id: str | None, *, is_successful: bool) -> str:
        """Return a tenant's metric label.

        The tenant's first successful request reserves a separate label, unless the label limit has been reached.
        """
        if tenant_id is None:
            return NO_TENANT
        if is_successful and tenant_id not in self._labeled_tenants and len(self._labeled_tenants) < self._max_tenants:
            self._reserve_tenant_label(tenant_id)
        return tenant_id if tenant_id in self._labeled_tenants else OTHER_TENANTS

    def _reserve_tenant_label(self, tenant_id: str) -> None:
        """Add a tenant to the list that the workers share, unless the list or the disk is full."""
        if is_disk_full(self._directory):
            return
        with (self._directory / "tenants").open("a+", encoding="ascii") as file:
            fcntl.flock(file, fcntl.LOCK_EX)
            file.seek(0)
            tenants = {json.loads(line) for line in file}
            if tenant_id not in tenants and len(tenants) < self._max_tenants:
                file.write(json.dumps(tenant_id) + "\n")
                tenants.add(tenant_id)
            self._labeled_tenants = frozenset(tenants)
