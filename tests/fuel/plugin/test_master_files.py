"""The plugin's metadata, settings and tasks are valid for Fuel."""

import re
import shlex
import subprocess
from pathlib import Path
from typing import Any

import pytest
import yaml

import configdb_sync
from configdb_sync.basics.settings.loader import PARSERS, read_settings
from configdb_sync.core.sync.limits import LONG_STAGE_SECONDS
from configdb_sync.fuel.plugin.fuel_settings import Master, build_layer

ROOT = Path(__file__).resolve().parents[3]
CONFIG_TEXT = (ROOT / "environment_config.yaml").read_text(encoding="utf-8")
ATTRIBUTES: dict[str, Any] = yaml.safe_load(CONFIG_TEXT)["attributes"]
METADATA: dict[str, Any] = yaml.safe_load((ROOT / "metadata.yaml").read_text(encoding="utf-8"))
GRAPH: list[dict[str, Any]] = yaml.safe_load((ROOT / "deployment_tasks.yaml").read_text(encoding="utf-8"))
TASKS = [task for task in GRAPH if task["type"] != "stage"]
FIELDS = {name: field for name, field in ATTRIBUTES.items() if name != "metadata"}
TYPES = {"checkbox", "hidden", "password", "radio", "select", "text", "textarea", "number"}


def test_required_files_exist() -> None:
    for name in ("metadata.yaml", "environment_config.yaml", "deployment_tasks.yaml", "pre_build_hook"):
        assert (ROOT / name).is_file()
    for name in ("deployment_scripts", "repositories/ubuntu", "configdb_sync", "tests"):
        assert (ROOT / name).is_dir()
    for name in ("post_install.sh", "uninstall.sh"):
        (ROOT / name).read_bytes().decode("ascii")


def test_versions_and_paths_match_the_package() -> None:
    assert METADATA["version"] == configdb_sync.__version__
    minor_version = ".".join(configdb_sync.__version__.split(".")[:2])
    name = f"{METADATA['name']}-{minor_version}"
    directories = {("master",): f"/var/www/nailgun/plugins/{name}", ("/.*/",): f"/etc/fuel/plugins/{name}"}
    for task in TASKS:
        # configdb_hiera_off runs before Fuel copies the plugin to the node.
        expected = "/" if task["id"] == "configdb_hiera_off" else directories[tuple(task["role"])]
        assert task["parameters"]["cwd"] == expected


def test_metadata_declares_fuel_9_10_and_11_on_ubuntu() -> None:
    assert METADATA["name"] == "configdb-sync"
    assert METADATA["package_version"] == "4.0.0"
    assert METADATA["fuel_version"] == ["9.0", "10.0", "11.0"]
    releases = [(release["os"], release["version"]) for release in METADATA["releases"]]
    assert releases == [("ubuntu", "mitaka-9.0"), ("ubuntu", "newton-10.0"), ("ubuntu", "ocata-11.0")]
    # Since Fuel 10, Nailgun reads the value of any other key that ends in _path as a file name.
    allowed = {"deployment_scripts_path", "repository_path"}
    keys = {key for release in METADATA["releases"] for key in release} | METADATA.keys()
    assert {key for key in keys if key.endswith("_path")} == allowed


def test_settings_cannot_contain_braces() -> None:
    # Fuel 9.0 formats every text of a plugin and fails on a brace.
    yaml_without_comments = "\n".join(line.partition("#")[0] for line in CONFIG_TEXT.splitlines())
    texts = [value for value in list_leaves(yaml.safe_load(yaml_without_comments)) if isinstance(value, str)]
    assert [text for text in texts if "{" in text or "}" in text] == []
    for name, field in FIELDS.items():
        if field["type"] in {"text", "password"}:
            pattern = re.compile(field["regex"]["source"])
            assert pattern.search(field["value"]) or name == "configdb_url", name
            samples = [f"{prefix}{brace}x" for prefix in (field["value"], "a", "/", "https://a") for brace in "{}"]
            assert [text for text in samples if pattern.search(text)] == [], name
            assert field["regex"]["error"]


def list_leaves(value: Any) -> list[Any]:
    if isinstance(value, dict):
        return [leaf for child in value.values() for leaf in list_leaves(child)]
    return [leaf for child in value for leaf in list_leaves(child)] if isinstance(value, list) else [value]


@pytest.mark.parametrize("name", FIELDS)
def test_field_has_a_label_and_type_and_is_hidden_while_the_plugin_is_off(name: str) -> None:
    field = FIELDS[name]
    assert field["label"]
    assert field["type"] in TYPES
    assert isinstance(field["weight"], int)
    assert isinstance(field["value"], str | bool)
    conditions = [(restriction["condition"], restriction["action"]) for restriction in field["restrictions"]]
    assert ("settings:configdb-sync.metadata.enabled != true", "hide") in conditions
    for condition, _ in conditions:
        match = re.match(r"settings:configdb-sync\.(\w+)\.", condition)
        assert match
        assert match[1] in ATTRIBUTES


def test_fields_are_ordered_and_defaults_are_safe() -> None:
    weights = [field["weight"] for field in FIELDS.values()]
    assert weights == sorted(set(weights))
    assert FIELDS["password"]["type"] == "password"
    assert FIELDS["password"]["value"] == ""
    assert "enabled" not in ATTRIBUTES["metadata"]
    assert ATTRIBUTES["metadata"]["data_sources"] == []


def test_every_field_is_used_and_has_the_same_default_as_the_cli() -> None:
    section = Master().read_defaults(ROOT)
    ui_settings = read_settings({}, {}, None, [build_layer("ui", section.attributes, section.metadata, "10.20.0.2")])
    cli_settings = read_settings({}, {})
    differences = {"nailgun": "https://10.20.0.2:8443"}
    for name in PARSERS:
        assert getattr(ui_settings, name) == differences.get(name, getattr(cli_settings, name)), name
    python_source = (ROOT / "configdb_sync/fuel/plugin/fuel_settings.py").read_text(encoding="utf-8")
    # The node-only fields are read by the Ruby code.
    ruby_file = ROOT / "deployment_scripts/puppet/configdb/lib/configdb_hiera/setup/node.rb"
    ruby_source = ruby_file.read_text(encoding="utf-8").replace("'", '"')
    all_sources = python_source + ruby_source + (ROOT / "deployment_tasks.yaml").read_text()
    assert [name for name in FIELDS if f'"{name}"' not in all_sources and f".{name}." not in all_sources] == [
        "advanced"
    ]


def test_hiera_backend_tasks_run_only_if_the_setting_is_or_was_enabled() -> None:
    off_task, on_task = (task for task in TASKS if task["role"] != ["master"])
    assert FIELDS["hiera_backend"]["value"] is False
    assert on_task["condition"].split(" and ") == [
        "settings:configdb-sync.hiera_backend.value == true",
        "settings:configdb-sync.configdb.value != 'embedded'",
    ]
    expression = "$.get('configdb-sync').get('hiera_backend')"
    # The task also runs once after the backend was disabled, to remove it.
    assert off_task["condition"]["yaql_exp"] == f"{expression} or changed({expression})"
    for task in (off_task, on_task):
        assert f"/hiera_backend {task['id'].rpartition('_')[2]}" in task["parameters"]["cmd"]
        assert (task["type"], task["version"], task["role"]) == ("shell", "2.1.0", ["/.*/"])
        # Fuel copies only this directory to the nodes.
        assert (ROOT / "deployment_scripts/hiera_backend").stat().st_mode & 0o111 == 0o111


@pytest.mark.parametrize(
    "task", [task for task in TASKS if task["role"] == ["master"]], ids=lambda task: str(task["id"])
)
def test_master_task_runs_the_launcher_with_its_stage_and_environment(task: dict[str, Any]) -> None:
    stage = {"_pre": "pre", "_post": "post"}.get(task["id"].removeprefix("upload_data_to_configdb"), "main")
    parameters = task["parameters"]
    assert parameters["puppet_manifest"] == f"{parameters['cwd']}/deployment_scripts/stage.pp"
    assert parameters["puppet_modules"] == f"{parameters['cwd']}/stage/{stage}/{{CLUSTER_ID}}"
    # A shell task could run another environment's script, and would give up waiting for Puppet after ten seconds.
    assert (task["type"], task["version"], task["role"]) == ("puppet", "2.1.0", ["master"])
    assert parameters["puppet_start_timeout"] >= LONG_STAGE_SECONDS
    assert parameters["timeout"] >= parameters["puppet_start_timeout"] + LONG_STAGE_SECONDS


def test_every_stage_has_one_spare_retry() -> None:
    """Another environment's task may delete a good result, but each retry also repeats a real failure."""
    fuel_default = 2
    retries = {task["parameters"]["retries"] for task in TASKS if task["role"] == ["master"]}
    assert retries == {fuel_default + 1}


@pytest.mark.parametrize("option", ["--update", "--downgrade"])
def test_guide_has_nailgun_reload_the_tasks_after_a_change_of_version(option: str) -> None:
    """With these options, the client sends only ``metadata.yaml``, so Nailgun keeps the other version's tasks."""
    options = re.findall(r"fuel plugins (--\w+)", (ROOT / "docs/how-to/install.md").read_text(encoding="utf-8"))
    assert options[options.index(option) + 1] == "--sync"


def test_guide_enables_only_this_plugin_in_the_fuel_clients_file(tmp_path: Path) -> None:
    """The clients of Fuel 9.2 and 11 write this layout, with sorted keys and a list of versions."""
    guide = (ROOT / "docs/how-to/install.md").read_text(encoding="utf-8")
    (command,) = re.findall(r"(?m)^\$ (sed .*)", guide)

    def build_settings(is_enabled: bool) -> dict[str, Any]:
        metadata = {"chosen_id": 1, "class": "plugin", "enabled": is_enabled, "versions": [ATTRIBUTES]}
        other_groups = {name: {"metadata": {"enabled": False}} for name in ("cgroups", "lma_collector")}
        return {"editable": {METADATA["name"]: {"metadata": metadata}, **other_groups}}

    path = tmp_path / "settings_1.yaml"
    path.write_text(yaml.safe_dump(build_settings(is_enabled=False)), encoding="utf-8")
    subprocess.run(shlex.split(command), cwd=tmp_path, check=True)
    assert yaml.safe_load(path.read_bytes()) == build_settings(is_enabled=True)
