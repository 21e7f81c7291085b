"""The options that several ``override`` commands share."""

import click

from configdb_sync.cli.options import CONNECTION_SETTINGS, READER_SETTINGS

READ_SETTINGS = (*CONNECTION_SETTINGS, "levels", "data_sources")
RULE_SETTINGS = (*READ_SETTINGS, "tenant", "wait", *READER_SETTINGS)

dry_run_option = click.option("--dry-run", is_flag=True, help="Show what would change, and change nothing.")
new_key_option = click.option("--new-key", is_flag=True, help="Accept a key that none of the nodes has or reads.")
new_node_option = click.option(
    "--new-node", is_flag=True, help="Accept a node ID or role that has not been synced yet."
)
change_type_option = click.option(
    "--change-type", is_flag=True, help="Do not convert a value to the type of the one it replaces."
)
