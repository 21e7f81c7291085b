"""``configdb-sync tenant``: the calls of the tenant admin API for people."""

from __future__ import annotations

import functools
import re
import sys
from collections.abc import Callable
from contextlib import closing
from pathlib import Path
from typing import TYPE_CHECKING, Any
from urllib.parse import urlsplit

import click

from configdb_sync.cli import completion
from configdb_sync.cli.help import CommandGroup, DocumentedCommand
from configdb_sync.cli.listing import ListOutput, list_options
from configdb_sync.cli.options import CONNECTION_SETTINGS, env_option, format_option, target_option, with_session
from configdb_sync.cli.output import show_json
from configdb_sync.common.clock import SystemClock
from configdb_sync.common.exit_codes import ExitCode
from configdb_sync.errors import ConfigDBSyncError, SettingsError, StateError
from configdb_sync.tenant_service.metrics import UsageReport
from configdb_sync.tenant_service.proxy_check import probe
from configdb_sync.tenants import paths
from configdb_sync.tenants.paths import ResourcePath
from configdb_sync.tenants.status import format_status
from configdb_sync.web.errors import HTTPError

if TYPE_CHECKING:
    from configdb_sync.api.session import Session
    from configdb_sync.configdb.client import ConfigDBClient
    from configdb_sync.tenants.outbox_worker import Outbox, OutboxResult
    from configdb_sync.tenants.queries import Page
    from configdb_sync.tenants.registry import Registry
    from configdb_sync.tenants.rows import ChangeInfo, Tenant

_ALL = 10**6


@click.group("tenant", cls=CommandGroup)
def tenants() -> None:
    """Manage tenants.

    A tenant owns environments and data sources.
    """


def _command(name: str, *, example: str) -> Callable[[Callable[..., Any]], DocumentedCommand]:
    """Make a command that gets a ``Session``; a refusal of the registry is an error with an exit code."""

    def decorate(function: Callable[..., Any]) -> DocumentedCommand:
        @functools.wraps(function)
        def run(*args: Any, **kwargs: Any) -> Any:
            try:
                return function(*args, **kwargs)
            except HTTPError as refusal:
                if refusal.status >= 500:
                    raise StateError(refusal.message, hint="try again later") from refusal
                raise SettingsError(refusal.message, hint="`configdb-sync tenant list` shows all tenants") from refusal

        made = tenants.command(name, example=f"configdb-sync tenant {example}")(with_session(*CONNECTION_SETTINGS)(run))
        assert isinstance(made, DocumentedCommand)
        return made

    return decorate


def _with_place(function: Callable[..., Any]) -> Callable[..., Any]:
    """Give a command the options that name an environment or a data source; it gets their ``ResourcePath``."""

    @env_option("Only this environment of the tenant.", min_id=0, required=False)
    @target_option("--data-source", "-r", "source", metavar="NAME", help="Only this data source of the environment.")
    @functools.wraps(function)
    def wrapped(session: Session, *, tenant: str, environment: int | None, source: str | None, **options: Any) -> Any:
        if source is not None and environment is None:
            raise SettingsError("--data-source needs --env", hint="name the environment too")
        place = ResourcePath(
            paths.validate_tenant_id(tenant),
            environment,
            None if source is None else paths.validate_data_source(source),
        )
        return function(session, place, **options)

    return wrapped


def _change(session: Session) -> ChangeInfo:
    from configdb_sync.tenants.rows import build_change_info

    return build_change_info(SystemClock(), session.author, "command line")


def _outbox(registry: Registry, client: ConfigDBClient) -> Outbox:
    from configdb_sync.tenants.outbox_worker import Outbox

    return Outbox(registry, lambda: client, SystemClock())


@_command("list", example="list")
@click.option("--recoverable", is_flag=True, help="List the tenants marked for deletion.")
@list_options(
    "tenants",
    *("id", "status", "status_details", "resource_count", "created_at", "updated_at", "recoverable_until", "metadata"),
)
def list_command(session: Session, *, recoverable: bool, output: ListOutput) -> None:
    """List all tenants.

    Shows their ID, status and number of data sources.
    """
    from configdb_sync.tenant_service import representations
    from configdb_sync.tenants import queries

    found: list[Tenant] = []
    with closing(session.open_registry()) as registry:
        page: Page[Tenant] | None = None
        while page is None or page.marker is not None:
            marker = None if page is None else page.marker
            page = registry.read(
                functools.partial(queries.list_tenants, marker=marker, limit=1000, recoverable=recoverable)
            )
            found += page.items
    if not output.is_text:
        output.show(map(representations.build_tenant_item, found))
        return
    for tenant in found:
        until = (
            []
            if tenant.purge_after is None
            else [f"recoverable until {representations.format_microseconds(tenant.purge_after)}"]
        )
        status = format_status(tenant.status) or "-"
        click.echo("  ".join([repr(tenant.id), status, f"{tenant.counts.size} data sources", *until]))


@_command("show", example="show acme --env 1")
@click.argument("tenant", shell_complete=completion.complete_tenants)
@_with_place
@format_option("text", "json", "yaml")
def show_command(session: Session, place: ResourcePath, *, form: str) -> None:
    """Show a tenant, an environment or a data source."""
    with closing(session.open_registry()) as registry:
        view = _view(registry, place)
    if form != "text":
        show_json(view, form)
        return
    for key in ("id", "status", "status_details", "metadata", "home", "created_at", "updated_at"):
        if view.get(key) not in (None, {}):
            click.echo(f"{key}: {view[key]}")
    for item in view.get("resources", []):
        click.echo(f"  {item['id']}  {item['status'] or '-'}")


def _view(registry: Registry, place: ResourcePath) -> dict[str, Any]:
    from configdb_sync.tenant_service import representations
    from configdb_sync.tenants import queries
    from configdb_sync.tenants.queries import Moved, ResourceLocation

    if place.environment is None:
        tenant = registry.get_tenant(place.tenant)
        held = registry.read(lambda one: queries.list_holdings(one, tenant.number, None, _ALL))
        return representations.build_tenant_view(tenant, held, _ALL)
    _, found = registry.locate(place)
    if isinstance(found, Moved):
        raise SettingsError(f"it has been moved to tenant {found.owner.id!r}", hint="show it there")
    assert isinstance(found, ResourceLocation)
    if found.resource is not None:
        return representations.build_data_source_view(place.tenant, found.resource)
    number = found.holding.number
    page = registry.read(lambda one: queries.list_resources(one, number, None, _ALL))
    return representations.build_environment_view(place.tenant, found.holding, page, _ALL)


@_command("create", example="create acme --metadata contact=ops@example.com")
@click.argument("tenant")
@click.option(
    "--metadata", "pairs", multiple=True, metavar="KEY=VALUE", help="Text to keep with the tenant. Repeat it."
)
@click.option("--fixed", is_flag=True, help="Forbid later changes of the metadata.")
def create_command(session: Session, *, tenant: str, pairs: tuple[str, ...], fixed: bool) -> None:
    """Create a tenant.

    With --metadata, an existing tenant is modified.
    """
    from configdb_sync.tenant_service.representations import read_body

    metadata: dict[str, str] = {}
    for pair in pairs:
        key, equals, value = pair.partition("=")
        if not equals:
            raise SettingsError(f"--metadata {pair!r} is no KEY=VALUE", hint="give the key and the value")
        metadata[key] = value
    name = paths.validate_tenant_id(tenant)
    body = read_body({"metadata": metadata}, name) if pairs else None
    with closing(session.open_registry()) as registry:
        _, made = registry.put(_change(session), name, body, updatable=not fixed)
    click.echo(f"tenant {name!r} was {'created' if made else 'modified'}")


@_command("delete", example="delete acme --retention 7")
@click.argument("tenant", shell_complete=completion.complete_tenants)
@click.option(
    "--retention",
    type=click.FloatRange(0),
    default=30,
    show_default=True,
    metavar="DAYS",
    help="How long the tenant can be recovered.",
)
def delete_command(session: Session, *, tenant: str, retention: float) -> None:
    """Mark a tenant for deletion.

    The tenant can be recovered until the retention time is over.
    """
    from configdb_sync.tenant_service.context import MICROSECONDS_PER_DAY

    name = paths.validate_tenant_id(tenant)
    with closing(session.open_registry()) as registry:
        registry.mark_deleted(_change(session), name, int(retention * MICROSECONDS_PER_DAY))
    click.echo(f"tenant {name!r} is marked for deletion; `configdb-sync tenant recover` brings it back")


@_command("recover", example="recover acme")
@click.argument("tenant", shell_complete=completion.complete_tenants)
def recover_command(session: Session, *, tenant: str) -> None:
    """Recover a tenant that is marked for deletion."""
    name = paths.validate_tenant_id(tenant)
    with closing(session.open_registry()) as registry:
        registry.recover(_change(session), name)
    click.echo(f"tenant {name!r} was recovered")


@_command("move", example="move acme umbrella --env 1 --data-source globals")
@click.argument("tenant", shell_complete=completion.complete_tenants)
@click.argument("destination", shell_complete=completion.complete_tenants)
@_with_place
@click.option("--dry-run", is_flag=True, help="Only show what would be moved.")
def move_command(session: Session, place: ResourcePath, *, destination: str, dry_run: bool) -> None:
    """Move resources to another tenant.

    Moves a data source, an environment, or everything of TENANT to the tenant DESTINATION.
    """
    from configdb_sync.tenants.outbox_worker import check_movable

    target = paths.validate_tenant_id(destination)
    with closing(session.open_registry()) as registry, session.open_client() as client:
        try:
            action = registry.preview_move(place, target)
            if dry_run:
                _show_action(action.resources)
                return
            check_movable(lambda: client)
            new = registry.move(_change(session), place, target)
        except HTTPError as refusal:
            if refusal.status == 301:
                raise SettingsError("it has been moved already", hint=f"it is at {refusal.headers[0][1]}") from None
            raise
        click.echo(f"moved: it is at {new.url}")
        _report(_outbox(registry, client).process())


def _show_action(resources: Any) -> None:
    from configdb_sync.tenants.moves import MoveSummary

    if isinstance(resources, MoveSummary):
        click.echo(f"{resources.counts.size} data sources")
        return
    for item in resources:
        click.echo(f"{item.path}  {format_status(item.status) or '-'}")


@_command("adopt", example="adopt acme --env 1")
@click.argument("tenant", shell_complete=completion.complete_tenants)
@env_option(min_id=0)
@target_option(
    "--data-source", "-r", "sources", multiple=True, metavar="NAME", help="Data source. Repeat it.  [default: all]"
)
def adopt_command(session: Session, *, tenant: str, environment: int, sources: tuple[str, ...]) -> None:
    """Give a tenant the data sources without an owner.

    An environment may have such data sources from an older plugin.
    """
    from configdb_sync.tenants.ownership import list_owned
    from configdb_sync.tenants.reconcile import find_adoptable

    name = paths.validate_tenant_id(tenant)
    with closing(session.open_registry()) as registry, session.open_client() as client:
        known = {source for source, _ in registry.read(lambda one: list_owned(one, environment))}
        free = {one.name: one.definition for one in find_adoptable(client, environment, known)}
        missing = sorted(set(sources) - set(free))
        if missing:
            raise SettingsError(
                f"environment {environment} has no data source {missing[0]!r} without an owner",
                hint=f"without an owner: {', '.join(sorted(free)) or 'none'}",
            )
        wanted = {source: free[source] for source in (sources or free)}
        given = registry.adopt(_change(session), name, environment, wanted)
        click.echo(f"tenant {name!r} got {len(given)} data sources: {', '.join(given) or 'none'}")
        _report(_outbox(registry, client).process())


@_command("audit", example="audit acme --limit 20")
@click.argument("tenant", required=False, shell_complete=completion.complete_tenants)
@click.option("--limit", type=click.IntRange(1), default=50, show_default=True, metavar="N", help="Length of the list.")
@list_options("entries", "number", "time", "tenant", "path", "action", "actor", "origin", "request_id", "details")
def audit_command(session: Session, *, tenant: str | None, limit: int, output: ListOutput) -> None:
    """Show who changed what, the newest change first.

    Shows the changes of one tenant or of all.
    """
    from configdb_sync.tenant_service import representations
    from configdb_sync.tenants import queries

    with closing(session.open_registry()) as registry:
        page = registry.read(lambda one: queries.list_audit_entries(one, tenant, None, limit))
    if not output.is_text:
        output.show(map(representations.build_audit_item, page.items))
        return
    for entry in page.items:
        what = f"{entry.action} {entry.tenant!r} {entry.path}".rstrip()
        click.echo(f"{representations.format_microseconds(entry.time)}  {entry.actor} ({entry.origin})  {what}")


@_command("purge", example="purge")
@click.option("--clock-is-right", is_flag=True, help="Purge even if there was no change for a day.")
def purge_command(session: Session, *, clock_is_right: bool) -> None:
    """Delete the tenants whose retention time is over.

    Deletes them in ConfigDB too. This cannot be undone, and depends on this machine's clock. The clock may be wrong if
    it is a day or more after the newest entry of the audit trail: then the command needs --clock-is-right.
    """
    from configdb_sync.tenants.outbox_worker import purge_expired

    with closing(session.open_registry()) as registry, session.open_client() as client:
        if not clock_is_right:
            _check_clock(registry)
        for tenant in purge_expired(registry, SystemClock(), session.author, "command line"):
            click.echo(f"tenant {tenant!r} was deleted for good")
        _report(_outbox(registry, client).process())


def _check_clock(registry: Registry) -> None:
    from configdb_sync.tenant_service import representations
    from configdb_sync.tenant_service.context import MICROSECONDS_PER_DAY
    from configdb_sync.tenants import queries
    from configdb_sync.tenants.rows import build_change_info

    now = build_change_info(SystemClock(), "", "").time
    late = sorted(name for name, held in registry.find_expired(now).items() if held)
    newest = next(
        (entry.time for entry in registry.read(lambda one: queries.list_audit_entries(one, None, None, 1)).items), now
    )
    if late and now - newest >= MICROSECONDS_PER_DAY:
        raise SettingsError(
            f"{', '.join(map(repr, late))} would be deleted for good, because this machine's clock says"
            f" {representations.format_microseconds(now)}; the last change of any tenant was at {representations.format_microseconds(newest)}",
            hint="check the clock; if it is right, give --clock-is-right",
        )


@_command("repair", example="repair")
def repair_command(session: Session) -> None:
    """Finish interrupted changes and correct ConfigDB.

    Makes ConfigDB agree with the registry everywhere, and says what was done.
    """
    from configdb_sync.tenants.outbox_worker import OutboxResult

    with closing(session.open_registry()) as registry, session.open_client() as client:
        outbox = _outbox(registry, client)
        done = outbox.process()
        failed = {one.environment for one in done if one.failure is not None}
        for environment in outbox.list_environments():
            if environment in failed:
                continue
            try:
                done.append(OutboxResult(environment, tuple(outbox.reconcile(environment))))
            except ConfigDBSyncError as error:
                done.append(OutboxResult(environment, (), str(error)))
    _report(done)
    if not any(one.actions or one.failure for one in done):
        click.echo("all is in sync")


def _report(done: list[OutboxResult]) -> None:
    """Print what was done in ConfigDB. Raises ``SettingsError`` if an environment doesn't agree with the registry."""
    for one in done:
        for action in one.actions:
            click.echo(f"environment {one.environment}: {action}")
    failed = [one for one in done if one.failure is not None]
    if failed:
        raise SettingsError(
            f"environment {failed[0].environment} in ConfigDB is not in sync yet: {failed[0].failure}",
            hint="the registry is right; run `configdb-sync tenant repair` when ConfigDB can be reached",
        )


@_command("check", example="check https://tenants.example.com")
@click.argument("url")
def check_command(session: Session, *, url: str) -> None:
    """Test the way to the service at URL.

    A proxy on the way must leave request targets as they are, long ones too, and must not compress answers.
    """
    del session
    parts = urlsplit(url)
    if parts.scheme not in {"http", "https"} or not parts.hostname or parts.path.strip("/"):
        raise SettingsError(f"{url!r} is no http(s)://HOST[:PORT]", hint="give the address of the service")
    tls = parts.scheme == "https"
    try:
        fault = probe(parts.hostname, parts.port or (443 if tls else 80), tls=tls)
    except OSError as error:
        raise SettingsError(f"{url} can't be reached: {error}", hint="check the address") from None
    if fault is not None:
        raise SettingsError(fault, hint="see docs/tenants.md for a proxy's settings")
    click.echo(f"{url}: request targets arrive as they are sent")


@_command("token", example="token acme")
@click.argument("tenant", shell_complete=completion.complete_tenants)
def token_command(session: Session, *, tenant: str) -> None:
    """Print a tenant's token for the public endpoint.

    A tenant's user reads the tenant with it, where the service does not use Keystone.
    """
    from configdb_sync.tenant_service.policy import TenantTokenAccess

    click.echo(TenantTokenAccess(session.state.read_tenants_key()).derive_token(paths.validate_tenant_id(tenant)))


_TIME = re.compile(r"\d{4}(-\d\d(-\d\d(T\d\d(:\d\d(:\d\d(\.\d+)?)?)?)?)?)?")
_HEADS = ("tenant", "requests", "changes", "refused", "bytes", "seconds")


def _time(_context: click.Context, _parameter: click.Parameter, value: str | None) -> str | None:
    text = None if value is None else value.removesuffix("Z")
    if text is not None and not _TIME.fullmatch(text):
        raise click.BadParameter("is no time; for example 2026-11, 2026-11-30 or 2026-11-30T12:00")
    return text


@tenants.command("usage", example="configdb-sync tenant usage usage.log usage.log.1 --since 2026-11")
@click.argument("files", nargs=-1, required=True, type=click.Path(path_type=Path))
@click.option("--since", metavar="TIME", callback=_time, help="First moment in UTC, or the beginning of it: 2026-11.")
@click.option("--until", metavar="TIME", callback=_time, help="First moment that no longer counts.")
@list_options("tenants", *_HEADS)
def usage(*, files: tuple[Path, ...], since: str | None, until: str | None, output: ListOutput) -> None:
    """Sum up usage records by tenant, for charge-back.

    Reads FILES that `serve tenants --usage-log` wrote; name rotated files too. Lines that are no records are counted
    and reported; the exit code is then 3.
    """
    found = UsageReport()
    for path in files:
        try:
            with path.open("rb") as file:
                found.add(file, since, until)
        except OSError as error:
            raise SettingsError(
                f"the usage log {path} can't be read: {error.strerror}", hint="name the file of --usage-log"
            ) from None
    if not output.is_text:
        rows = [{"tenant": tenant, **each.to_json()} for tenant, each in found.sort_by_requests()]
        output.show(rows, {"unreadable": found.unreadable})
    else:
        click.echo("  ".join(_HEADS))
        for tenant, each in found.sort_by_requests():
            click.echo("  ".join(["-" if tenant is None else repr(tenant), *map(str, each.to_json().values())]))
    if found.unreadable:
        click.echo(f"configdb-sync: skipped {found.unreadable} lines that are no usage records", err=True)
        sys.exit(ExitCode.PARTIAL)


@tenants.command("policy", example="configdb-sync tenant policy /etc/configdb-sync/policy.yaml")
@click.argument("file", required=False, type=click.Path(path_type=Path))
def policy(*, file: Path | None) -> None:
    """Print all policy rules with their defaults, or check FILE."""
    from configdb_sync.tenant_service import policy

    if file is not None:
        found, _ = policy.read_policy_file(file, {one.name: one.check_str for one in policy.build_default_rules()})
        click.echo(f"{file}: {len(found)} rules can be used")
        return
    from oslo_config import cfg
    from oslo_policy import generator

    generator.generate_sample(["--namespace", policy.NAMESPACE], cfg.ConfigOpts())
