"""Make a systemd unit on this machine match the settings of its service."""

import json
from collections.abc import Callable, Iterator, Mapping
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import msgspec

from configdb_sync.basics.common import formats
from configdb_sync.basics.common.private_files import write_file_atomically
from configdb_sync.basics.settings.loader import Settings
from configdb_sync.basics.settings.state_directory import StateDirectory
from configdb_sync.errors import ConfigDBSyncError, SettingsError
from configdb_sync.fuel.plugin import sandbox, units
from configdb_sync.fuel.plugin.units import DesiredUnitState, ServiceError, Systemd, UnitState, UnitStep
from configdb_sync.infrastructure.http.listen_address import ListenAddress
from configdb_sync.infrastructure.store.engine import parse_database_url

__all__ = ["SYSTEMD", "Service", "ServiceStatus", "ServiceUpdate", "UnitStep"]

SYSTEMD = Systemd()
_INPUT_FILE_OPTIONS = (
    "token_file",
    "tls_cert",
    "tls_key",
    "policy_file",
    "metrics_token_file",
    "configdb_token_file",
    "configdb_ca",
)
_OUTPUT_FILE_OPTIONS = ("usage_log", "text_file")


@dataclass(frozen=True)
class ServiceStatus:
    """The result of comparing a service's systemd unit with the settings file.

    ``pending_steps`` is empty if they match. If an enabled service cannot run with its settings, ``settings_error``
    contains the reason.
    """

    name: str
    is_enabled: bool
    unit: UnitState
    pending_steps: tuple[UnitStep, ...]
    settings_error: ConfigDBSyncError | None = None

    @property
    def problem(self) -> ConfigDBSyncError | None:
        """The problem that the operator must fix first, or None."""
        if self.settings_error is not None or not self.pending_steps:
            return self.settings_error
        hint = "run `configdb-sync admin services apply`"
        if self.unit.failed or self.unit.last_run_failed:
            return ServiceError(
                "its last run ended with an error",
                hint=f"see `journalctl -u {units.UNITS[self.name]} -n 20`, then {hint}",
            )
        return ServiceError("the state of its systemd unit does not match the settings", hint=hint)


@dataclass(frozen=True)
class ServiceUpdate:
    """The steps that were applied to a service, and the error that stopped the remaining ones, if any."""

    name: str
    is_enabled: bool
    steps: tuple[UnitStep, ...]
    error: ConfigDBSyncError | None = None


@dataclass(frozen=True)
class Service:
    """The desired configuration of a systemd service, according to the settings.

    Attributes:
        options: The general settings and the service-specific options that the service is started with.
        drop_in: The contents of the unit's systemd drop-in file, or None if it does not need one.
        check_startup: Validates the configuration without starting the service, and returns the listen addresses by
            option name. Raises an error if the service would fail at startup, or on every request or run.
    """

    name: str
    is_enabled: bool
    options: Mapping[str, Any]
    drop_in: str | None
    settings: Settings
    state: StateDirectory
    check_startup: Callable[[], Mapping[str, ListenAddress]]

    @property
    def unit(self) -> str:
        """The unit to enable and start: the service's timer if it has one."""
        return units.TIMERS.get(self.name, units.UNITS[self.name])

    @property
    def _needs_fingerprint(self) -> bool:
        """Whether new settings need a restart. A timer's service reads them again for each run."""
        return self.name not in units.TIMERS

    def get_status(self) -> ServiceStatus:
        """Compare the unit with the settings. If the service is enabled, also validate its settings."""
        current_state, settings_error = self._read_current_state(), None
        try:
            if self.is_enabled:
                self._check_settings()
        except ConfigDBSyncError as error:
            settings_error = error
        steps = units.plan_steps(current_state, self._get_desired_state())
        return ServiceStatus(self.name, self.is_enabled, current_state, steps, settings_error)

    def _check_settings(self) -> None:
        """Raise ``ConfigDBSyncError`` if the service would fail to start, or fail at every request or run."""
        unit = units.UNITS[self.name]
        if not SYSTEMD.is_installed(self.unit):
            raise ServiceError(f"the unit {self.unit} is not installed", hint="install the plugin's package")
        for name in (*_INPUT_FILE_OPTIONS, "key_file", "nailgun_ca"):
            if path := self.options.get(name):
                sandbox.check_path(name, Path(path), writable=False, root=SYSTEMD.root)
        for name, directory in _iter_output_directories(self.state, self.options):
            sandbox.check_path(name, directory, writable=True, root=SYSTEMD.root)
        for name in _OUTPUT_FILE_OPTIONS:
            if (path := self.options.get(name)) and Path(path).is_dir():
                raise SettingsError(f"{name}: {path} is a directory", hint="give the path of a file")
        for name, address in self.check_startup().items():
            sandbox.check_address(f"services.{self.name}.{name}", address, SYSTEMD.get_main_pid(unit))

    def apply(self) -> ServiceUpdate:
        """Run the steps that make the unit match the settings. An error is returned in the result, not raised."""
        applied_steps = []
        try:
            status = self.get_status()
            if status.settings_error is not None:
                return ServiceUpdate(self.name, self.is_enabled, (), status.settings_error)
            for step in status.pending_steps:
                self._run_step(step)
                applied_steps.append(step)
        except ServiceError as error:
            return ServiceUpdate(self.name, self.is_enabled, tuple(applied_steps), error)
        return ServiceUpdate(self.name, self.is_enabled, tuple(applied_steps))

    def _run_step(self, step: UnitStep) -> None:
        if step in {UnitStep.WRITE, UnitStep.REMOVE}:
            SYSTEMD.write_drop_in(self.unit, self.drop_in if self.is_enabled else None)
        elif step is UnitStep.RERUN:
            # systemctl waits for the service to finish, and fails if the service fails.
            SYSTEMD.run("start", units.UNITS[self.name])
        elif step is UnitStep.RESET:
            SYSTEMD.run(step.value, units.UNITS[self.name])
        else:
            SYSTEMD.run(step.value, self.unit)
        if step in {UnitStep.START, UnitStep.RESTART} and self._needs_fingerprint:
            # Recompute the fingerprint, because the service may have created its token file while starting.
            self._save_fingerprint(self._compute_fingerprint())

    def _get_desired_state(self) -> DesiredUnitState:
        if not self.is_enabled:
            return DesiredUnitState(enabled=False)
        fingerprint = self._compute_fingerprint() if self._needs_fingerprint else None
        return DesiredUnitState(enabled=True, drop_in=self.drop_in, fingerprint=fingerprint)

    def _read_current_state(self) -> UnitState:
        active_state = SYSTEMD.get_active_state(self.unit)
        return UnitState(
            enabled=SYSTEMD.is_enabled(self.unit),
            active=active_state in {"active", "reloading"},
            failed=active_state in {"failed", "activating", "deactivating"},
            drop_in=SYSTEMD.read_drop_in(self.unit),
            fingerprint=load_fingerprints(self.state).get(self.name) if self._needs_fingerprint else None,
            last_run_failed=self.name in units.TIMERS and SYSTEMD.get_active_state(units.UNITS[self.name]) == "failed",
        )

    def _compute_fingerprint(self) -> str:
        """Return a hash of the service's options and input files. If it changes, the service needs a restart."""
        state, settings = self.state, self.settings
        uses_credentials = self.options.get("auth") == "keystone" or settings.configdb == "catalog"
        config = {"options": dict(self.options), "login": dict(settings.login) if uses_credentials else {}}
        generated_files = {
            "configdb": (state.token_file,),
            "tenants": (state.tenants_token_file, state.tenants_key_file),
        }.get(self.name, ())
        input_files = [Path(self.options[name]) for name in _INPUT_FILE_OPTIONS if self.options.get(name)]
        contents_by_path = {str(path): _read_bytes_or_empty(path) for path in (*input_files, *generated_files)}
        return units.compute_fingerprint(state.read_mask_key(), config, contents_by_path)

    def _save_fingerprint(self, fingerprint: str) -> None:
        path = self.state.services_file
        document = formats.SERVICE_FINGERPRINTS.add_version(load_fingerprints(self.state) | {self.name: fingerprint})
        with ServiceError.wrap(OSError, f"{path} cannot be written", hint="check the state directory"):
            write_file_atomically(path, json.dumps(document) + "\n")


def load_fingerprints(state: StateDirectory) -> dict[str, str]:
    """Return the fingerprint with which each service was last started, by service name."""
    try:
        document = msgspec.json.decode(state.services_file.read_bytes(), type=dict)
        return msgspec.convert(formats.SERVICE_FINGERPRINTS.read(document), dict[str, str])
    except OSError, ValueError, msgspec.DecodeError:
        return {}


def _iter_output_directories(state: StateDirectory, options: Mapping[str, Any]) -> Iterator[tuple[str, Path]]:
    """Yield ``(setting name, directory)`` for each directory that a service writes to.

    Raises ``StateError`` if a database URL is invalid.
    """
    yield "state", state.path
    for name in ("database", "configdb_database"):
        if options.get(name):
            url = parse_database_url(options[name], name)
            if url.get_backend_name() == "sqlite" and url.database:
                yield name, Path(url.database).parent
    for name in _OUTPUT_FILE_OPTIONS:
        if options.get(name):
            yield name, Path(options[name]).parent


def _read_bytes_or_empty(path: Path) -> bytes:
    try:
        return path.read_bytes()
    except OSError:
        return b""
