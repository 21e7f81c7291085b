"""The baseline for ``override set debug=true --all``: read each node's values and rewrite one override document.

It uses the project's own client and embedded server, and does no validation or bookkeeping.
Arguments: the state directory and the environment's ID.
"""

import sys

from configdb_sync.api.wiring.embedded import connect_embedded
from configdb_sync.configdb.client.changes import require_environment


def main(state_dir: str, environment_id: int) -> None:
    """Override ``debug`` on every node."""
    with connect_embedded(f"sqlite:///{state_dir}/configdb.sqlite") as client:
        definition_id = client.get_definitions(require_environment(client, environment_id))["astute"].id
        for node_id in client.list_level_values(environment_id, "nodes"):
            address = environment_id, (("nodes", node_id),), definition_id
            client.get_with_etag(*address, "values")
            overrides, etag = client.get_with_etag(*address, "overrides")
            client.put_overrides(*address, {**overrides, "debug": True}, if_match=etag)


if __name__ == "__main__":
    main(sys.argv[1], int(sys.argv[2]))
