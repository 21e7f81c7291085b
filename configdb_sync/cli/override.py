"""``configdb-sync override``."""

import click

from configdb_sync.cli.help import CommandGroup


@click.group("override", cls=CommandGroup)
def override() -> None:
    """Override keys for a node, a role or all nodes."""
