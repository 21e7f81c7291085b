"""The commands that save data as files: backup and restore of the whole state, dump and load of one environment."""

from __future__ import annotations

from pathlib import Path
from typing import TYPE_CHECKING

import click

from configdb_sync.backup.archive import STATE_DATABASE_NAME, Manifest
from configdb_sync.cli.help import command
from configdb_sync.cli.options import (
    CONNECTION_SETTINGS,
    STATE_SETTINGS,
    env_option,
    reason_option,
    target_option,
    with_session,
)
from configdb_sync.common.clock import SystemClock
from configdb_sync.errors import SettingsError

if TYPE_CHECKING:
    from configdb_sync.api.session import Session
    from configdb_sync.backup.state_copy import StateFiles

_FILE = click.Path(dir_okay=False, path_type=Path)
_DIRECTORY = click.Path(file_okay=False, path_type=Path)


@command("backup", example="configdb-sync admin backup /var/backups/configdb-sync.tgz")
@click.argument("file", type=_FILE)
@with_session(*STATE_SETTINGS)
def backup(session: Session, *, file: Path) -> None:
    """Save the state to a file.

    Writes databases, tokens and keys into FILE, which must not exist. Services and runs may be active. FILE contains
    passwords and is readable only by its owner. The settings file is not part of it.
    """
    from configdb_sync.backup.state_copy import create_backup

    made = create_backup(file.absolute(), _places(session), SystemClock().now())
    click.echo(f"{file} holds {', '.join(made.parts)}.")
    _name_others(made, "in it", "pg_dump -Fc -f FILE")


@command("restore", example="configdb-sync admin restore /var/backups/configdb-sync.tgz")
@click.option("--replace", is_flag=True, help="Replace a state that is not empty.")
@click.argument("file", type=_FILE)
@with_session(*STATE_SETTINGS, "wait")
def restore(session: Session, *, file: Path, replace: bool) -> None:
    """Restore the state from a file.

    Checks the whole backup FILE before it changes anything.
    """
    from configdb_sync.backup.state_copy import restore_backup

    settings, state = session.settings, session.state
    found = restore_backup(file, state.path, _places(session), replace=replace, wait=settings.wait, clock=SystemClock())
    click.echo(f"{state.path} has the state of {found.created} again: {', '.join(found.parts)}.")
    click.echo("Running services take new tokens after a restart: `configdb-sync admin services apply`.")
    _name_others(found, "restored", "pg_restore -d NAME FILE")


def _places(session: Session) -> StateFiles:
    from configdb_sync.backup.state_copy import locate_state_files

    return locate_state_files(
        session.state, session.database_url, session.configdb_database_url, session.settings.key_file
    )


def _name_others(manifest: Manifest, what: str, tool: str) -> None:
    for name, address in manifest.external_databases.items():
        which = "the product's database" if name == STATE_DATABASE_NAME else "ConfigDB's database"
        click.echo(f"Not {what}: {which} at {address}. Use the database's own tools: {tool}.")


@command("dump", example="configdb-sync admin dump --env 1 /var/backups/environment-1")
@with_session(*CONNECTION_SETTINGS)
@env_option(min_id=0)
@target_option(
    "--level",
    "levels",
    multiple=True,
    metavar="NAME=VALUE",
    help="For tuning-box 0.1.0, which cannot list its levels: also read this level. Repeat it.",
)
@click.option("--encrypt", is_flag=True, help="Encrypt the files with the first key of the key file.")
@click.argument("directory", type=_DIRECTORY)
def dump(session: Session, *, environment: int, levels: tuple[str, ...], encrypt: bool, directory: Path) -> None:
    """Export an environment to files.

    Writes all values and overrides into DIRECTORY, which must be new or empty. The files are readable only by their owner.
    Without --encrypt they contain passwords in clear text.
    """
    from configdb_sync.api.config import Config
    from configdb_sync.configdb import dump as dumps

    if encrypt and session.keyring is None:
        raise SettingsError(
            "--encrypt needs a key file", hint="`configdb-sync admin encryption create-key` makes one; set key_file"
        )
    with session.open_client() as client:
        places = [Config(environment, session).resolve_level(text) for text in levels]
        source = dumps.EnvironmentExport(client, environment, places)
        writer = dumps.DumpWriter(directory, session.keyring if encrypt else None)
        count = 0
        for stored in source.iter_documents():
            writer.write_entry(stored)
            count += 1
        writer.write_manifest(source.manifest)
    click.echo(f"environment {environment}: {count} documents are in {directory}.")


@command("load", example="configdb-sync admin load /var/backups/environment-1 --replace")
@with_session(*CONNECTION_SETTINGS)
@env_option("Number of the environment, if not that of the dump.", min_id=0, required=False)
@click.option("--replace", is_flag=True, help="Overwrite documents that exist and differ.")
@reason_option
@click.argument("directory", type=_DIRECTORY)
def load(session: Session, *, environment: int | None, replace: bool, reason: str | None, directory: Path) -> None:
    """Import an environment from a dump.

    Writes the dump in DIRECTORY into ConfigDB, and makes the environment if it does not exist.
    """
    from configdb_sync.api.dumps import load_dump

    environment, result = load_dump(session, directory, environment, overwrite=replace, comment=reason)
    click.echo(f"environment {environment}: {result.written} documents written, {result.unchanged} unchanged.")
