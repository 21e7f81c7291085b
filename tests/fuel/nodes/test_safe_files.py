"""The real node programs read and write no file that the service's user could not. The kernel is the judge."""

import os
import subprocess
import tempfile
from collections.abc import Iterator
from pathlib import Path

import pytest

from configdb_sync.errors import NodeError
from tests.fuel.nodes.process_table import UIDS
from tests.fuel.nodes.rooted_shell import NODE, RootedShell, create_shell, get_message

OPTION = ("nova_config", "DEFAULT/debug")
FILES = """
mkdir -p "$root/etc/nova" "$root/var/lib" "$root/closed" "$root/open"
cd "$root"
for name in private public closed/public open/nova.conf; do printf '[DEFAULT]\\ndebug=CANARY\\n' >$name; done
printf '[DEFAULT]\\ndebug=own\\n' | tee own >etc/nova/nova.conf
chown -R $nova own etc/nova
chmod 755 .; chmod 600 private; chmod 700 closed
"""


@pytest.fixture
def shell(needs_root: None) -> Iterator[RootedShell]:
    """A node on which Nova owns its directory. Unlike ``tmp_path``, other users can reach it."""
    with tempfile.TemporaryDirectory(dir="/tmp") as directory:
        shell = create_shell(Path(directory))
        prepare(shell, FILES)
        assert shell.services.back_up_files({NODE: {"nova_config": ["DEFAULT/debug"]}}, {}) == {NODE: None}
        yield shell


def prepare(shell: RootedShell, script: str) -> None:
    environ = {"PATH": os.defpath, "root": str(shell.root), "nova": str(UIDS["nova"]), "conf": "etc/nova/nova.conf"}
    subprocess.run(["sh", "-ec", script], cwd=shell.root, env=environ, umask=0o022, check=True)


def list_problems(shell: RootedShell) -> list[str]:
    files = shell.services.read_files({NODE: {"nova_config": ["DEFAULT/debug"]}})[NODE]
    assert not isinstance(files, NodeError), files
    return files["nova_config"].problems


@pytest.mark.parametrize(
    ("script", "verb"),
    [
        ("ln -sf $root/private $conf", "read"),
        ("ln -f private $conf", "read"),
        ("ln -sf ../../closed/public $conf", "read"),
        ("ln -sf $root/public $conf", "write"),
        ("ln -s public link; ln -sf $root/link $conf", "write"),
        ("mv public etc/nova/rootwrap.conf; ln -sf rootwrap.conf $conf", "write"),
        ("chown $nova etc; rm -r etc/nova; ln -s ../open etc/nova", "write"),
        ("chown root etc/nova; chmod 775 etc/nova; ln -sf $root/public $conf", "write"),
    ],
)
def test_file_that_the_user_has_put_in_place_is_refused(shell: RootedShell, script: str, verb: str) -> None:
    prepare(shell, script)
    messages = [
        *list_problems(shell),
        get_message(shell.services.write_options({NODE: {OPTION: ("new",)}})[NODE]),
        get_message(shell.services.restore_files({NODE: [OPTION]})[NODE]),
    ]
    assert [f"cannot {verb}" in message for message in messages] == [True] * 3, messages
    assert (shell.root / "etc/nova/nova.conf").read_text() == "[DEFAULT]\ndebug=CANARY\n"


def test_private_file_is_not_kept_for_a_later_rollback(shell: RootedShell) -> None:
    prepare(shell, "ln -sf $root/private $conf")
    assert "cannot read" in get_message(shell.services.back_up_files({NODE: {"nova_config": ()}}, {})[NODE])


@pytest.mark.parametrize(
    "script",
    [
        pytest.param("chown root $conf", id="root's file in the user's directory"),
        pytest.param("ln -sf $root/own $conf", id="link to the user's own file"),
        pytest.param("chown root etc/nova; ln -sf $root/private $conf", id="link that only root can change"),
        pytest.param("mv etc/nova open; ln -s ../open/nova etc/nova", id="root's link to the directory"),
        pytest.param("mkdir etc/nova/.nova.conf.configdb-sync.x", id="directory named like a leftover"),
    ],
)
def test_harmless_layout_is_written(shell: RootedShell, script: str) -> None:
    prepare(shell, script)
    assert (list_problems(shell), shell.services.write_options({NODE: {OPTION: ("new",)}})) == ([], {NODE: None})
    assert (shell.root / "etc/nova/nova.conf").read_text() == "[DEFAULT]\ndebug=new\n"


@pytest.mark.parametrize(("user", "name"), [("nova", "private"), ("root", "etc/nova/link.conf")])
def test_further_file_of_a_daemon_is_checked_too(shell: RootedShell, user: str, name: str) -> None:
    prepare(shell, "ln -s $root/private etc/nova/link.conf")
    arguments = f"--config-file {shell.root}/etc/nova/nova.conf --config-file {shell.root}/{name}"
    shell.install_upstart({"nova-api": 20})
    shell.processes.add(20, user, f"nova-api {arguments}")
    (problem,) = list_problems(shell)
    assert f"cannot read {shell.root}/private" in problem


def test_directory_that_is_switched_during_a_write_does_not_redirect_it(shell: RootedShell) -> None:
    etc = shell.root / "etc"
    shell.install("cp", f'mv {etc}/nova {etc}/moved; ln -s ../open {etc}/nova; exec /bin/cp "$@"')
    shell.services.write_options({NODE: {OPTION: ("new",)}})
    assert "debug=new" in (etc / "moved/nova.conf").read_text()
    assert "debug=CANARY" in (shell.root / "open/nova.conf").read_text()
