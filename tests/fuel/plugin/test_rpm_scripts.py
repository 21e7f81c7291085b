"""The RPM's scripts, with several versions installed and with untrusted directories."""

import fcntl
import os
import shutil
from collections.abc import Callable
from contextlib import ExitStack
from pathlib import Path

import build_plugin
import pytest

from configdb_sync.basics.common.package import __version__
from configdb_sync.basics.settings.loader import read_settings
from tests.fuel.plugin import jail as jails
from tests.fuel.plugin.conftest import ROOT
from tests.fuel.plugin.jail import Jail

OTHER_UID = 12345
UNITS = tuple(
    f"configdb-sync-{name}" for name in ("configdb.service", "tenants.service", "watch.service", "watch.timer")
)
LOGROTATE_FILE = "etc/logrotate.d/configdb-sync"
SHARED_FILES = (*(f"etc/systemd/system/{unit}" for unit in UNITS), LOGROTATE_FILE)
LINKS = ("usr/share/bash-completion/completions/configdb-sync", "usr/share/man/man1/configdb-sync.1")
RpmBuilder = Callable[[str], Path]


@pytest.fixture(scope="module")
def build_rpm(needs_rpm: None, tmp_path_factory: pytest.TempPathFactory) -> RpmBuilder:
    """A function that builds a minimal RPM: the real scripts, no Python, and a command that prints its version."""
    rpm_files: dict[str, Path] = {}

    def build(version: str) -> Path:
        if version not in rpm_files:
            directory = tmp_path_factory.mktemp("small")
            for name in ("services", "repositories", "deployment_scripts"):
                shutil.copytree(ROOT / name, directory / name)
            for name in (*build_plugin.FILES, "repositories/ubuntu/.keep"):
                if name != "pre_build_hook" and (ROOT / name).exists():
                    shutil.copy(ROOT / name, directory / name)
            (directory / "repositories/ubuntu").mkdir(exist_ok=True)
            metadata = directory / "metadata.yaml"
            metadata.write_text(metadata.read_text().replace(f"version: '{__version__}'", f"version: '{version}'"))
            (directory / "deployment_scripts/configdb-sync").write_text(
                f'#!/bin/sh\necho "$@" >> /calls\nls "${{0%/*}}" > /files\necho {version}\n'
            )
            (directory / f"deployment_scripts/only-in-{version}").touch()
            for path in (*directory.glob("services/*.service"), *directory.glob("services/*.timer")):
                path.write_text(f"# of {version}\n{path.read_text()}")
            build_plugin.run_fpb("build", directory)
            (rpm_files[version],) = directory.glob("configdb-sync-*.noarch.rpm")
        return rpm_files[version]

    return build


@pytest.fixture
def machine(tmp_path: Path) -> Jail:
    """An empty jail with a ``systemctl`` that logs its arguments."""
    jail = jails.create_jail(tmp_path)
    (jail.root / "run/systemd/system").mkdir(parents=True)
    (jail.root / "usr/bin/systemctl").write_text('#!/bin/sh\necho "$*" >> /systemctl.calls\n')
    (jail.root / "usr/bin/systemctl").chmod(0o755)
    return jail


def install_rpm(jail: Jail, rpm: Path, *options: str) -> str:
    process = jail.rpm("--install", "--nodeps", "--nosignature", *options, rpm)
    assert process.returncode == 0, process.stderr
    return process.stdout + process.stderr


def uninstall_versions(jail: Jail, *versions: str) -> None:
    (jail.root / "systemctl.calls").unlink(missing_ok=True)
    process = jail.rpm("--erase", "--nodeps", *(f"configdb-sync-{version}" for version in versions))
    assert process.returncode == 0, process.stderr
    assert "failed" not in process.stderr


def list_systemctl_verbs(jail: Jail) -> list[str]:
    path = jail.root / "systemctl.calls"
    return [line.split(" ")[0] for line in path.read_text().splitlines()] if path.exists() else []


def get_active_versions(jail: Jail) -> set[str]:
    """Return the versions of the installed command and units."""
    # `build_rpm` starts each unit with the line "# of VERSION".
    first_lines = [(jail.root / f"etc/systemd/system/{unit}").read_text().splitlines()[0] for unit in UNITS]
    return {jail.run("configdb-sync").stdout.strip(), *(line.removeprefix("# of ") for line in first_lines)}


def list_remaining_plugin_files(jail: Jail) -> list[str]:
    return [name for name in (*SHARED_FILES, *LINKS, "usr/bin/configdb-sync") if os.path.lexists(jail.root / name)]


def test_settings_file_is_created_private_and_never_replaced(machine: Jail, build_rpm: RpmBuilder) -> None:
    path = machine.root / "etc/configdb-sync/settings.yaml"
    install_rpm(machine, build_rpm("0.1.0"))
    assert read_settings({}, {}, path).services == {}
    path.write_text("parallel: 3\n")
    install_rpm(machine, build_rpm("0.2.0"))
    assert read_settings({}, {}, path).parallel == 3


def test_removing_the_active_version_activates_the_remaining_one(machine: Jail, build_rpm: RpmBuilder) -> None:
    for version in ("0.1.0", "0.2.0"):
        install_rpm(machine, build_rpm(version))
        assert get_active_versions(machine) == {version}
    (machine.root / LOGROTATE_FILE).write_text("# an operator's own\n")
    uninstall_versions(machine, "0.2")
    assert get_active_versions(machine) == {"0.1.0"}
    for name in LINKS:
        assert (machine.root / name).readlink().is_relative_to("/var/www/nailgun/plugins/configdb-sync-0.1")
    assert (machine.root / LOGROTATE_FILE).read_text() == "# an operator's own\n"
    # Running services are restarted on the remaining version, and stay enabled.
    assert list_systemctl_verbs(machine) == ["daemon-reload", "try-restart"]
    # The dashboard links are still valid.
    assert "status-page" not in (machine.root / "calls").read_text()
    uninstall_versions(machine, "0.1")
    assert list_remaining_plugin_files(machine) == []
    assert list_systemctl_verbs(machine) == ["disable", "stop", "daemon-reload"]


def test_removing_an_inactive_version_changes_nothing(machine: Jail, build_rpm: RpmBuilder) -> None:
    for version in ("0.1.0", "0.2.0"):
        install_rpm(machine, build_rpm(version))
    uninstall_versions(machine, "0.1")
    assert get_active_versions(machine) == {"0.2.0"}
    assert list_systemctl_verbs(machine) == []


def test_watcher_is_started_only_by_the_first_installation(machine: Jail, build_rpm: RpmBuilder) -> None:
    for version in ("0.1.0", "0.2.0"):
        install_rpm(machine, build_rpm(version))
    assert (machine.root / "calls").read_text() == "admin services install\n"


def test_upgrade_runs_the_command_only_after_the_old_files_are_gone(machine: Jail, build_rpm: RpmBuilder) -> None:
    install_rpm(machine, build_rpm("0.1.0"))
    shutil.rmtree(machine.root / "etc/systemd/system/configdb-sync-watch.timer.d")
    assert machine.rpm("--upgrade", "--nodeps", "--nosignature", build_rpm("0.1.1")).returncode == 0
    assert (machine.root / "calls").read_text().endswith("install --upgrade\n")
    assert [name for name in (machine.root / "files").read_text().split() if "only-in" in name] == ["only-in-0.1.1"]


def test_removing_all_versions_leaves_no_files(machine: Jail, build_rpm: RpmBuilder) -> None:
    for version in ("0.1.0", "0.2.0"):
        install_rpm(machine, build_rpm(version))
    uninstall_versions(machine, "0.1", "0.2")
    assert list_remaining_plugin_files(machine) == []


@pytest.mark.parametrize("kind", ["environment", "rollout"])
def test_install_waits_five_minutes_in_total_for_locks(machine: Jail, build_rpm: RpmBuilder, kind: str) -> None:
    """Two locks stay held, and a fake ``timeout`` shortens the wait to a second."""
    state = machine.root / "var/lib/configdb-sync"
    state.mkdir(mode=0o700)
    (machine.root / "usr/bin/timeout").rename(machine.root / "usr/bin/timeout.real")
    (machine.root / "usr/bin/timeout").write_text(
        '#!/bin/sh\necho "$1" >> /waits\nshift\nexec /usr/bin/timeout.real 1 "$@"\n'
    )
    (machine.root / "usr/bin/timeout").chmod(0o755)
    with ExitStack() as stack:
        for number in (5, 6):
            lock = stack.enter_context((state / f"{kind}-{number}.lock").open("w"))
            fcntl.flock(lock, fcntl.LOCK_EX)
        assert "still running" in install_rpm(machine, build_rpm("0.1.0"))
        assert (machine.root / "waits").read_text() == "300\n"
    assert "still running" not in install_rpm(machine, build_rpm("0.1.0"), "--replacepkgs")


@pytest.mark.parametrize("flaw", ["a link", "another user", "open to others"])
def test_install_ignores_locks_in_an_untrusted_directory(machine: Jail, build_rpm: RpmBuilder, flaw: str) -> None:
    state = machine.root / "var/lib/configdb-sync"
    directory = machine.root / "real" if flaw == "a link" else state
    directory.mkdir(mode=0o700)
    with (directory / "environment-5.lock").open("w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if flaw == "a link":
            state.symlink_to("/real")
            os.lchown(state, OTHER_UID, OTHER_UID)
        elif flaw == "another user":
            os.chown(state, OTHER_UID, OTHER_UID)
        else:
            state.chmod(0o755)
        install_rpm(machine, build_rpm("0.1.0"))


@pytest.mark.parametrize("path", ["var/log/configdb-sync", "etc/configdb-sync"])
def test_install_does_not_follow_another_users_link(machine: Jail, build_rpm: RpmBuilder, path: str) -> None:
    """``/var/log`` is group-writable on some systems."""
    target = machine.root / "srv/target"
    target.mkdir(parents=True, mode=0o755)
    target.chmod(0o755)
    link = machine.root / path
    link.parent.mkdir(parents=True, exist_ok=True)
    link.symlink_to("/srv/target")
    os.lchown(link, OTHER_UID, OTHER_UID)
    assert f"/{path} belongs to another user" in install_rpm(machine, build_rpm("0.1.0"))
    assert target.stat().st_mode & 0o777 == 0o755
    # A link that belongs to root is followed, because it may lead to a bigger disk.
    os.lchown(link, 0, 0)
    assert "another user" not in install_rpm(machine, build_rpm("0.1.0"), "--replacepkgs")
    assert target.stat().st_mode & 0o777 == 0o700


def test_install_does_not_write_through_links(machine: Jail, build_rpm: RpmBuilder) -> None:
    """A masked unit is a link to ``/dev/null``, whose mode must not change."""
    for name in SHARED_FILES:
        (machine.root / name).parent.mkdir(parents=True, exist_ok=True)
        (machine.root / name).symlink_to("/masked")
    (machine.root / "masked").touch(mode=0o666)
    (machine.root / "masked").chmod(0o666)
    install_rpm(machine, build_rpm("0.1.0"))
    assert (machine.root / "masked").read_text() == ""
    assert (machine.root / "masked").stat().st_mode & 0o777 == 0o666
    assert all((machine.root / name).is_symlink() for name in SHARED_FILES)
