"""``configdb-sync admin``: commands that set up and maintain an installation."""

import click

from configdb_sync.cli.backup import backup, dump, load, restore
from configdb_sync.cli.encryption import encryption
from configdb_sync.cli.help import CommandGroup
from configdb_sync.cli.hiera_backend import hiera_backend
from configdb_sync.cli.registration import dashboard_link, keystone
from configdb_sync.cli.services import services


@click.group(
    cls=CommandGroup,
    commands=[backup, restore, dump, load, encryption, services, keystone, dashboard_link, hiera_backend],
)
def admin() -> None:
    """Back up, encrypt and set up this installation."""
