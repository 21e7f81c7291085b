"""Run the ``operations.doctor`` checks on each configured system, such as Nailgun."""

from collections.abc import Iterator, Mapping
from contextlib import closing, suppress

from configdb_sync.api.admin.serve import read_public_credentials
from configdb_sync.api.admin.services import ServiceDefinition, check_services
from configdb_sync.api.wiring import sources
from configdb_sync.api.wiring.override_access import open_view
from configdb_sync.api.wiring.readers import load_reader_map
from configdb_sync.api.wiring.rollout_findings import find_interrupted_batch
from configdb_sync.api.wiring.runs import build_run_options
from configdb_sync.api.wiring.session import Session, open_service_session
from configdb_sync.api.workspace import Workspace
from configdb_sync.basics.common.hints import add_environment
from configdb_sync.basics.common.wording import describe_outage, format_node_ids, group_by_line
from configdb_sync.core.deploy.interruption import RolloutInterruptedError
from configdb_sync.core.deploy.journal import RolloutJournal
from configdb_sync.core.deploy.report import ServiceStoppedError
from configdb_sync.core.inventory.selection import Names
from configdb_sync.core.overrides.report.kept_overrides import describe_kept_overrides
from configdb_sync.core.sync.read.configdb_environment import RemoteEnvironment
from configdb_sync.errors import ConfigDBSyncError
from configdb_sync.fuel.nailgun.node_list import get_skip_reason
from configdb_sync.fuel.plugin.fuel_settings import PLUGIN_NAME
from configdb_sync.infrastructure.store.runs import RunStore
from configdb_sync.operations.backup.verification import CONFIGDB_DATABASE, STATE_DATABASE, verify_database
from configdb_sync.operations.doctor import bus, master
from configdb_sync.operations.doctor.results import HealthCheck, build_failed_check, run_check
from configdb_sync.operations.doctor.settings import redact_setting
from configdb_sync.operations.doctor.structure import check_structure
from configdb_sync.operations.doctor.sync_settings import check_new_environment, check_synced_environment
from configdb_sync.operations.findings.store import FindingStore
from configdb_sync.operations.services import peers
from configdb_sync.tenants.task import TaskOwners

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
    """Check each system in turn and yield the results. A failed check does not stop the remaining checks.

    Without ``node`` and ``role``, all nodes of the environment are checked. If there is no list of these nodes, for
    example because ``environment_id`` is None, every node that replies to a ping is checked.

    Args:
        session: Provides the settings and the connections.
        environment_id: If given, this environment is also looked up in ConfigDB and Nailgun.
        node: Check only these nodes.
        role: Check only the nodes with these roles.
        discovery_timeout: How long to wait for the nodes to reply, in seconds.
        services: The systemd services that can be enabled in the settings, by name.
    """
    yield run_check("state directory", lambda: master.check_state_directory(session.state))
    database_check = run_check("database", lambda: _check_database(session))
    yield database_check
    if database_check.result == "ok":
        yield run_check("rollouts", lambda: _check_rollouts(session, environment_id))
    yield run_check(
        "Keystone", lambda: master.check_keystone(session.settings, session.environ, session.get_default_trust)
    )
    configdb_check = run_check("ConfigDB", lambda: _check_configdb(session, environment_id))
    yield configdb_check
    try:
        _check_sync_settings(session, environment_id, can_read=database_check.result == configdb_check.result == "ok")
    except ConfigDBSyncError as error:
        yield build_failed_check("settings", error)
    if database_check.result == "ok":
        yield from _check_kept_overrides(session, environment_id)
    nailgun_check = run_check("Nailgun", lambda: _check_nailgun(session, environment_id))
    yield nailgun_check
    if nailgun_check.result == "failed":
        yield HealthCheck("plugin", "skipped", "not checked, because Nailgun failed")
    else:
        yield run_check("plugin", lambda: _check_plugin(session, environment_id))
    yield run_check("manifests", lambda: _check_manifests(session, environment_id))
    yield run_check("services", lambda: check_services(session, services))
    if database_check.result == "ok":
        yield from _check_peers(session)
    if session.settings.services.get("tenants", {}).get("public"):
        yield run_check("tenants", lambda: _check_tenant_authentication(session, services["tenants"]))
    uses_bus = node is not None or role is not None or bus.is_bus_configured(session.settings)
    broker_check = run_check("broker", lambda: _check_brokers(session) if uses_bus else None)
    yield broker_check
    if broker_check.result != "ok":
        yield HealthCheck(
            "nodes", "skipped", "not checked, because the broker check failed" if uses_bus else "not used"
        )
        return
    yield run_check("nodes", lambda: _check_nodes(session, environment_id, node, role, discovery_timeout))


def _check_database(session: Session) -> str:
    """Verify the state database and return its redacted URL. Raises ``StateError`` if verification fails."""
    verify_database(session.database_url, STATE_DATABASE, needs_space=True)
    with closing(session.open_database()) as database:
        encryption_note = " (encrypted)" if database.cipher.enabled else ""
    return redact_setting("database", session.settings.database or session.state.database_url) + encryption_note


def _check_rollouts(session: Session, environment_id: int | None) -> str:
    """Raise an error if a rollout was interrupted, or if a deployment left a service stopped."""
    with closing(session.open_database()) as database:
        synced_ids = RunStore(database, session.clock).list_environments()
        deleted_ids = FindingStore(database, session.clock).list_deleted()
        for synced_id in synced_ids:
            if synced_id in deleted_ids or environment_id not in {None, synced_id}:
                continue
            if interrupted_batch := find_interrupted_batch(session, database, synced_id):
                raise RolloutInterruptedError(
                    f"a rollout of environment {synced_id} was interrupted on"
                    f" {format_node_ids(interrupted_batch.batch.node_ids)}: {interrupted_batch.describe()}",
                    hint=add_environment("to finish it, run `configdb-sync deploy`", synced_id),
                )
            if outages := RolloutJournal(database, synced_id).load().stopped_services:
                lines = group_by_line((node_id, describe_outage(items)) for node_id, items in outages.items())
                raise ServiceStoppedError(
                    f"in environment {synced_id}, {'; '.join(lines)}",
                    hint=add_environment("see `configdb-sync status`, then run `configdb-sync deploy`", synced_id),
                )
    return "no interrupted rollouts"


def _check_configdb(session: Session, environment_id: int | None) -> str:
    # Verify the embedded ConfigDB's database even if the client connects to a server, because a server on this machine
    # may use the same database.
    verify_database(session.configdb_database_url, CONFIGDB_DATABASE, needs_space=True)
    synced_ids: set[int] = set()
    # Errors are ignored here, because the database check has already reported them.
    with suppress(ConfigDBSyncError), closing(session.open_registry()) as registry:
        deleted_ids = FindingStore(registry.database, session.clock).list_deleted()
        synced_ids = RunStore(registry.database, session.clock).list_synced_environments() - deleted_ids.keys()
    for synced_id in sorted(synced_ids):
        if environment_id in {None, synced_id}:
            # Each environment can have its own ConfigDB and levels in the Fuel UI.
            environment_session = session if environment_id else session.for_environment(synced_id, offline=True)
            with environment_session.open_client() as client:
                check_structure(client, synced_id, environment_session.settings.levels)
    with session.open_client() as client:
        return master.check_configdb(client, environment_id, is_insecure=session.settings.configdb_insecure)


def _check_sync_settings(session: Session, environment_id: int | None, *, can_read: bool) -> None:
    """Raise an error if the settings fail every sync. ``can_read`` means that the database and ConfigDB work."""
    options = build_run_options(session.settings, environment_id or 1)
    if not can_read:
        return
    with closing(session.open_registry()) as registry:
        deleted_ids = FindingStore(registry.database, session.clock).list_deleted()
        synced_ids = RunStore(registry.database, session.clock).list_synced_environments() - deleted_ids.keys()
        if environment_id is None and not synced_ids:
            check_new_environment(options, {})
        for checked_id in [environment_id] if environment_id else sorted(synced_ids):
            environment_session = session if environment_id else session.for_environment(checked_id, offline=True)
            options = build_run_options(environment_session.settings, checked_id)
            with environment_session.open_client() as client:
                remote = RemoteEnvironment(client, options, session.clock, TaskOwners(registry, session.clock, ""))
                remote.load()
                if remote.exists:
                    check_synced_environment(client, remote, options)
                else:
                    # The plugin's settings in Fuel can add data sources, which the settings file may then refer to.
                    section, _ = session.master.read_environment(checked_id)
                    check_new_environment(options, {PLUGIN_NAME: {"metadata": section.metadata}} if section else {})


def _check_kept_overrides(session: Session, environment_id: int | None) -> Iterator[HealthCheck]:
    """Yield a warning for each override that the upgrade has kept. The check of ConfigDB reports any errors."""
    with closing(session.open_database()) as database:
        synced_ids = RunStore(database, session.clock).list_synced_environments()
    for synced_id in sorted(synced_ids) if environment_id is None else [environment_id]:
        with (
            suppress(ConfigDBSyncError),
            open_view(session.for_environment(synced_id, offline=True), synced_id) as view,
        ):
            rule_set = view.read_rules()
            rule_set = rule_set if rule_set.revision else view.adopt(rule_set).rule_set
            for line in describe_kept_overrides(rule_set, synced_id, view.load_masker(rule_set)):
                yield HealthCheck("overrides", "warning", line)


def _check_nailgun(session: Session, environment_id: int | None) -> str | None:
    client = session.connect_nailgun()
    if client is None:
        return None
    with client:
        return master.check_nailgun(client, environment_id)


def _check_plugin(session: Session, environment_id: int | None) -> str | None:
    """Check that the plugin is enabled in an environment.

    If ``environment_id`` is None, the plugin must be enabled in at least one environment, and in every environment that
    has been synced.
    """
    required_ids = [] if environment_id is None else [environment_id]
    if environment_id is None:
        # Errors are ignored here, because the database check has already reported them.
        with suppress(ConfigDBSyncError), closing(session.open_database()) as database:
            deleted_ids = FindingStore(database, session.clock).list_deleted()
            required_ids = sorted(set(RunStore(database, session.clock).list_environments()) - deleted_ids.keys())
    client = session.connect_nailgun()
    if client is None:
        # Without Nailgun, use the files on the master, which contain the settings from the last deployment.
        ids_with_file = [key for key in required_ids if session.master.find_environment_file(key)]
        return master.check_plugin(
            {key: session.master.read_environment(key)[0] is not None for key in ids_with_file}, ids_with_file
        )
    with client:
        listed_ids = client.list_cluster_ids() if environment_id is None else required_ids
        plugins = {key: client.get_plugin_settings(key, PLUGIN_NAME) for key in listed_ids}
    return master.check_plugin({key: plugin.enabled for key, plugin in plugins.items() if plugin}, required_ids)


def _check_manifests(session: Session, environment_id: int | None) -> HealthCheck:
    releases = ", ".join(sorted(session.master.list_release_modules()))
    if releases and environment_id is None and session.settings.manifests is None:
        return HealthCheck("manifests", "ok", f"found for {releases}", "specify `env` to scan them")
    return master.check_manifests(load_reader_map(session, environment_id))


def _check_peers(session: Session) -> Iterator[HealthCheck]:
    """Compare the running servers that use this machine's PostgreSQL databases. Yield nothing if there are none."""
    try:
        servers = peers.list_servers(session.database_url) + peers.list_servers(session.configdb_database_url)
    except ConfigDBSyncError as error:
        yield HealthCheck("servers", "skipped", f"not checked, because {error.message}")
        return
    if differences := peers.describe_differences(servers):
        yield HealthCheck("servers", "warning", "; ".join(differences), peers.DIFFERENCE_HINT)
    elif servers:
        names = sorted({f"{server.service} on {server.host}" for server in servers})
        yield HealthCheck("servers", "ok", f"no conflicting keys or tokens: {', '.join(names)}")


def _check_tenant_authentication(session: Session, definition: ServiceDefinition) -> HealthCheck:
    options = definition.parse_options(session.settings.services["tenants"])
    # Use the same credentials as the service. On a master, the service cannot see this shell's OS_* variables or the
    # credentials that were entered in the Fuel UI.
    service_session = open_service_session() if session.master.read_admin_address() else session
    credentials = read_public_credentials(service_session, options)
    return master.check_tenant_authentication(credentials, session.master.find_hosts(session.settings.nailgun))


def _check_brokers(session: Session) -> str:
    return bus.check_brokers(sources.load_bus_settings(session.settings), session.clock, session.run_id)


def _check_nodes(
    session: Session, environment_id: int | None, node: Names | None, role: Names | None, discovery_timeout: float
) -> HealthCheck:
    """Check the selected nodes, or all nodes of the environment if there is no selection.

    Raises ``BusError`` if the message bus fails. An invalid selection also raises an error.
    """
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
    """Return each node's Nailgun status by node ID, or None if the environment's nodes are unknown.

    If Nailgun is unavailable, every status is None. The node IDs are then read from the files on the master, with
    ConfigDB as a fallback.
    """
    if environment_id is None:
        return None
    # Errors are ignored here, because the checks of Nailgun and ConfigDB have already reported them.
    nodes = session.query_nailgun(lambda nailgun: nailgun.list_nodes(environment_id), "the nodes", fail_fast=False)
    if nodes is not None:
        return {node.uid: node.status for node in nodes if get_skip_reason(node) is None}
    with suppress(ConfigDBSyncError):
        if (member_ids := session.master.list_node_ids(environment_id)) is not None:
            return dict.fromkeys(member_ids)
        with session.open_client() as client:
            return dict.fromkeys(node.id for node in session.load_inventory(client, environment_id).nodes) or None
    return None
