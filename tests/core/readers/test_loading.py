"""Manifests are found on a master or through a setting, and scanned again only after a change."""

import shutil
import subprocess
import sys
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest
import yaml

from configdb_sync.api.wiring import session as session_module
from configdb_sync.api.wiring.readers import load_reader_map
from configdb_sync.api.wiring.session import open_session
from configdb_sync.basics.common.exit_codes import ExitCode
from configdb_sync.core.readers.model import ReaderMap
from configdb_sync.errors import SettingsError
from configdb_sync.fuel.plugin.fuel_settings import Master
from tests.core.readers.conftest import Scan, list_readers
from tests.support.command_line import CommandLine
from tests.support.manifests import build_puppet_task, write_files, write_modules
from tests.support.nailgun import Nailgun, create_nailgun, serve_with_login

READ = "$x = hiera('k')"
NAILGUN_DOWN = "http://127.0.0.1:9"
CHANGES = {
    "manifest": {"site/task.pp": READ},
    "class": {"m/manifests/init.pp": f"class m {{ {READ} }}"},
    "new class": {"m/manifests/deep/new.pp": f"class m::deep::new {{ {READ} }}"},
    "new module": {"new/manifests/init.pp": f"class new {{ {READ} }}"},
    "new template": {"m/templates/new.erb": "<%= scope.function_hiera(['k']) %>"},
    "new function": {"m/lib/puppet/parser/functions/new.rb": "function_hiera(['k'])"},
    "task": {"site/tasks.yaml": yaml.safe_dump([build_puppet_task("unused")])},
    "new task file": {"m/manifests/tasks.yaml": yaml.safe_dump([build_puppet_task("unused")])},
}


@pytest.mark.parametrize("change", CHANGES)
def test_cache_is_used_until_something_changes(scan: Scan, modules: Path, tmp_path: Path, change: str) -> None:
    manifest = "include m, m::deep::new, new $x = template('m/new.erb') $y = new()"
    write_modules(modules, {"task": manifest}, files={"m/manifests/init.pp": "class m { }", "site/unused.pp": READ})
    reader_map, cache_file = scan(modules), tmp_path / "state/readers.json"
    inode = cache_file.stat().st_ino
    assert scan(modules) == reader_map
    assert cache_file.stat().st_ino == inode
    assert list_readers(reader_map, "k") == []
    assert list_readers(scan(write_files(modules, CHANGES[change])), "k") != []


def test_cache_is_not_used_for_another_directory(scan: Scan, tmp_path: Path) -> None:
    scan(write_modules(tmp_path / "first", {"first": READ}))
    assert list_readers(scan(write_modules(tmp_path / "second", {"second": READ})), "k") == ["second"]


@pytest.mark.parametrize(
    "damage",
    [
        lambda path: path.write_bytes(path.read_bytes()[:100]),
        lambda path: path.write_bytes(b'{"reader_map": {"directory": "\xff"}}'),
        lambda path: path.write_text("[]"),
        lambda path: path.write_text(path.read_text().replace('"k"', '"x"').replace('"version":[', '"version":[9')),
        lambda path: (path.unlink(), path.mkdir()),
        lambda path: path.parent.chmod(0o755),
        lambda path: shutil.rmtree(path.parent),
    ],
    ids=["truncated", "not UTF-8", "other type", "other version", "unwritable", "unusable state", "missing state"],
)
def test_unusable_cache_is_no_error(
    scan: Scan, modules: Path, tmp_path: Path, damage: Callable[[Path], object]
) -> None:
    reader_map = scan(write_modules(modules, {"task": READ}))
    damage(tmp_path / "state/readers.json")
    assert scan(modules) == reader_map


def test_concurrent_scans_get_their_own_results(scan: Scan, tmp_path: Path) -> None:
    directories = [write_modules(tmp_path / name, {name: READ}) for name in "ab"] * 10
    with ThreadPoolExecutor(4) as pool:
        assert [list_readers(reader_map, "k") for reader_map in pool.map(scan, directories)] == [["a"], ["b"]] * 10


@pytest.mark.slow
def test_cached_scan_does_not_load_the_lexer(scan: Scan, modules: Path, tmp_path: Path) -> None:
    scan(write_modules(modules, {"task": READ}))
    code = (
        "import sys; from configdb_sync.api.wiring import readers, session;"
        " assert readers.load_reader_map(session.open_session({'state': sys.argv[1], 'manifests': sys.argv[2]}), 1);"
        " assert 'pygments' not in sys.modules"
    )
    subprocess.run([sys.executable, "-c", code, tmp_path / "state", modules], check=True)


@pytest.mark.parametrize("name", ["missing", "empty", "empty/file"])
def test_directory_without_tasks_is_an_error(scan: Scan, tmp_path: Path, name: str) -> None:
    write_files(tmp_path, {"empty/file": ""})
    with pytest.raises(SettingsError, match=f"--manifests: .*{name}") as caught:
        scan(tmp_path / name)
    assert "tasks.yaml" in str(caught.value.hint)


@pytest.fixture
def master(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """A master with two releases and two plugins, of which environment 1 uses ``mitaka-9.0`` and ``lma``."""
    root = tmp_path / "master"
    monkeypatch.setattr(session_module, "MASTER", Master(root))
    write_modules(root / "etc/puppet/liberty-8.0/modules", {"old": READ})
    write_modules(
        root / "etc/puppet/mitaka-9.0/modules",
        dict.fromkeys(("core", "replaced", "skipped"), READ),
        files={
            "m/manifests/init.pp": "class m { $x = hiera('hidden') }",
            "n/manifests/init.pp": f"class n {{ {READ} }}",
        },
    )
    plugin_files = {
        "lma-1.0/deployment_scripts/puppet/lma.pp": "include m, n",
        "lma-1.0/deployment_scripts/puppet/replaced.pp": "$x = hiera('own')",
        "lma-1.0/deployment_scripts/puppet/modules/m/manifests/init.pp": "class m { $x = hiera('own') }",
        "disabled-1.0/deployment_scripts/site.pp": READ,
        "disabled-1.0/deployment_tasks.yaml": yaml.safe_dump([build_puppet_task("disabled")]),
    }
    write_files(root / "var/www/nailgun/plugins", plugin_files)
    return root


@pytest.fixture
def nailgun(monkeypatch: pytest.MonkeyPatch) -> Iterator[Nailgun]:
    server = create_nailgun("9.2", 1, {1: ["compute"]})
    plugin = {"cwd": "/etc/fuel/plugins/lma-1.0/", "puppet_modules": "puppet/modules:/etc/puppet/modules"}
    server.engine.tasks[:] = [
        build_puppet_task("core"),
        build_puppet_task("skipped", type="skipped"),
        build_puppet_task("replaced", parameters={**plugin, "puppet_manifest": "puppet/replaced.pp"}),
        build_puppet_task("lma", parameters={**plugin, "puppet_manifest": "puppet/lma.pp"}),
    ]
    with serve_with_login(server):
        for name, value in server.login.items():
            monkeypatch.setenv(name, value)
        yield server


def load_on_master(tmp_path: Path, nailgun_url: str | None) -> ReaderMap | None:
    return load_reader_map(open_session({"state": str(tmp_path / "state"), "nailgun": nailgun_url}), 1)


@pytest.mark.usefixtures("master")
def test_master_scans_the_release_and_enabled_plugins(nailgun: Nailgun, tmp_path: Path) -> None:
    reader_map = load_on_master(tmp_path, nailgun.url)
    assert reader_map is not None
    assert {key: list_readers(reader_map, key) for key in reader_map.keys} == {
        "k": ["core", "lma"],
        "own": ["lma", "replaced"],
    }
    assert reader_map.unscanned == ()

    nailgun.engine.tasks.pop()
    reader_map = load_on_master(tmp_path, nailgun.url)
    assert reader_map is not None
    assert list_readers(reader_map, "k") == ["core"]


def test_old_style_tasks_of_a_plugin_are_named(master: Path, nailgun: Nailgun, tmp_path: Path) -> None:
    for text, gap_count in (("# none\n[]", 0), ("- {role: '*', stage: post_deployment, type: puppet}", 1)):
        write_files(master, {"var/www/nailgun/plugins/lma-1.0/tasks.yaml": text})
        reader_map = load_on_master(tmp_path, nailgun.url)
        assert reader_map is not None
        assert ["lma-1.0/tasks.yaml" in gap.reason for gap in reader_map.unscanned] == [True] * gap_count


def test_last_tasks_are_used_while_nailgun_is_down(master: Path, nailgun: Nailgun, tmp_path: Path) -> None:
    load_on_master(tmp_path, nailgun.url)
    write_files(master, {"etc/puppet/mitaka-9.0/modules/site/core.pp": ""})
    reader_map = load_on_master(tmp_path, NAILGUN_DOWN)
    assert reader_map is not None
    assert list_readers(reader_map, "k") == ["lma"]


@pytest.mark.parametrize("nailgun_url", [None, NAILGUN_DOWN])
def test_task_files_are_used_if_nailgun_never_responded(master: Path, tmp_path: Path, nailgun_url: str | None) -> None:
    assert load_on_master(tmp_path, nailgun_url) is None, "the release is unknown"
    write_files(master, {"etc/fuel/cluster/1/astute.yaml": "openstack_version: mitaka-9.0\n"})
    for _ in range(2):
        reader_map = load_on_master(tmp_path, nailgun_url)
        assert reader_map is not None
        assert list_readers(reader_map, "k") == ["core", "replaced", "skipped"]
        (gap,) = reader_map.unscanned
        assert "plugins" in gap.reason


def test_readers_are_unknown_without_the_releases_manifests(master: Path, nailgun: Nailgun, tmp_path: Path) -> None:
    shutil.rmtree(master / "etc/puppet/mitaka-9.0")
    assert load_on_master(tmp_path, nailgun.url) is None
    shutil.rmtree(master)
    nailgun.requests.clear()
    assert load_on_master(tmp_path, nailgun.url) is None
    assert nailgun.requests == []


def check_manifests(cli: CommandLine, *arguments: object, code: ExitCode = ExitCode.OK) -> str:
    result = cli("doctor", *arguments, "--format", "json")
    assert result.code == code, result.out + result.err
    return next(f"{row['result']}: {row['message']}" for row in result.json["checks"] if row["name"] == "manifests")


def test_doctor_says_what_was_scanned(cli: CommandLine, modules: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    assert check_manifests(cli).startswith("skipped: not found")
    assert check_manifests(cli, "--manifests", modules, code=ExitCode.USAGE).startswith("failed: ")
    monkeypatch.setenv("CONFIGDB_SYNC_MANIFESTS", str(write_modules(modules, {"a": "include a, b, c, d", "b": ""})))
    message = check_manifests(cli)
    assert message.startswith(f"ok: 2 tasks in {modules}; some tasks were not fully scanned: the module a ")
    assert message.endswith("1 more")


@pytest.mark.slow
@pytest.mark.usefixtures("master")
def test_doctor_finds_the_masters_manifests(cli: CommandLine, nailgun: Nailgun) -> None:
    assert check_manifests(cli, "--nailgun", nailgun.url) == "ok: found for liberty-8.0, mitaka-9.0"
    assert check_manifests(cli, "--env", 1, "--nailgun", nailgun.url).startswith("ok: 3 tasks in ")


def test_writers_of_a_hiera_file_are_found_however_they_name_it(scan: Scan, tmp_path: Path) -> None:
    manifests = {
        "literal": "file { '/etc/hiera/plugins/a.yaml': }",
        "variables": """$directory = '/etc/hiera/plugins' $plugin = 'a' $name = "${plugin}.yaml"
            file { 'settings': path => "${directory}/${name}" }""",
        "class": "include m",
        "other_file": "file { '/etc/hiera/plugins/a.yaml.bak': } # /etc/hiera/plugins/a.yaml",
    }
    shell_tasks = [
        {"id": "command", "type": "shell", "role": "*", "parameters": {"cmd": "cp a /etc/hiera/plugins/a.yaml"}},
        {"id": "script", "type": "shell", "role": "*", "parameters": {"cmd": "/etc/puppet/modules/m/write.sh"}},
    ]
    files = {
        "m/manifests/init.pp": "class m { file { '/etc/hiera/plugins/a.yaml': } }",
        "m/tasks.yaml": yaml.safe_dump(shell_tasks),
        "m/write.sh": "echo >/etc/hiera/plugins/a.yaml",
    }
    reader_map = scan(write_modules(tmp_path / "modules", manifests, files=files))
    assert reader_map.list_writers("plugins/a.yaml", None) == ["class", "command", "literal", "script", "variables"]
