"""The ``plan``, ``sync`` and ``approve`` commands."""

import functools
from collections.abc import Callable
from pathlib import Path
from typing import Any

import click

from configdb_sync.api.environment import Environment
from configdb_sync.api.wiring.session import Session
from configdb_sync.api.workspace import APPROVAL_LIFETIME_RUNS, Workspace
from configdb_sync.basics.common.exit_codes import ExitCode
from configdb_sync.basics.common.stages import Stage
from configdb_sync.basics.common.wording import format_count
from configdb_sync.cli import execution
from configdb_sync.cli.execution import ResultWriter, StageTask
from configdb_sync.cli.formats import output_option
from configdb_sync.cli.help import command
from configdb_sync.cli.options import (
    PLAN_SETTINGS,
    SYNC_SETTINGS,
    file_option,
    selection_options,
    with_environment,
    with_session,
)
from configdb_sync.cli.output import show_message, show_note
from configdb_sync.cli.progress import create_progress
from configdb_sync.core.sync.report.outcome import get_plan_exit_code
from configdb_sync.core.sync.report.outputs import PlanOutput, ReportOutput
from configdb_sync.errors import SettingsError

_FORMATS = ("text", "json", "markdown")
_report_option = file_option("--report", text="Also write the result to FILE, which must end in .json, .md or .txt.")


def _accept_options(function: Callable[..., Any]) -> Callable[..., Any]:
    """Add ``--accept-node`` and ``--accept-configdb``, passed as ``accept="node"`` or ``accept="configdb"``."""

    @click.option(
        "--accept-node",
        is_flag=True,
        help="If a node has a value of unknown origin, keep it and treat it as the value from Fuel.",
    )
    @click.option(
        "--accept-configdb",
        is_flag=True,
        help="If a node has a value of unknown origin, replace it with the value in ConfigDB.",
    )
    @functools.wraps(function)
    def wrapper(*args: Any, accept_node: bool, accept_configdb: bool, **kwargs: Any) -> Any:
        if accept_node and accept_configdb:
            raise SettingsError("--accept-node cannot be combined with --accept-configdb", hint="use only one of them")
        accept = None
        if accept_node:
            accept = "node"
        elif accept_configdb:
            accept = "configdb"
        return function(*args, accept=accept, **kwargs)

    return wrapper


def _stage_option(function: Callable[..., Any]) -> Callable[..., Any]:
    """Add the ``--stage`` option.

    If the option is given, the command receives a ``StageTask`` as ``task``, and that object handles the command's
    errors.
    """

    @click.option(
        "--stage",
        type=click.Choice([stage.value for stage in Stage]),
        help="Run as this stage of a Fuel deployment: print a short log and apply --failure-policy.",
    )
    @functools.wraps(function)
    def wrapper(*args: Any, stage: str | None, **kwargs: Any) -> Any:
        if stage is None:
            return function(*args, task=None, **kwargs)
        task = StageTask(Stage(stage))
        return task.run(lambda: function(*args, task=task, **kwargs))

    return wrapper


@command("plan", example="configdb-sync plan --env 1 --from mcollective")
@with_environment(*PLAN_SETTINGS, source=True, needs_state=False)
@selection_options
@_accept_options
@output_option(PlanOutput, formats=_FORMATS)
@_report_option
@click.option("--summary", is_flag=True, help="Group the changes that several nodes have in common.")
@click.option("--exit-code", is_flag=True, help="Exit with status 10 if there are changes to make.")
def plan(
    env: Environment, *, output_format: str, report: Path | None, summary: bool, exit_code: bool, **options: Any
) -> ExitCode:
    """Show what `sync` would change.

    Lists the changes that a sync would upload to ConfigDB and write to the nodes, without making them.
    """
    if summary and output_format == "json":
        raise SettingsError("--summary cannot be combined with --format json", hint="JSON always lists every node")
    writer = ResultWriter(output_format, report, brief=summary)
    writer.check_report_path()
    with create_progress() as listener:
        sync_plan = env.plan(listener=listener, **options)
    writer.save(sync_plan)
    writer.show(sync_plan)
    return get_plan_exit_code(sync_plan, report_drift=exit_code)


@command("sync", example="configdb-sync sync --env 1 --from mcollective --node 3,7")
@_stage_option
@with_environment(*SYNC_SETTINGS, "failure_policy", "page_url", source=True, needs_state=False)
@selection_options
@_accept_options
@output_option(ReportOutput, formats=_FORMATS)
@_report_option
@click.option("--digest", metavar="DIGEST", help="Sync only if the changes exactly match the plan with this digest.")
@click.option("--verbose", is_flag=True, help="List the changes by node, and show all notes.")
def sync(
    env: Environment, *, output_format: str, report: Path | None, task: StageTask | None, verbose: bool, **options: Any
) -> ExitCode:
    """Upload the nodes' settings and write their files.

    Uploads changed settings from the nodes to ConfigDB, and then writes the effective data, which includes the
    overrides, to the nodes' files. Changes that remove too many keys are withheld until you allow them with `approve`.
    """
    writer = ResultWriter(output_format, report, brief=not verbose)
    return execution.sync(env, writer, task, **options)


@command("approve", example="configdb-sync approve 5f3a2c9d41e0")
@with_session("database", "state")
@click.argument("digest")
def approve(session: Session, *, digest: str) -> None:
    """Approve unsafe changes by their digest.

    When `plan` or `sync` withholds unsafe changes, it prints a digest that identifies them. Pass that digest to this
    command. The next sync or deployment then applies the changes, provided that they are still exactly the same. An
    approval can be used only once.
    """
    change_count = Workspace.from_session(session).approve(digest)
    if change_count is None:
        show_message(f"Approved digest {digest} in advance. No sync has withheld these changes yet.")
        show_note("The approval applies only if you sync the same nodes as in the plan.")
    else:
        show_message(f"Approved {format_count(change_count, 'change')}.")
    show_note(f"Now sync or deploy again. The approval expires after {APPROVAL_LIFETIME_RUNS} runs.")
