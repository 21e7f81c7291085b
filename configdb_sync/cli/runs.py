"""``configdb-sync plan`` and ``sync``; ``execution`` carries them out."""

from __future__ import annotations

import functools
from collections.abc import Callable
from contextlib import closing
from pathlib import Path
from typing import TYPE_CHECKING, Any

import click

from configdb_sync.cli.help import command
from configdb_sync.cli.options import (
    PLAN_SETTINGS,
    SYNC_SETTINGS,
    file_option,
    format_option,
    selection_options,
    with_environment,
    with_session,
)
from configdb_sync.common.clock import SystemClock
from configdb_sync.common.exit_codes import ExitCode
from configdb_sync.errors import SettingsError

if TYPE_CHECKING:
    from configdb_sync.api.environment import Environment, Side
    from configdb_sync.api.session import Session
    from configdb_sync.cli.execution import Deployment

_SHARED = (
    selection_options,
    click.option("--accept-node", is_flag=True, help="Resolve ambiguous changes in favour of the node."),
    click.option("--accept-configdb", is_flag=True, help="Resolve ambiguous changes in favour of ConfigDB."),
    format_option("text", "json", "markdown"),
    file_option("--report", text="Also write the result to FILE; its format follows the ending: .json, .md or .txt."),
)


def _run_options(function: Callable[..., Any]) -> Callable[..., Any]:
    for option in reversed(_SHARED):
        function = option(function)
    return function


def staged(function: Callable[..., Any]) -> Callable[..., Any]:
    """Give a command ``--stage``. With it, the command gets the ``Deployment`` and no error leaves it."""

    @click.option(
        "--stage",
        type=click.Choice(["pre", "main", "post"]),
        help="Run as this task of Fuel's deployment: short output, and failures count by --failure-policy.",
    )
    @functools.wraps(function)
    def wrapped(*args: Any, stage: str | None, **kwargs: Any) -> Any:
        if stage is None:
            return function(*args, deployment=None, **kwargs)
        from configdb_sync.cli.execution import Deployment

        return Deployment.of(stage).call(lambda deployment: function(*args, deployment=deployment, **kwargs))

    return wrapped


@command("plan", example="configdb-sync plan --env 1 --from mcollective")
@with_environment(*PLAN_SETTINGS, source=True)
@_run_options
@click.option("--summary", "brief", is_flag=True, help="Show the same change of many nodes once.")
@click.option("--exit-code", is_flag=True, help="Exit with 10 if there are changes to make.")
def plan(
    env: Environment,
    *,
    node: tuple[str, ...] | None,
    role: tuple[str, ...] | None,
    accept_node: bool,
    accept_configdb: bool,
    form: str,
    report: Path | None,
    brief: bool,
    exit_code: bool,
) -> ExitCode:
    """Show what `sync` would change.

    Lists what would be uploaded and written. Changes nothing.
    """
    from configdb_sync.cli import execution

    accept = _parse_accept(node=accept_node, configdb=accept_configdb)
    writer = execution.ResultWriter(form, report, brief)
    return execution.plan(env, writer, node=node, role=role, accept=accept, tell_drift=exit_code)


@command("sync", example="configdb-sync sync --env 1 --from mcollective --node 3,7")
@staged
@with_environment(*SYNC_SETTINGS, source=True)
@_run_options
@click.option("--digest", metavar="DIGEST", help="Carry out exactly the plan with this digest, or nothing.")
@click.option("--force", metavar="DIGEST", help="Carry out exactly the unsafe changes with this digest, too.")
def sync(
    env: Environment,
    *,
    node: tuple[str, ...] | None,
    role: tuple[str, ...] | None,
    accept_node: bool,
    accept_configdb: bool,
    form: str,
    report: Path | None,
    deployment: Deployment | None,
    digest: str | None,
    force: str | None,
) -> ExitCode:
    """Upload the nodes' settings and write their files.

    Uploads what changed on the nodes, then writes the effective data into their files.
    """
    from configdb_sync.cli import execution

    accept = _parse_accept(node=accept_node, configdb=accept_configdb)
    writer = execution.ResultWriter(form, report)
    return execution.sync(env, writer, deployment, node=node, role=role, accept=accept, digest=digest, force=force)


@command("approve", example="configdb-sync approve 5f3a2c9d41e0")
@with_session("database", "state")
@click.argument("digest")
def approve(session: Session, *, digest: str) -> None:
    """Approve unsafe changes by their digest.

    The next run that finds exactly these changes carries them out, once.
    """
    from configdb_sync.store.approvals import APPROVAL_LIFETIME_RUNS, Approvals
    from configdb_sync.sync.render.wording import format_count

    with closing(session.open_database()) as database:
        changes = Approvals(database, SystemClock()).approve(digest, session.author)
    if changes is None:
        click.echo(
            f"Approved. No run has withheld changes with digest {digest} yet. The first of the next {APPROVAL_LIFETIME_RUNS} runs"
            " that finds exactly these changes carries them out."
        )
    else:
        click.echo(
            f"Approved: {format_count(changes, 'change')}, once, within {APPROVAL_LIFETIME_RUNS} runs. Now run or deploy again."
        )


def _parse_accept(*, node: bool, configdb: bool) -> Side | None:
    if node and configdb:
        raise SettingsError("--accept-node and --accept-configdb exclude each other", hint="give one of them")
    return "node" if node else "configdb" if configdb else None
