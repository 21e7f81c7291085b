"""``configdb-sync admin encryption``."""

from pathlib import Path

import click

from configdb_sync.api.admin.state import locate_encryptable_state
from configdb_sync.api.wiring.session import Session
from configdb_sync.basics.common.wording import format_count
from configdb_sync.basics.settings.loader import DEFAULT_FILE
from configdb_sync.cli.help import CommandGroup
from configdb_sync.cli.options import STATE_SETTINGS, NamedPath, with_session
from configdb_sync.cli.output import show_message
from configdb_sync.operations import encryption as keys


@click.group(cls=CommandGroup)
def encryption() -> None:
    """Manage the keys that encrypt the databases.

    The keys are stored in a file outside the databases.
    """


@encryption.command("create-key", example="configdb-sync admin encryption create-key /etc/configdb-sync/keys")
@click.argument("file", type=NamedPath(dir_okay=False))
def create_key(file: Path) -> None:
    """Create a key file with one key.

    FILE is created with mode 0600. Encrypted data cannot be read without the key, so keep a copy of the file, and store
    the copy separately from your backups.
    """
    key_id = keys.create_key_file(file)
    show_message(f"Created {file.absolute()} with key {key_id}.")
    show_message("Keep a copy in a safe place: backups do not include the key, and a lost key cannot be recovered.")
    show_message(
        f'Next, add the line "key_file: {file.absolute()}" to the settings file (by default {DEFAULT_FILE}).'
        " If you use the systemd services, also run"
        " `configdb-sync admin services apply`. Finally, run `configdb-sync admin encryption convert`."
    )


@encryption.command("add-key", example="configdb-sync admin encryption add-key")
@with_session(*STATE_SETTINGS, needs_state=False)
def add_key(session: Session) -> None:
    """Add a key to the key file.

    The new key encrypts everything that is written from now on. Services do not need a restart.
    """
    key_id = keys.add_key(session.settings.key_file)
    show_message(f"Added key {key_id} to {session.settings.key_file}.")
    show_message("To re-encrypt existing data, run `configdb-sync admin encryption convert`.")


@encryption.command("list-keys", example="configdb-sync admin encryption list-keys")
@with_session(*STATE_SETTINGS)
def list_keys(session: Session) -> None:
    """Show the keys and how many values each one encrypts."""
    usage = keys.get_key_usage(locate_encryptable_state(session))
    if not usage.key_ids:
        show_message("No key file is set (key_file).")
    for key_id in usage.key_ids:
        show_message(f"{key_id}  {'encrypts' if key_id == usage.key_ids[0] else 'only decrypts'}")
    for database, counts_by_key_id in usage.value_counts.items():
        show_message(f"{database}:")
        for used_key_id, count in sorted(counts_by_key_id.items(), key=lambda pair: pair[0] or ""):
            if used_key_id is None:
                show_message(f"  {count} values in clear text")
            else:
                warning = "" if used_key_id in usage.key_ids else ", which is not in the key file"
                show_message(f"  {count} values with key {used_key_id}{warning}")
        if not counts_by_key_id:
            show_message("  no values")


@encryption.command("convert", example="configdb-sync admin encryption convert")
@click.option("--to-clear", is_flag=True, help="Decrypt everything, and stop encrypting new data.")
@with_session(*STATE_SETTINGS)
def convert(session: Session, *, to_clear: bool) -> None:
    """Encrypt the databases with the first key in the key file.

    You can run this command while services and syncs are running. Services and syncs pause while the command erases the
    leftover copies of each table's old data. If the conversion is interrupted, run the command again to resume it.
    """
    remnants = ["earlier backups, dumps and reports", "unused disk blocks"]
    for database, (row_count, server_remnants) in keys.convert_databases(
        locate_encryptable_state(session), decrypt=to_clear
    ):
        remnants += (remnant for remnant in server_remnants if remnant not in remnants)
        if row_count:
            show_message(f"{'Decrypted' if to_clear else 'Encrypted'} {format_count(row_count, 'row')} of {database}.")
        else:
            show_message(f"Nothing to {'decrypt' if to_clear else 'encrypt'} in {database}.")
    for path in () if to_clear else session.state.list_kept_directories():
        show_message(
            f"Delete {path}. It contains old databases from before a restore, which this command did not encrypt."
        )
    if not to_clear:
        show_message("Names, times, authors, reasons, tenant metadata and status details are never encrypted.")
        show_message(
            "The old data was not erased from the places below."
            " If other people can read it there, change the passwords that it contains:"
        )
        for remnant in remnants:
            show_message(f"  {remnant}")


@encryption.command("drop-key", example="configdb-sync admin encryption drop-key 3f9c2a71")
@click.argument("key_id", metavar="ID")
@click.option(
    "--force",
    is_flag=True,
    help="Drop the key even if a database is missing, empty or not encrypted."
    " First check that your settings point to the right databases.",
)
@with_session(*STATE_SETTINGS)
def drop_key(session: Session, *, key_id: str, force: bool) -> None:
    """Move an unused key out of the key file.

    The command first verifies that neither database still needs the key with the given ID. It then moves the key to a
    separate file next to the key file.
    """
    dropped_key_file = keys.drop_key(locate_encryptable_state(session), key_id, force=force)
    show_message(f"Moved key {key_id} from {session.settings.key_file} to {dropped_key_file}.")
    show_message("Delete that file once no backup, dump or other installation needs the key.")
