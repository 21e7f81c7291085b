"""The stages, which are the three tasks that the plugin adds to every Fuel deployment."""

from enum import Enum


class Stage(Enum):
    """The plugin's three tasks, which run before, during and after a deployment."""

    PRE = "pre"
    MAIN = "main"
    POST = "post"


STAGE_TASKS = {
    Stage.PRE: "upload_data_to_configdb_pre",
    Stage.MAIN: "upload_data_to_configdb",
    Stage.POST: "upload_data_to_configdb_post",
}
"""The ID of each stage's task in Fuel."""
