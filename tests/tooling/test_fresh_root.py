"""``script/fresh`` installs what the README asks for, and fails if a command does. CI runs the script itself."""

import os
import re
from collections.abc import Sequence
from pathlib import Path

import fresh_root
import pytest
from fresh_root import FreshRoot

from tests.support.fixtures import ROOT

README = (ROOT / "README.md").read_text(encoding="utf-8")


def test_user_without_root_has_exactly_the_packages_that_the_readme_names() -> None:
    assert re.findall(r"`apt-get install ([^`]*)`", README) == [" ".join(fresh_root.USER_PACKAGES)]


def test_default_is_the_newest_release_without_root_and_other_arguments_go_to_the_tests() -> None:
    options, test_arguments = fresh_root.parse_arguments(["--integration", "-k", "links"])
    assert (options.release, options.root, test_arguments) == (13, False, ["--integration", "-k", "links"])


def test_only_apts_settings_for_reaching_a_mirror_are_copied() -> None:
    source_settings = 'Acquire::http::Proxy "http://proxy.example:3142";\nAcquire::Check-Valid-Until "false";\n'
    other_settings = 'APT::Install-Recommends "1";\nAcquire::Languages "en";\nDPkg::Post-Invoke:: "needrestart";\n'
    assert fresh_root.select_source_settings(other_settings + source_settings) == source_settings


def test_user_without_root_is_told_what_to_run(
    monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    monkeypatch.setattr(os, "geteuid", lambda: 1000)
    assert fresh_root.main([]) == 1
    assert "script/test" in capsys.readouterr().err


@pytest.mark.parametrize(
    ("failing_command", "exit_code", "commands"),
    [
        (None, 0, ["script/demo", "script/test"]),
        ("script/demo", 1, ["script/demo"]),
        ("script/test", 1, ["script/demo", "script/test"]),
    ],
)
def test_failed_command_fails_the_run_and_the_root_is_always_deleted(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, failing_command: str | None, exit_code: int, commands: list[str]
) -> None:
    started_commands = []

    def wrap_command(_root: FreshRoot, command: Sequence[str]) -> list[str]:
        started_commands.append(command[0])
        return ["false" if command[0] == failing_command else "true"]

    monkeypatch.setattr(fresh_root, "PARENT_DIRECTORY", tmp_path)
    monkeypatch.setattr(fresh_root, "prepare_machine", lambda: None)
    monkeypatch.setattr(FreshRoot, "create", lambda root: root.directory.mkdir())
    monkeypatch.setattr(FreshRoot, "wrap_command", wrap_command)
    assert (fresh_root.main([]), started_commands) == (exit_code, commands)
    assert list(tmp_path.iterdir()) == []
