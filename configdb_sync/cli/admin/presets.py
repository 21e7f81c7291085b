"""``configdb-sync admin status-page`` and ``admin api``, which each enable a preset of services."""

from collections.abc import Callable, Iterable
from typing import Any

import click

from configdb_sync.api.admin.configdb_api import ApiSetup, create_tool_user, disable_api, enable_api
from configdb_sync.api.admin.status_page import PageSetup, disable_status_page, enable_status_page
from configdb_sync.basics.common.exit_codes import ExitCode
from configdb_sync.cli.admin.services import SERVICE_DEFINITIONS, show_firewall_command, show_setup
from configdb_sync.cli.help import command
from configdb_sync.cli.output import show_error, show_message
from configdb_sync.operations.services.presets import CONFIGDB_API, STATUS_PAGE
from configdb_sync.operations.services.systemd import ServiceUpdate
from configdb_sync.operations.services.tool_credentials import get_tool_directory


def _listen_option[F: Callable[..., Any]](subject: str, default_port: int) -> Callable[[F], F]:
    """Return the ``--listen`` option. ``subject`` describes the server in the help, such as "the page"."""
    return click.option(
        "--listen",
        metavar="HOST:PORT",
        help=f"Address of {subject}.  [default: the current address, or the master's admin address with port"
        f" {default_port}]",
    )


@command("status-page", example="configdb-sync admin status-page")
@_listen_option("the page", STATUS_PAGE.default_port)
@click.option("--disable", is_flag=True, help="Disable the status page, and remove the dashboard links.")
def status_page(*, listen: str | None, disable: bool) -> ExitCode:
    """Enable the status page on a Fuel master.

    Serves the status page to Fuel users with the Fuel UI's TLS certificate. Each environment's dashboard in the Fuel UI
    then links to the page. If the "services" section of the settings file also configures the tenant service, those
    settings take precedence over this command's options.
    """
    if disable and listen is not None:
        raise click.UsageError("--listen cannot be combined with --disable.")
    setup = disable_status_page(SERVICE_DEFINITIONS) if disable else enable_status_page(SERVICE_DEFINITIONS, listen)
    if setup.url is not None:
        _show_access(setup)
    exit_code = show_setup(setup)
    if disable:
        _show_kept_services(setup.updates, "`configdb-sync admin api`")
    return exit_code


def _show_access(setup: PageSetup) -> None:
    show_message(f"The status page is at {setup.url}")
    if setup.token_file is None:
        show_message("Sign in with your Fuel UI user name and password.")
    else:
        show_message(f"Sign in with the token in {setup.token_file}")
    if not setup.environment_ids and setup.link_error is None:
        show_message("A dashboard link is added when an environment is first deployed with the plugin.")


@command("api", example="configdb-sync admin api --user ansible")
@click.option("--user", metavar="NAME", help="Create a Keystone user for a tool, and write the files that it needs.")
@_listen_option("the ConfigDB API", CONFIGDB_API.default_port)
@click.option("--disable", is_flag=True, help="Disable the APIs, and remove ConfigDB from the Keystone catalog.")
def api(*, user: str | None, listen: str | None, disable: bool) -> ExitCode:
    """Enable the APIs for tools and tenants on a Fuel master.

    Creates a TLS certificate, and starts the ConfigDB API and the tenant API with the status page.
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
        _show_kept_services(setup.page.updates, "`configdb-sync admin status-page`")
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


def _show_kept_services(updates: Iterable[ServiceUpdate], other_command: str) -> None:
    """List the services that remain enabled after ``--disable``."""
    if names := [update.name for update in updates if update.is_enabled]:
        show_message(f"The settings file or {other_command} keeps these services on: {', '.join(names)}.")
