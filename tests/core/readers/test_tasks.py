"""Which tasks run on a node, and which of them a change of ``configuration`` concerns."""

from pathlib import Path
from typing import Any

import pytest
import yaml

from configdb_sync.core.readers.files import ManifestFiles, ManifestLocations
from configdb_sync.core.readers.scan import scan_tasks
from configdb_sync.core.readers.tasks import build_task_list
from configdb_sync.fuel.nailgun.transactions import parse_deployment_tasks
from tests.core.readers.conftest import Scan, list_readers
from tests.support.manifests import build_puppet_task, write_files, write_modules


def write_tasks(modules: Path, *tasks: dict[str, Any]) -> Path:
    return write_files(modules, {"site/tasks.yaml": yaml.safe_dump(tasks)})


@pytest.mark.parametrize(
    ("roles", "tasks"),
    [
        (["compute"], "everywhere groups pattern-all"),
        (["compute-vmware"], "everywhere groups pattern-all role"),
        (["controller", "database"], "everywhere pattern pattern-all role tags"),
        (["primary-controller", "primary-database"], "everywhere pattern pattern-all roles"),
    ],
)
def test_nodes_are_selected_as_nailgun_does(scan: Scan, modules: Path, roles: list[str], tasks: str) -> None:
    write_tasks(
        modules,
        {"id": "everywhere", "type": "sync", "role": "*"},
        {"id": "pattern-all", "type": "shell", "role": ["/.*/"]},
        {"id": "pattern", "type": "puppet", "role": ["/(primary-)?contr/", "/vmware/"]},
        {"id": "role", "type": "puppet", "role": ["controller"]},
        {"id": "roles", "type": "puppet", "roles": "primary-controller"},
        {"id": "groups", "type": "puppet", "groups": ["compute"]},
        {"id": "tags", "type": "puppet", "tags": ["database"], "groups": ["compute"]},
        {"id": "on-master", "type": "shell", "role": ["master"]},
        {"id": "disabled", "type": "skipped", "role": "*"},
        {"id": "start", "type": "stage"},
    )
    group = {"id": "vmware", "type": "group", "role": ["compute-vmware"], "tasks": ["role", "groups", "unknown"]}
    write_files(modules, {"deployment_groups/tasks.yaml": yaml.safe_dump([group])})
    assert scan(modules).list_tasks(roles) == tuple(tasks.split())


def test_readers_are_limited_to_the_nodes_tasks(scan: Scan, modules: Path) -> None:
    manifests = dict.fromkeys(("client", "server"), "$x = hiera('ntp')")
    reader_map = scan(write_modules(modules, manifests, roles={"client": ["compute"], "server": ["controller"]}))
    assert list_readers(reader_map, "ntp", "compute") == ["client"]
    assert list_readers(reader_map, "ntp", "ceph-osd") == []
    assert list_readers(reader_map, "ntp") == ["client", "server"]


@pytest.mark.parametrize(
    ("fields", "reason"),
    [
        ({"role": ["/(/"]}, "not a valid regular expression"),
        ({"role": ["/a{99999999999999999999}/"]}, "not a valid regular expression"),
        ({"parameters": {"puppet_manifest": {"yaql_exp": "$.a"}}}, "its parameters are computed"),
        ({"parameters": {"puppet_manifest": "/etc/puppet/modules/../../shadow"}}, "belongs neither"),
        ({"parameters": {"puppet_manifest": "/etc/puppet/modules/a\0"}}, "cannot read"),
        ({}, "No such file"),
        ({"type": "shell", "parameters": {"cmd": "login CANARY $(hiera access)"}}, "a shell command may call Hiera"),
        ({"type": "shell", "parameters": {"cmd": "ruby a.rb", "cwd": "/etc/puppet/modules/m"}}, "m/a.rb may call"),
        ({"type": "shell", "parameters": {"cmd": "sh /etc/puppet/modules/m/b.sh /etc/puppet/modules/m"}}, None),
    ],
)
def test_task_that_cannot_be_scanned_is_named(
    scan: Scan, modules: Path, tmp_path: Path, fields: dict[str, Any], reason: str | None
) -> None:
    write_tasks(modules, build_puppet_task("task") | fields)
    write_files(modules, {"m/a.rb": "require 'hiera'", "m/b.sh": "rm /etc/hiera/hierarchy"})
    gaps = scan(modules).list_unscanned(["compute"])
    assert [(gap.task, str(reason) in gap.reason) for gap in gaps] == ([("task", True)] if reason else [])
    assert "CANARY" not in (tmp_path / "state/readers.json").read_text()


@pytest.mark.parametrize("content", ["- id: [CANARY", "id: CANARY", "- {id: a, type: [CANARY]}"])
def test_invalid_task_file_is_named_and_the_others_count(scan: Scan, modules: Path, content: str) -> None:
    reader_map = scan(write_modules(modules, {"task": ""}, files={"m/a/b/tasks.yaml": content, "n/tasks.yaml": ""}))
    assert reader_map.list_tasks(["compute"]) == ("task",)
    (gap,) = reader_map.list_unscanned(["compute"])
    assert gap.task is None
    assert "m/a/b/tasks.yaml" in gap.reason
    assert "CANARY" not in gap.reason


def test_role_that_is_not_a_name_is_ignored(scan: Scan, modules: Path) -> None:
    write_modules(modules, {"task": ""})
    write_tasks(modules, build_puppet_task("task") | {"role": [["controller"], "compute"]})
    reader_map = scan(modules)
    assert (reader_map.list_tasks(["compute"]), reader_map.list_tasks(["controller"])) == (("task",), ())


def test_configuration_is_read_for_fixed_types_in_fuel_9_0(scan: Scan, modules: Path) -> None:
    lookup = "$all = hiera_hash('configuration', {}) "
    manifests = {
        "nova": lookup + "override_resources { 'a': data => $all['nova_config'] } notice($all['nova_paste_api_ini'])",
        "cinder": lookup + "override_resources { 'cinder_config': data => $all['cinder'] }",
        "plugin": lookup + "notice($all['cinder'], $all)",
    }
    reader_map = scan(write_modules(modules, manifests))
    assert list_readers(reader_map, "configuration.nova_config.DEFAULT/debug.value") == ["nova", "plugin"]
    assert list_readers(reader_map, "configuration.cinder") == ["cinder", "plugin"]
    assert list_readers(reader_map, "configuration.cinder_config") == ["plugin"]
    assert list_readers(reader_map, "configuration") == ["cinder", "nova", "plugin"]


@pytest.mark.parametrize(
    ("key", "tasks"),
    [
        ("configuration.nova_config.DEFAULT/debug", "compute create_resources migration partly-scanned"),
        ("configuration.cinder_config", "cinder create_resources partly-scanned"),
        ("configuration.file", "create_resources compute partly-scanned"),
        ("configuration.package", "create_resources partly-scanned unconditional"),
        ("configuration", "cinder compute create_resources migration partly-scanned unconditional"),
        ("configuration_options.create", "cinder compute create_resources migration partly-scanned unconditional"),
    ],
)
def test_configuration_concerns_few_of_its_readers_from_fuel_9_2(
    scan: Scan, modules: Path, key: str, tasks: str
) -> None:
    body = (
        "$all = hiera_hash(configuration, {}) $options = hiera_hash(configuration_options, {})"
        " override_resources { 'a': configuration => $all, options => $options, %s }"
    )
    cases = {
        "compute": ("nova_config { 'a': } file { 'a': }", "changedAny($.debug, $.configuration)"),
        "netconfig": ("l23_stored_config { 'a': }", "changed($.network_scheme)"),
        "migration": ("create_resources('nova_config', {})", "changed($.debug)"),
        "logging": ("file { 'a': } include rsyslog", "changed($.neutron_advanced_configuration)"),
        "partly-scanned": ("include heat", "changed($.get('configuration', {}))"),
        "cinder": ("include cinder", "changed($.configuration.get('cinder'))"),
        "globals": ("$x = hiera($key)", "changed($)"),
        "unconditional": ("package { 'a': }", None),
    }
    manifests = {task: f"{manifest} include ::overrides" for task, (manifest, _) in cases.items()}
    manifests["create_resources"] = body % "create => true"
    write_modules(modules, manifests, files={"overrides/manifests/init.pp": f"class overrides {{ {body % ''} }}"})
    write_tasks(
        modules,
        build_puppet_task("create_resources", condition={"yaql_exp": "changed($.debug)"}),
        *(build_puppet_task(task, condition=yaql and {"yaql_exp": yaql}) for task, (_, yaql) in cases.items()),
    )
    assert list_readers(scan(modules), key) == sorted(tasks.split())


@pytest.mark.parametrize(
    ("name", "text", "has_gap"),
    [
        ("a.pp", "$x = hiera('debug')", False),
        ("a.pp", "notice(1)", False),
        ("a.pp", "$x = hiera('debug') $y = hiera($key)", True),
        ("a.pp", "$y = hiera($key)", True),
        ("a.sh", "echo the source of it\n./other.sh\n# source ./common", False),
        ("a.sh", "hiera debug", True),
        ("a.sh", "set -e\nsource ./common\nconfigure", True),
        ("a.sh", 'if true; then\n\t. "$(dirname "$0")/common"\nfi', True),
    ],
)
def test_gap_is_found_in_a_task_of_a_plugin_and_of_the_release(
    tmp_path: Path, name: str, text: str, has_gap: bool
) -> None:
    write_files(tmp_path, {f"modules/m/{name}": text, f"plugin/{name}": text})
    paths = {"release": f"/etc/puppet/modules/m/{name}", "plugin": f"/etc/fuel/plugins/p-1.0/{name}"}
    task_type, parameter = ("puppet", "puppet_manifest") if name.endswith(".pp") else ("shell", "cmd")
    definitions = [
        {"id": task_id, "type": task_type, "role": "*", "parameters": {parameter: path}}
        for task_id, path in paths.items()
    ]
    locations = ManifestLocations(str(tmp_path / "modules"), {"/etc/fuel/plugins/p-1.0": str(tmp_path / "plugin")})
    tasks = scan_tasks(ManifestFiles(), locations, build_task_list(parse_deployment_tasks(definitions))).tasks
    assert [bool(task.unscanned) for task in tasks] == [has_gap] * 2


def test_task_whose_manifest_is_unknown_has_a_gap(scan: Scan, modules: Path) -> None:
    computed = build_puppet_task("computed", parameters={"puppet_manifest": {"yaql_exp": "$.a"}})
    write_tasks(modules, computed, build_puppet_task("missing"))
    assert [bool(task.unscanned) for task in scan(modules).tasks] == [True, True]
