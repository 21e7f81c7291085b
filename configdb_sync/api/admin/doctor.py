"""Connect to each system that the settings refer to, and give it to the checks in ``operations.doctor`` (U3, U8)."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from contextlib import closing, suppress

from configdb_sync.api.admin.serve import read_public_login
from configdb_sync.api.admin.services import ServiceDefinition, check_services
from configdb_sync.api.wiring import sources
from configdb_sync.api.wiring.readers import load_reader_map
from configdb_sync.api.wiring.rollout_findings import find_interrupted_batch
from configdb_sync.api.wiring.session import Session, open_service_session
from configdb_sync.api.workspace import Workspace
from configdb_sync.basics.common.hints import add_environment
from configdb_sync.basics.common.wording import describe_outage, format_node_ids, group_by_line
from configdb_sync.core.deploy.interruption import RolloutInterruptedError
from configdb_sync.core.deploy.journal import RolloutJournal
from configdb_sync.core.deploy.report import ServiceStoppedError
from configdb_sync.core.inventory.selection import Names
from configdb_sync.errors import ConfigDBSyncError
from configdb_sync.fuel.nailgun.node_list import get_skip_reason
from configdb_sync.fuel.plugin.fuel_settings import PLUGIN_NAME
from configdb_sync.infrastructure.store.runs import RunStore
from configdb_sync.operations.backup.verification import CONFIGDB_DATABASE, STATE_DATABASE, verify_database
from configdb_sync.operations.doctor import bus, master
from configdb_sync.operations.doctor.results import HealthCheck, build_failed_check, run_check
from configdb_sync.operations.doctor.settings import redact_setting
from configdb_sync.operations.findings.store import FindingStore

DISCOVERY_TIMEOUT_SECONDS = 5.0


def run_checks(
    session: Session,
    environment_id: int | None = None,
    *,
    node: Names | None = None,
    role: Names | None = None,
    discovery_timeout: float = DISCOVERY_TIMEOUT_SECONDS,
    services: Mapping[str, ServiceDefinition],
) -> Iterator[HealthCheck]:
    """Check each system in turn and yield the results. A failed check does not stop the others.

    With ``environment_id``, the environment is also looked up in ConfigDB and Nailgun. ``node`` and ``role`` select the
    nodes that must reply within ``discovery_timeout`` seconds. The default is the environment's nodes if they are
    known, else all that reply. ``services`` are the systemd services that the settings may enable.
    """
    yield run_check("state directory", lambda: master.check_state_directory(session.state))
    database_check = run_check("database", lambda: _check_database(session))
    yield database_check
    if database_check.result == "ok":
        yield run_check("rollouts", lambda: _check_rollouts(session, environment_id))
    yield run_check(
        "Keystone", lambda: master.check_keystone(session.settings, session.environ, session.get_default_trust)
    )
    yield run_check("ConfigDB", lambda: _check_configdb(session, environment_id))
    nailgun_check = run_check("Nailgun", lambda: _check_nailgun(session, environment_id))
    yield nailgun_check
    if nailgun_check.result == "failed":
        yield HealthCheck("plugin", "skipped", "not checked, because Nailgun failed")
    else:
        yield run_check("plugin", lambda: _check_plugin(session, environment_id))
    yield _check_manifests(session, environment_id)
    yield run_check("services", lambda: check_services(session, services))
    if session.settings.services.get("tenants", {}).get("public"):
        yield _check_tenant_login(session, services["tenants"])
    uses_bus = node is not None or role is not None or bus.is_bus_configured(session.settings)
    broker_check = run_check("broker", lambda: _check_brokers(session) if uses_bus else None)
    yield broker_check
    if broker_check.result != "ok":
        yield HealthCheck("nodes", "skipped", "not checked, because the broker failed" if uses_bus else "not used")
        return
    try:
        yield _check_nodes(session, environment_id, node, role, discovery_timeout)
    except ConfigDBSyncError as error:
        yield build_failed_check("nodes", error)


def _check_database(session: Session) -> str:
    """Verify the state database, and return its redacted URL. Raises ``StateError`` (R8)."""
    verify_database(session.database_url, STATE_DATABASE)
    with closing(session.open_database()) as database:
        encryption_note = " (encrypted)" if database.cipher.enabled else ""
    return redact_setting("database", session.settings.database or session.state.database_url) + encryption_note


def _check_rollouts(session: Session, environment_id: int | None) -> str:
    """Raise for an open batch without a rollout, or a service that a deployment has left down (U39, U42)."""
    with closing(session.open_database()) as database:
        synced_ids = RunStore(database, session.clock).list_environments()
        deleted_ids = FindingStore(database, session.clock).list_deleted()
        for synced_id in synced_ids:
            if synced_id in deleted_ids or environment_id not in {None, synced_id}:
                continue
            if request := find_interrupted_batch(session, database, synced_id):
                raise RolloutInterruptedError(
                    f"a rollout of environment {synced_id} was interrupted on"
                    f" {format_node_ids(request.batch.node_ids)}: {request.describe()}",
                    hint=add_environment("to finish it, run `configdb-sync deploy`", synced_id),
                )
            if outages := RolloutJournal(database, synced_id).load().stopped_services:
                lines = group_by_line((node_id, describe_outage(items)) for node_id, items in outages.items())
                raise ServiceStoppedError(
                    f"in environment {synced_id}, {'; '.join(lines)}",
                    hint=add_environment("see `configdb-sync status`, then run `configdb-sync deploy`", synced_id),
                )
    return "none was interrupted"


def _check_configdb(session: Session, environment_id: int | None) -> str:
    # A server on this machine may use the embedded ConfigDB's database, so verify it whatever the client connects to.
    verify_database(session.configdb_database_url, CONFIGDB_DATABASE)
    with session.open_client() as client:
        return master.check_configdb(client, environment_id, is_insecure=session.settings.configdb_insecure)


def _check_nailgun(session: Session, environment_id: int | None) -> str | None:
    client = session.connect_nailgun()
    if client is None:
        return None
    with client:
        return master.check_nailgun(client, environment_id)


def _check_plugin(session: Session, environment_id: int | None) -> str | None:
    """Check that the plugin is enabled in an environment or, for None, in some and in all that have been synced."""
    required_ids = [] if environment_id is None else [environment_id]
    if environment_id is None:
        # The check of the database reports its errors.
        with suppress(ConfigDBSyncError), closing(session.open_database()) as database:
            deleted_ids = FindingStore(database, session.clock).list_deleted()
            required_ids = sorted(set(RunStore(database, session.clock).list_environments()) - deleted_ids.keys())
    client = session.connect_nailgun()
    if client is None:
        # The master's files show what the last deployment had.
        on_file = [key for key in required_ids if session.master.find_environment_file(key)]
        return master.check_plugin(
            {key: session.master.read_environment(key)[0] is not None for key in on_file}, on_file
        )
    with client:
        listed_ids = client.list_cluster_ids() if environment_id is None else required_ids
        plugins = {key: client.get_plugin_settings(key, PLUGIN_NAME) for key in listed_ids}
    return master.check_plugin({key: plugin.enabled for key, plugin in plugins.items() if plugin}, required_ids)


def _check_manifests(session: Session, environment_id: int | None) -> HealthCheck:
    releases = ", ".join(sorted(session.master.list_release_modules()))
    if releases and environment_id is None and session.settings.manifests is None:
        return HealthCheck("manifests", "ok", f"found for {releases}", "give `env` to scan them")
    try:
        return master.check_manifests(load_reader_map(session, environment_id))
    except ConfigDBSyncError as error:
        return build_failed_check("manifests", error)


def _check_tenant_login(session: Session, definition: ServiceDefinition) -> HealthCheck:
    try:
        options = definition.parse_options(session.settings.services["tenants"])
        # On a master, the service sees neither this shell's OS_* variables nor the login in an environment's form.
        service_session = open_service_session() if session.master.read_admin_address() else session
        login = read_public_login(service_session, options)
    except ConfigDBSyncError as error:
        return build_failed_check("tenants", error)
    return master.check_tenant_login(login, session.master.find_hosts(session.settings.nailgun))


def _check_brokers(session: Session) -> str:
    return bus.check_brokers(sources.load_bus_settings(session.settings), session.clock, session.run_id)


def _check_nodes(
    session: Session, environment_id: int | None, node: Names | None, role: Names | None, discovery_timeout: float
) -> HealthCheck:
    """Check the selected nodes, else those of the environment. Raises ``BusError`` and selection errors."""
    statuses_by_node_id = _fetch_node_statuses(session, environment_id)
    selected_ids = Workspace.from_session(session).select_bus_identities(environment_id, node=node, role=role)
    with sources.open_bus(session.settings) as client:
        return bus.check_nodes(
            client,
            selected_ids or statuses_by_node_id,
            statuses_by_node_id or {},
            session.clock,
            discovery_timeout=discovery_timeout,
            agent_timeout=session.settings.mco_timeout,
        )


def _fetch_node_statuses(session: Session, environment_id: int | None) -> dict[str, str | None] | None:
    """Return the Nailgun status of each node of an environment by ID, or None if its nodes are unknown.

    Without Nailgun, the IDs come from the master's files and every status is None.
    """
    if environment_id is None:
        return None
    try:
        client = session.connect_nailgun()
        if client is None:
            member_ids = session.list_member_ids(environment_id)
            return None if member_ids is None else dict.fromkeys(member_ids)
        with client:
            nodes = client.list_nodes(environment_id)
    except ConfigDBSyncError:
        return None  # The Nailgun check has reported the error.
    return {node.uid: node.status for node in nodes if get_skip_reason(node) is None}
