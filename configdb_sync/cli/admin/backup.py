"""``configdb-sync admin backup`` and ``admin restore``."""

from pathlib import Path

import click

from configdb_sync.api.admin.newer_values import keep_newer_values
from configdb_sync.api.admin.state import create_backup, restore_backup
from configdb_sync.api.wiring.session import Session
from configdb_sync.basics.common.wording import format_problems
from configdb_sync.cli.help import command
from configdb_sync.cli.options import STATE_SETTINGS, NamedPath, with_session
from configdb_sync.cli.output import show_escaped_lines, show_message
from configdb_sync.errors import NewerThanBackupError
from configdb_sync.operations.backup.archive import STATE_DATABASE_NAME, BackupManifest

_file_argument = click.argument("file", type=NamedPath(dir_okay=False))


@command("backup", example="configdb-sync admin backup /var/backups/configdb-sync.tgz")
@_file_argument
@with_session(*STATE_SETTINGS)
def backup(session: Session, *, file: Path) -> None:
    """Back up the databases, tokens and keys to a file.

    FILE must not exist yet. It will contain passwords, so only its owner can read it. The settings file and the
    encryption key file are not included.

    You can create a backup while services and syncs are running. If any of the data is damaged, the command fails
    without creating FILE.
    """
    manifest = create_backup(session, file)
    show_message(f"Created {file} with {', '.join(manifest.parts) or 'no files'}.")
    _show_external_database_hints(manifest, "included", "pg_dump -Fc -f FILE")


@command("restore", example="configdb-sync admin restore /var/backups/configdb-sync.tgz")
@click.option("--replace", is_flag=True, help="Overwrite the existing databases, tokens and keys.")
@_file_argument
@with_session(*STATE_SETTINGS, "wait", needs_state=False)
def restore(session: Session, *, file: Path, replace: bool) -> None:
    """Restore the databases, tokens and keys from a backup.

    The whole backup FILE is verified before anything is changed. To replace a damaged database, you must stop the
    configdb-sync services first. A copy of the damaged database is kept in the state directory.

    The command then reads the nodes' files, without changing them. A node whose overrides differ from the backup keeps
    its values, also in later deployments, until you choose.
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
    show_message("All nodes count as unchecked until the next `configdb-sync sync` or `watch`.")
    show_message("If the old state was lost, replace any leaked token again.")
    show_message(
        "If you use the systemd services, run `configdb-sync admin services apply` so that they use the restored data."
    )
    _show_external_database_hints(manifest, "restored", "pg_restore --clean --if-exists -d NAME FILE")
    if manifest.external_databases:
        show_message("If you run pg_restore after this command, repeat this command with --replace.")
    show_newer_values(session)


def show_newer_values(session: Session, environment_id: int | None = None) -> None:
    """Save the nodes' overrides that are newer than the restored data, and say which nodes differ or were not read."""
    errors = keep_newer_values(session, environment_id)
    show_escaped_lines(format_problems(errors))
    if not all(isinstance(error, NewerThanBackupError) for error in errors):
        show_message(
            "Fix this, and run `configdb-sync sync` before Fuel's next deployment."
            " Otherwise, the files that could not be read get the restored values, even if theirs are newer."
        )


def _show_external_database_hints(manifest: BackupManifest, action: str, suggested_command: str) -> None:
    """Explain how to back up or restore the PostgreSQL databases, which a backup file does not contain."""
    for name, url in manifest.external_databases.items():
        label = "state database" if name == STATE_DATABASE_NAME else "ConfigDB database"
        show_message(f"The {label} at {url} was not {action}. Run `{suggested_command}` separately.")
