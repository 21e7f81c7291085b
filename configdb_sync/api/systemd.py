"""Make the systemd services on this machine match the settings file (U3)."""

from __future__ import annotations

import dataclasses
import json
from collections.abc import Callable, Collection, Iterable, Iterator, Mapping
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import msgspec

from configdb_sync.api.session import Session
from configdb_sync.common import formats
from configdb_sync.common.private_files import write_file_atomically
from configdb_sync.errors import SettingsError, StateError
from configdb_sync.overrides.expiry import parse_duration
from configdb_sync.plugin import units
from configdb_sync.plugin.units import DesiredUnitState, ServiceError, Systemd, UnitState, UnitStep
from configdb_sync.settings.loader import SERVICES, read_settings
from configdb_sync.settings.state_directory import locate_state
from configdb_sync.store.engine import parse_database_url

__all__ = [
    "ENABLED_KEY",
    "ServiceDefinition",
    "ServiceStatus",
    "ServiceUpdate",
    "UnitStep",
    "apply_services",
    "get_service_statuses",
]

SYSTEMD = Systemd()

ENABLED_KEY = "enabled"
"""The key in a service's section that says whether it runs on this machine. All other keys are its options."""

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
class ServiceDefinition:
    """The settings that a service reads, and the function that validates its section of the settings file."""

    setting_names: Collection[str]
    parse_options: Callable[[Mapping[str, Any]], Mapping[str, Any]]


@dataclass(frozen=True)
class ServiceStatus:
    """A service's unit compared with the settings file. ``pending_steps`` is empty if they match."""

    name: str
    is_enabled: bool
    unit: UnitState
    pending_steps: tuple[UnitStep, ...]


@dataclass(frozen=True)
class ServiceUpdate:
    """The steps that were applied to a service, and the error that stopped the remaining ones, if any."""

    name: str
    is_enabled: bool
    steps: tuple[UnitStep, ...]
    error: ServiceError | None = None


def get_service_statuses(definitions: Mapping[str, ServiceDefinition]) -> list[ServiceStatus]:
    """Compare each service with the settings file. Raises ``SettingsError`` or ``StateError``."""
    return [service.get_status() for service in _load_services(definitions)]


def apply_services(definitions: Mapping[str, ServiceDefinition]) -> Iterator[ServiceUpdate]:
    """Make each service match the settings file, and yield what was done. One failure does not stop the others.

    Raises ``SettingsError`` or ``StateError``. The settings of all services are validated before any is changed.
    """
    return (service.apply() for service in _load_services(definitions))


@dataclass(frozen=True)
class _Service:
    name: str
    session: Session
    is_enabled: bool
    options: Mapping[str, Any]
    """Everything that the service is started with: the settings that it reads, and its options."""
    drop_ins: Mapping[str, str | None]
    """The desired drop-in of each of its units."""

    @property
    def unit(self) -> str:
        """The unit to enable and start: the service's timer if it has one."""
        return units.TIMERS.get(self.name, units.UNITS[self.name])

    def get_status(self) -> ServiceStatus:
        current_state = self._read_current_state()
        return ServiceStatus(
            self.name, self.is_enabled, current_state, units.plan_steps(current_state, self._get_desired_state())
        )

    def apply(self) -> ServiceUpdate:
        """Run the steps that make the unit match the settings. An error is returned in the result, not raised."""
        applied_steps = []
        try:
            status = self.get_status()
            if self.is_enabled and not status.unit.installed:
                raise ServiceError(f"the unit {self.unit} is not installed", hint="install the plugin's package")
            for step in status.pending_steps:
                self._run_step(step)
                applied_steps.append(step)
        except ServiceError as error:
            return ServiceUpdate(self.name, self.is_enabled, tuple(applied_steps), error)
        return ServiceUpdate(self.name, self.is_enabled, tuple(applied_steps))

    def _run_step(self, step: UnitStep) -> None:
        if step in {UnitStep.WRITE, UnitStep.REMOVE}:
            for unit, text in self.drop_ins.items():
                SYSTEMD.write_drop_in(unit, text if self.is_enabled else None)
        else:
            SYSTEMD.run(step.value, self.unit)
        if step in {UnitStep.START, UnitStep.RESTART}:
            # Recompute the fingerprint, because the service may have created its token file while starting.
            self._save_fingerprint(self._compute_fingerprint())

    def _get_desired_state(self) -> DesiredUnitState:
        if not self.is_enabled:
            return DesiredUnitState(enabled=False)
        return DesiredUnitState(
            enabled=True, drop_in=_combine_drop_ins(self.drop_ins.values()), fingerprint=self._compute_fingerprint()
        )

    def _read_current_state(self) -> UnitState:
        active_state = SYSTEMD.get_active_state(self.unit)
        return UnitState(
            installed=SYSTEMD.is_installed(self.unit),
            enabled=SYSTEMD.is_enabled(self.unit),
            active=active_state in {"active", "reloading"},
            failed=active_state in {"failed", "activating", "deactivating"},
            drop_in=_combine_drop_ins(map(SYSTEMD.read_drop_in, self.drop_ins)),
            fingerprint=self._load_fingerprints().get(self.name),
        )

    def _compute_fingerprint(self) -> str:
        """Return a hash of the service's options and input files. If it changes, the service needs a restart."""
        state, settings = self.session.state, self.session.settings
        uses_login = self.options.get("auth") == "keystone" or settings.configdb == "catalog"
        config = {"options": dict(self.options), "login": dict(settings.login) if uses_login else {}}
        generated_files = {
            "configdb": (state.token_file,),
            "tenants": (state.tenants_token_file, state.tenants_key_file),
        }.get(self.name, ())
        input_files = [Path(self.options[name]) for name in _INPUT_FILE_OPTIONS if self.options.get(name)]
        contents_by_path = {str(path): _read_bytes_or_empty(path) for path in (*input_files, *generated_files)}
        return units.compute_fingerprint(state.read_mask_key(), config, contents_by_path)

    def _load_fingerprints(self) -> dict[str, str]:
        try:
            document = msgspec.json.decode(self.session.state.services_file.read_bytes(), type=dict)
            return msgspec.convert(formats.SERVICE_FINGERPRINTS.read(document), dict[str, str])
        except (OSError, ValueError, msgspec.DecodeError):
            return {}

    def _save_fingerprint(self, fingerprint: str) -> None:
        path = self.session.state.services_file
        document = formats.SERVICE_FINGERPRINTS.stamp(self._load_fingerprints() | {self.name: fingerprint})
        try:
            write_file_atomically(path, json.dumps(document) + "\n")
        except OSError as error:
            raise ServiceError(
                f"{path} cannot be written: {error.strerror}", hint="check the state directory"
            ) from None


def _load_services(definitions: Mapping[str, ServiceDefinition]) -> list[_Service]:
    """Return every service with its options from the settings file. Raises ``SettingsError`` if they are invalid."""
    SYSTEMD.check_running()
    # The services run as root and do not inherit this process's environment variables.
    settings = read_settings({}, {})
    session = Session(dataclasses.replace(settings, state=str(locate_state(settings.state, {}, is_root=True))))
    services = []
    for name in SERVICES:
        section = settings.services.get(name, {})
        is_enabled = section.get(ENABLED_KEY, False)
        if not isinstance(is_enabled, bool):
            raise SettingsError(f"services.{name}.{ENABLED_KEY} is not a boolean", hint="use true or false")
        options = {setting: getattr(settings, setting) for setting in definitions[name].setting_names}
        options.update(definitions[name].parse_options(section))
        services.append(_Service(name, session, is_enabled, options, _render_drop_ins(name, session, options)))
    return services


def _render_drop_ins(service_name: str, session: Session, options: Mapping[str, Any]) -> dict[str, str | None]:
    """Return the text of the drop-in for each unit of a service, or None for a unit that needs no drop-in."""
    drop_ins: dict[str, str | None] = {}
    if service_name in units.TIMERS:
        interval = options.get("interval")
        drop_ins[units.TIMERS[service_name]] = (
            None
            if interval is None
            else units.render_timer_drop_in(parse_duration(interval, "interval").total_seconds())
        )
    try:
        drop_ins[units.UNITS[service_name]] = units.render_service_drop_in(
            service_name, _iter_output_directories(session, options)
        )
    except ValueError as error:
        raise SettingsError(
            f"services.{service_name} would write to a directory that a unit file cannot name: {error}",
            hint="use another directory",
        ) from None
    return drop_ins


def _iter_output_directories(session: Session, options: Mapping[str, Any]) -> Iterator[Path]:
    """Yield the directories that a service writes to, which its unit must allow."""
    yield session.state.path
    for raw_url in filter(None, (session.settings.database, session.settings.configdb_database)):
        try:
            url = parse_database_url(raw_url, "a database")
        except StateError:
            continue  # The service reports an invalid URL when it starts.
        if url.get_backend_name() == "sqlite" and url.database:
            yield Path(url.database).absolute().parent
    for name in _OUTPUT_FILE_OPTIONS:
        if options.get(name):
            yield Path(options[name]).absolute().parent


def _combine_drop_ins(drop_ins: Iterable[str | None]) -> tuple[str | None, ...] | None:
    """Return the drop-ins of a service's units as one comparable value, or None if there are none."""
    texts = tuple(drop_ins)
    return texts if any(text is not None for text in texts) else None


def _read_bytes_or_empty(path: Path) -> bytes:
    try:
        return path.read_bytes()
    except OSError:
        return b""
