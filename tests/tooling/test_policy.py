"""Installing packages for the tests starts no service and restores the machine's policy."""

from __future__ import annotations

import stat
import subprocess
from pathlib import Path

import debian
import policy
import pytest

MACHINE_POLICY = "#!/bin/sh\nexit 7\n"
DENIED = 101


@pytest.fixture
def policy_file(tmp_path: Path) -> Path:
    return tmp_path / "policy-rc.d"


def test_temporary_policy_denies_service_starts_and_is_removed_afterwards(policy_file: Path) -> None:
    with policy.prevent_service_starts(policy_file):
        assert subprocess.call([policy_file]) == DENIED
    assert list(policy_file.parent.iterdir()) == []


def test_machine_policy_is_restored_after_an_error(policy_file: Path) -> None:
    policy_file.write_text(MACHINE_POLICY)
    policy_file.chmod(0o755)
    with pytest.raises(ZeroDivisionError), policy.prevent_service_starts(policy_file):  # noqa: PT012
        assert subprocess.call([policy_file]) == DENIED
        raise ZeroDivisionError
    assert (policy_file.read_text(), stat.S_IMODE(policy_file.stat().st_mode)) == (MACHINE_POLICY, 0o755)
    assert list(policy_file.parent.iterdir()) == [policy_file]


def test_machine_policy_is_restored_after_a_killed_run(policy_file: Path) -> None:
    policy_file.with_name("policy-rc.d.before-tests").write_text(MACHINE_POLICY)
    policy_file.write_text(f"#!/bin/sh\nexit {DENIED}\n")
    with policy.prevent_service_starts(policy_file):
        assert subprocess.call([policy_file]) == DENIED
    assert policy_file.read_text() == MACHINE_POLICY
    assert list(policy_file.parent.iterdir()) == [policy_file]


@pytest.mark.parametrize(
    ("sources", "expected"),
    [
        ("", "http://deb.debian.org/debian"),
        ("deb http://mirror.example/debian trixie main\n", "http://mirror.example/debian"),
        (
            "# deb http://old/debian x\ndeb [arch=amd64] https://m.example/x/debian/ trixie main\n",
            "https://m.example/x/debian/",
        ),
        (
            "Types: deb\nURIs: http://m.example/debian-security\n\nTypes: deb\nURIs: http://m.example/debian\n",
            "http://m.example/debian",
        ),
        ("deb https://deb.nodesource.com/node_20.x nodistro main\n", "http://deb.debian.org/debian"),
    ],
)
def test_mirror_is_read_from_the_apt_sources(sources: str, expected: str) -> None:
    assert debian.find_mirror(sources) == expected
