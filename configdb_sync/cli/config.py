"""``configdb-sync config``."""

import click

from configdb_sync.cli.help import CommandGroup


@click.group("config", cls=CommandGroup)
def config() -> None:
    """Read and write raw ConfigDB documents."""
