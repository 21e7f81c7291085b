"""On a Fuel master, commands use the plugin's settings and show where each came from."""

import json
import shutil
from pathlib import Path
from typing import Any, NamedTuple

import pytest
import yaml
from werkzeug.wrappers import Response

from configdb_sync.api.wiring import session
from configdb_sync.api.wiring.runs import SyncJob
from configdb_sync.basics.common.exit_codes import ExitCode
from configdb_sync.errors import SettingsError
from configdb_sync.fuel.plugin.fuel_settings import Master
from configdb_sync.operations.doctor.master import check_plugin
from tests.fuel.nailgun.conftest import create_small_nailgun
from tests.support.command_line import CommandLine
from tests.support.nailgun import Nailgun, serve_with_login
from tests.support.trees import create_node_trees

ROOT = Path(__file__).resolve().parents[2]
FILE = "etc/fuel/cluster/5/astute.yaml"


@pytest.fixture
def master_root(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """The root directory of a master that has the plugin installed."""
    directory = tmp_path / "master/var/www/nailgun/plugins/configdb-sync-0.1"
    directory.mkdir(parents=True)
    shutil.copy(ROOT / "environment_config.yaml", directory)
    monkeypatch.setattr(session, "MASTER", Master(tmp_path / "master"))
    return tmp_path / "master"


def write_plugin_settings(master_root: Path, **section: Any) -> None:
    data = {"configdb-sync": {"configdb": "embedded", **section, "metadata": {"enabled": True}}}
    (master_root / FILE).parent.mkdir(parents=True, exist_ok=True)
    (master_root / FILE).write_text(yaml.safe_dump(data))


class Setting(NamedTuple):
    value: str
    origin: str


def get_settings(cli: CommandLine, *arguments: object) -> dict[str, Setting]:
    """Return the settings that ``doctor`` reports for environment 5, by name."""
    result = cli("doctor", "--env", 5, "--format", "json", *arguments)
    return {row["name"]: Setting(row["value"], row["origin"]) for row in result.json["settings"]}


def test_plugin_settings_are_shown_with_their_origin(
    cli: CommandLine, master_root: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    write_plugin_settings(
        master_root, configdb="catalog", tenant="from-ui", parallel="7", username="lcm", password="CANARY"
    )
    monkeypatch.setenv("CONFIGDB_SYNC_TENANT", "from-variable")
    settings = get_settings(cli)
    origin = f"{master_root / FILE} (configdb-sync)"
    assert settings["tenant"] == ("from-variable", "CONFIGDB_SYNC_TENANT")
    assert settings["parallel"] == ("7", origin)
    assert settings["OS_USERNAME"] == ("lcm", origin)
    assert settings["OS_PASSWORD"] == ("(set, not shown)", origin)
    assert settings["unsafe_share"].origin.endswith("configdb-sync-0.1/environment_config.yaml")


@pytest.mark.slow
def test_newer_ui_settings_apply_in_a_shell_but_not_during_a_deployment(
    cli: CommandLine, master_root: Path, tmp_path: Path
) -> None:
    write_plugin_settings(master_root, tenant="deployed")
    nodes_dir = create_node_trees(tmp_path / "trees", "1")
    nailgun = create_small_nailgun()
    nailgun.nodes = nailgun.nodes[:1]
    nailgun.attributes = build_attributes(tenant="changed-in-ui", configdb="embedded")
    with serve_with_login(nailgun) as url:
        options = ("--nailgun", url, "--env", 5, "--from", nodes_dir)
        assert get_settings(cli, "--nailgun", url)["tenant"] == ("changed-in-ui", f"Nailgun {url} (configdb-sync)")
        assert cli("sync", *options, "--stage", "main").code == 0
    dump_result = cli("admin", "dump", "--env", 5, tmp_path / "dump")
    assert dump_result.code == 0, dump_result.err
    text = "".join(path.read_text() for path in (tmp_path / "dump").rglob("*") if path.is_file())
    assert "deployed/5" in text
    assert "changed-in-ui/5" not in text


def build_attributes(**values: str) -> dict[str, Any]:
    """Return an environment's attributes as Nailgun reports them, with these settings of the enabled plugin."""
    fields = {name: {"type": "text", "label": name, "value": value, "weight": 1} for name, value in values.items()}
    version = fields | {"metadata": {"plugin_id": 1, "plugin_version": "0.1.0"}}
    metadata = {"class": "plugin", "enabled": True, "chosen_id": 1, "versions": [version]}
    return {"editable": {"configdb-sync": {"metadata": metadata}}}


def test_environment_file_applies_if_nailgun_is_unavailable(cli: CommandLine, master_root: Path) -> None:
    write_plugin_settings(master_root, tenant="deployed")
    assert get_settings(cli, "--nailgun", "http://127.0.0.1:9")["tenant"].value == "deployed"


def test_environment_file_applies_if_nailgun_lacks_the_plugin(cli: CommandLine, master_root: Path) -> None:
    write_plugin_settings(master_root, tenant="deployed")
    nailgun: Nailgun = create_small_nailgun()
    with serve_with_login(nailgun) as url:
        assert get_settings(cli, "--nailgun", url)["tenant"].value == "deployed"


def test_defaults_apply_if_the_plugin_is_not_enabled(cli: CommandLine, master_root: Path) -> None:
    settings = get_settings(cli)
    assert settings["configdb"] == ("embedded", "default")


@pytest.mark.slow
def test_deployment_without_an_environment_file_uses_the_plugins_defaults(
    cli: CommandLine, master_root: Path, tmp_path: Path
) -> None:
    result = cli("sync", "--env", 5, "--from", create_node_trees(tmp_path / "trees", "1"), "--stage", "main")
    assert result.code == ExitCode.OK, result.out


@pytest.mark.slow
@pytest.mark.parametrize(
    ("release", "tagged_role", "options", "limit"),
    [
        ("9.0", "controller", (), 1740),
        ("10.0", "plugin-role", (), 280),
        ("9.2", "controller", ("--time-limit", 100), 100),
    ],
    ids=["tag 9.2", "tag 10.0.0", "explicit limit"],
)
def test_stage_limit_follows_the_features_of_nailgun(
    cli: CommandLine,
    master_root: Path,
    monkeypatch: pytest.MonkeyPatch,
    release: str,
    tagged_role: str,
    options: tuple[object, ...],
    limit: int,
) -> None:
    """An older Astute fails the tasks of other environments while they wait for a long stage."""
    nailgun = create_small_nailgun()
    nailgun.version["release"] = release
    (master_root / "etc").mkdir()
    (master_root / "etc/fuel_release").write_text(release)
    roles = json.dumps([{"name": tagged_role, "meta": {"tags": [tagged_role]}}])
    nailgun.handlers["/clusters/5/roles"] = lambda _: Response(roles, content_type="application/json")
    deadlines = []
    monkeypatch.setattr(SyncJob, "finish", lambda job, report, _: deadlines.append(job.deadline) or report)
    with serve_with_login(nailgun) as url:
        cli("sync", "--env", 5, "--from", "nailgun", "--nailgun", url, "--stage", "main", *options)
    assert [f"limit of {limit} s" in deadline.build_error().message for deadline in deadlines] == [True]


@pytest.mark.slow
@pytest.mark.parametrize("selection", [("--env", 5), ()])
def test_doctor_fails_while_the_plugin_is_disabled(cli: CommandLine, selection: tuple[object, ...]) -> None:
    nailgun = create_small_nailgun()
    nailgun.attributes = build_attributes()
    with serve_with_login(nailgun) as url:
        assert "enabled in environment 5" in cli("doctor", *selection, "--nailgun", url).out
        nailgun.attributes["editable"]["configdb-sync"]["metadata"]["enabled"] = False
        result = cli("doctor", *selection, "--nailgun", url)
    assert (result.code, "1 of 11 checks failed." in result.out) == (ExitCode.USAGE, True)
    assert "disabled in environment 5" in result.out


def test_doctor_takes_the_last_deployment_without_nailgun(cli: CommandLine, master_root: Path) -> None:
    write_plugin_settings(master_root)
    with (master_root / FILE).open("a") as file:
        file.write("plugins: []\n")
    checks = cli("doctor", "--env", 5, "--format", "json").json["checks"]
    assert [check["result"] for check in checks if check["name"] == "plugin"] == ["failed"]


def test_plugin_may_be_disabled_only_in_an_environment_that_was_never_synced() -> None:
    assert check_plugin({1: True, 2: False}, required_ids=[1]) == "enabled in environment 1"
    with pytest.raises(SettingsError, match="disabled in environment 2"):
        check_plugin({1: True, 2: False}, required_ids=[1, 2])
