"""Command-line options shared by the commands that change overrides."""

import functools
from collections.abc import Callable
from typing import Any

import click

from configdb_sync.api.environment import Environment
from configdb_sync.cli.options import (
    BUS_SETTINGS,
    CONNECTION_SETTINGS,
    NAILGUN_SETTINGS,
    combine_options,
    with_environment,
)
from configdb_sync.errors import SettingsError

READ_SETTINGS = (*CONNECTION_SETTINGS, "levels", "data_sources")
WRITE_SETTINGS = (*READ_SETTINGS, "tenant", "wait", *NAILGUN_SETTINGS)
RULE_SETTINGS = (*WRITE_SETTINGS, "manifests")
SYNC_ONLY_SETTINGS = ("writable", "parallel", "unsafe_share", "time_limit", "keep_runs", *BUS_SETTINGS)

_sync_option = click.option("--sync", is_flag=True, help="Sync the affected nodes after making the change.")
dry_run_option = click.option("--dry-run", is_flag=True, help="Show the changes without making them.")
validation_options = combine_options(
    click.option("--new-key", is_flag=True, help="Allow a key that no node contains or reads."),
    click.option(
        "--new-node",
        is_flag=True,
        help="Allow a node or role that has not been synced yet. Also allow an option whose service is missing.",
    ),
    click.option("--change-type", is_flag=True, help="Do not convert new values to the key's current type."),
    click.option("--interpolate", is_flag=True, help="Accept references (%{...}, $name) in secrets."),
)


def with_sync[F: Callable[..., Any]](*setting_names: str, min_id: int = 1) -> Callable[[F], F]:
    """Like ``with_environment``, but also add and validate the ``--dry-run`` and ``--sync`` options."""

    def decorate(function: F) -> F:
        @with_environment(*dict.fromkeys((*setting_names, *SYNC_ONLY_SETTINGS)), min_id=min_id, source=True)
        @dry_run_option
        @_sync_option
        @functools.wraps(function)
        def wrapper(env: Environment, *, dry_run: bool, sync: bool, **options: Any) -> Any:
            _check_sync_options(env, sync=sync, dry_run=dry_run)
            env.check_tenant()
            return function(env, dry_run=dry_run, sync=sync, **options)

        return wrapper  # type: ignore[return-value]

    return decorate


def _check_sync_options(env: Environment, *, sync: bool, dry_run: bool) -> None:
    """Validate ``--sync`` and the options that depend on it. Raises ``ConfigDBSyncError`` if they are invalid."""
    if sync and dry_run:
        raise SettingsError("--sync cannot be combined with --dry-run", hint="give only one of them")
    if sync:
        env.check_source()
        return
    context = click.get_current_context()
    for option in context.command.params:
        if option.name in {"source", *SYNC_ONLY_SETTINGS} and context.params[option.name] is not None:
            raise SettingsError(
                f"{option.opts[0]} has no effect without --sync", hint=f"add --sync, or omit {option.opts[0]}"
            )
