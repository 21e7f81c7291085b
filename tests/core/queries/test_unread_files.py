"""An override reaches a file that Hiera reads, or is not reported as synced."""

import shutil
from pathlib import Path
from typing import Any

import pytest
import yaml

from configdb_sync.basics.common.exit_codes import ExitCode
from tests.hiera_backend.backend import require_programs, run_hiera3
from tests.support.command_line import CommandLine

pytestmark = pytest.mark.slow

FILES = {
    "astute": {"uid": "1", "deployment_id": 5, "fqdn": "node-1.x", "openstack_version": "mitaka-9.0", "workers": 1},
    "plugins/x": {"size": 1, "pool": {"size": 1, "name": "a"}},
    "module/nova": {"threads": 1},
}


def build_version3(*levels: str, datadir: str | None = "/etc/hiera") -> dict[str, Any]:
    return {":backends": ["yaml"], ":hierarchy": list(levels), ":yaml": {":datadir": datadir}}


def build_version5(*entries: dict[str, str], **defaults: str) -> dict[str, Any]:
    return {"version": 5, "defaults": defaults, "hierarchy": [{"name": entry["path"], **entry} for entry in entries]}


def sync(cli: CommandLine, root: Path, config: object) -> None:
    (root / "node-1/etc/hiera.yaml").write_text(config if isinstance(config, str) else yaml.safe_dump(config))
    result = cli("sync", "--env", 5, "--from", root)
    assert result.code == ExitCode.OK, result.err


def set_override(cli: CommandLine, *arguments: str) -> None:
    result = cli("override", "set", "--env", 5, "--all", *arguments)
    assert result.code == ExitCode.OK, result.err


@pytest.fixture
def root(tmp_path: Path) -> Path:
    for name, document in FILES.items():
        path = tmp_path / f"trees/node-1/etc/hiera/{name}.yaml"
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(yaml.safe_dump(document))
    return tmp_path / "trees"


@pytest.mark.parametrize(
    ("config", "arguments", "cause"),
    [
        (build_version3("astute"), ("size=2", "-r", "plugins/x"), "does not list plugins/x"),
        (build_version3("astute"), ("threads=2", "-r", "module/nova"), "does not list module/nova"),
        (build_version3("site"), ("workers=2",), "does not list astute"),
        (build_version3("site"), ("pool.size=2", "--new-key"), "does not list plugins/x"),
        (build_version3("astute", datadir="/srv"), ("workers=2",), "/srv"),
        (build_version3("astute", datadir=None), ("workers=2",), "no datadir"),
        (build_version5({"path": "astute.yaml"}, datadir="data"), ("workers=2",), "absolute path"),
        (build_version5({"path": "astute.yaml"}), ("workers=2", "-r", "astute"), "absolute path"),
        (
            build_version5({"path": "astute.yaml"}, {"path": "site.yaml", "datadir": "/etc/hiera"}),
            ("workers=2",),
            "does not list astute",
        ),
        ("a: [", ("workers=2",), "the whole file is ignored"),
    ],
)
def test_override_in_an_unread_file_is_shadowed_until_hiera_reads_it(
    cli: CommandLine, root: Path, config: object, arguments: tuple[str, ...], cause: str
) -> None:
    complete = build_version3("module/%{calling_module}", "plugins/x", "astute")
    sync(cli, root, complete)
    set_override(cli, *arguments)
    sync(cli, root, config)
    listing = cli("override", "list", "--env", 5).out
    assert "shadowed" in listing
    assert "synced" not in listing
    assert cause in cli("override", "list", "--env", 5, "--format", "json").out
    sync(cli, root, complete)
    assert "synced" in cli("override", "list", "--env", 5).out


def test_stages_succeed_and_watch_reports_a_finding(cli: CommandLine, root: Path) -> None:
    sync(cli, root, build_version5({"path": "astute.yaml"}, datadir="data"))
    set_override(cli, "workers=2")
    for stage in ("pre", "main", "post"):
        result = cli("sync", "--env", 5, "--from", root, "--stage", stage)
        assert result.code == ExitCode.OK, result.err
    assert "override-without-effect" in cli("watch", "--env", 5, "--from", root).out
    (environment,) = cli("status", "--env", 5, "--format", "json").json["environments"]
    assert environment["finding_count"] == 1


@pytest.mark.parametrize("repair", ["hiera.yaml", "unset"])
def test_sync_resolves_the_finding_only_after_the_repair(cli: CommandLine, root: Path, repair: str) -> None:
    def list_keys() -> set[str]:
        (environment,) = cli("watch", "--last", "--format", "json").json["environments"]
        return {finding["key"] for finding in environment["findings"] if finding["kind"] == "override-without-effect"}

    broken, complete = build_version3("astute"), build_version3("plugins/x", "astute")
    sync(cli, root, complete)
    set_override(cli, "size=2", "-r", "plugins/x")
    assert cli("override", "set", "--env", 5, "--node", 9, "--new-node", "--new-key", "absent=1").code == ExitCode.OK
    sync(cli, root, broken)
    cli("watch")
    for _ in range(2):
        sync(cli, root, broken)
        assert list_keys() == {"size", "absent"}
    if repair == "unset":
        assert cli("override", "unset", "--env", 5, "--all", "size").code == ExitCode.OK
    sync(cli, root, broken if repair == "unset" else complete)
    assert list_keys() == {"absent"}


def test_raw_override_in_an_unread_file_is_shadowed(cli: CommandLine, root: Path) -> None:
    config = build_version5({"path": "astute.yaml"}, datadir="data")
    sync(cli, root, config)
    result = cli("config", "override", "--env", 5, "-r", "astute", "--key", "workers", "--type", "int", "--value", 2)
    assert result.code == ExitCode.OK, result.err
    sync(cli, root, config)
    assert "shadowed" in cli("override", "list", "--env", 5).out


@pytest.mark.parametrize("levels", [("astute",), ("override/node/%{::fqdn}", "astute")])
@pytest.mark.parametrize("key", ["size", "pool.size"])
def test_key_of_an_unlisted_file_is_written_where_hiera_reads_it(
    cli: CommandLine, root: Path, levels: tuple[str, ...], key: str
) -> None:
    require_programs("ruby", "hiera")
    sync(cli, root, build_version3(*levels))
    set_override(cli, f"{key}=2", *(["--new-key"] if "." in key else []))
    sync(cli, root, build_version3(*levels))
    config = root.with_name("for-ruby.yaml")
    config.write_text(yaml.safe_dump(build_version3(*levels, datadir=str(root / "node-1/etc/hiera"))))
    (lookups,) = run_hiera3([{"config": str(config), "scope": {"::fqdn": "node-1.x"}, "keys": [key]}])
    assert lookups == [[key, "priority", 2]]


def test_new_key_avoids_a_level_that_hiera_1_cannot_resolve(cli: CommandLine, root: Path) -> None:
    config = build_version3("override/node/%{facts.fqdn}", "astute")
    sync(cli, root, config)
    set_override(cli, "fresh=2", "--new-key")
    sync(cli, root, config)
    assert yaml.safe_load((root / "node-1/etc/hiera/astute.yaml").read_text())["fresh"] == 2


def read_states(cli: CommandLine) -> tuple[int, str]:
    """Return the number of keys that `status` counts as synced, and the details that the APIs and the page show."""
    (environment,) = cli("status", "--env", 5, "--format", "json").json["environments"]
    return environment["overridden_keys"]["synced"], environment["status_details"] or ""


@pytest.mark.parametrize("is_read_at_first", [True, False])
@pytest.mark.parametrize(
    "config",
    [build_version3("astute"), build_version5({"path": "plugins/x.yaml"}, datadir="data"), "a: ["],
    ids=["unlisted", "relative-datadir", "invalid"],
)
def test_status_agrees_with_the_listing_after_each_sync(
    cli: CommandLine, root: Path, config: object, is_read_at_first: bool
) -> None:
    complete = build_version3("plugins/x", "astute")
    shutil.copytree(root / "node-1", root / "node-2")
    (root / "node-2/etc/hiera/astute.yaml").write_text(
        yaml.safe_dump({**FILES["astute"], "uid": "2", "fqdn": "node-2.x"})
    )
    (root / "node-2/etc/hiera.yaml").write_text(yaml.safe_dump(complete))
    sync(cli, root, complete)
    set_override(cli, "size=2", "-r", "plugins/x")
    if is_read_at_first:
        sync(cli, root, complete)
        assert read_states(cli)[0] == 2

    for _ in range(2):  # The second sync skips the unchanged nodes.
        sync(cli, root, config)
        assert "1 shadowed, 1 synced" in cli("override", "list", "--env", 5).out
        count, details = read_states(cli)
        assert count == 1
        assert "node 1: overrides have no effect" in details
        assert "node 2: changes are synced" in details
        assert "shadowed on node 1: size" in cli("status", "--env", 5).err

    sync(cli, root, complete)
    assert "shadowed" not in cli("override", "list", "--env", 5).out + cli("status", "--env", 5).err
    count, details = read_states(cli)
    assert count == 2
    assert "no effect" not in details
