"""``configdb-sync serve tenants``."""

import functools
from collections.abc import Mapping
from datetime import timedelta
from pathlib import Path
from typing import Any

import click

from configdb_sync.api.wiring.session import Session
from configdb_sync.cli.help import command
from configdb_sync.cli.options import CONNECTION_SETTINGS, DurationRange, file_option, with_session
from configdb_sync.cli.serve.options import NON_NEGATIVE, field_option, shared_options
from configdb_sync.cli.serve_settings import with_service_options
from configdb_sync.tenant_service.service import TenantServiceOptions, check_tenant_service, run_tenant_service

_option = functools.partial(field_option, TenantServiceOptions)


@command("tenants", example="configdb-sync serve tenants --admin 127.0.0.1:8083 --public 10.20.0.2:8084")
@with_session(*CONNECTION_SETTINGS, "levels", needs_state=False)
@with_service_options("tenants")
@_option("--admin", "HOST:PORT", "Address of the admin endpoint.")
@_option("--public", "HOST:PORT", "Address of the public endpoint, where users can read their own tenant's data.")
@shared_options
@_option("--admin-role", "ROLE", "With --auth keystone, the role that grants operator access.")
@_option("--read-role", "ROLE", "With --auth keystone, a role that may read the nodes' values and the rules.")
@click.option(
    "--tenant-tokens",
    is_flag=True,
    help="With --auth keystone, use Keystone only for operators, and give tenants their own tokens.",
)
@_option("--public-cloud", "NAME", "The clouds.yaml entry used to validate tokens on the public endpoint.")
@_option("--retention", "DAYS", "How long a deleted tenant can be recovered.", DurationRange(timedelta(days=1)))
@_option("--listed", "N", "Maximum number of resources listed in the response to a move request.", click.IntRange(0))
@_option("--drivers", "LIST", "The drivers that report each resource's status, in query order, or 'none'.")
@_option("--max-age", "SECONDS", "How long to cache a status.", DurationRange(timedelta(seconds=1)))
@file_option("--usage-log", text="Append one JSON line per request to this file, for chargeback.")
@_option(
    "--rate", "N", "Maximum requests per second from one tenant to each server process; 0 for no limit.", NON_NEGATIVE
)
@_option("--admin-rate", "N", "Like --rate, for each user of the admin endpoint.", NON_NEGATIVE)
@_option(
    "--metrics-tenants",
    "N",
    "Maximum number of tenants with separate metrics. The metrics of all other tenants are combined.",
    click.IntRange(0),
)
@_option("--log-format", "text|json", "Format of log lines.", click.Choice(["text", "json"]))
def serve_tenants(session: Session, **options: Any) -> None:
    """Serve the tenant API and the status page.

    Runs until SIGTERM or Ctrl-C. Omitted options are read from services.tenants in the settings file. With --auth
    keystone, the service validates tokens with the credentials in OS_* variables or the settings file.
    """
    run_tenant_service(session, TenantServiceOptions(**options), _print_urls_and_token_path)


def check_tenants_options(session: Session, options: Mapping[str, Any]) -> Mapping[str, Any]:
    """Validate the command's options without starting the service. See ``StartupCheck``."""
    return check_tenant_service(session, TenantServiceOptions(**options))


def _print_urls_and_token_path(urls: list[str], token_path: Path | None) -> None:
    admin_url, *public_urls = urls
    click.echo(f"the tenant admin API listens on {admin_url}")
    if token_path is not None:
        click.echo(f"the admin token is in {token_path}")
    for url in public_urls:
        click.echo(f"the public endpoint listens on {url}")
    click.echo(f"the status page is at {admin_url}/status")
