"""``configdb-sync serve configdb``."""

import functools
from pathlib import Path
from typing import Any

import click

from configdb_sync.api.admin.serve import ConfigDBServerOptions, run_configdb_server
from configdb_sync.api.wiring.session import Session
from configdb_sync.cli.help import command
from configdb_sync.cli.options import STATE_SETTINGS, with_session
from configdb_sync.cli.output import set_log_run_id
from configdb_sync.cli.serve.options import field_option, shared_options
from configdb_sync.cli.serve_settings import with_service_options

_option = functools.partial(field_option, ConfigDBServerOptions)


@command("configdb", example="configdb-sync serve configdb --listen 127.0.0.1:8082 --workers 4")
@with_session(*STATE_SETTINGS, needs_state=False)
@with_service_options("configdb")
@_option("--listen", "HOST:PORT", "Address to listen on; port 0 picks a free port.")
@shared_options
@_option("--write-role", "ROLE", "With --auth keystone, the operator role, which grants read and write access.")
@_option("--read-role", "ROLE", "With --auth keystone, a role that may read the data of all tenants.")
@_option("--body-limit", "MIB", "Maximum size of a request body.", click.IntRange(1))
@_option("--versions", "N", "Number of versions to keep for each document.", click.IntRange(1))
def serve_configdb(session: Session, **options: Any) -> None:
    """Serve the built-in ConfigDB.

    Runs until SIGTERM or Ctrl-C. Omitted options are read from services.configdb in the settings file. With --auth
    keystone, the server validates tokens with the credentials in OS_* variables or the settings file.
    """
    set_log_run_id(session.service_id)
    run_configdb_server(session, ConfigDBServerOptions(**options), _print_url_and_token_path)


def _print_url_and_token_path(url: str, token_path: Path | None) -> None:
    click.echo(f"ConfigDB listens on {url}")
    if token_path is not None:
        click.echo(f"the access token is in {token_path}")
