"""The systemd units of the plugin's services: drop-in files, state changes and ``systemctl`` calls."""

import hashlib
import hmac
import json
import shutil
import subprocess
from collections.abc import Mapping
from dataclasses import dataclass
from enum import StrEnum
from pathlib import Path
from typing import Any

from configdb_sync.basics.settings.loader import SERVICES
from configdb_sync.errors import ConfigDBSyncError, SettingsError

UNITS = {service: f"configdb-sync-{service}.service" for service in SERVICES}
TIMERS = {"watch": "configdb-sync-watch.timer"}
"""Services that run periodically. Their timer is enabled and started instead of the service."""


def render_timer_drop_in(interval_seconds: float) -> str:
    """Return a systemd drop-in that makes a timer wait ``interval_seconds`` between runs of its service."""
    # An empty assignment resets all inherited timers, in every systemd version.
    return (
        "# Written by `configdb-sync admin services apply`.\n"
        f"[Timer]\nOnActiveSec=\nOnActiveSec=60\nOnUnitInactiveSec={interval_seconds:.0f}\n"
    )


def compute_fingerprint(secret_key: bytes, config: Mapping[str, Any], file_contents: Mapping[str, bytes]) -> str:
    """Return a digest of a service's configuration, including the contents of any referenced files.

    The digest is keyed with a secret, because a password could be guessed from a plain hash.
    """
    file_digests = {name: hashlib.sha256(content).hexdigest() for name, content in file_contents.items()}
    body = json.dumps([config, file_digests], sort_keys=True, default=str)
    return hmac.new(secret_key, body.encode("utf-8", "surrogatepass"), hashlib.sha256).hexdigest()


@dataclass(frozen=True)
class UnitState:
    """The current state of a systemd unit.

    Attributes:
        failed: Whether the unit has failed or is restarting after a failure.
        drop_in: The content of the configdb-sync drop-in, if it exists.
        fingerprint: A digest of the configuration that the unit was started with, if known.
        last_run_failed: For a timer, whether the last run of its service failed. The timer itself remains active.
    """

    enabled: bool
    active: bool
    failed: bool = False
    drop_in: str | None = None
    fingerprint: str | None = None
    last_run_failed: bool = False


@dataclass(frozen=True)
class DesiredUnitState:
    """The state that a systemd unit should have according to the settings file."""

    enabled: bool
    drop_in: str | None = None
    fingerprint: str | None = None


class UnitStep(StrEnum):
    """An action to perform on a systemd unit. The actions run in the order in which they are defined here."""

    WRITE = "write"
    REMOVE = "remove"
    ENABLE = "enable"
    DISABLE = "disable"
    START = "start"
    RESTART = "restart"
    RERUN = "rerun"
    STOP = "stop"
    RESET = "reset-failed"


def plan_steps(current: UnitState, desired: DesiredUnitState) -> tuple[UnitStep, ...]:
    """Return the steps that take a unit from its current to the desired state."""
    steps: list[UnitStep] = []
    if current.drop_in != desired.drop_in:
        steps.append(UnitStep.REMOVE if desired.drop_in is None else UnitStep.WRITE)
    if current.enabled != desired.enabled:
        steps.append(UnitStep.ENABLE if desired.enabled else UnitStep.DISABLE)
    if not desired.enabled:
        if current.active or current.failed:
            steps.append(UnitStep.STOP)
        if current.failed or current.last_run_failed:
            steps.append(UnitStep.RESET)
    elif not current.active:
        steps.append(UnitStep.START)
    elif current.fingerprint != desired.fingerprint or current.drop_in != desired.drop_in:
        steps.append(UnitStep.RESTART)
    if desired.enabled and current.last_run_failed:
        steps.append(UnitStep.RERUN)
    return tuple(steps)


_SYSTEMCTL_TIMEOUT_SECONDS = 330
"""The time limit for ``systemctl`` commands. It is longer than the units' ``TimeoutStartSec``."""
DROP_IN_NAME = "configdb-sync.conf"


class ServiceError(ConfigDBSyncError):
    """A systemd operation failed."""


@dataclass(frozen=True)
class Systemd:
    """The systemd installation under ``root``."""

    root: Path = Path("/")

    def is_running(self) -> bool:
        """Return whether this machine is running systemd."""
        return shutil.which("systemctl") is not None and (self.root / "run/systemd/system").is_dir()

    def check_running(self) -> None:
        """Raise ``SettingsError`` unless this machine is running systemd."""
        if not self.is_running():
            raise SettingsError(
                "systemd is not running on this machine",
                hint="run `configdb-sync serve configdb` and `configdb-sync serve tenants` under another supervisor",
            )

    def is_enabled(self, unit: str) -> bool:
        """Return whether a unit starts at boot."""
        return self._call_systemctl("is-enabled", "--quiet", unit).returncode == 0

    def get_active_state(self, unit: str) -> str:
        """Return the unit's ``ActiveState``, such as ``active``, ``inactive`` or ``failed``."""
        return self._get_property("ActiveState", unit)

    def get_main_pid(self, unit: str) -> int | None:
        """Return the ID of a service's main process, or None if it is not running."""
        return int(self._get_property("MainPID", unit) or 0) or None

    def is_installed(self, unit: str) -> bool:
        """Return whether systemd has loaded the unit."""
        return self._get_property("LoadState", unit) == "loaded"

    def read_drop_in(self, unit: str) -> str | None:
        """Return the content of our drop-in for a unit, or None if there is none."""
        try:
            return self._get_drop_in_path(unit).read_text(encoding="utf-8")
        except FileNotFoundError:
            return None
        except (OSError, UnicodeDecodeError) as error:
            raise ServiceError(f"{self._get_drop_in_path(unit)} cannot be read: {type(error).__name__}") from None

    def write_drop_in(self, unit: str, text: str | None) -> None:
        """Write a unit's drop-in, or remove it if ``text`` is None, and reload systemd. Raises ``ServiceError``."""
        path = self._get_drop_in_path(unit)
        with ServiceError.wrap(OSError, f"{path} cannot be written", hint="run as root"):
            if text is None:
                path.unlink(missing_ok=True)
            else:
                path.parent.mkdir(mode=0o755, parents=True, exist_ok=True)
                path.write_text(text, encoding="utf-8")
                path.chmod(0o644)
        self.run("daemon-reload")

    def run(self, verb: str, *units: str) -> None:
        """Run ``systemctl VERB [UNIT]``. Raises ``ServiceError`` if it fails."""
        process = self._call_systemctl(verb, *units)
        if process.returncode:
            reason = process.stderr.strip().partition("\n")[0] or "no error output"
            raise ServiceError(
                f"systemctl {' '.join([verb, *units])}: {reason}",
                hint=f"see `journalctl -u {units[0]} -n 20`" if units else "run as root",
            )

    def _get_property(self, name: str, unit: str) -> str:
        return self._call_systemctl("show", f"--property={name}", unit).stdout.strip().removeprefix(f"{name}=")

    def _get_drop_in_path(self, unit: str) -> Path:
        return self.root / "etc/systemd/system" / f"{unit}.d" / DROP_IN_NAME

    def _call_systemctl(self, *arguments: str) -> subprocess.CompletedProcess[str]:
        try:
            return subprocess.run(  # noqa: S603  # only fixed verbs and our own unit names
                ["systemctl", *arguments],  # noqa: S607  # its path varies between distributions
                capture_output=True,
                text=True,
                check=False,
                timeout=_SYSTEMCTL_TIMEOUT_SECONDS,
                stdin=subprocess.DEVNULL,
            )
        except (OSError, subprocess.TimeoutExpired) as error:
            raise ServiceError(f"systemctl {arguments[0]} failed: {type(error).__name__}") from None
