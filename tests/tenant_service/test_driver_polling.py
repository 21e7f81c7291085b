"""When the running service polls a third-party status driver, and what it shows of the result."""

import itertools
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path

import pytest

from configdb_sync.tenants.paths import ResourcePath
from configdb_sync.tenants.status import Status
from configdb_sync.tenants.urls import build_url
from tests.support.tenant_urls import build_move_url
from tests.tenants.support import Service, create_change_info, install_drivers, run_service, url_for

DRIVER_CODE = """
from pathlib import Path

from configdb_sync.tenants.status import Status
from configdb_sync.tenants.status_drivers import StatusDriver

DIRECTORY = Path(__file__).parent


class RecordingDriver(StatusDriver):
    def record(self, name, context):
        with (DIRECTORY / "polls").open("a") as file:
            file.write(f"{name} {context.status and context.status.name}\\n")
        return context

    def get_tenant_status(self, context):
        return self.record("tenant", context)

    def get_environment_status(self, context):
        return self.record("environment", context)

    def get_data_source_status(self, context):
        self.record(context.path.data_source, context)
        status = (DIRECTORY / "status").read_text()
        return context.with_status(Status[status], "x" * 5000) if status else context
"""
ENVIRONMENT_IDS = itertools.count(1)


@dataclass(frozen=True)
class DriverControl:
    """Talks to the driver in the service's process through files."""

    directory: Path

    def report_status(self, status: str) -> None:
        """Make the driver report a status for all data sources, or none if ``status`` is empty."""
        (self.directory / "status").write_text(status)

    def pop_polls(self) -> list[str]:
        """Return the driver's calls since the last time, each as "<resource> <status that it received>"."""
        polls_file = self.directory / "polls"
        polls = polls_file.read_text().splitlines() if polls_file.exists() else []
        polls_file.write_text("")
        return polls


@pytest.fixture(scope="module")
def driver(tmp_path_factory: pytest.TempPathFactory) -> DriverControl:
    directory = tmp_path_factory.mktemp("drivers")
    install_drivers(directory, "recording", DRIVER_CODE, "recording = recording:RecordingDriver")
    return DriverControl(directory)


@pytest.fixture(scope="module")
def service(driver: DriverControl, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Service]:
    state = tmp_path_factory.mktemp("polling") / "state"
    arguments = ("--drivers", "sync, recording", "--max-age", "0", "--workers", "1")
    with run_service(state, *arguments, PYTHONPATH=str(driver.directory)) as service:
        service.registry.create(create_change_info(), "destination")
        yield service


@pytest.fixture
def data_source_path(service: Service, driver: DriverControl) -> ResourcePath:
    """The first of two data sources of a new tenant."""
    environment = next(ENVIRONMENT_IDS)
    tenant = service.registry.create(create_change_info(), f"tenant {environment}")
    service.registry.register(create_change_info(), tenant.id, environment, {"astute": None, "plugins/x": None})
    driver.report_status("")
    driver.pop_polls()
    return ResourcePath(tenant.id, environment, "astute")


@pytest.mark.slow
def test_get_polls_the_driver_and_stores_its_status(
    service: Service, driver: DriverControl, data_source_path: ResourcePath
) -> None:
    """Details that are too long are truncated, and an unchanged status is not written again."""
    api, url = service.admin, build_url(data_source_path)
    assert api.get(url).json["status"] is None
    assert driver.pop_polls() == ["astute None"]
    for status in ("BUILD", "ERROR", "ACTIVE"):
        driver.report_status(status)
        response = api.get(url)
        assert (response.status, response.json["status"]) == (200, status)
        assert len(response.json["status_details"]) == 4096
        assert response.json["status_details"].endswith("(truncated)")
        assert response.headers["x-resource-status"] == status
    assert api.get(url).etag == api.get(url).etag, "an unchanged status must not be written again"

    driver.pop_polls()
    assert api.get(url_for(data_source_path.tenant)).json["status"] == "ACTIVE"
    assert driver.pop_polls() == ["astute None", "plugins/x None", "environment ACTIVE", "tenant ACTIVE"]
    driver.report_status("")
    assert api.get(url_for(data_source_path.tenant)).json["status"] is None


@pytest.mark.slow
def test_tenant_and_environment_show_the_aggregate_status(
    service: Service, driver: DriverControl, data_source_path: ResourcePath
) -> None:
    """A tenant and an environment show the most urgent status among their data sources."""
    for status in (Status.BUILD, Status.ERROR):
        driver.report_status(status.name)
        for url in (url_for(data_source_path.tenant), url_for(data_source_path.tenant, data_source_path.environment)):
            body = service.admin.get(url).json
            assert body["status"] == status.name
            assert body["status_details"].startswith(f"2 of 2 data sources: {status.name}; astute and 1 more")


def test_driver_is_polled_only_if_the_response_includes_the_status(
    service: Service, driver: DriverControl, data_source_path: ResourcePath
) -> None:
    """The list of tenants, move previews and requests whose ``fields`` omit the status call no driver."""
    api, tenant_url = service.admin, url_for(data_source_path.tenant)
    for resource in (
        ResourcePath(data_source_path.tenant),
        ResourcePath(data_source_path.tenant, data_source_path.environment),
        data_source_path,
    ):
        for query in ("?fields=id", "?fields=metadata,created_at", "?fields="):
            assert api.get(build_url(resource) + query).status == 200
        assert api.get(build_move_url(resource, "destination")).status == 200
    for url in ("/v1.0", "/audit", "/healthz"):
        assert api.get(url).status == 200
    assert driver.pop_polls() == []

    for query in ("?fields=id,status", "?fields=status_details", ""):
        assert api.get(build_url(data_source_path) + query).status == 200
        assert len(driver.pop_polls()) == 1
    assert api("HEAD", build_url(data_source_path)).status == 204
    assert len(driver.pop_polls()) == 1, "the headers contain the status"
    for url in (f"{tenant_url}/environments", f"{tenant_url}/resources"):
        assert api.get(url).status == 200
        assert driver.pop_polls(), "a tenant that reads only its lists must learn of a dead sync too"


@pytest.mark.slow
def test_moves_use_the_stored_status(service: Service, driver: DriverControl, data_source_path: ResourcePath) -> None:
    """A driver's new status affects a move only after a GET has stored it."""
    api, move_url = service.admin, build_move_url(data_source_path, "destination")
    etag = api.get(move_url).etag
    driver.report_status("BUILD")
    assert api.get(move_url).etag == etag
    assert api.get(build_url(data_source_path)).json["status"] == "BUILD"
    assert api.post(move_url, f"If-Match: {etag}").status == 412
    assert api.post(move_url).status == 409
