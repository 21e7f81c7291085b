"""``configdb-sync admin services`` (U3)."""

from __future__ import annotations

import click

from configdb_sync.api.systemd import UnitStep, apply_services, get_service_statuses
from configdb_sync.cli.help import CommandGroup
from configdb_sync.cli.output import show_message
from configdb_sync.cli.serve.configdb import serve_configdb
from configdb_sync.cli.serve.tenants import serve_tenants
from configdb_sync.cli.service_options import build_service_definition
from configdb_sync.cli.watch import watch
from configdb_sync.common.exit_codes import ExitCode

_DEFINITIONS = {
    name: build_service_definition(name, command)
    for name, command in {"configdb": serve_configdb, "tenants": serve_tenants, "watch": watch}.items()
}
_STEP_DESCRIPTIONS = {
    UnitStep.WRITE: "drop-in written",
    UnitStep.REMOVE: "drop-in removed",
    UnitStep.ENABLE: "enabled",
    UnitStep.DISABLE: "disabled",
    UnitStep.START: "started",
    UnitStep.RESTART: "restarted with new settings",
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

    Only services that differ from the settings file are changed. Environment variables are ignored, because the
    services do not inherit them.
    """
    exit_code = ExitCode.OK
    for update in apply_services(_DEFINITIONS):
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

    Exits with 3 if a service differs from its settings.
    """
    statuses = get_service_statuses(_DEFINITIONS)
    for service in statuses:
        running_text = "running" if service.unit.active else "failed" if service.unit.failed else "not running"
        up_to_date_text = "out of date" if service.pending_steps else "up to date"
        enabled_text = "on" if service.is_enabled else "off"
        show_message(f"{service.name}: {enabled_text} in the settings, {running_text}, {up_to_date_text}")
    if any(service.pending_steps for service in statuses):
        show_message("Run `configdb-sync admin services apply` to update the services.")
        return ExitCode.PARTIAL
    return ExitCode.OK
