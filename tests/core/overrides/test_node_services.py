"""Which options a node gets, given its roles, Fuel's settings and the files that were seen."""

from typing import Any

import pytest

from configdb_sync.core.inventory.nodes import Node
from configdb_sync.core.overrides.options.node_services import find_missing_types, is_service_missing
from tests.core.overrides.builders import build_data, build_rule, render_rules

OWN_PLUGIN = {"plugins": [{"name": "configdb-sync"}]}


@pytest.mark.parametrize(
    ("role", "settings", "resource_type", "is_expected"),
    [
        ("compute", {}, "nova_config", True),
        ("primary-controller", {}, "nova_config", True),
        ("cinder", {}, "nova_config", False),
        ("primary-mongo", {}, "nova_config", False),
        ("plugin-role", {}, "nova_config", False),
        ("compute", {"ceilometer": {"enabled": True}}, "ceilometer_config", True),
        ("compute", {"ceilometer": {"enabled": False}}, "ceilometer_config", False),
        ("controller", {"sahara": "damaged"}, "sahara_config", False),
        ("compute", OWN_PLUGIN, "neutron_config", True),
        ("compute", {"quantum": False}, "neutron_config", False),
        ("compute", {"plugins": ["contrail"]}, "neutron_config", False),
        ("controller", {"plugins": ["contrail"]}, "neutron_config", True),
        ("controller", {"plugins": [{"name": "detach-keystone"}]}, "keystone_config", False),
        ("compute", {}, "heat", False),
        ("compute", {}, "swift_proxy_config", False),
        ("compute", {}, "nova_api_uwsgi_config", True),
        ("mongo", {}, "package", True),
        ("mongo", {}, "mysql", True),
    ],
)
def test_new_node_gets_an_option_only_if_its_service_is_certain(
    role: str, settings: dict[str, Any], resource_type: str, *, is_expected: bool
) -> None:
    missing_types = find_missing_types(Node("1", roles=(role,)), settings, ())
    assert is_service_missing(resource_type, missing_types) is not is_expected


def test_files_that_were_seen_win_over_the_roles() -> None:
    missing_types = find_missing_types(Node("1", roles=("compute",)), {}, ["cinder_config"])
    assert ("nova_config" in missing_types, "cinder_config" in missing_types) == (True, False)


def test_rule_for_a_missing_service_does_not_concern_the_node() -> None:
    data = build_data({}, missing_types=frozenset({"nova_config"}))
    rendering = render_rules(data, [build_rule("nova.conf:DEFAULT/debug", 1)])
    assert (rendering.overrides, rendering.rules, rendering.digests) == ({}, (), {})


def test_whole_mapping_loses_the_missing_services_and_fuels_own_entries_stay() -> None:
    own = {"nova_config": {"a/b": {"value": 1}}}
    data = build_data({"astute": {"configuration": own}}, missing_types=frozenset({"nova_config", "heat_config"}))
    value = {name: {"a/b": {"value": 2}} for name in ("nova_config", "heat_config", "cinder_config")}
    effective = render_rules(data, [build_rule("configuration", value)]).effective
    assert list(effective["override/node"]["configuration"]) == ["cinder_config"]
    assert effective["astute"]["configuration"]["nova_config"] == own["nova_config"]


def test_new_node_does_not_give_globals_one_leaf_instead_of_its_default() -> None:
    assert "astute" not in render_rules(build_data({}), [build_rule("nova_rate_limits.POST", 5)]).overrides
