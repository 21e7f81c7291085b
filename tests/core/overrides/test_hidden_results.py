"""A file above ``globals`` can hide what Fuel's ``globals`` task derives from an override."""

from typing import Any

import pytest

from configdb_sync.basics.common.jsonvalues import ABSENT
from configdb_sync.basics.hiera.gaps import HierarchyGap
from configdb_sync.basics.hiera.keys import format_key
from configdb_sync.core.inventory.keys import parse_key, replace_value
from configdb_sync.core.overrides.model.ledger import Ledger
from configdb_sync.core.overrides.model.rules import Rule
from configdb_sync.core.overrides.render import derived_values
from configdb_sync.core.overrides.render.node_data import NodeData
from configdb_sync.core.overrides.report.warnings import find_gap_warnings, find_state_warnings
from tests.core.overrides.builders import NODE, build_rule, render_rules
from tests.support.cloud import Cloud

HIERARCHY = ("plugins/odl", "override/common", "globals", "site", "astute")
INPUT, RESULT = "quantum_settings.L2.base_mac", "neutron_config.L2.base_mac"
NEUTRON = {"L2": {"base_mac": "old", "mtu": 1}}
RULE = build_rule(INPUT, "new")


def nest(key: str, value: Any = "old") -> Any:
    return replace_value(ABSENT, parse_key(key), value)


def list_warnings(files: dict[str, Any], *rules: Rule, gaps: tuple[HierarchyGap, ...] = ()) -> list[str]:
    files = {name: {} for name in HIERARCHY} | {"astute": {"quantum_settings": NEUTRON}} | files
    documents: Any = {name: [(values, {})] for name, values in files.items()}
    rendering = render_rules(NodeData.from_documents(NODE, HIERARCHY, documents, Ledger(), gaps=gaps), rules)
    return [warning.message for warning in (*find_state_warnings(rendering), *find_gap_warnings(rendering, rules))]


@pytest.mark.parametrize("name", derived_values.DERIVED_KEYS)
def test_every_derived_key_is_reported_until_it_is_overridden_too(name: str) -> None:
    for pattern in derived_values.DERIVED_KEYS[name]:
        for input_path, result_path, is_copy in derived_values._list_derivations(name, pattern.replace("*", "db")):
            key, result = format_key(input_path), format_key(result_path)
            files, rule = {"astute": nest(key), "plugins/odl": nest(result)}, build_rule(key, "new")
            (warning,) = list_warnings(files, rule)
            assert f"{'is' if is_copy else 'may be'} shadowed by plugins/odl" in warning
            assert f"override {result} " in warning
            assert list_warnings(files, rule, build_rule(result, "new")) == []


def test_every_copy_belongs_to_a_derived_key() -> None:
    for key, result in derived_values._COPIES:
        assert (parse_key(result), True) in derived_values.iter_results(parse_key(key), parse_key(result)[0])


@pytest.mark.parametrize(
    ("rule", "verb"),
    [
        (build_rule(INPUT, remove=True), "is"),
        (build_rule("quantum_settings.L2", {"base_mac": "new", "mtu": 1}, replace=True), "is"),
        (build_rule("quantum_settings.L2", {"base_mac": "new", "mtu": 2}, replace=True), "may be"),
    ],
)
def test_rule_is_shadowed_if_all_of_its_changes_are_hidden(rule: Rule, verb: str) -> None:
    (warning,) = list_warnings({"override/common": nest(RESULT)}, rule)
    assert f"{verb} shadowed by override/common" in warning


@pytest.mark.parametrize("fields", [{"data_source": "module/neutron"}, {"unread_file": "extra.yaml"}])
def test_file_that_is_not_always_read_or_not_synced_may_hide_the_result(fields: dict[str, Any]) -> None:
    files, keys = {"module/neutron": nest(RESULT)}, frozenset({"neutron_config"})
    (warning,) = list_warnings(files, RULE, gaps=(HierarchyGap("above globals", 2, keys, **fields),))
    assert "may be shadowed" in warning
    assert list_warnings(files, RULE, gaps=(HierarchyGap("below globals", 3, keys, **fields),)) == []


@pytest.mark.parametrize(
    ("files", "rule"),
    [
        ({"globals": nest(RESULT), "site": nest(RESULT)}, RULE),
        ({"plugins/odl": nest("neutron_config.L2.mtu") | {"neutron_db_password": "x"}}, RULE),
        ({"plugins/odl": nest(RESULT, "new"), "override/common": nest(RESULT)}, RULE),
        ({"plugins/odl": {"sql_connection": "x"}}, build_rule("nova.state_path", "/srv")),
        ({"plugins/odl": nest("nova.state_path")}, build_rule("public_ssl.services", True)),
        ({"plugins/odl": {"database_vip": "x"}}, build_rule("network_scheme.version", "2")),
        ({"plugins/odl": {"amqp_port": "1"}}, build_rule("amqp_ports", 1)),
    ],
)
def test_no_warning_if_the_result_reaches_the_tasks(files: dict[str, Any], rule: Rule) -> None:
    assert list_warnings(files, rule) == []


@pytest.mark.slow
@pytest.mark.parametrize("server", ["sqlite"])
def test_commands_agree_about_a_plugin_file_that_appears_on_one_of_two_equal_nodes(empty_cloud: Cloud) -> None:
    cloud = empty_cloud
    for node_id in (1, 2):
        cloud.add_node(node_id, quantum_settings=NEUTRON)
        cloud.write(node_id, "globals", {"neutron_config": NEUTRON})
        cloud.write(node_id, "plugins/odl", {"odl": True})
    cloud.sync()

    def run(command: str) -> str:
        result = cloud.cli(*command.split())
        return " ".join((result.out + result.err).split())

    set_rule = f"override set {INPUT}=new --all"
    assert "shadowed" not in run(f"{set_rule} --sync")
    cloud.rewrite(2, "plugins/odl", neutron_config=NEUTRON)
    for command in (
        "plan",
        "sync --stage main",
        "sync",
        "override list --details",
        set_rule,
        "watch",
        "deploy --dry-run",
    ):
        assert f"override {RESULT} as well" in run(command), command
    (status,) = cloud.env.overrides.list()
    assert [state.state for state in status.nodes.values()] == ["synced", "shadowed"]

    for command in (f"override set {RESULT}=new --node 2 --sync", set_rule, "override list --details"):
        # The node's rule also sets the input, and takes precedence there like any rule for a node.
        assert "shadowed" not in run(command).replace(f"shadowed by the rule on {RESULT} for node 2", ""), command
    assert cloud.read(2, "plugins/odl")["neutron_config"]["L2"]["base_mac"] == "new"

    # The plugin copies the override on the other node, so the value would outlive the rule.
    for source in ("globals", "plugins/odl"):
        cloud.rewrite(1, source, neutron_config={"L2": {"base_mac": "new", "mtu": 1}})
    assert "shadowed" not in run("sync --stage main")
    assert "the same value in plugins/odl" in run(f"override unset {INPUT} --all --sync")
