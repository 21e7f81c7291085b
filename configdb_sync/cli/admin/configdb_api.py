"""``configdb-sync admin api`` (F7)."""

from __future__ import annotations

import shlex

import click

from configdb_sync.api.admin.configdb_api import ApiSetup, disable_api, enable_api
from configdb_sync.basics.common.exit_codes import ExitCode
from configdb_sync.cli.admin.services import (
    SERVICE_DEFINITIONS,
    listen_option,
    show_firewall_command,
    show_kept_services,
    show_updates,
)
from configdb_sync.cli.help import DocumentedCommand
from configdb_sync.cli.output import show_error, show_message
from configdb_sync.operations.services.presets import CONFIGDB_API


@click.command("api", cls=DocumentedCommand, example="configdb-sync admin api")
@listen_option("the API", CONFIGDB_API.default_port)
@click.option("--disable", is_flag=True, help="Disable the API, and remove it from the Keystone catalog.")
def api(*, listen: str | None, disable: bool) -> ExitCode:
    """Enable the ConfigDB API for other tools on a Fuel master.

    Creates a TLS certificate, serves the built-in ConfigDB to Fuel's administrators, and registers the API in
    Keystone's catalog. If the "services" section of the settings file also configures the server, those settings take
    precedence over this command's options.
    """
    if disable and listen is not None:
        raise click.UsageError("--listen cannot be combined with --disable.")
    setup = disable_api(SERVICE_DEFINITIONS) if disable else enable_api(SERVICE_DEFINITIONS, listen)
    if setup.url is not None:
        _show_access(setup)
    exit_code = show_updates([setup.update])
    if setup.catalog_error is not None:
        show_error(f"Keystone's catalog was not updated: {setup.catalog_error}")
        exit_code = ExitCode.PARTIAL
    show_firewall_command("the API", setup.firewall_command)
    if disable:
        show_kept_services([setup.update])
    return exit_code


def _show_access(setup: ApiSetup) -> None:
    show_message(f"The ConfigDB API is at {setup.url}")
    if setup.catalog_error is None:
        show_message('Keystone\'s catalog lists it with the type "config".')
    for environment_id in setup.unserved_ids:
        show_message(f"The API does not serve environment {environment_id}, which uses another ConfigDB.")
    show_message("Clients need a Keystone token and a copy of the certificate. To try it, run:")
    # Other users can see the arguments of curl, so the token goes through a pipe.
    click.echo('  echo "header = X-Auth-Token:$(fuel token)" |')
    curl_arguments = ["--cacert", str(setup.certificate), f"{setup.url}/environments"]
    click.echo(f"    curl -K - {shlex.join(curl_arguments)}")
