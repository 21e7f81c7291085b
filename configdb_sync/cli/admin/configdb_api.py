"""``configdb-sync admin api``."""

import click

from configdb_sync.api.admin.configdb_api import ApiSetup, create_tool_user, disable_api, enable_api
from configdb_sync.basics.common.exit_codes import ExitCode
from configdb_sync.cli.admin.services import (
    SERVICE_DEFINITIONS,
    listen_option,
    show_firewall_command,
    show_kept_services,
    show_setup,
)
from configdb_sync.cli.help import command
from configdb_sync.cli.output import show_error, show_message
from configdb_sync.operations.services.presets import CONFIGDB_API
from configdb_sync.operations.services.tool_credentials import get_tool_directory


@command("api", example="configdb-sync admin api --user ansible")
@click.option("--user", metavar="NAME", help="Create a Keystone user for a tool, and write the files that it needs.")
@listen_option("the ConfigDB API", CONFIGDB_API.default_port)
@click.option("--disable", is_flag=True, help="Disable the APIs, and remove ConfigDB from the Keystone catalog.")
def api(*, user: str | None, listen: str | None, disable: bool) -> ExitCode:
    """Enable the APIs for tools and tenants on a Fuel master.

    Creates a TLS certificate, and starts the ConfigDB API, the tenant API with the status page, and the drift checks.
    Also registers ConfigDB in Keystone's catalog. If the "services" section of the settings file also configures these
    services, those settings take precedence over this command's options.
    """
    if disable and (listen is not None or user is not None):
        raise click.UsageError("--listen and --user cannot be combined with --disable.")
    if user is not None:
        get_tool_directory(user)  # This rejects an invalid name before anything is changed.
    setup = disable_api(SERVICE_DEFINITIONS) if disable else enable_api(SERVICE_DEFINITIONS, listen)
    _show_endpoints(setup)
    exit_code = show_setup(setup.page)
    if setup.catalog_error is not None:
        show_error(f"Keystone's catalog was not updated: {setup.catalog_error}")
        exit_code = ExitCode.PARTIAL
    if disable:
        show_kept_services(setup.page.updates, "`configdb-sync admin status-page`")
        show_message("Any users that were created for tools remain in Keystone, where they can still access Fuel.")
    elif user is not None:
        show_message(f"Copy {create_tool_user(setup, user)} to the tool's machine. It contains a password.")
    elif setup.admin_url is not None:
        show_message("To create credentials for a tool, add --user NAME.")
    else:
        show_message("Other machines cannot use the admin endpoint. Check services.tenants in the settings file.")
    show_firewall_command("the APIs", setup.firewall_command)
    return exit_code


def _show_endpoints(setup: ApiSetup) -> None:
    if setup.admin_url is not None:
        show_message(f"The admin endpoint for tools is at {setup.admin_url}")
        show_message(f"The status page is at {setup.admin_url}/status")
        if setup.public_url is not None:
            show_message(f"The public endpoint for tenants is at {setup.public_url}")
        show_message(f"The certificate is in {setup.certificate}")
    if setup.configdb_url is not None:
        show_message(f"The ConfigDB API is at {setup.configdb_url}")
    for environment_id in setup.unserved_ids:
        show_message(f"The API does not serve environment {environment_id}, which uses another ConfigDB.")
