"""``configdb-sync admin``: commands that set up and maintain an installation."""

import click

from configdb_sync.cli.help import CommandTable, LazyGroup

COMMANDS: CommandTable = {
    "Data": {
        "backup": ("admin.backup.backup", "Save the state to a file."),
        "restore": ("admin.backup.restore", "Restore the state from a file."),
        "dump": ("admin.dump.dump", "Export an environment to files."),
        "load": ("admin.dump.load", "Import an environment from a dump."),
        "encryption": ("admin.encryption.encryption", "Manage the keys that encrypt the databases."),
    },
    "Setup": {
        "status-page": ("admin.status_page.status_page", "Turn on the status page and the watch on a Fuel master."),
        "api": ("admin.configdb_api.api", "Turn on the ConfigDB API for other tools on a Fuel master."),
        "services": ("admin.services.services", "Manage the systemd services on this machine."),
        "keystone": ("admin.keystone.keystone", "Register ConfigDB in Keystone."),
        "hiera-backend": ("admin.hiera_backend.hiera_backend", "Manage the Hiera backend on the nodes."),
        "finish-nodes": ("admin.new_nodes.finish_nodes", "Check the nodes after a deployment by Fuel."),
    },
}


@click.group(cls=LazyGroup, table=COMMANDS)
def admin() -> None:
    """Back up, encrypt and set up this installation."""
