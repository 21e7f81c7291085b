"""``configdb-sync serve``. Each service is imported only when it runs, to keep its processes small."""

import click

from configdb_sync.cli.help import CommandTable, LazyGroup

COMMANDS: CommandTable = {
    "Commands": {
        "configdb": ("serve.configdb.serve_configdb", "Serve the built-in ConfigDB."),
        "tenants": ("serve.tenants.serve_tenants", "Serve the tenant API and the status page."),
    },
}


@click.group(cls=LazyGroup, table=COMMANDS)
def serve() -> None:
    """Run the ConfigDB server or the tenant service."""
