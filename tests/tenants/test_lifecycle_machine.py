"""A state machine that compares the registry with a model of each resource's full history."""

import itertools
from collections.abc import Callable
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

import pytest
from hypothesis import HealthCheck, settings
from hypothesis import strategies as st
from hypothesis.stateful import RuleBasedStateMachine, invariant, precondition, rule, run_state_machine_as_test

from configdb_sync.tenant_service.errors import translate_error
from configdb_sync.tenant_service.representations import compute_row_etag
from configdb_sync.tenants.errors import ResourceMovedError, TenantError
from configdb_sync.tenants.paths import ResourcePath
from configdb_sync.tenants.registry import Registry
from configdb_sync.tenants.rows import ChangeInfo
from configdb_sync.tenants.status import Status, StatusCounts, count_one_data_source
from configdb_sync.tenants.urls import build_url
from tests.support.tenant_urls import build_move_url
from tests.tenants.fixtures import truncate_tables
from tests.tenants.support import Api, run_tenant_service, url_for

TENANT_IDS = ("a", "b", "..", "\U0001f600")
ENVIRONMENTS = (1, 2)
DATA_SOURCES = ("astute", "plugins/x", "q")


@dataclass(eq=False)
class ModelTenant:
    """One incarnation of a tenant. An ID that is reused after a purge gets a new instance."""

    id: str
    is_deleted: bool = False
    homes: set[int] = field(default_factory=set)


@dataclass(eq=False)
class ModelDataSource:
    owner: ModelTenant
    status: Status | None = None
    former_owners: set[ModelTenant] = field(default_factory=set)


class RegistryClient:
    """Performs the operations that the API offers directly on the registry, and returns HTTP statuses."""

    def __init__(self, registry: Registry) -> None:
        self.registry = registry

    def put(self, change: ChangeInfo, tenant_id: str, metadata: dict[str, str] | None) -> int:
        def put_tenant() -> int:
            _, is_new = self.registry.put(change, tenant_id, metadata)
            return 201 if is_new else 202

        return self._call_for_http_status(put_tenant)

    def delete(self, change: ChangeInfo, tenant_id: str, retention: int) -> int:
        return self._call_for_http_status(lambda: self.registry.mark_deleted(change, tenant_id, retention), 204)

    def recover(self, change: ChangeInfo, tenant_id: str) -> int:
        return self._call_for_http_status(lambda: self.registry.recover(change, tenant_id), 204)

    def preview_move(self, path: ResourcePath, destination: str) -> int:
        return self._call_for_http_status(lambda: self.registry.preview_move(path, destination), 200)

    def move(self, change: ChangeInfo, path: ResourcePath, destination: str) -> int:
        return self._call_for_http_status(lambda: self.registry.move(change, [path], destination), 303)

    def get(self, path: ResourcePath) -> tuple[int, str | None]:
        """Return the status of a GET, and the location if it redirects."""
        try:
            if path.environment is None:
                self.registry.get_tenant(path.tenant)
            else:
                self.registry.locate(path)
        except ResourceMovedError as error:
            return 301, build_url(path.with_tenant(error.owner))
        except TenantError as error:
            return translate_error(error).status, None
        return 200, None

    def _call_for_http_status(self, operation: Callable[[], Any], success_status: int | None = None) -> int:
        """Run an operation and return an HTTP status. Without ``success_status``, the operation must return one."""
        try:
            result = operation()
        except ResourceMovedError:
            return 301
        except TenantError as error:
            return translate_error(error).status
        return success_status or int(result)


class HttpClient(RegistryClient):
    """Performs the same operations through a running service."""

    def __init__(self, registry: Registry, api: Api) -> None:
        super().__init__(registry)
        self.api = api

    def put(self, change: ChangeInfo, tenant_id: str, metadata: dict[str, str] | None) -> int:
        return self.api.put(url_for(tenant_id), json=... if metadata is None else {"metadata": metadata}).status

    def delete(self, change: ChangeInfo, tenant_id: str, retention: int) -> int:
        return self.api.delete(url_for(tenant_id)).status

    def recover(self, change: ChangeInfo, tenant_id: str) -> int:
        return self.api.post(f"{url_for(tenant_id)}/action/recover").status

    def preview_move(self, path: ResourcePath, destination: str) -> int:
        return self.api.get(build_move_url(path, destination)).status

    def move(self, change: ChangeInfo, path: ResourcePath, destination: str) -> int:
        response = self.api.post(build_move_url(path, destination))
        if response.status == 303:
            assert response.headers["location"] == build_url(path.with_tenant(destination))
        return response.status

    def get(self, path: ResourcePath) -> tuple[int, str | None]:
        response = self.api.get(build_url(path))
        if response.status == 200 and path.environment is None:
            tenant = self.registry.get_tenant(path.tenant)
            assert response.json["resource_count"] == tenant.counts.size
            assert response.etag == f'"{compute_row_etag(tenant.id, tenant)}"'
        return response.status, response.headers.get("location")


def predict_tenant_error_status(tenant: ModelTenant | None) -> int | None:
    """Return the HTTP error status that the model expects for a tenant, or None if the tenant is usable."""
    if tenant is None:
        return 404
    return 410 if tenant.is_deleted else None


class TenantLifecycle(RuleBasedStateMachine):
    # Both exceed the service's own clock and retention period, so that the service never purges by itself.
    start_time = 10**17
    retention = 10**16

    def __init__(self, client: RegistryClient) -> None:
        super().__init__()
        self.client = client
        self.registry = client.registry
        truncate_tables(self.registry.database)
        self.time = self.start_time
        self.tenants: dict[str, ModelTenant] = {}
        self.data_sources: dict[tuple[int, str], ModelDataSource] = {}
        self.redirects: dict[tuple[ModelTenant, int], ModelTenant] = {}

    def create_change_info(self) -> ChangeInfo:
        self.time += 1
        return ChangeInfo("test", "here", "req-1", self.time)

    def list_owned_data_sources(self, tenant: ModelTenant, environment: int) -> list[ModelDataSource]:
        return [
            data_source
            for (data_source_environment, _), data_source in self.data_sources.items()
            if data_source_environment == environment and data_source.owner is tenant
        ]

    def has_environment(self, tenant: ModelTenant, environment: int) -> bool:
        return environment in tenant.homes or bool(self.list_owned_data_sources(tenant, environment))

    def find_owner(self, tenant: ModelTenant, environment: int, name: str | None) -> ModelTenant | None:
        """Return the current owner of an environment or data source that ``tenant`` owns or has owned, else None."""
        if name is not None:
            data_source = self.data_sources.get((environment, name))
            if data_source is None or tenant not in {data_source.owner, *data_source.former_owners}:
                return None
            return data_source.owner
        if self.has_environment(tenant, environment):
            return tenant
        owner = self.redirects.get((tenant, environment))
        return owner if owner is not None and self.has_environment(owner, environment) else None

    @rule(tenant_id=st.sampled_from(TENANT_IDS), metadata=st.sampled_from([None, {}, {"tier": "1"}]))
    def put(self, tenant_id: str, metadata: dict[str, str] | None) -> None:
        tenant = self.tenants.get(tenant_id)
        status = self.client.put(self.create_change_info(), tenant_id, metadata)
        if tenant is None:
            assert status == 201
            self.tenants[tenant_id] = ModelTenant(tenant_id)
        else:
            assert status == (409 if tenant.is_deleted or metadata is None else 202)

    @rule(tenant_id=st.sampled_from(TENANT_IDS))
    def delete(self, tenant_id: str) -> None:
        tenant = self.tenants.get(tenant_id)
        status = self.client.delete(self.create_change_info(), tenant_id, self.retention)
        assert status == (predict_tenant_error_status(tenant) or 204)
        if tenant is not None:
            tenant.is_deleted = True

    @rule(tenant_id=st.sampled_from(TENANT_IDS))
    def recover(self, tenant_id: str) -> None:
        tenant = self.tenants.get(tenant_id)
        status = self.client.recover(self.create_change_info(), tenant_id)
        if tenant is None:
            assert status == 404
        else:
            assert status == (204 if tenant.is_deleted else 409)
            tenant.is_deleted = False

    @precondition(lambda self: any(tenant.is_deleted for tenant in self.tenants.values()))
    @rule()
    def purge_after_retention(self) -> None:
        self.time += self.retention + 1
        expired_tenants = {tenant for tenant in self.tenants.values() if tenant.is_deleted}
        assert set(self.registry.find_expired_tenants(self.time)) == {tenant.id for tenant in expired_tenants}
        for tenant_id in sorted(tenant.id for tenant in expired_tenants):
            assert self.registry.purge(self.create_change_info(), tenant_id)
            del self.tenants[tenant_id]
        self.data_sources = {
            key: data_source
            for key, data_source in self.data_sources.items()
            if data_source.owner not in expired_tenants
        }
        self.redirects = {
            (tenant, environment): owner
            for (tenant, environment), owner in self.redirects.items()
            if expired_tenants.isdisjoint({tenant, owner})
        }

    @rule(tenant_id=st.sampled_from(TENANT_IDS), environment=st.sampled_from(ENVIRONMENTS))
    def ensure_home_tenant(self, tenant_id: str, environment: int) -> None:
        home = next((tenant for tenant in self.tenants.values() if environment in tenant.homes), None)
        if home is None:
            home = self.tenants.setdefault(tenant_id, ModelTenant(tenant_id))
            if home.is_deleted:
                return
            home.homes.add(environment)
        assert self.registry.ensure_home_tenant(self.create_change_info(), environment, tenant_id).id == home.id

    @rule(
        tenant_id=st.sampled_from(TENANT_IDS),
        environment=st.sampled_from(ENVIRONMENTS),
        names=st.sets(st.sampled_from(DATA_SOURCES)),
    )
    def register(self, tenant_id: str, environment: int, names: set[str]) -> None:
        if tenant_id not in self.tenants:
            return
        new_names = sorted(name for name in names if (environment, name) not in self.data_sources)
        assert (
            self.registry.register(self.create_change_info(), tenant_id, environment, dict.fromkeys(names, 7))
            == new_names
        )
        self.data_sources |= {(environment, name): ModelDataSource(self.tenants[tenant_id]) for name in new_names}

    @rule(
        environment=st.sampled_from(ENVIRONMENTS),
        statuses=st.dictionaries(st.sampled_from(DATA_SOURCES), st.sampled_from([None, *Status])),
    )
    def set_status(self, environment: int, statuses: dict[str, Status | None]) -> None:
        updates = {name: (status, None) for name, status in statuses.items()}
        self.registry.set_status(self.create_change_info(), environment, updates)
        for name, status in statuses.items():
            if (environment, name) in self.data_sources:
                self.data_sources[environment, name].status = status

    @rule(
        tenant_ids=st.permutations(TENANT_IDS),
        environment=st.sampled_from((None, *ENVIRONMENTS)),
        name=st.sampled_from((None, None, *DATA_SOURCES)),
    )
    def move(self, tenant_ids: list[str], environment: int | None, name: str | None) -> None:
        source, destination = tenant_ids[:2]
        path = ResourcePath(source, environment, name if environment else None)
        expected_status = self.predict_move_status(path, destination)
        expected_preview_status = 200 if expected_status in (303, 409) else expected_status
        assert self.client.preview_move(path, destination) == expected_preview_status
        assert self.client.move(self.create_change_info(), path, destination) == expected_status
        if expected_status == 303:
            self.apply_move_to_model(path, self.tenants[source], self.tenants[destination])

    def predict_move_status(self, path: ResourcePath, destination: str) -> int:
        if error_status := predict_tenant_error_status(self.tenants.get(path.tenant)):
            return error_status
        source = self.tenants[path.tenant]
        if path.environment is not None:
            owner = self.find_owner(source, path.environment, path.data_source)
            if owner is not source:
                return predict_tenant_error_status(owner) or 301
        if error_status := predict_tenant_error_status(self.tenants.get(destination)):
            return error_status
        is_busy = any(data_source.status is Status.BUILD for data_source in self.list_moved_data_sources(source, path))
        return 409 if is_busy else 303

    def list_moved_data_sources(self, tenant: ModelTenant, path: ResourcePath) -> list[ModelDataSource]:
        """Return the data sources that a move of ``path`` would transfer."""
        if path.data_source is not None and path.environment is not None:
            return [self.data_sources[path.environment, path.data_source]]
        environments = ENVIRONMENTS if path.environment is None else (path.environment,)
        return [
            data_source
            for environment in environments
            for data_source in self.list_owned_data_sources(tenant, environment)
        ]

    def apply_move_to_model(self, path: ResourcePath, source: ModelTenant, destination: ModelTenant) -> None:
        """Update the model's owners and redirects after a successful move."""
        candidates = ENVIRONMENTS if path.environment is None else (path.environment,)
        environments = [environment for environment in candidates if self.has_environment(source, environment)]
        for data_source in self.list_moved_data_sources(source, path):
            data_source.former_owners.add(source)
            data_source.owner = destination
        if path.data_source is not None:
            return
        for environment in environments:
            if environment in source.homes:
                source.homes.remove(environment)
                destination.homes.add(environment)
            self.redirects.pop((destination, environment), None)
            for (tenant, redirect_environment), owner in self.redirects.items():
                if owner is source and redirect_environment == environment:
                    self.redirects[tenant, environment] = destination
            self.redirects[source, environment] = destination

    @invariant()
    def check_paths(self) -> None:
        """Check that a GET of every possible path gives the status and redirect that the model predicts."""
        for tenant_id in TENANT_IDS:
            error_status = predict_tenant_error_status(self.tenants.get(tenant_id))
            assert self.client.get(ResourcePath(tenant_id)) == (error_status or 200, None)
            if error_status:
                continue
            tenant = self.tenants[tenant_id]
            for environment, name in itertools.product(ENVIRONMENTS, (None, *DATA_SOURCES)):
                owner = self.find_owner(tenant, environment, name)
                response = self.client.get(ResourcePath(tenant_id, environment, name))
                if owner is None:
                    assert response == (404, None)
                elif owner is tenant:
                    assert response == (200, None)
                else:
                    assert response == (301, url_for(owner.id, environment, name))

    @invariant()
    def check_counters(self) -> None:
        """Check that the stored counters and statuses equal those computed from the model."""
        for tenant in self.tenants.values():
            if tenant.is_deleted:
                continue
            total = StatusCounts()
            for environment in ENVIRONMENTS:
                data_sources = self.list_owned_data_sources(tenant, environment)
                counts = sum(
                    (count_one_data_source(data_source.status) for data_source in data_sources), StatusCounts()
                )
                total += counts
                if self.has_environment(tenant, environment):
                    holding = self.registry.locate(ResourcePath(tenant.id, environment)).holding
                    assert (holding.counts, holding.status) == (counts, counts.status)
                    assert holding.home is (environment in tenant.homes)
            row = self.registry.get_tenant(tenant.id)
            assert (row.counts, row.status) == (total, total.status)


def run_state_machine(client: RegistryClient, examples: int) -> None:
    options = settings(
        max_examples=examples, stateful_step_count=30, deadline=None, suppress_health_check=list(HealthCheck)
    )
    run_state_machine_as_test(lambda: TenantLifecycle(client), settings=options)


@pytest.mark.parametrize(
    ("backend", "examples"),
    [
        ("sqlite", 5),
        ("postgresql", 2),
        pytest.param("sqlite", 400, marks=pytest.mark.long),
        pytest.param("postgresql", 60, marks=pytest.mark.long),
    ],
)
def test_registry_matches_the_model(registry: Registry, examples: int) -> None:
    run_state_machine(RegistryClient(registry), examples)


@pytest.mark.long
def test_service_matches_the_model(registry: Registry, database_url: str, tmp_path: Path) -> None:
    arguments = ("--drivers", "none", "--listed", "3", "--database", database_url)
    with run_tenant_service(tmp_path / "state", *arguments) as (api, _):
        run_state_machine(HttpClient(registry, api), examples=8)
