"""The ``tenant`` commands."""

import functools
import shlex
import textwrap
from collections.abc import Callable, Sequence
from datetime import timedelta
from pathlib import Path
from typing import Any

import click
import msgspec

from configdb_sync.api.tenants import Tenants, render_policy_sample, validate_policy_file
from configdb_sync.api.wiring.session import Session
from configdb_sync.api.workspace import Workspace
from configdb_sync.basics.common.exit_codes import ExitCode
from configdb_sync.basics.common.wording import format_count, sanitize_line
from configdb_sync.cli.formats import output_option, show_json
from configdb_sync.cli.help import CommandGroup, StrictCommand
from configdb_sync.cli.options import CONNECTION_SETTINGS, DurationRange, env_option, target_option, with_session
from configdb_sync.cli.output import show_error, show_message
from configdb_sync.cli.tables import Table, TableOutput, table_options
from configdb_sync.core.overrides.model.expiry import format_time
from configdb_sync.errors import ConfigDBError
from configdb_sync.tenants.proxy_check import check_service_url
from configdb_sync.tenants.results import (
    DEFAULT_RETENTION_DAYS,
    OutboxResult,
    TenantAuditEntry,
    TenantDataSource,
    TenantDetails,
    TenantEnvironment,
    TenantEnvironmentDetails,
    TenantInfo,
    TenantTransfer,
)
from configdb_sync.tenants.usage import TenantUsage, UsageReport, summarize_usage

_MAX_RETENTION_DAYS = 36500
_MAX_LISTED_DATA_SOURCES = 10
_STATUS_WIDTH = 80

_TENANTS = Table(
    "tenants",
    TenantInfo,
    default_columns=("id", "status", "data_source_count", "status_details"),
    truncate=("status_details",),
    headings={"data_source_count": "data sources", "status_details": "details"},
)
_DELETED_TENANTS = Table(
    "tenants",
    TenantInfo,
    default_columns=("id", "data_source_count", "recoverable_until"),
    headings={"data_source_count": "data sources", "recoverable_until": "recoverable until (UTC)"},
)
_ENVIRONMENTS = Table(
    "environments",
    TenantEnvironment,
    default_columns=("environment", "home", "status", "data_source_count"),
    headings={"data_source_count": "data sources"},
)
_DATA_SOURCES = Table(
    "data_sources",
    TenantDataSource,
    default_columns=("name", "status", "status_details"),
    truncate=("status_details",),
    headings={"name": "data source", "status_details": "details"},
)
_AUDIT_ENTRIES = Table(
    "entries",
    TenantAuditEntry,
    default_columns=("time", "actor", "action", "tenant", "path"),
    truncate=("actor", "path"),
)
_USAGE = Table(
    "tenants",
    TenantUsage,
    default_columns=TenantUsage.__struct_fields__,
    formatters={"tenant": lambda usage: usage.tenant or "(no tenant)"},
)


class TenantList(msgspec.Struct):
    """The output of ``tenant list``."""

    tenants: Sequence[TenantInfo]


class TenantAuditTrail(msgspec.Struct):
    """The output of ``tenant audit``."""

    entries: list[TenantAuditEntry]


@click.group("tenant", cls=CommandGroup)
def tenant_group() -> None:
    """Manage tenants.

    A tenant owns environments and data sources.
    """


def _with_tenants[F: Callable[..., Any]](function: F, *, needs_state: bool = True) -> F:
    """Add the connection options, and pass ``Workspace.tenants`` as the first argument."""

    @with_session(*CONNECTION_SETTINGS, needs_state=needs_state)
    @functools.wraps(function)
    def wrapper(session: Session, **options: Any) -> Any:
        return function(Workspace.from_session(session).tenants, **options)

    return wrapper  # type: ignore[return-value]


def _data_sources_option[F: Callable[..., Any]](help_text: str) -> Callable[[F], F]:
    return target_option("--data-source", "-r", "data_sources", multiple=True, metavar="NAME", help=help_text)


def _parse_metadata(_context: click.Context, _option: click.Parameter, pairs: tuple[str, ...]) -> dict[str, str]:
    metadata: dict[str, str] = {}
    for pair in pairs:
        key, separator, value = pair.partition("=")
        if not separator:
            raise click.BadParameter(f"{pair!r} is not KEY=VALUE")
        if metadata.setdefault(key, value) != value:
            raise click.BadParameter(f"the key {key!r} has two different values")
    return metadata


_tenant_argument = click.argument("tenant")
_metadata_option = click.option(
    "--metadata",
    multiple=True,
    callback=_parse_metadata,
    metavar="KEY=VALUE",
    help="Metadata to store with the tenant; may be repeated.",
)


@tenant_group.command("list", example="configdb-sync tenant list")
@_with_tenants
@click.option("--recoverable", is_flag=True, help="List the tenants that are marked for deletion instead.")
@table_options(TenantList, _TENANTS)
def list_tenants(tenants: Tenants, *, recoverable: bool, output: TableOutput) -> None:
    """List the tenants with their status."""
    if recoverable:
        output = TableOutput(_DELETED_TENANTS, output.format, output.columns)
    empty_message = "No tenant is marked for deletion." if recoverable else "There are no tenants."
    output.show(TenantList(tenants.list(recoverable=recoverable)), empty_message=empty_message)


@tenant_group.command("show", cls=StrictCommand, example="configdb-sync tenant show acme --env 1")
@_with_tenants
@_tenant_argument
@env_option("Show only this environment of the tenant.", min_id=0)
@target_option("--data-source", "-r", metavar="NAME", help="Show only this data source.")
@output_option(TenantDetails | TenantEnvironmentDetails | TenantDataSource)
def show_tenant(
    tenants: Tenants, *, tenant: str, environment: int | None, data_source: str | None, output_format: str
) -> None:
    """Show a tenant, or one of its environments or data sources."""
    details = tenants.show(tenant, environment=environment, data_source=data_source)
    if output_format != "text":
        show_json(details, output_format)
        return
    table_lines: list[str] = []
    fields = {"Tenant": tenant}
    if isinstance(details, TenantDetails):
        metadata = ", ".join(f"{key}={value}" for key, value in details.metadata.items())
        fields["Metadata"] = metadata or "none"
        if not details.updatable:
            fields["Metadata"] += " (read-only)"
        if details.environments:
            table_lines = _ENVIRONMENTS.format(details.environments)
    elif isinstance(details, TenantEnvironmentDetails):
        fields["Environment"] = str(details.environment)
        if details.home:
            fields["Environment"] += " (home)"
        table_lines = _format_data_sources(details.data_sources)
    else:
        fields |= {"Environment": str(details.environment), "Data source": details.name}
    fields["Status"] = details.status or "unknown"
    if details.status_details:
        fields["Status"] += f" ({details.status_details})"
    fields |= {"Created": format_time(details.created_at), "Updated": format_time(details.updated_at)}
    label_width = len("Environment: ")
    for label, value in fields.items():
        line, indent = sanitize_line(f"{label + ':':{label_width}}{value}"), " " * label_width
        # The details can be long, so they are wrapped even if the output is not a terminal.
        for part in textwrap.wrap(line, _STATUS_WIDTH, subsequent_indent=indent) if label == "Status" else [line]:
            show_message(part, indent=indent)
    if table_lines:
        click.echo("\n".join(["", *table_lines]))


@tenant_group.command("create", example="configdb-sync tenant create acme --metadata contact=ops@example.com")
@functools.partial(_with_tenants, needs_state=False)
@click.argument("tenant")
@_metadata_option
@click.option("--fixed", is_flag=True, help="Make the metadata read-only.")
def create_tenant(tenants: Tenants, *, tenant: str, metadata: dict[str, str], fixed: bool) -> None:
    """Create a tenant."""
    tenants.create(tenant, metadata, updatable=not fixed)
    show_message(f"Created tenant {tenant!r}.")


@tenant_group.command("set", example="configdb-sync tenant set acme --metadata tier=gold --unset contact")
@_with_tenants
@_tenant_argument
@_metadata_option
@click.option("--unset", multiple=True, metavar="KEY", help="Metadata key to remove; may be repeated.")
def set_metadata(tenants: Tenants, *, tenant: str, metadata: dict[str, str], unset: tuple[str, ...]) -> None:
    """Change a tenant's metadata.

    Keys that you do not specify are left unchanged.
    """
    changes = tenants.set(tenant, metadata, unset=unset)
    show_message(f"Changed the metadata of tenant {tenant!r}:" if changes else f"Tenant {tenant!r} is unchanged.")
    for change in changes:
        before, after = ("(unset)" if value is None else repr(value) for value in (change.before, change.after))
        show_message(sanitize_line(f"  {change.key}: {before} -> {after}"))


@tenant_group.command("delete", example="configdb-sync tenant delete acme --retention 7")
@_with_tenants
@_tenant_argument
@click.option(
    "--retention",
    type=DurationRange(timedelta(days=1), _MAX_RETENTION_DAYS),
    default=DEFAULT_RETENTION_DAYS,
    show_default=True,
    metavar="DAYS",
    help="How long the tenant can be recovered.",
)
def delete_tenant(tenants: Tenants, *, tenant: str, retention: float) -> None:
    """Mark a tenant for deletion.

    The tenant loses its access immediately. Its data sources keep syncing, with their overrides, until the tenant is
    purged. You can recover the tenant until the retention period ends.
    """
    deletion = tenants.delete(tenant, retention=timedelta(days=retention))
    show_message(f"Marked tenant {tenant!r} for deletion.")
    _show_environments(deletion.environments, "will be purged, with any overrides")
    deadline = format_time(deletion.recoverable_until)
    show_message(f"To undo this, run `configdb-sync tenant recover {shlex.quote(tenant)}` before {deadline}.")


@tenant_group.command("recover", example="configdb-sync tenant recover acme")
@_with_tenants
@_tenant_argument
def recover_tenant(tenants: Tenants, *, tenant: str) -> None:
    """Recover a tenant that is marked for deletion."""
    environments = tenants.recover(tenant)
    show_message(f"Recovered tenant {tenant!r}.")
    _show_environments(environments, "will be kept")


@tenant_group.command(
    "move", cls=StrictCommand, example="configdb-sync tenant move acme umbrella --env 1 -r globals -r astute"
)
@_with_tenants
@_tenant_argument
@click.argument("destination")
@env_option("Move only this environment.", min_id=0)
@_data_sources_option("Move only this data source; may be repeated.")
@click.option("--dry-run", is_flag=True, help="Only show what would be moved.")
def move(tenants: Tenants, *, tenant: str, destination: str, dry_run: bool, **selection: Any) -> None:
    """Move environments or data sources to another tenant.

    By default, everything that TENANT owns moves to DESTINATION. If any part cannot be moved, nothing is changed.
    """
    transfer = tenants.move(tenant, destination, dry_run=dry_run, **selection)
    if transfer.data_sources:
        show_message(f"{'Would move' if dry_run else 'Moved'} from tenant {tenant!r} to tenant {destination!r}:")
    else:
        show_message(f"Tenant {tenant!r} has nothing to move.")
    _show_transfer(transfer, dry_run=dry_run)


@tenant_group.command("adopt", cls=StrictCommand, example="configdb-sync tenant adopt acme --env 1")
@_with_tenants
@_tenant_argument
@env_option("The environment's ID.  [default: the env setting, or the only environment]", min_id=0)
@_data_sources_option("Adopt only this data source; may be repeated.")
def adopt(tenants: Tenants, *, tenant: str, environment: int | None, data_sources: tuple[str, ...]) -> None:
    """Give a tenant the data sources that have no owner.

    Data sources that were created by an older plugin may have no owner. The tenant is created if it does not exist.
    """
    transfer = tenants.adopt(tenant, environment=environment, data_sources=data_sources)
    show_message(f"Tenant {tenant!r} adopted:" if transfer.data_sources else "All data sources already have an owner.")
    _show_transfer(transfer)


@tenant_group.command("audit", example="configdb-sync tenant audit acme --limit 20")
@_with_tenants
@click.argument("tenant", required=False)
@click.option("--limit", type=click.IntRange(1), default=50, show_default=True, metavar="N", help="Number of entries.")
@table_options(TenantAuditTrail, _AUDIT_ENTRIES)
def show_audit_trail(tenants: Tenants, *, tenant: str | None, limit: int, output: TableOutput) -> None:
    """Show the audit trail of one or all tenants, newest first."""
    output.show(TenantAuditTrail(tenants.audit(tenant, limit=limit)), empty_message="The audit trail is empty.")


@tenant_group.command("purge", example="configdb-sync tenant purge")
@_with_tenants
@click.option("--clock-is-right", is_flag=True, help="Purge even if the system clock seems to have jumped forward.")
def purge(tenants: Tenants, *, clock_is_right: bool) -> None:
    """Permanently delete tenants whose retention period is over.

    The tenants' data sources are also deleted from ConfigDB, and the next sync removes their overrides from the nodes.
    This cannot be undone.

    The retention period is measured with this machine's clock. If the clock is a day or more ahead of the newest audit
    entry, you must add --clock-is-right to confirm that the time is correct.
    """
    purge_result = tenants.purge(clock_is_right=clock_is_right)
    for tenant_id in purge_result.tenant_ids:
        show_message(f"Permanently deleted tenant {tenant_id!r}.")
    if not purge_result.tenant_ids:
        show_message("No tenant is due to be purged.")
    _show_configdb_changes_or_raise(purge_result.configdb_changes)


@tenant_group.command("repair", example="configdb-sync tenant repair")
@_with_tenants
def repair(tenants: Tenants) -> None:
    """Finish interrupted moves and purges in ConfigDB.

    Updates ConfigDB's components (groups of data sources) to match the ownership recorded in the tenant registry.
    """
    results = tenants.repair()
    _show_configdb_changes_or_raise(results)
    if not any(result.actions for result in results):
        show_message("ConfigDB is in sync with the tenant registry.")


@tenant_group.command("token", example="configdb-sync tenant token acme")
@_with_tenants
@_tenant_argument
@click.option("--replace", is_flag=True, help="Revoke the current token, and print a new one.")
def show_token(tenants: Tenants, *, tenant: str, replace: bool) -> None:
    """Print or replace a tenant's token for the public endpoint.

    The tenant's users send the token with each request. If the tenant service uses Keystone, it accepts these tokens
    only when tenant_tokens is enabled.

    A token is valid until it is replaced or the tenant is purged. If a token has leaked, use --replace.
    """
    click.echo(tenants.replace_token(tenant) if replace else tenants.get_token(tenant))


@tenant_group.command("check", example="configdb-sync tenant check https://tenants.example.com")
@click.argument("url")
def check_proxy(*, url: str) -> None:
    """Test a proxy in front of the tenant service.

    The proxy at URL must forward the path and query string of each request unchanged, even if they are long. It must
    not compress responses.
    """
    check_service_url(url)
    show_message(f"{url} passes requests and responses through unchanged.")


@tenant_group.command("usage", example="configdb-sync tenant usage usage.log usage.log-20261108.gz --since 2026-11")
@click.argument("files", nargs=-1, required=True, type=click.Path(path_type=Path))
@click.option("--since", metavar="TIME", help="Start time in UTC, such as 2026-11, or 7d for a week ago.")
@click.option("--until", metavar="TIME", help="End time in UTC (exclusive).")
@table_options(UsageReport, _USAGE)
def show_usage(*, files: tuple[Path, ...], since: str | None, until: str | None, output: TableOutput) -> ExitCode:
    """Sum the usage log by tenant, for chargeback.

    FILES are the logs written by `serve tenants --usage-log`, including rotated and compressed logs. If a log contains
    invalid lines, the command skips them and exits with code 3.

    The "(no tenant)" row counts requests without a valid tenant ID in the URL, such as health checks.
    """
    report = summarize_usage(files, since, until)
    output.show(report, empty_message="There were no requests in this period.")
    if report.invalid_lines:
        show_error(f"skipped {format_count(report.invalid_lines, 'invalid line')}")
        return ExitCode.PARTIAL
    return ExitCode.OK


@tenant_group.command("policy", example="configdb-sync tenant policy /etc/configdb-sync/policy.yaml")
@click.argument("file", required=False, type=click.Path(path_type=Path))
def show_policy(*, file: Path | None) -> None:
    """Print the default access policy, or validate FILE.

    The policy applies to both the ConfigDB server and the tenant service.
    """
    if file is None:
        click.echo(render_policy_sample(), nl=False)
    else:
        show_message(f"{file} is valid and has {format_count(len(validate_policy_file(file)), 'rule')}.")


def _format_data_sources(data_sources: Sequence[TenantDataSource]) -> list[str]:
    """Return a table of the data sources that are in use, followed by a line that counts the unused data sources."""
    used_sources = [source for source in data_sources if source.status or source.status_details]
    lines = _DATA_SOURCES.format(used_sources) if used_sources else []
    if unused_count := len(data_sources) - len(used_sources):
        count_text = format_count(unused_count, "data source")
        lines.append(f"Not shown: {count_text} with no synced file. Use --format json to list all.")
    return lines


def _show_environments(environments: Sequence[TenantEnvironment], consequence: str) -> None:
    """Print a line for each environment, such as "Environment 1: 4 data sources will be kept."."""
    for environment in environments:
        data_sources = format_count(environment.data_source_count, "data source")
        show_message(f"Environment {environment.environment}: {data_sources} {consequence}.")


def _show_transfer(transfer: TenantTransfer, *, dry_run: bool = False) -> None:
    """Print the data sources that change owner. A long list is replaced by a count, except in a dry run."""
    for environment_id, names in transfer.data_sources.items():
        home_note = " (home)" if environment_id in transfer.home_environments else ""
        name_list = ", ".join(names) or "no data sources"
        if len(names) > _MAX_LISTED_DATA_SOURCES and not dry_run:
            name_list = format_count(len(names), "data source")
        show_message(sanitize_line(f"  environment {environment_id}{home_note}: {name_list}"))
    for environment_id in transfer.busy_environments:
        show_message(f"A run is in progress in environment {environment_id}; let it finish before the move.")
    _show_configdb_changes_or_raise(transfer.configdb_changes, verbose=False)


def _show_configdb_changes_or_raise(results: Sequence[OutboxResult], *, verbose: bool = True) -> None:
    """Raise ``ConfigDBError`` if a ConfigDB update failed. With ``verbose``, first print the completed actions."""
    for result in results if verbose else ():
        for action in result.actions:
            show_message(sanitize_line(f"Environment {result.environment}: {action}"))
    for result in results:
        if result.failure is not None:
            raise ConfigDBError(
                f"the change is saved, but environment {result.environment} in ConfigDB was not updated:"
                f" {result.failure}",
                hint="run `configdb-sync tenant repair` to try again",
            )
