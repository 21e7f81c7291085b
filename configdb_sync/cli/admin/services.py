"""``configdb-sync admin services``."""

from collections.abc import Iterable
from dataclasses import replace

import click

from configdb_sync.api.admin.serve import check_configdb_server
from configdb_sync.api.admin.services import apply_services, get_service_statuses, start_watcher
from configdb_sync.api.admin.status_page import PageSetup, relink_status_page
from configdb_sync.basics.common.exit_codes import ExitCode
from configdb_sync.cli.help import CommandGroup
from configdb_sync.cli.output import show_error, show_message
from configdb_sync.cli.serve.configdb import serve_configdb
from configdb_sync.cli.serve.tenants import check_tenants_options, serve_tenants
from configdb_sync.cli.serve_settings import build_service_definition
from configdb_sync.cli.watch import check_watch_options, watch
from configdb_sync.operations.services.systemd import ServiceUpdate, UnitStep

SERVICE_DEFINITIONS = {
    "configdb": build_service_definition("configdb", serve_configdb, check_configdb_server),
    "tenants": build_service_definition("tenants", serve_tenants, check_tenants_options),
    "watch": build_service_definition("watch", watch, check_watch_options),
}
_STEP_DESCRIPTIONS = {
    UnitStep.WRITE: "drop-in written",
    UnitStep.REMOVE: "drop-in removed",
    UnitStep.ENABLE: "enabled",
    UnitStep.DISABLE: "disabled",
    UnitStep.START: "started",
    UnitStep.RESTART: "restarted with new settings",
    UnitStep.RERUN: "ran again without failing",
    UnitStep.STOP: "stopped",
    UnitStep.RESET: "failure cleared",
}


@click.group(cls=CommandGroup)
def services() -> None:
    """Manage the systemd services on this machine.

    The "services" section of the settings file enables and configures them.
    """


@services.command("apply", example="configdb-sync admin services apply")
def apply() -> ExitCode:
    """Start and stop services to match the settings file.

    Only services that differ from the settings file are changed. If a service cannot run with its new settings, it is
    left unchanged. Environment variables are ignored, because the services do not inherit them.
    """
    updates = apply_services(SERVICE_DEFINITIONS)
    return show_setup(replace(relink_status_page(updates), updates=updates))


@services.command("install", example="configdb-sync admin services install")
@click.option("--upgrade", is_flag=True, help="An earlier release was installed.")
def install(*, upgrade: bool) -> None:
    """Start the watcher, unless it was turned off.

    The plugin's package runs this command when it is installed.
    """
    start_watcher(is_upgrade=upgrade)


def show_setup(setup: PageSetup) -> ExitCode:
    """Print the changes to dashboard links and services, and any remaining manual steps. Return the exit code."""
    for environment_id in setup.environment_ids:
        article = "a" if setup.url else "no"
        show_message(f"The dashboard of environment {environment_id} has {article} link to the status page.")
    exit_code = show_updates(setup.updates)
    if setup.link_error is not None:
        show_error(f"the dashboard links were not updated: {setup.link_error}")
        exit_code = ExitCode.PARTIAL
    show_firewall_command("the page", setup.firewall_command)
    return exit_code


def show_firewall_command(subject: str, firewall_command: str | None) -> None:
    """Print the firewall command that opens a server's port, if the port is blocked."""
    if firewall_command is not None:
        show_message(f"The master's firewall still blocks {subject}. To open it, run:")
        click.echo(f"  {firewall_command}")


def show_updates(updates: Iterable[ServiceUpdate]) -> ExitCode:
    """Print what was done to each service, and return the exit code."""
    exit_code = ExitCode.OK
    for update in updates:
        if update.steps:
            show_message(f"{update.name}: {', '.join(_STEP_DESCRIPTIONS[step] for step in update.steps)}")
        elif update.error is None:
            show_message(f"{update.name}: {'up to date' if update.is_enabled else 'off'}")
        if update.error is not None:
            show_message(f"{update.name}: {update.error}", err=True)
            exit_code = ExitCode.PARTIAL
    return exit_code


@services.command("status", example="configdb-sync admin services status")
def status() -> ExitCode:
    """Compare each service with the settings file.

    Exits with status 3 if a service has failed, does not match the settings file, or cannot run with its settings.
    """
    statuses = get_service_statuses(SERVICE_DEFINITIONS)
    for service in statuses:
        has_failed = service.unit.failed or service.unit.last_run_failed
        if has_failed:
            running_text = "failed"
        elif service.unit.active:
            running_text = "running"
        else:
            running_text = "not running"
        enabled_text = "on" if service.is_enabled else "off"
        summary = f"{service.name}: {enabled_text} in the settings, {running_text}"
        show_message(f"{summary}, up to date" if service.problem is None else f"{summary}; {service.problem}")
    return ExitCode.PARTIAL if any(service.problem for service in statuses) else ExitCode.OK
