"""Helpers to prepare and inspect ConfigDB, and to kill runs."""

import json
from typing import Any
from unittest import mock

from configdb_sync.api import Workspace
from configdb_sync.basics.common.exit_codes import ExitCode
from configdb_sync.basics.hiera.keys import KeyPath
from configdb_sync.core.inventory.keys import replace_value
from configdb_sync.core.overrides.store.storage import OverrideStorage
from configdb_sync.infrastructure.http.session import RetryPolicy
from tests.support.command_line import SKIP_TYPO_CHECKS, CommandLine

_compute_delay = RetryPolicy.compute_delay
without_retry_delays = mock.patch.object(
    RetryPolicy, "compute_delay", lambda *arguments, **options: _compute_delay(*arguments, **options) and 0.0
)
"""A decorator for a test in which failed requests are retried as often as usual, but without waiting."""


def run_config(
    cli: CommandLine, command: str, data_source: str, node_id: str | None, *options: object, env: int
) -> str:
    """Run a ``config`` command on a node's document, or on the root level's if ``node_id`` is None."""
    level = () if node_id is None else ("--level", f"nodes={node_id}")
    result = cli("config", command, "--env", env, "-r", data_source, *level, *options)
    assert result.code == ExitCode.OK, result.out + result.err
    return result.out


def set_override(
    cli: CommandLine, data_source: str, node_id: str | None, key: str, value: Any, *options: object, env: int = 5
) -> None:
    assignment = ("--key", key, "--type", "json", "--value", json.dumps(value))
    run_config(cli, "override", data_source, node_id, *SKIP_TYPO_CHECKS, *assignment, *options, env=env)


def remove_override(cli: CommandLine, data_source: str, node_id: str | None, key: str, *, env: int = 5) -> None:
    run_config(cli, "rm-override", data_source, node_id, "--key", key, env=env)


def get_values(cli: CommandLine, data_source: str, node_id: str, *, env: int = 5) -> Any:
    return json.loads(
        run_config(cli, "get", data_source, node_id, "--values", "--show-secrets", "--format", "json", env=env)
    )


def get_effective(cli: CommandLine, data_source: str, node_id: str, *, env: int = 5) -> Any:
    return json.loads(run_config(cli, "get", data_source, node_id, "--show-secrets", "--format", "json", env=env))


def change_stored_value(
    cli: CommandLine, data_source: str, node_id: str, key: KeyPath, value: Any, env: int = 5
) -> None:
    """Change a node's values as another tool can on tuning-box. ``ABSENT`` deletes a key, or all keys."""
    with Workspace(cli.state) as workspace, workspace.environment(env).session.open_client() as client:
        address = (env, (("nodes", node_id),), OverrideStorage.open(client, env).definitions[data_source])
        client.put_values(*address, replace_value(client.get_values(*address), key, value) if key else {})


def delete_local_records(cli: CommandLine) -> None:
    """Delete the local database, as on a new master."""
    for path in cli.state.glob("configdb-sync.sqlite*"):
        path.unlink()
