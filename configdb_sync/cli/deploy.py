"""The ``deploy`` command."""

import logging
from dataclasses import replace
from typing import Any

import click

from configdb_sync.api.arguments import DEFAULT_BATCH_SIZE
from configdb_sync.api.environment import Environment
from configdb_sync.basics.common.exit_codes import ExitCode
from configdb_sync.cli.deploy_output import RolloutPlanOutput, RolloutReportOutput
from configdb_sync.cli.deploy_progress import ProgressPrinter
from configdb_sync.cli.deploy_signals import SignalHandler
from configdb_sync.cli.formats import output_option, show_json_with_hints
from configdb_sync.cli.help import command, replace_parameter_names, replace_parameter_names_in_error
from configdb_sync.cli.options import PLAN_SETTINGS, selection_options, split_list, with_environment, yes_option
from configdb_sync.cli.output import ask_for_confirmation, show_error, show_escaped_lines
from configdb_sync.core.deploy.plan import RolloutPlan
from configdb_sync.core.deploy.show.plan_text import render_rollout_plan
from configdb_sync.core.deploy.show.report_text import render_rollout_details, render_rollout_report
from configdb_sync.errors import SettingsError

_LOG = logging.getLogger(__name__)
_PLAN_OPTIONS = ("node", "role", "redeploy", "retry", "batch", "together", "noop")
"""The options that affect the plan. The others only matter while the plan is carried out."""


@command("deploy", example="configdb-sync deploy --node 3")
@with_environment(*PLAN_SETTINGS, "wait", "keep_runs", "manifests", source=True)
@selection_options
@click.option("--redeploy", is_flag=True, help="Run all tasks even if only service options changed.")
@click.option("--retry", is_flag=True, help="Deploy a change again even though it failed before.")
@click.option(
    "--batch",
    metavar="SIZE",
    default=DEFAULT_BATCH_SIZE,
    show_default=True,
    help="Number or percentage of nodes per batch, after the first (canary) nodes.",
)
@click.option(
    "--together",
    multiple=True,
    metavar="ROLES",
    callback=split_list,
    help="Deploy all nodes of a clustered role, such as controller, in one batch.",
)
@click.option("--check", metavar="COMMAND", help="Run COMMAND after each batch, and stop if it fails.")
@click.option("--health-timeout", metavar="DURATION", help="Time to wait for services, e.g. 10m (min. 150s).")
@click.option("--allow-degraded", is_flag=True, help="Continue even if a cluster is degraded.")
@click.option("--allow-agent-restart", is_flag=True, help="Allow L3/DHCP agent restarts, which drop traffic.")
@click.option("--allow-saved-changes", is_flag=True, help="Allow pending Fuel UI changes to be deployed too.")
@click.option(
    "--allow-stop", multiple=True, metavar="LIST", callback=split_list, help="Services that are expected to stop."
)
@click.option("--dry-run", is_flag=True, help="Show the plan, and change nothing.")
@click.option("--noop", is_flag=True, help="Sync, and show what Puppet would change. Not supported on Fuel 9.0.")
@yes_option
@output_option(RolloutPlanOutput | RolloutReportOutput, formats=("text", "json"))
def deploy(env: Environment, *, dry_run: bool, yes: bool, output_format: str, **options: Any) -> ExitCode:
    """Redeploy the nodes whose overrides have changed.

    After you confirm the plan, deploys the controllers one at a time, then one canary node for each other role, then
    the rest in batches. Service options are written without Fuel tasks. Services may restart.

    The rollout stops if a task or a health check fails. Until the rollout succeeds, not even Fuel can deploy the change
    to nodes whose batch has not started. Ctrl-C stops the rollout after rolling back or finishing the current batch.
    The exit code is 3 if a key remains undeployed.
    """
    if yes and dry_run:
        raise SettingsError("--yes cannot be combined with --dry-run", hint="give only one of them")
    is_text = output_format == "text"
    if dry_run:
        plan = env.plan_rollout(**{name: options[name] for name in _PLAN_OPTIONS})
        plan = _replace_parameter_names_in_plan(plan)
        if is_text:
            show_escaped_lines(render_rollout_plan(plan))
        else:
            show_json_with_hints(RolloutPlanOutput.from_plan(plan), env.id)
        return ExitCode.OK

    def confirm(plan: RolloutPlan) -> bool:
        # The prompt must always appear together with the plan, even if standard output is redirected.
        show_escaped_lines(render_rollout_plan(_replace_parameter_names_in_plan(plan)), err=not (is_text and yes))
        if yes:
            return True
        signals.uninstall()  # No batch is in progress, and the prompt does not check for stop requests.
        try:
            return ask_for_confirmation(
                "Sync and run Puppet in noop mode?" if options["noop"] else "Deploy?", yes=False
            )
        except click.Abort:
            # Treat Ctrl-C and Ctrl-D as "no" instead of aborting. This run may have just finished a previously
            # interrupted batch, so the report must still be shown.
            click.echo(err=True)
            return False
        finally:
            signals.install()

    printer, signals = ProgressPrinter(), SignalHandler()
    signals.install()
    try:
        report = env.deploy(**options, confirm=confirm, listener=printer, interruption=signals.interruption)
    except BaseException as error:
        printer.close()
        show_escaped_lines(getattr(error, "__notes__", ()), err=True)
        if not isinstance(error, KeyboardInterrupt):
            raise
        show_error("interrupted")
        return ExitCode.INTERNAL
    finally:
        printer.close()
        signals.uninstall()
    for problem in report.problems:
        replace_parameter_names_in_error(problem)
    if is_text:
        for line in render_rollout_details(report):
            _LOG.debug("%s", line)
        show_escaped_lines(render_rollout_report(report))
    else:
        show_json_with_hints(RolloutReportOutput.from_report(report), env.id)
    return report.exit_code


def _replace_parameter_names_in_plan(plan: RolloutPlan) -> RolloutPlan:
    """Return a plan whose messages name the command's options instead of the Python API's parameters."""
    return replace(
        plan,
        warnings=tuple(map(replace_parameter_names, plan.warnings)),
        errors=tuple(map(replace_parameter_names, plan.errors)),
    )
