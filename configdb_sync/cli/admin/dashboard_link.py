"""``configdb-sync admin dashboard-link``."""

from __future__ import annotations

import click

from configdb_sync.api.dashboard_link import update_dashboard_link
from configdb_sync.api.environment import Environment
from configdb_sync.cli.help import command
from configdb_sync.cli.options import CONNECTION_SETTINGS, NAILGUN_SETTINGS, with_environment
from configdb_sync.cli.output import show_message


@command("dashboard-link", example="configdb-sync admin dashboard-link --env 1 --page-url https://10.20.0.2:8083")
@with_environment(*CONNECTION_SETTINGS, "page_url", *NAILGUN_SETTINGS, needs_state=False)
@click.option("--remove", is_flag=True, help="Remove the link.")
def dashboard_link(env: Environment, *, remove: bool) -> None:
    """Link the Fuel UI to the status page.

    Adds, updates or removes the link on the environment's dashboard.
    """
    update = update_dashboard_link(env.session, env.id, remove=remove)
    if update.url is None:
        show_message("Removed the dashboard link." if update.is_changed else "There is no dashboard link to remove.")
    else:
        show_message(f"The dashboard {'now' if update.is_changed else 'already'} links to {update.url}")
