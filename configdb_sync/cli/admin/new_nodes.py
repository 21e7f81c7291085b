"""``configdb-sync admin finish-nodes``."""

from configdb_sync.api.environment import Environment
from configdb_sync.basics.common.wording import format_node_ids
from configdb_sync.cli.help import command
from configdb_sync.cli.options import PLAN_SETTINGS, with_environment
from configdb_sync.cli.output import show_message
from configdb_sync.core.overrides.model.expiry import format_time


@command("finish-nodes", example="configdb-sync admin finish-nodes --env 1")
@with_environment(*PLAN_SETTINGS, "wait", source=True)
def finish_nodes(env: Environment) -> None:
    """Check the nodes after a Fuel deployment.

    The plugin runs this command in the background at the end of each deployment. On newly installed nodes other than
    controllers, the command restarts the services and checks their health.

    An existing node is checked only if Fuel deployed an override change to it before `configdb-sync deploy` had
    verified the change. If a daemon is down on such a node, the change is held so that it is not deployed to more
    nodes.
    """
    if node_ids := env.finish_new_nodes():
        time = format_time(env.session.clock.now())
        show_message(f"{time}, environment {env.id}: checked the services of {format_node_ids(node_ids)}.")
