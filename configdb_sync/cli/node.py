"""``configdb-sync node``."""

import click

from configdb_sync.cli.help import CommandGroup


@click.group("node", cls=CommandGroup)
def node() -> None:
    """List, replace and forget nodes."""
