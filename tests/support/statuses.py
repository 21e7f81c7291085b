"""Check that all views show the same status, and that it agrees with the states of the files."""

from collections.abc import Iterator
from contextlib import closing, contextmanager
from functools import partial
from typing import Any

from prometheus_client.parser import text_string_to_metric_families
from werkzeug.test import Client, TestResponse

from configdb_sync.api.service import ServiceApi
from configdb_sync.api.status import decide_statuses, export_status
from configdb_sync.api.wiring.session import Session
from configdb_sync.infrastructure.policy.enforcer import Policy
from configdb_sync.infrastructure.policy.rules import build_default_rules
from configdb_sync.infrastructure.web.access import OpenAccess
from configdb_sync.operations.status.history import StatusHistory
from configdb_sync.operations.status.publisher import read_decision
from configdb_sync.tenant_service.app import TenantsApplication
from configdb_sync.tenant_service.policy import TenantTokenAccess
from configdb_sync.tenants.queries import read_owners
from configdb_sync.tenants.registry import Registry
from configdb_sync.tenants.status import format_status
from configdb_sync.tenants.status_chain import DriverChain
from configdb_sync.tenants.status_drivers import DriverServices, load_drivers
from configdb_sync.tenants.tokens import derive_token
from tests.support.service_context import create_context

_BEST_TO_WORST = [None, "ACTIVE", "BUILD", "ERROR"]
_KEY = b"k" * 32


def assert_status_was_pushed(session: Session, environment_id: int) -> None:
    """Check that the stored status is current before anyone asks for it. A killed process cannot ensure that."""
    with closing(session.open_database()) as database:
        owners = database.read(lambda connection: read_owners(connection, environment_id))
        decision = read_decision(StatusHistory(database, session.clock), environment_id)
    assert {name: (owner.resource.status, owner.resource.details) for name, owner in owners.items()} == decision.sources


@contextmanager
def open_endpoints(session: Session) -> Iterator[tuple[Client, Client, Registry]]:
    """Yield clients for the tenant service's admin and public endpoints, and its registry."""
    with closing(session.open_registry()) as registry, session.open_client() as client:
        clock, history = session.clock, StatusHistory(registry.database, session.clock, session.settings.levels)
        services = DriverServices(registry.database, lambda: client, clock, partial(decide_statuses, session, history))
        drivers, failures = load_drivers(["sync"], services), list[str]()
        drivers["sync"].deadline = 60
        chain = DriverChain(registry, drivers, clock, 0, failures.append)
        documents, policy = ServiceApi(session, lambda: client), Policy(clock, build_default_rules())
        context = create_context(registry, drivers=chain, documents=documents, history=history, clock=clock)
        admin = Client(TenantsApplication(context, OpenAccess("admin"), policy))
        public = Client(TenantsApplication(context, TenantTokenAccess(_KEY, registry), policy, public=True))
        yield admin, public, registry
    assert not failures


def get_as_tenant(session: Session, tenant_id: str, path: str) -> TestResponse:
    """Send a tenant's request for a path below its URL to the public endpoint."""
    with open_endpoints(session) as (_admin, public, registry):
        token = derive_token(_KEY, registry.get_tenant(tenant_id))
        return public.get(f"/v1.0/{tenant_id}{path}", headers={"X-Auth-Token": token})


def assert_all_views_agree(
    session: Session, environment_id: int, *, was_killed: bool = False
) -> dict[str, tuple[str, str]]:
    """Compare the command, the page, the metrics and both tenant endpoints.

    Return the status and details of each used data source, as its tenant reads them. The status must be the same
    before the command has run, unless an override change ``was_killed`` before it could record its effect.
    """
    with closing(session.open_database()) as database:
        first_read = decide_statuses(session, StatusHistory(database, session.clock), environment_id)
    summaries = [entry for entry in export_status(session, None).summaries if entry.environment == environment_id]
    if not summaries:
        return {}
    (command,) = summaries
    with open_endpoints(session) as (admin, public, registry):
        sources: dict[str, tuple[str, str]] = {}
        for share in command.tenants:
            token = derive_token(_KEY, registry.get_tenant(share.tenant))
            part, admin_part = _get(public, share.links.self, token).json, _get(admin, share.links.self).json
            assert part["status"] == admin_part["status"] == share.status
            assert (admin_part["status_details"] or "") in (command.status_details or "")
            sources |= {item["name"]: (item["status"], item["status_details"] or "") for item in part["resources"]}
        pages = {entry["environment"]: entry for entry in _get(admin, "/environments").json["environments"]}
        matrix, metrics = _get(admin, command.links.matrix).json, _get(admin, "/metrics").text
    for name, (status, details) in sources.items():
        assert was_killed or format_status(first_read[name][0]) == status, (
            f"before the command, {name} was {first_read[name]}: {details}"
        )
    page = pages[environment_id]
    assert (page["status"], page["status_details"]) == (command.status, command.status_details)
    # The matrix adds the data sources of tenants that are marked for deletion, which only operators can see.
    statuses = [*(status for status, _ in sources.values()), *(column["status"] for column in matrix["data_sources"])]
    assert command.status == max(statuses, key=_BEST_TO_WORST.index, default=None)
    assert command.status == _read_gauge(metrics, environment_id)
    _assert_files_agree(matrix, {name: status for name, (status, _) in sources.items()})
    return {name: update for name, update in sources.items() if update[0]}


def _get(client: Client, url: str, token: str = "") -> Any:
    response = client.get(url, headers={"X-Auth-Token": token})
    assert response.status_code == 200, response.text
    return response


def _read_gauge(metrics: str, environment_id: int) -> str | None:
    (family,) = (entry for entry in text_string_to_metric_families(metrics) if entry.name == "configdb_sync_status")
    statuses = {sample.labels["environment"]: sample.labels["status"] for sample in family.samples if sample.value}
    return statuses.get(str(environment_id))


def _assert_files_agree(matrix: Any, statuses: dict[str, str]) -> None:
    """Compare the statuses with the files' states, which the page computes from the documents in ConfigDB."""
    for row in matrix["nodes"]:
        for column, status, states in zip(matrix["data_sources"], row["statuses"], row["states"], strict=True):
            if column["name"] in statuses:
                assert column["status"] == statuses[column["name"]]
                assert _BEST_TO_WORST.index(status) <= _BEST_TO_WORST.index(column["status"]), (column, row)
            assert {"failed", "withheld"}.isdisjoint(states) or status == "ERROR", (column, row)
            assert {"pending", "drifted"}.isdisjoint(states) or status in {"BUILD", "ERROR"}, (column, row)
