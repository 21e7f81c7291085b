"""List the settings with their origins, and check each system that they refer to (U3, U8)."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import closing
from typing import Any, Literal

import msgspec

from configdb_sync.api.admin.services import ServiceDefinition, check_services
from configdb_sync.api.tracking import find_interrupted_batch
from configdb_sync.api.wiring import sources
from configdb_sync.api.wiring.readers import load_reader_map
from configdb_sync.api.wiring.session import Session
from configdb_sync.api.workspace import Workspace
from configdb_sync.basics.common.exit_codes import ExitCode, get_exit_code
from configdb_sync.basics.common.hints import add_environment
from configdb_sync.basics.common.names import natural_sort_key
from configdb_sync.basics.common.secret_patterns import is_secret_name
from configdb_sync.basics.common.staging import list_abandoned_directories
from configdb_sync.basics.common.wording import format_node_ids
from configdb_sync.basics.settings.loader import PARSERS
from configdb_sync.basics.settings.parsers import format_setting
from configdb_sync.configdb.client.connect import CATALOG
from configdb_sync.core.deploy.interruption import RolloutInterruptedError
from configdb_sync.core.inventory.selection import Names
from configdb_sync.errors import BusError, ConfigDBSyncError, NodeError, StateError
from configdb_sync.fuel.mcollective.broker import check_broker
from configdb_sync.fuel.nailgun.connect import get_keystone_trust, get_nailgun_trust
from configdb_sync.fuel.nailgun.roster import get_skip_reason
from configdb_sync.fuel.nodes.mcollective import MASTER_IDENTITY, NodeCheck, check_over_bus
from configdb_sync.fuel.nodes.node_files import escape_name, is_printable_name
from configdb_sync.fuel.nodes.selection import is_awaiting_deployment
from configdb_sync.infrastructure.http import urls
from configdb_sync.infrastructure.keystone.login import read_login
from configdb_sync.infrastructure.store.engine import parse_database_url, redact_database_url
from configdb_sync.infrastructure.store.runs import RunStore
from configdb_sync.operations.backup.state_copy import verify_secrets
from configdb_sync.operations.backup.verification import CONFIGDB_DATABASE, STATE_DATABASE, verify_database
from configdb_sync.operations.findings.store import FindingStore

DISCOVERY_TIMEOUT_SECONDS = 5.0
_MAX_AGENT_TIMEOUT_SECONDS = 20.0
_MAX_CLOCK_SKEW_SECONDS = 30.0
_MAX_LISTED_NODES = 5
_MAX_LISTED_REASONS = 3
_NO_REPLY_HINT = "check that the node is powered on, and that mcollective runs on it with the master's psk"
_UNVERIFIED_NOTE = " (certificate not verified)"


class SettingInfo(msgspec.Struct, frozen=True):
    """A setting's value, without secrets, and where it came from."""

    name: str
    value: str
    origin: str


class NodeHealth(msgspec.Struct, frozen=True):
    """The result of contacting one node over MCollective.

    ``not-checked`` means that the node replied to the ping but its agents were not tested, because it is the master or
    was not selected. ``clock_offset`` is the number of seconds that its clock is ahead.
    """

    node: str
    result: Literal["ok", "not-deployed", "failed", "no-reply", "not-checked"]
    file_count: int = 0
    clock_offset: float = 0.0
    message: str | None = None
    hint: str | None = None


class HealthCheck(msgspec.Struct, frozen=True):
    """The result of checking one system. Only the check named ``nodes`` has ``nodes``."""

    name: str
    result: Literal["ok", "failed", "skipped"]
    message: str
    hint: str | None = None
    exit_code: ExitCode = ExitCode.OK
    nodes: tuple[NodeHealth, ...] = ()


def list_settings(session: Session) -> list[SettingInfo]:
    """Return every setting, followed by the variables of the Keystone login."""
    settings = session.settings
    setting_infos = [
        SettingInfo(name, _redact_setting(name, getattr(settings, name)), settings.origins[name]) for name in PARSERS
    ]
    for name, value in sorted(settings.login.items()):
        shown_value = "(set, not shown)" if is_secret_name(name) else urls.redact_url(value)
        setting_infos.append(SettingInfo(name, shown_value, settings.login_origins[name]))
    return setting_infos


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
    yield _run_check("state directory", lambda: _check_state_directory(session))
    database_check = _run_check("database", lambda: _check_database(session))
    yield database_check
    if database_check.result == "ok":
        yield _run_check("rollouts", lambda: _check_rollouts(session, environment_id))
    yield _run_check("Keystone", lambda: _check_keystone(session))
    yield _run_check("ConfigDB", lambda: _check_configdb(session, environment_id))
    yield _run_check("Nailgun", lambda: _check_nailgun(session, environment_id))
    yield _check_manifests(session, environment_id)
    yield _run_check("services", lambda: check_services(session, services))
    uses_bus = node is not None or role is not None or _is_bus_configured(session)
    broker_check = _run_check("broker", lambda: _check_brokers(session) if uses_bus else None)
    yield broker_check
    if broker_check.result != "ok":
        yield HealthCheck("nodes", "skipped", "not checked, because the broker failed" if uses_bus else "not used")
        return
    try:
        node_results = _check_nodes(session, environment_id, node, role, discovery_timeout)
    except ConfigDBSyncError as error:
        yield _build_failed_check("nodes", error)
    else:
        summary_check = _run_check("nodes", lambda: _summarize_nodes(node_results))
        yield msgspec.structs.replace(summary_check, nodes=tuple(node_results))


def _redact_setting(name: str, value: Any) -> str:
    """Return a setting's value for display, without the password if it is a URL."""
    if value is None or value == ():
        return "-"
    if name.endswith("database"):
        try:
            url = parse_database_url(str(value), name)
        except StateError:
            return "(invalid database URL)"
        return redact_database_url(url)
    text = format_setting(value)
    return urls.redact_url(text) if "://" in text else text


def _run_check(name: str, check: Callable[[], str | None]) -> HealthCheck:
    """Run a function that returns a description on success, or None if the system is not used."""
    try:
        description = check()
    except ConfigDBSyncError as error:
        return _build_failed_check(name, error)
    return HealthCheck(name, "skipped", "not used") if description is None else HealthCheck(name, "ok", description)


def _build_failed_check(name: str, error: ConfigDBSyncError) -> HealthCheck:
    message = str(error).removesuffix(f" ({error.hint})")
    return HealthCheck(name, "failed", message, error.hint, get_exit_code(error))


def _check_state_directory(session: Session) -> str:
    """Check the tokens and keys, and name the directories that encryption does not cover (U30)."""
    state = session.state
    verify_secrets(state)
    if abandoned_paths := list_abandoned_directories(state.path):
        raise StateError(
            f"an interrupted command left {', '.join(map(str, abandoned_paths))}, which may contain passwords in clear"
            " text",
            hint="repeat that backup, restore or dump, or delete the directory",
        )
    if kept_names := [path.name for path in state.list_kept_directories()]:
        return (
            f"{state.path}; a restore kept unusable databases in {', '.join(kept_names)}, which may contain passwords"
            " in clear text"
        )
    return str(state.path)


def _check_database(session: Session) -> str:
    """Verify the state database, and return its redacted URL. Raises ``StateError`` (R8)."""
    verify_database(session.database_url, STATE_DATABASE)
    with closing(session.open_database()) as database:
        encryption_note = " (encrypted)" if database.cipher.enabled else ""
    return _redact_setting("database", session.settings.database or session.state.database_url) + encryption_note


def _check_rollouts(session: Session, environment_id: int | None) -> str:
    """Raise ``RolloutInterruptedError`` for an open batch without a rollout, in one or all environments (U39)."""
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
    return "none was interrupted"


def _check_keystone(session: Session) -> str | None:
    """Log in to Keystone and return a description of the login, or None if Keystone is not used."""
    settings, environ = session.settings, session.environ
    if not environ.get("OS_AUTH_URL") and not environ.get("OS_CLOUD"):
        return None
    if not settings.has_credentials and settings.configdb != CATALOG:
        # On a master the plugin always sets Keystone's URL, even if nothing needs it.
        return None
    trust = session.get_default_trust(environ.get("OS_AUTH_URL", ""))
    if settings.nailgun is not None:
        trust = get_keystone_trust(get_nailgun_trust(settings.nailgun_ca), environ, settings.nailgun)
    login = read_login(environ, default_ca=trust.file, ignore_hostname=trust.ignore_hostname)
    login.get_token()
    return f"logged in at {login.display_url}{_UNVERIFIED_NOTE if login.cloud.insecure else ''}"


def _check_configdb(session: Session, environment_id: int | None) -> str:
    """Connect to ConfigDB, and return a description of the server and of the environment, if one is given."""
    # A server on this machine may use the embedded ConfigDB's database, so verify it whatever the client connects to.
    verify_database(session.configdb_database_url, CONFIGDB_DATABASE)
    with session.open_client() as client:
        description = f"{client.get_capabilities().server_name} at {client.base_url.removesuffix(':')}"
        if session.settings.configdb_insecure:
            description += _UNVERIFIED_NOTE
        if environment_id is None:
            return description
        environment = client.get_environment(environment_id)
    if environment is None:
        return f"{description}; no environment {environment_id} yet, the first sync creates it"
    return f"{description}; environment {environment_id} has the levels {', '.join(environment.levels) or 'none'}"


def _check_nailgun(session: Session, environment_id: int | None) -> str | None:
    """Connect to Nailgun and return its version and node count as text, or None if it is not configured."""
    client = session.connect_nailgun()
    if client is None:
        return None
    with client:
        version = client.get_version()
        auth_note = "" if version.auth_required else " (without authentication)"
        description = f"Fuel {version.release} at {client.url}{auth_note}"
        if environment_id is None:
            return description
        nodes = client.list_nodes(environment_id)
    ready_count = sum(get_skip_reason(node) is None for node in nodes)
    return f"{description}; environment {environment_id}: {ready_count} of {len(nodes)} nodes can be synced"


def _check_manifests(session: Session, environment_id: int | None) -> HealthCheck:
    """Scan the manifests and say how complete the result is (U33). It is no failure to have none."""
    releases = ", ".join(sorted(session.master.list_release_modules()))
    if releases and environment_id is None and session.settings.manifests is None:
        return HealthCheck("manifests", "ok", f"found for {releases}", "give `env` to scan them")
    try:
        reader_map = load_reader_map(session, environment_id)
    except ConfigDBSyncError as error:
        return _build_failed_check("manifests", error)
    if reader_map is None:
        return HealthCheck("manifests", "skipped", "not found, so readers are unknown", "set `manifests`")
    phrases = [f"{len(reader_map.tasks)} tasks in {reader_map.directory}"]
    if reasons := list(dict.fromkeys(gap.reason for gap in reader_map.unscanned)):
        phrases.append(f"not scanned: {'; '.join(reasons[:_MAX_LISTED_REASONS])}")
    if len(reasons) > _MAX_LISTED_REASONS:
        phrases.append(f"and {len(reasons) - _MAX_LISTED_REASONS} more")
    return HealthCheck("manifests", "ok", "; ".join(phrases))


def _is_bus_configured(session: Session) -> bool:
    """Return whether ``mco_config`` is set, or Fuel's MCollective configuration is in the default location."""
    settings = session.settings
    if settings.origins["mco_config"] != "default":
        return True
    try:
        # Ignore MCollective installations that are not Fuel's.
        return b"rabbitmq" in settings.mco_config.read_bytes()
    except OSError:
        return settings.mco_config.exists()


def _check_brokers(session: Session) -> str:
    """Connect to every broker in the pool, and return a description. Raises ``SettingsError`` or ``BusError``."""
    bus_settings = sources.load_bus_settings(session.settings)
    descriptions, errors = [], []
    for host in bus_settings.hosts:
        try:
            descriptions.append(check_broker(host, bus_settings, session.clock, f"doctor-{session.run_id}"))
        except BusError as error:
            errors.append(error)
    if errors:
        raise BusError("; ".join(error.message for error in errors), hint=errors[0].hint)
    return f"{', '.join(descriptions)} accepts user {bus_settings.hosts[0].user!r} and routes requests and replies"


def _check_nodes(
    session: Session, environment_id: int | None, node: Names | None, role: Names | None, discovery_timeout: float
) -> list[NodeHealth]:
    """Ping the nodes, and test the agents of the expected ones that reply. Raises ``BusError`` and selection errors."""
    statuses_by_node_id = _fetch_node_statuses(session, environment_id)
    selected_ids = Workspace.from_session(session).select_bus_identities(environment_id, node=node, role=role)
    expected_ids = selected_ids or statuses_by_node_id
    with sources.open_bus(session.settings) as bus:
        replying_ids = bus.discover(timeout=discovery_timeout, expected=expected_ids or ())
        tested_ids = [
            node_id
            for node_id in replying_ids
            if node_id != MASTER_IDENTITY
            and is_printable_name(node_id)
            and (expected_ids is None or node_id in expected_ids)
        ]
        timeout = min(session.settings.mco_timeout, _MAX_AGENT_TIMEOUT_SECONDS)
        agent_checks = check_over_bus(bus, tested_ids, timeout=timeout, now=lambda: session.clock.now().timestamp())
    health_by_id = {node_id: NodeHealth(escape_name(node_id), "not-checked") for node_id in replying_ids}
    health_by_id |= {check.node_id: _build_node_health(check, statuses_by_node_id or {}) for check in agent_checks}
    for node_id in expected_ids or ():
        if node_id not in health_by_id:
            message = f"no reply within {discovery_timeout:g} s"
            health_by_id[node_id] = NodeHealth(node_id, "no-reply", message=message, hint=_NO_REPLY_HINT)
        elif node_id == MASTER_IDENTITY:
            health_by_id[node_id] = NodeHealth(node_id, "ok")  # Nothing is synced to the master, so a reply is enough.
    return [health_by_id[node_id] for node_id in sorted(health_by_id, key=natural_sort_key)]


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


def _build_node_health(check: NodeCheck, statuses_by_node_id: Mapping[str, str | None]) -> NodeHealth:
    if check.error is None:
        return NodeHealth(check.node_id, "ok", check.file_count, check.clock_offset)
    if is_awaiting_deployment(check.error, statuses_by_node_id.get(check.node_id)):
        return NodeHealth(check.node_id, "not-deployed")
    return NodeHealth(check.node_id, "failed", message=check.error.message, hint=check.error.hint)


def _summarize_nodes(all_nodes: Sequence[NodeHealth]) -> str:
    """Describe the nodes. Raises ``BusError`` if none replied, and ``NodeError`` if some cannot be synced."""
    checked_nodes = [node for node in all_nodes if node.result != "not-checked"]
    unchecked_ids = {node.node for node in all_nodes if node.result == "not-checked"} - {MASTER_IDENTITY}
    if not unchecked_ids and all(node.result == "no-reply" for node in checked_nodes):
        raise BusError(
            "no node replied",
            hint="check that the nodes are powered on, and that mcollective runs on them with the master's psk",
        )
    if failures := [node for node in checked_nodes if node.result in {"failed", "no-reply"}]:
        details = [f"node {node.node}: {node.message}" for node in failures[:_MAX_LISTED_NODES]]
        if len(failures) > _MAX_LISTED_NODES:
            details.append(f"and {len(failures) - _MAX_LISTED_NODES} more")
        raise NodeError(
            f"{len(failures)} of {len(checked_nodes)} nodes cannot be synced: {'; '.join(details)}",
            hint=failures[0].hint,
        )
    file_count = sum(node.file_count for node in checked_nodes)
    summary_phrases = [f"{len(checked_nodes)} replied, the required agents work, {file_count} settings files"]
    if undeployed_count := sum(node.result == "not-deployed" for node in checked_nodes):
        summary_phrases.append(f"{undeployed_count} not deployed yet")
    if skewed_nodes := [node for node in checked_nodes if abs(node.clock_offset) > _MAX_CLOCK_SKEW_SECONDS]:
        offsets = [f"node {node.node} by {node.clock_offset:+.0f} s" for node in skewed_nodes[:_MAX_LISTED_NODES]]
        summary_phrases.append(f"clocks are off: {', '.join(offsets)}")
    return "; ".join(summary_phrases)
