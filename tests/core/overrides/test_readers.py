"""Changes of rules name the tasks that may read their keys, and accept new keys that have a reader."""

from pathlib import Path
from typing import Any

import pytest

from configdb_sync.core.overrides.report.results import ChangeResult
from configdb_sync.core.overrides.report.warnings import WarningKind
from configdb_sync.core.overrides.validate.values import TypeMismatchError, UnknownKeyError
from tests.support.cloud import Cloud
from tests.support.manifests import write_modules

pytestmark = pytest.mark.parametrize("server", ["sqlite"])

MANIFESTS = {
    "globals": "$a = hiera_hash('nova') $b = hiera('workers_ratio') $c = hiera('mirror_type')",
    "api": "$a = hiera('workers') $b = hiera('workers_max') $c = hiera_hash('use_ssl')",
    "compute": "$a = hiera_hash('nova') $b = hiera_array('ntp_servers') include logs include elsewhere",
}


@pytest.fixture
def cloud(cloud: Cloud, tmp_path: Path) -> Cloud:
    """The small cloud with manifests. Node 1 runs the task ``api``, and node 2 ``compute``."""
    cloud.settings["manifests"] = str(
        write_modules(
            tmp_path / "modules",
            MANIFESTS,
            roles={"api": ["primary-controller"], "compute": ["compute"]},
            files={"logs/manifests/init.pp": "class logs ($keep_days = 7) {}"},
        )
    )
    return cloud


def list_warnings(result: ChangeResult) -> list[tuple[WarningKind, list[str]]]:
    return [(warning.kind, node_ids) for warning, node_ids in result.warnings.items()]


@pytest.mark.slow
def test_only_a_rule_without_any_reader_gives_a_warning(cloud: Cloud) -> None:
    overrides = cloud.env.overrides
    result = overrides.set("workers", 4, all_nodes=True)
    assert (list(result.readers.values()), result.warnings) == ([{"1": ("api",), "2": ()}], {})
    for dry_run in (True, False):
        result = overrides.set("workers", 8, role="compute", dry_run=dry_run)
        assert list_warnings(result) == [(WarningKind.NO_READER, ["2"])]
    result = overrides.unset("workers", role="compute")
    assert (list(result.readers.values()), result.warnings) == ([{"2": ()}], {})
    assert not overrides.set("workers", 8, role="cinder", new_node=True).warnings


@pytest.mark.slow
def test_globals_counts_as_a_reader_only_if_another_task_reads_the_result(cloud: Cloud) -> None:
    cloud.write(2, "globals", {"sql_connection": "old", "workers_max": 2})
    cloud.sync()
    overrides = cloud.env.overrides
    result = overrides.set("workers_ratio", 2, all_nodes=True)
    assert list(result.readers.values()) == [{"1": ("globals", "api"), "2": ()}]
    assert list_warnings(result) == [(WarningKind.GLOBALS_INPUT, ["1", "2"])]
    for key, advice in (
        ("mirror_type", "globals task may read it"),
        ("sql_connection", "computes it from network_metadata"),
    ):
        (warning,) = overrides.set(key, "changed", node=2).warnings
        assert (warning.kind, advice in warning.message) == (WarningKind.NO_READER, True)
    result = overrides.set("nova.db_password", "new", node=2, data_source="override/node")
    assert list_warnings(result) == [(WarningKind.GLOBALS_INPUT, ["2"])]


@pytest.mark.slow
def test_new_key_is_accepted_only_if_a_task_of_the_nodes_is_known_to_read_it(cloud: Cloud) -> None:
    overrides = cloud.env.overrides
    new_values: dict[str, Any] = {"ntp_servers": ["a"], "logs::keep_days": 3}
    assert not overrides.set_many(new_values, role="compute").warnings
    cloud.sync()
    assert cloud.read(2, "override/node") == new_values
    for key in ("workers_max", "nova.cpu_allocation_ratio", "logs::keep_day", "elsewhere::anything"):
        with pytest.raises(UnknownKeyError):
            overrides.set(key, 1, role="compute")
    with pytest.raises(UnknownKeyError) as caught:
        overrides.set("ntp_server", ["a"], role="compute")
    assert "ntp_servers" in caught.value.hint
    result = overrides.set("ntp_server", ["a"], role="compute", new_key=True)
    assert list_warnings(result) == [(WarningKind.NO_READER, ["2"])]


@pytest.mark.slow
def test_new_value_that_a_merging_lookup_fails_on_is_rejected(cloud: Cloud) -> None:
    overrides = cloud.env.overrides
    for key in ("ntp_servers", "use_ssl"):
        with pytest.raises(TypeMismatchError):
            overrides.set(key, True, all_nodes=True)
        assert overrides.set(key, True, all_nodes=True, change_type=True, dry_run=True).change


@pytest.mark.slow
def test_list_in_a_higher_file_is_shadowed_because_merging_keeps_the_lower_items(cloud: Cloud) -> None:
    cloud.rewrite(2, ntp_servers=["a", "b"])
    cloud.sync()
    (status,) = cloud.env.overrides.set("ntp_servers", ["a"], node=2, data_source="override/node").statuses
    assert status.is_ineffective
    (status,) = cloud.env.overrides.set("ntp_servers", ["a"], node=2).statuses
    assert not status.is_ineffective


@pytest.mark.slow
def test_commands_print_readers_and_suggest_deploy_only_with_nailgun(cloud: Cloud, tmp_path: Path) -> None:
    output = cloud.cli("override", "set", "workers=4", "--all").out
    assert "  node 1: may be read by api\n  node 2: no reader found\n" in output
    assert "configdb-sync sync" in output
    assert "configdb-sync deploy" not in output
    cloud.settings["nailgun"] = "http://127.0.0.1:1"
    assert "configdb-sync deploy" in cloud.cli("override", "unset", "workers", "--all").out
    # The scan may have missed a reader, so a node without one is deployed too.
    assert "configdb-sync deploy" in cloud.cli("override", "set", "workers=4", "--node", "2").out

    file = tmp_path / "time.yaml"
    file.write_text(
        "{version: 1, name: time, overrides: [{key: ntp_servers, value: [a], node: '2'},"
        " {key: nova.port, value: 2, node: '1'}]}"
    )
    *_, warning = cloud.cli("override", "apply", file, "--dry-run", "--format", "json").json["warnings"]
    assert "no reader found for nova.port" in warning


@pytest.mark.slow
@pytest.mark.parametrize(
    ("tasks", "doubtful_names"),
    [(None, {"cinder", "cinder_config"}), (["volume"], {"cinder_config"}), (["create_resources"], {"cinder"})],
)
def test_resource_type_that_the_release_may_name_differently_gives_a_warning(
    cloud: Cloud, tmp_path: Path, tasks: list[str] | None, doubtful_names: set[str]
) -> None:
    del cloud.settings["manifests"]
    if tasks:
        manifests = dict.fromkeys(tasks, "$a = hiera_hash('configuration')")
        cloud.settings["manifests"] = str(write_modules(tmp_path / "release", manifests))
    options = {f"configuration.{name}.DEFAULT/debug.value": True for name in ("cinder", "cinder_config", "nova_config")}
    warnings = cloud.env.overrides.set_many(options, node=1, dry_run=True).warnings
    assert {(warning.kind, warning.key[1]) for warning in warnings if warning.kind != "option-unchecked"} == {
        (WarningKind.OPTION_NAME, name) for name in doubtful_names
    }


@pytest.mark.slow
def test_null_is_refused_for_a_key_that_a_task_merges(cloud: Cloud) -> None:
    for key in ("ntp_servers", "nova"):
        with pytest.raises(TypeMismatchError):
            cloud.env.overrides.set(key, None, role="compute")


@pytest.mark.slow
def test_input_that_fuel_omits_is_written_where_globals_reads_it(cloud: Cloud) -> None:
    cloud.write(2, "astute", {**cloud.read(2), "rabbit": {"port": 1}})
    cloud.write(2, "globals", {"rabbit": {"port": 1, "user": "nova"}})
    cloud.sync()
    result = cloud.env.overrides.set("rabbit.user", "ops", node=2)
    assert {change.data_source for change in result.value_changes} == {"astute", "globals"}


@pytest.mark.slow
def test_parameter_of_an_unscanned_class_is_not_said_to_lack_a_reader(cloud: Cloud) -> None:
    with pytest.raises(UnknownKeyError, match="class that was not scanned"):
        cloud.env.overrides.set("elsewhere::port", 1, node=2)
