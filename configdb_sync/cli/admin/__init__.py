"""``configdb-sync admin``: commands that set up and maintain an installation."""

import click

from configdb_sync.cli.help import CommandTable, LazyGroup

COMMANDS: CommandTable = {
    "Data": {
        "backup": ("admin.backup.backup", "Back up the databases, tokens and keys to a file."),
        "restore": ("admin.backup.restore", "Restore the databases, tokens and keys from a backup."),
        "dump": ("admin.dump.dump", "Export an environment to files."),
        "load": ("admin.dump.load", "Import an environment from a dump."),
        "encryption": ("admin.encryption.encryption", "Manage the keys that encrypt the databases."),
    },
    "Setup": {
        "status-page": ("admin.presets.status_page", "Enable the status page on a Fuel master."),
        "api": ("admin.presets.api", "Enable the APIs for tools and tenants on a Fuel master."),
        "services": ("admin.services.services", "Manage the systemd services on this machine."),
        "keystone": ("admin.keystone.keystone", "Register ConfigDB in Keystone."),
        "hiera-backend": ("admin.hiera_backend.hiera_backend", "Manage the Hiera backend on the nodes."),
        "finish-nodes": ("admin.new_nodes.finish_nodes", "Check the nodes after a Fuel deployment."),
    },
}


@click.group(cls=LazyGroup, table=COMMANDS)
def admin() -> None:
    """Back up, encrypt and set up this installation."""
