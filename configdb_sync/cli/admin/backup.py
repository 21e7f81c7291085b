"""``configdb-sync admin backup`` and ``admin restore``."""

from __future__ import annotations

from pathlib import Path

import click

from configdb_sync.api.admin.state import create_backup, restore_backup
from configdb_sync.api.wiring.session import Session
from configdb_sync.cli.help import command
from configdb_sync.cli.options import STATE_SETTINGS, NamedPath, with_session
from configdb_sync.cli.output import show_message
from configdb_sync.operations.backup.archive import STATE_DATABASE_NAME, BackupManifest

_file_argument = click.argument("file", type=NamedPath(dir_okay=False))


@command("backup", example="configdb-sync admin backup /var/backups/configdb-sync.tgz")
@_file_argument
@with_session(*STATE_SETTINGS)
def backup(session: Session, *, file: Path) -> None:
    """Save the state to a file.

    Writes the databases, tokens and keys to FILE, which must not exist. This is safe while services and runs are
    active. FILE contains passwords and is readable only by its owner. The settings file is not included.
    If the state is damaged, the command fails and writes no FILE.
    """
    manifest = create_backup(session, file)
    show_message(f"Created {file} with {', '.join(manifest.parts) or 'no files'}.")
    _show_external_database_hints(manifest, "included", "pg_dump -Fc -f FILE")


@command("restore", example="configdb-sync admin restore /var/backups/configdb-sync.tgz")
@click.option("--replace", is_flag=True, help="Overwrite the existing state.")
@_file_argument
@with_session(*STATE_SETTINGS, "wait", needs_state=False)
def restore(session: Session, *, file: Path, replace: bool) -> None:
    """Restore the state from a file.

    The backup FILE is verified completely before anything is changed. A damaged database is kept in the state
    directory, and can only be replaced while the services are stopped.
    """
    result = restore_backup(session, file, replace=replace)
    manifest = result.manifest
    file_list = ", ".join(manifest.parts) or "no files"
    show_message(f"Restored {file_list} to {session.state.path} from the backup of {manifest.created}.")
    if result.kept_directory is not None:
        show_message(
            f"The files of the unusable database were kept in {result.kept_directory}. They may contain passwords in"
            " clear text, so delete them when you no longer need them."
        )
    show_message(
        "A key that the backup overrides, such as a password, gets the backup's value with the next sync or deployment."
        " One that was first overridden later keeps its value until you decide."
        " `configdb-sync plan` shows both. Tokens that were replaced since then are valid again."
    )
    show_message(
        "If you use the services, run `configdb-sync admin services apply` so that they use the restored state."
    )
    _show_external_database_hints(manifest, "restored", "pg_restore -d NAME FILE")


def _show_external_database_hints(manifest: BackupManifest, action: str, suggested_command: str) -> None:
    """Explain how to back up or restore the databases on a server, which a backup file does not contain."""
    for name, url in manifest.external_databases.items():
        label = "state database" if name == STATE_DATABASE_NAME else "ConfigDB database"
        show_message(f"The {label} at {url} was not {action}. For that database, use `{suggested_command}`.")
