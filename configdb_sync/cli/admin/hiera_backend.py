"""``configdb-sync admin hiera-backend``."""

from collections import Counter
from collections.abc import Sequence
from typing import Any

import click
import msgspec

from configdb_sync.api.admin.hiera_backend import BackendRemoval, remove_hiera_backend
from configdb_sync.api.environment import Environment
from configdb_sync.basics.common.exit_codes import ExitCode
from configdb_sync.basics.common.sorting import natural_sort_key
from configdb_sync.cli.formats import output_option, show_json_with_hints
from configdb_sync.cli.help import CommandGroup, replace_parameter_names
from configdb_sync.cli.options import (
    BUS_SETTINGS,
    CONNECTION_SETTINGS,
    NAILGUN_SETTINGS,
    selection_options,
    target_option,
    with_environment,
)
from configdb_sync.cli.output import show_message


class BackendRemovalReport(msgspec.Struct):
    """The result of removing the Hiera backend from each node, or the expected result in a dry run."""

    environment: int
    dry_run: bool
    nodes: list[BackendRemoval]


@click.group("hiera-backend", cls=CommandGroup)
def hiera_backend() -> None:
    """Manage the Hiera backend on the nodes."""


@hiera_backend.command("remove", example="configdb-sync admin hiera-backend remove --env 1 --dry-run")
@with_environment(*CONNECTION_SETTINGS, *NAILGUN_SETTINGS, *BUS_SETTINGS, needs_state=False)
@target_option(
    "--from",
    "source",
    default="mcollective",
    show_default=True,
    metavar="mcollective|DIR",
    help="Where to find the nodes' files: on the nodes (mcollective), or in a local directory.",
)
@selection_options
@click.option("--dry-run", is_flag=True, help="Only show what would be removed.")
@output_option(BackendRemovalReport)
def remove(env: Environment, *, source: str, dry_run: bool, output_format: str, **selection: Any) -> ExitCode:
    """Remove the Hiera backend from nodes without a deployment.

    Deletes the backend's code, settings, password and cached documents, and removes the backend from hiera.yaml. Hiera
    then reads the node's local files. Disable the backend in the Fuel UI before you run this command. Otherwise, the
    next deployment installs the backend again.

    By default, the command processes every node that responds or is listed in Nailgun. Nodes in other environments are
    skipped.
    """
    removals = []
    for removal in remove_hiera_backend(env.session, env.id, source, dry_run=dry_run, **selection):
        removals.append(removal)
        if output_format == "text":
            _show_removal(removal)
    if output_format == "text":
        _show_summary(removals, dry_run=dry_run)
    else:
        removals.sort(key=lambda removal: natural_sort_key(removal.node))
        show_json_with_hints(BackendRemovalReport(env.id, dry_run, removals), env.id, output_format)
    return ExitCode.PARTIAL if any(removal.result == "failed" for removal in removals) else ExitCode.OK


def _show_removal(removal: BackendRemoval) -> None:
    prefix = f"node {removal.node}:"
    if removal.result == "failed":
        hint = f" ({replace_parameter_names(removal.hint)})" if removal.hint else ""
        show_message(f"{prefix} failed: {removal.message}{hint}")
    elif removal.result == "not-installed":
        show_message(f"{prefix} not installed")
    elif removal.paths:
        action = "removed" if removal.result == "removed" else "would remove"
        show_message(f"{prefix} {action} {', '.join(removal.paths)}")
    if removal.kept_config is not None:
        show_message(f"{prefix} kept the hand-written {removal.kept_config}, which may contain a password")


def _show_summary(removals: Sequence[BackendRemoval], *, dry_run: bool) -> None:
    counts = Counter(removal.result for removal in removals)
    count_phrases = [
        f"{counts['installed']} to remove" if dry_run else f"{counts['removed']} removed",
        f"{counts['not-installed']} not installed",
        f"{counts['failed']} failed",
    ]
    if environment_ids := sorted({removal.other_environment for removal in removals if removal.other_environment}):
        count_phrases.append(f"{counts['skipped']} skipped (environment {', '.join(map(str, environment_ids))})")
    show_message(f"Summary: {', '.join(count_phrases)}")
