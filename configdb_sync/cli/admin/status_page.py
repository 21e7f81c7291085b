"""``configdb-sync admin status-page``."""

import click

from configdb_sync.api.admin.status_page import PageSetup, disable_status_page, enable_status_page
from configdb_sync.basics.common.exit_codes import ExitCode
from configdb_sync.cli.admin.services import SERVICE_DEFINITIONS, listen_option, show_kept_services, show_setup
from configdb_sync.cli.help import command
from configdb_sync.cli.output import show_message
from configdb_sync.operations.services.presets import STATUS_PAGE


@command("status-page", example="configdb-sync admin status-page")
@listen_option("the page", STATUS_PAGE.default_port)
@click.option(
    "--disable", is_flag=True, help="Disable the status page and drift checks, and remove the dashboard links."
)
def status_page(*, listen: str | None, disable: bool) -> ExitCode:
    """Enable the status page and drift checks on a Fuel master.

    Serves the status page to Fuel users with the Fuel UI's TLS certificate. Each environment's dashboard in the Fuel UI
    then links to the page. The master also runs `configdb-sync watch` every 15 minutes to check for drift. If the
    "services" section of the settings file also configures these services, those settings take precedence over this
    command's options.
    """
    if disable and listen is not None:
        raise click.UsageError("--listen cannot be combined with --disable.")
    setup = disable_status_page(SERVICE_DEFINITIONS) if disable else enable_status_page(SERVICE_DEFINITIONS, listen)
    if setup.url is not None:
        _show_access(setup)
    exit_code = show_setup(setup)
    if disable:
        show_kept_services(setup.updates, "`configdb-sync admin api`")
    return exit_code


def _show_access(setup: PageSetup) -> None:
    show_message(f"The status page is at {setup.url}")
    if setup.token_file is None:
        show_message("Sign in with your Fuel UI user name and password.")
    else:
        show_message(f"Sign in with the token in {setup.token_file}")
    if not setup.environment_ids and setup.link_error is None:
        show_message("A dashboard link is added when an environment is first deployed with the plugin.")
