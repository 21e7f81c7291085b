"""``configdb-sync admin dump`` and ``admin load``."""

from pathlib import Path

import click

from configdb_sync.api.admin.dumps import load_dump, write_dump
from configdb_sync.api.environment import Environment
from configdb_sync.api.wiring.session import Session
from configdb_sync.cli.admin.backup import show_newer_values
from configdb_sync.cli.help import command
from configdb_sync.cli.options import (
    CONNECTION_SETTINGS,
    NamedPath,
    env_option,
    reason_option,
    target_option,
    with_environment,
    with_session,
)
from configdb_sync.cli.output import show_message

_directory_argument = click.argument("directory", type=NamedPath(file_okay=False))


@command("dump", example="configdb-sync admin dump --env 1 /var/backups/environment-1")
@with_environment(*CONNECTION_SETTINGS, min_id=0)
@target_option(
    "--level",
    "levels",
    multiple=True,
    metavar="NAME=VALUE",
    help="Also export this level. May be repeated. Needed only for tuning-box 0.1.0, which cannot list its levels.",
)
@click.option("--encrypt", is_flag=True, help="Encrypt the files with the first key in the key file.")
@_directory_argument
def dump(env: Environment, *, levels: tuple[str, ...], encrypt: bool, directory: Path) -> None:
    """Export an environment to files.

    Writes all values and overrides to DIRECTORY, which must be new or empty. The files are readable only by their
    owner. Without --encrypt they contain passwords in clear text.
    """
    document_count = write_dump(env.session, directory, env.id, levels=levels, encrypt=encrypt)
    show_message(f"environment {env.id}: {document_count} documents written to {directory}.")


@command("load", example="configdb-sync admin load /var/backups/environment-1 --replace")
@with_session(*CONNECTION_SETTINGS, needs_state=False)
@env_option("The environment to load into.  [default: the exported environment]", min_id=0)
@click.option("--replace", is_flag=True, help="Overwrite existing documents that differ from the dump.")
@reason_option
@_directory_argument
def load(session: Session, *, environment: int | None, replace: bool, reason: str | None, directory: Path) -> None:
    """Import an environment from a dump.

    Writes the dump in DIRECTORY to ConfigDB, creating the environment if necessary.
    """
    environment_id, counts = load_dump(session, directory, environment, overwrite=replace, reason=reason)
    show_message(f"environment {environment_id}: {counts.written} documents written, {counts.unchanged} unchanged.")
    if not (counts.unchanged or replace):
        show_newer_values(session, environment_id)
