"""``configdb-sync doctor`` and ``ping``: every setting with its origin, and each peer tested in turn (U3, U8)."""

from __future__ import annotations

import secrets
from collections.abc import Callable, Iterator, Sequence
from contextlib import closing
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any

import click

from configdb_sync.api import Workspace
from configdb_sync.cli.help import command
from configdb_sync.cli.listing import ListOutput, list_options
from configdb_sync.cli.options import (
    BUS_SETTINGS,
    CONNECTION_SETTINGS,
    NAILGUN_SETTINGS,
    SETTING_OPTIONS,
    env_option,
    format_option,
    format_setting,
    selection_options,
    with_session,
)
from configdb_sync.cli.output import show_json, show_note
from configdb_sync.common.clock import SystemClock
from configdb_sync.common.exit_codes import ExitCode, get_exit_code
from configdb_sync.common.masking import is_secret_name
from configdb_sync.errors import BusError, ConfigDBSyncError, NodeError, StateError
from configdb_sync.http import urls
from configdb_sync.settings.loader import PARSERS

if TYPE_CHECKING:
    from configdb_sync.api.session import Session
    from configdb_sync.nodes.mcollective import NodeCheck

_PATIENCE = 5.0
_LONGEST = 20.0
_SHOWN = 5
_SKEW = 30.0


@dataclass(frozen=True)
class Check:
    """The test of one peer: what was found, or what is wrong. With neither it was not tested, and ``why`` says why."""

    name: str
    found: str | None = None
    error: ConfigDBSyncError | None = None
    why: str = "not used"

    @property
    def mark(self) -> str:
        """``ok``, ``FAIL`` or ``-``."""
        return "FAIL" if self.error is not None else "-" if self.found is None else "ok"

    @property
    def json(self) -> dict[str, Any]:
        """The check as the JSON output has it."""
        return {
            "name": self.name,
            "result": {"ok": "ok", "FAIL": "failed", "-": "unused"}[self.mark],
            "found": self.found,
            "what": None if self.error is None else self.error.message,
            "hint": None if self.error is None else self.error.hint,
        }


@command("doctor", example="configdb-sync doctor --env 1")
@with_session(*SETTING_OPTIONS)
@env_option("Also look for this environment at the peers.", required=False)
@format_option("text", "json")
def doctor(session: Session, *, environment: int | None, form: str) -> ExitCode:
    """Show all settings and test every connection.

    Shows each setting with its origin, then tests each peer. Changes nothing except the state directory.
    """
    environment = environment or session.settings.env
    if environment is not None:
        session = session.for_environment(environment)
    rows = list(_settings(session))
    if form == "text":
        click.echo("Settings:")
        for name, value, origin in rows:
            click.echo(f"  {name:<20} {value}  ({origin})")
        click.echo("Peers:")
    checks = []
    for check in _checks(session, environment):
        checks.append(check)
        if form == "text":
            click.echo(f"  {check.mark:<5} {check.name:<13} {check.error or check.found or check.why}")
    failed = [check.error for check in checks if check.error is not None]
    if form == "json":
        settings = [{"name": name, "value": value, "origin": origin} for name, value, origin in rows]
        show_json({"settings": settings, "peers": [check.json for check in checks]})
    else:
        click.echo(f"{len(failed)} of {len(checks)} failed." if failed else "Everything in use works.")
    return get_exit_code(failed[0]) if failed else ExitCode.OK


def _settings(session: Session) -> Iterator[tuple[str, str, str]]:
    """Yield name, value fit to be shown, and origin of each setting and of keystoneauth's variables."""
    settings = session.settings
    for name in PARSERS:
        yield name, _shown(name, getattr(settings, name)), settings.origins[name]
    for name, value in sorted(settings.login.items()):
        text = "(set, not shown)" if is_secret_name(name) else urls.redact_url(value)
        yield name, text, settings.login_origins[name]


def _shown(name: str, value: Any) -> str:
    """Return a setting's value without any password in it."""
    from configdb_sync.store.engine import parse_database_url

    if value is None or value == ():
        return "-"
    if name.endswith("database"):
        try:
            url = parse_database_url(str(value), name)
        except StateError:
            return "(no database URL)"
        return url.set(drivername=url.get_backend_name()).render_as_string(hide_password=True)
    text = format_setting(value)
    return urls.redact_url(text) if "://" in text else text


def _checks(session: Session, environment: int | None) -> Iterator[Check]:
    used = _uses_bus(session)
    tests: dict[str, Callable[[], str | None]] = {
        "state directory": lambda: str(session.state.path),
        "database": lambda: _database(session),
        "Keystone": lambda: _keystone(session),
        "ConfigDB": lambda: _configdb(session, environment),
        "Nailgun": lambda: _nailgun(session, environment),
        "broker": lambda: _brokers(session) if used else None,
    }
    reached = False
    for name, test in tests.items():
        check = _tested(name, test)
        reached = check.found is not None
        yield check
    if used and not reached:
        yield Check("nodes", why="not tested: they can't be reached without the broker")
    else:
        yield _tested("nodes", lambda: _nodes(session, environment) if used else None)


def _tested(name: str, test: Callable[[], str | None]) -> Check:
    try:
        return Check(name, test())
    except ConfigDBSyncError as error:
        return Check(name, error=error)


def _database(session: Session) -> str:
    with closing(session.open_database()) as database:
        encrypted = " (encrypted)" if database.cipher.enabled else ""
    return f"{_shown('database', session.settings.database or session.state.database_url)}{encrypted}"


def _keystone(session: Session) -> str | None:
    from configdb_sync.configdb.connect import CATALOG

    settings, environ = session.settings, session.environ
    if not environ.get("OS_AUTH_URL") and not environ.get("OS_CLOUD"):
        return None
    if not settings.has_credentials and settings.configdb != CATALOG:
        # On a master the plugin always names Keystone, even if nothing in use needs it.
        return None
    # Late: keystoneauth takes longer to load than all the rest.
    from configdb_sync.http.transport import TransferLimits
    from configdb_sync.keystone.login import read_login
    from configdb_sync.nailgun.connect import get_keystone_trust, get_nailgun_trust

    trust = session.get_default_trust(environ.get("OS_AUTH_URL", ""))
    if settings.nailgun is not None:
        trust = get_keystone_trust(get_nailgun_trust(settings.nailgun_ca), environ, settings.nailgun)
    limits = TransferLimits(connect=5.0, read=20.0, total=30.0)
    login = read_login(environ, default_ca=trust.file, ignore_hostname=trust.ignore_hostname, limits=limits)
    login.get_token()
    return f"{login.display_url} gives a token{' (certificate not verified)' if login.cloud.insecure else ''}"


def _configdb(session: Session, environment: int | None) -> str:
    with session.open_client() as client:
        found = f"{client.get_capabilities().server_name} at {client.base_url.removesuffix(':')}"
        if session.settings.configdb_insecure:
            found += " (certificate not verified)"
        if environment is None:
            return found
        there = client.get_environment(environment)
        if there is None:
            return f"{found}; it has no environment {environment} yet, the first run makes it"
        return f"{found}; environment {environment} has the levels {', '.join(there.levels) or 'none'}"


def _nailgun(session: Session, environment: int | None) -> str | None:
    from configdb_sync.nailgun.roster import get_skip_reason

    client = session.connect_nailgun()
    if client is None:
        return None
    with client:
        version = client.get_version()
        found = f"Fuel {version.release} at {client.url}{'' if version.auth_required else ' (without authentication)'}"
        if environment is None:
            return found
        nodes = client.list_nodes(environment)
        ready = sum(get_skip_reason(node) is None for node in nodes)
        return f"{found}; environment {environment}: {ready} of {len(nodes)} nodes can be worked on"


def _uses_bus(session: Session) -> bool:
    """Return whether the settings name MCollective's, or Fuel's are in their usual place."""
    settings = session.settings
    if settings.origins["mco_config"] != "default":
        return True
    try:
        # Other installations of MCollective do not concern the product.
        return b"rabbitmq" in settings.mco_config.read_bytes()
    except OSError:
        return settings.mco_config.exists()


def _brokers(session: Session) -> str:
    """Test each broker of the pool. Raises ``SettingsError``, ``BusError``."""
    from configdb_sync.api.sources import load_bus_settings
    from configdb_sync.mcollective.broker import check_broker

    settings = load_bus_settings(session.settings)
    found, failed = [], []
    for host in settings.hosts:
        try:
            found.append(check_broker(host, settings, SystemClock(), f"doctor-{secrets.token_hex(6)}"))
        except BusError as error:
            failed.append(error)
    if len(failed) > 1:
        raise BusError("; ".join(error.message for error in failed), hint=failed[0].hint)
    if failed:
        raise failed[0]
    return f"{', '.join(found)} takes user {settings.hosts[0].user!r}, both exchanges work"


def _nodes(session: Session, environment: int | None) -> str:
    """Test the nodes of an environment, by Nailgun, or all that answer.

    Raises ``BusError``, and ``NodeError`` if a node can't be worked on.
    """
    from configdb_sync.api.sources import load_bus_settings
    from configdb_sync.common.names import natural_sort_key
    from configdb_sync.mcollective.client import BusRpc
    from configdb_sync.nodes.mcollective import MASTER_IDENTITY, NodeCheck, check_over_bus
    from configdb_sync.nodes.node_files import is_printable_name
    from configdb_sync.nodes.selection import is_awaiting_deployment

    clock = SystemClock()
    expected = _expected(session, environment)
    timeout = min(session.settings.mco_timeout, _LONGEST)
    with BusRpc(load_bus_settings(session.settings)) as rpc:
        answering = rpc.discover(timeout=_PATIENCE, expected=expected or ())
        there = [name for name in answering if name != MASTER_IDENTITY and is_printable_name(name)]
        names = sorted(there if expected is None else expected, key=natural_sort_key)
        if not there:
            raise BusError(
                f"no node answers within {_PATIENCE:g} s",
                hint="check that nodes are on, and that mcollective runs on them with the master's psk",
            )
        tested = check_over_bus(
            rpc, [name for name in names if name in there], timeout=timeout, now=lambda: clock.now().timestamp()
        )
    silent = [name for name in names if name not in there]
    trials = [*tested, *(NodeCheck(name, error=_silent(name)) for name in silent)]
    errors = {trial.node_id: trial.error for trial in trials if trial.error is not None}
    faults = [error for name, error in errors.items() if not is_awaiting_deployment(error, (expected or {}).get(name))]
    if faults:
        more = f"; and {len(faults) - _SHOWN} more" if len(faults) > _SHOWN else ""
        first = "; ".join(f"node {fault.node}: {fault.message}" for fault in faults[:_SHOWN])
        raise NodeError(f"{len(faults)} of {len(trials)} can't be worked on: {first}{more}", hint=faults[0].hint)
    files = sum(trial.file_count for trial in trials)
    undeployed = f"; {len(errors)} not deployed yet" if errors else ""
    return f"{len(trials)} answer, both agents work, {files} settings files{undeployed}{_skew(trials)}"


def _expected(session: Session, environment: int | None) -> dict[str, str | None] | None:
    """Return the nodes that should answer, each with its status if Nailgun is used; None if they are unknown."""
    from configdb_sync.nailgun.roster import get_skip_reason

    if environment is None:
        return None
    try:
        client = session.connect_nailgun()
        if client is None:
            member_ids = session.list_member_ids(environment)
            return None if member_ids is None else dict.fromkeys(member_ids)
        with client:
            return {node.uid: node.status for node in client.list_nodes(environment) if get_skip_reason(node) is None}
    except ConfigDBSyncError:
        return None  # Nailgun's own line shows the error.


def _silent(name: str) -> NodeError:
    return NodeError(
        f"doesn't answer within {_PATIENCE:g} s",
        hint="check that it is on, and that mcollective runs on it with the master's psk",
        node=name,
    )


def _skew(trials: Sequence[NodeCheck]) -> str:
    apart = [trial for trial in trials if abs(trial.clock_offset) > _SKEW]
    first = [f"node {trial.node_id} by {trial.clock_offset:+.0f} s" for trial in apart[:_SHOWN]]
    return f"; clocks differ from this one's: {', '.join(first)}" if first else ""


@command("ping", example="configdb-sync ping --node 1,2,3")
@with_session(*CONNECTION_SETTINGS, *NAILGUN_SETTINGS, *BUS_SETTINGS)
@env_option("The environment of --node and --role.  [default: the setting env, else the only one]", required=False)
@selection_options
@list_options("answered", "node", "answered")
def ping(session: Session, *, environment: int | None, output: ListOutput, **selection: Any) -> ExitCode:
    """Show which nodes answer over MCollective.

    Waits 5 seconds, or as long as --mco-timeout says; with --node or --role only until these nodes have answered.
    Changes nothing.
    """
    from configdb_sync.api.sources import open_bus

    settings = session.settings
    timeout = settings.mco_timeout if settings.origins["mco_timeout"] == "--mco-timeout" else _PATIENCE
    expected = Workspace.from_session(session).select_bus_identities(environment, **selection)
    with open_bus(settings) as bus:
        found = bus.discover(timeout=timeout, expected=expected)
    missing = [name for name in expected if name not in found]
    if not output.is_text:
        rows = [{"node": name, "answered": name in found} for name in (*found, *missing)]
        output.show(found, {"missing": missing}, rows=rows)
    else:
        for name in found:
            click.echo(name)
        show_note(f"{len(found)} nodes answered" + (f", missing: {', '.join(missing)}" if missing else ""))
    if not found:
        return ExitCode.NODES
    return ExitCode.PARTIAL if missing else ExitCode.OK
