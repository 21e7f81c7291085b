"""The systemd units, and the steps that bring them in line with the settings."""

import itertools
import re
import shutil
import subprocess
from pathlib import Path

import pytest

from configdb_sync.basics.common.exit_codes import ExitCode
from configdb_sync.fuel.plugin.units import (
    TIMERS,
    UNITS,
    DesiredUnitState,
    UnitState,
    UnitStep,
    compute_fingerprint,
    plan_steps,
    render_timer_drop_in,
)
from tests.fuel.plugin.conftest import ROOT

# The directives that CentOS 7's systemd 219 supports. It warns about any other at each reload.
KNOWN_TO_219 = {
    *("Description", "After", "Wants", "ConditionPathExists", "Type", "ExecStart", "Restart", "RestartSec"),
    *("RestartPreventExitStatus", "TimeoutStartSec", "TimeoutStopSec", "KillMode", "UMask", "NoNewPrivileges"),
    *("CapabilityBoundingSet", "PrivateTmp", "PrivateDevices", "ProtectHome", "ProtectSystem", "LimitCORE"),
    *("RestrictAddressFamilies", "SystemCallArchitectures", "LimitNOFILE", "WantedBy", "SuccessExitStatus"),
    *("OnActiveSec", "OnUnitInactiveSec", "AccuracySec"),
}


def read_directives(service: str) -> list[tuple[str, str]]:
    text = (ROOT / "services" / UNITS[service]).read_text(encoding="ascii")
    return re.findall(r"^(\w+)=(.*)$", text, flags=re.MULTILINE)


@pytest.mark.parametrize("service", UNITS)
def test_unit_works_with_systemd_219(service: str) -> None:
    directives = read_directives(service)
    assert {name for name, _ in directives} <= KNOWN_TO_219
    assert [value for name, value in directives if name == "ProtectSystem"] == ["full"]
    values = dict(directives)
    command = "watch --service --quiet" if service == "watch" else f"serve {service}"
    assert values["ExecStart"] == f"/usr/bin/configdb-sync {command}"
    assert (values["NoNewPrivileges"], values["CapabilityBoundingSet"], values["UMask"]) == ("yes", "", "0077")
    assert values["ProtectHome"] == "read-only", "the login of the fuel client must be readable"
    assert "User" not in values  # runs as root, like the task


@pytest.mark.parametrize("service", UNITS)
@pytest.mark.needs("systemd")
def test_systemd_accepts_the_unit(service: str, tmp_path: Path) -> None:
    text = (ROOT / "services" / UNITS[service]).read_text()
    unit = tmp_path / UNITS[service]
    unit.write_text(text.replace("/usr/bin/configdb-sync", str(shutil.which("true"))))
    environ = {"SYSTEMD_UNIT_PATH": f"{tmp_path}:", "PATH": "/usr/bin:/bin"}
    command = ["systemd-analyze", "verify", "--man=no", str(unit)]
    process = subprocess.run(command, env=environ, capture_output=True, text=True, check=False)
    warnings = [line for line in process.stderr.splitlines() if UNITS[service] in line]
    assert warnings == []
    assert process.returncode == 0, process.stderr


@pytest.mark.parametrize("timer", TIMERS.values())
@pytest.mark.needs("systemd")
def test_systemd_accepts_the_timer(timer: str, tmp_path: Path) -> None:
    text = (ROOT / "services" / timer).read_text(encoding="ascii")
    directives = re.findall(r"^(\w+)=(.*)$", text, flags=re.MULTILINE)
    assert {name for name, _ in directives} <= KNOWN_TO_219
    (tmp_path / timer).write_text(text)
    service = (ROOT / "services" / timer.replace(".timer", ".service")).read_text()
    (tmp_path / timer.replace(".timer", ".service")).write_text(
        service.replace("/usr/bin/configdb-sync", str(shutil.which("true")))
    )
    (tmp_path / f"{timer}.d").mkdir()
    (tmp_path / f"{timer}.d/configdb-sync.conf").write_text(render_timer_drop_in(3600.0))
    environ = {"SYSTEMD_UNIT_PATH": f"{tmp_path}:", "PATH": "/usr/bin:/bin"}
    command = ["systemd-analyze", "verify", "--man=no", str(tmp_path / timer)]
    process = subprocess.run(command, env=environ, capture_output=True, text=True, check=False)
    assert [line for line in process.stderr.splitlines() if "configdb-sync" in line] == []
    assert process.returncode == 0, process.stderr


def test_watch_fails_if_it_could_not_check_everything() -> None:
    success_codes = set(map(int, dict(read_directives("watch"))["SuccessExitStatus"].split()))
    assert success_codes == {ExitCode.UNSAFE, ExitCode.BUSY, ExitCode.DRIFT}


TRANSITIONS = [
    (UnitState(enabled, active, failed, drop_in, fingerprint), DesiredUnitState(desired, *inputs))
    for enabled, active, failed, drop_in, fingerprint, desired, inputs in itertools.product(
        (True, False),
        (True, False),
        (True, False),
        (None, "x"),
        (None, "f", "g"),
        (True, False),
        ((None, "f"), ("x", "f"), (None, None)),
    )
    if not (active and failed) and (desired or inputs == (None, None)) and (not desired or inputs != (None, None))
]


def apply_steps(current: UnitState, desired: DesiredUnitState) -> UnitState:
    """Return the state that a unit would have after the planned steps."""
    enabled, active, failed, drop_in, fingerprint = (
        current.enabled,
        current.active,
        current.failed,
        current.drop_in,
        current.fingerprint,
    )
    for step in plan_steps(current, desired):
        if step in {UnitStep.WRITE, UnitStep.REMOVE}:
            drop_in = desired.drop_in
        elif step in {UnitStep.ENABLE, UnitStep.DISABLE}:
            enabled = step is UnitStep.ENABLE
        else:
            active = step in {UnitStep.START, UnitStep.RESTART}
            failed = failed and step is UnitStep.STOP
            fingerprint = desired.fingerprint if active else fingerprint
    return UnitState(enabled, active, failed, drop_in, fingerprint)


def test_planned_steps_reach_the_desired_state_from_every_state() -> None:
    for current, desired in TRANSITIONS:
        assert_steps_reach_desired_state(current, desired)


def assert_steps_reach_desired_state(current: UnitState, desired: DesiredUnitState) -> None:
    final_state = apply_steps(current, desired)
    assert (final_state.enabled, final_state.active, final_state.drop_in) == (
        desired.enabled,
        desired.enabled,
        desired.drop_in,
    )
    assert not final_state.failed
    assert plan_steps(final_state, desired) == ()
    # A service in the desired state is not touched.
    if desired.enabled and current == UnitState(
        enabled=True, active=True, drop_in=desired.drop_in, fingerprint=desired.fingerprint
    ):
        assert plan_steps(current, desired) == ()
    if current.active and desired.enabled:
        assert (UnitStep.RESTART in plan_steps(current, desired)) is (
            current.fingerprint != desired.fingerprint or current.drop_in != desired.drop_in
        )


def test_fingerprint_changes_with_key_settings_and_files() -> None:
    fingerprint = compute_fingerprint(b"k" * 32, {"login": {"OS_PASSWORD": "CANARY"}}, {"/x": b"CANARY"})
    assert re.fullmatch("[0-9a-f]{64}", fingerprint)
    assert compute_fingerprint(b"k" * 32, {"login": {"OS_PASSWORD": "CANARY"}}, {"/x": b"CANARY"}) == fingerprint
    changed_fingerprints = [
        compute_fingerprint(b"l" * 32, {"login": {"OS_PASSWORD": "CANARY"}}, {"/x": b"CANARY"}),
        compute_fingerprint(b"k" * 32, {"login": {"OS_PASSWORD": "changed"}}, {"/x": b"CANARY"}),
        compute_fingerprint(b"k" * 32, {"login": {"OS_PASSWORD": "CANARY"}}, {"/x": b"changed"}),
    ]
    assert len({fingerprint, *changed_fingerprints}) == 4
