"""After an accepted write and a sync, Hiera returns the value that the user meant, and no other key has changed."""

import json
import random
from datetime import UTC, date, datetime
from pathlib import Path
from typing import Any

import pytest
import yaml

from configdb_sync.api import Secret
from configdb_sync.basics.hiera.keys import KeyPath
from configdb_sync.core.inventory.keys import get_value, iter_leaves, parse_key, replace_value
from configdb_sync.core.overrides.model.raw_documents import build_mapping
from configdb_sync.errors import SettingsError
from tests.core.overrides.front_ends import (
    FQDN,
    FRONT_ENDS,
    HIERA_CONFIG,
    RULE_FRONT_ENDS,
    FrontEnds,
    look_up_with_hiera,
)
from tests.support.cloud import Cloud

BASE = {"tls": True, "size": 20, "name": "east", "ports": [80], "limits": {"soft": 1}}
VALUES = {
    "base": BASE,
    "region": "east",
    "web_limits": "%{alias('base.limits')}",
    "web_tls": "%{alias('base.tls')}",
    "web": {"%{::fqdn}": {"port": 80, "host": "a"}, "in_%{hiera('region')}": {"size": "2"}},
    "pool": {"size": 20, "text": "2", "ratio": 1.5, "ports": [80], "members": [{"weight": 1, "id": "1"}]},
    "sysctl": {"net.ipv4.ip_forward": 0},
    "site.example.com": {"size": 1},
    "rabbit": {"user": "nova", "password": "first-secret"},
    "motd": "hello",
    "version": "1.10",
    "users": [{"name": "a", "password": "first-secret"}],
}
OPTION = "nova.conf:keystone_authtoken/password"

each_front_end = pytest.mark.parametrize(
    "front_end", [pytest.param(name, marks=() if name == "python" else pytest.mark.slow) for name in FRONT_ENDS]
)


@pytest.fixture
def server() -> str:
    return "sqlite"


@pytest.fixture
def cloud(empty_cloud: Cloud) -> Cloud:
    for node_id in (1, 2):
        empty_cloud.add_node(node_id, **VALUES)
        empty_cloud.path(node_id).parent.with_suffix(".yaml").write_text(HIERA_CONFIG)
    empty_cloud.sync()
    return empty_cloud


def assert_same_json(actual: Any, expected: Any) -> None:
    """Compare values, including their types: Python takes 40.0 for 40, and 1 for true."""
    assert json.dumps(actual, sort_keys=True, indent=1) == json.dumps(expected, sort_keys=True, indent=1)


ACCEPTED = {
    "type of an alias": ("web_tls", "false", "web_tls", False),
    "name with a fact": (f'web."{FQDN}".port', 8080.0, 'web."%{::fqdn}".port', 8080),
    "name with a lookup": ("web.in_east.size", 3.0, ("web", "in_%{hiera('region')}", "size"), "3"),
    "whole number": ("pool.size", "40.0", "pool.size", 40),
    "whole number as text": ("pool.text", 3.0, "pool.text", "3"),
    "float": ("pool.ratio", 2.0, "pool.ratio", 2.0),
    "items": ("pool.ports", [443.0, "8080"], "pool.ports", [443, 8080]),
    "mappings in a list": ("pool.members", [{"weight": 2.0, "id": 2.0}], "pool.members", [{"weight": 2, "id": "2"}]),
    "fact": ("motd", "on %{::ipaddress}", "motd", "on %{::ipaddress}"),
    "lookup": ("motd", "in %{hiera('region')}", "motd", "in %{hiera('region')}"),
}


@each_front_end
def test_value_is_written_with_the_type_and_the_name_that_hiera_reads(front_ends: FrontEnds, front_end: str) -> None:
    cloud, expected = front_ends.cloud, front_ends.cloud.read(2)
    for key, value, stored_key, stored_value in ACCEPTED.values():
        assert front_ends.write(front_end, parse_key(key), value) is None, key
        written = get_value(cloud.read_effective(2), parse_key(stored_key))
        assert_same_json(written, stored_value)
        if front_end not in {"rules route", "raw put"}:  # These replace their earlier writes.
            expected = replace_value(expected, parse_key(stored_key), stored_value)
            assert_same_json(cloud.read_effective(2), expected)


REFUSED = {
    # The key, the value and a part of the refusal, followed by the key, the value and the flag that it advises.
    "fraction": ("pool.size", 2.5, "fraction", "pool.size", 2.5, "change_type"),
    "fraction for text": ("pool.text", 2.5, "quoted string", "pool.text", "2.5", None),
    "item": ("pool.ports", [1.5], "an item", "pool.ports", [1.5], "change_type"),
    "dots": ("sysctl.net.ipv4.ip_forward", 1, '"net.ipv4.ip_forward"?', 'sysctl."net.ipv4.ip_forward"', 1, None),
    "dots at the top": ("site.example.com.size", 2, '"site.example.com".size?', '"site.example.com".size', 2, None),
    "alias": ("web_limits", {"hard": 2}, "is an alias", "web_limits", {"soft": 1, "hard": 2}, "replace"),
    "null secret": ("rabbit.password", None, "holds a secret", "rabbit.password", None, "change_type"),
    "null block": ("rabbit", None, "holds a secret", "rabbit", None, "change_type"),
    "empty secret": ("rabbit", {"password": ""}, "empty", "rabbit.password", "Winter27", None),
    "line feed": ("rabbit.password", "Winter27\n", "line feed", "rabbit.password", "Winter27", None),
    "space": ("rabbit", {"password": "Winter27 "}, "ends with an invisible", "rabbit.password", "Winter 27", None),
    "carriage return": ("rabbit.password", "Winter27\r", "U+000D", "rabbit.password", "Winter27", None),
    "zero width": ("rabbit.password", "Win\u200bter27", "zero width space", "rabbit.password", "Winter27", None),
    "hiera in a secret": ("rabbit.password", "Winter27%{x}", "%{", "rabbit.password", "%{::fqdn}", "interpolate"),
    "oslo in a secret": ("rabbit.password", "Winter27$kq", "contains a $", "rabbit.password", "W$kq", "interpolate"),
    "dropped text": ("motd", "at %{asctime}", "%%{::}{", "motd", "at %%{::}{asctime}", None),
    "missing key": ("motd", "%{hiera('regoin')}", "with nothing", "motd", "%{hiera('region')}", None),
    "recursion": ("motd", "%{hiera('motd')}", "recursive", "motd", "%{hiera('region')}", None),
}


@each_front_end
def test_refusal_changes_nothing_and_its_advice_works(front_ends: FrontEnds, front_end: str) -> None:
    cloud = front_ends.cloud
    for name, (key, value, cause, *_) in REFUSED.items():
        refusal = front_ends.write(front_end, parse_key(key), value)
        # As in tuning-box, `keys/set` refuses a path whose parent is missing.
        assert ("not found" if front_end == "raw keys" and "dots" in name else cause) in (refusal or ""), name
        assert "Winter27" not in refusal
    assert not cloud.env.overrides.list()
    for name, (*_, key, value, flag) in REFUSED.items():
        if front_end in RULE_FRONT_ENDS or not flag:
            assert front_ends.write(front_end, parse_key(key), value, **({flag: True} if flag else {})) is None, name
            assert_same_json(get_value(cloud.read_effective(2), parse_key(key)), value)
            cloud.env.overrides.clear()


@pytest.mark.parametrize(
    ("key", "value", "cause"),
    [
        ("users", [{"name": "a", "password": ""}], "holds a secret"),
        ("users", [{"name": "a", "password": "x"}, {"name": "b", "password": None}], "holds a secret"),
        ("rabbit.password", 1.10, "quoted string"),
        ("rabbit.password", False, "quoted string"),
        ("version", 1.20, "quoted string"),
        ("rabbit", Secret("{user: a}"), r"use an overrides file\)"),
    ],
)
def test_json_that_has_lost_its_meaning_is_refused(cloud: Cloud, key: str, value: Any, cause: str) -> None:
    with pytest.raises(SettingsError, match=cause):
        cloud.env.overrides.set(key, value, node=2)


@pytest.mark.parametrize("text", ["a$$b%{x}c", "%{::fqdn}a$kq"])
def test_flag_for_one_reference_does_not_let_another_part_of_a_secret_vanish(cloud: Cloud, text: str) -> None:
    with pytest.raises(SettingsError, match=r"with nothing|write \$\$"):
        cloud.env.overrides.set(OPTION, text, node=2, interpolate=True)


def test_one_nodes_string_or_earlier_rule_does_not_loosen_the_type_of_the_others(cloud: Cloud) -> None:
    cloud.rewrite(1, verbose="true", size="20")
    cloud.rewrite(2, verbose=True, size=20, own=20)
    cloud.sync()
    overrides = cloud.env.overrides
    overrides.set("own", 1.5, node=1, new_key=True)
    for key, value in (("verbose", "no"), ("size", "many"), ("own", 2.5)):
        with pytest.raises(SettingsError, match="change_type"):
            overrides.set(key, value, all_nodes=True)
    overrides.set_many({"verbose": "false", "size": "30", "own": 40.0}, all_nodes=True)
    assert_same_json([cloud.read_effective(2)[key] for key in ("verbose", "size", "own")], [False, 30, 40])


@pytest.mark.slow
def test_export_of_deliberate_references_can_be_applied_to_a_cleared_environment(cloud: Cloud) -> None:
    overrides = cloud.env.overrides
    overrides.set_many({"rabbit.password": "a$$b", OPTION: "a$$b", "motd": "%{x}"}, node=2, interpolate=True)
    before, text = cloud.read_effective(2), overrides.export(show_secrets=True).text
    overrides.clear()
    assert (cloud.cli("override", "apply", "-", stdin=text).code, cloud.read_effective(2)) == (0, before)


def test_secret_option_can_be_removed_on_the_command_line(cloud: Cloud) -> None:
    assert cloud.cli("override", "set", f"{OPTION}.ensure=absent", "--node", 2).code == 0
    assert read_option(cloud, OPTION) == {"ensure": "absent"}


def test_new_key_does_not_add_nested_keys_beside_names_with_dots(cloud: Cloud) -> None:
    overrides = cloud.env.overrides
    for key in ("net.ipv4.ip_forward", "net.core.somaxconn"):
        with pytest.raises(SettingsError, match=f'did you mean sysctl."{key}"'):
            overrides.set(f"sysctl.{key}", 1, node=2, new_key=True)
        overrides.set(f'sysctl."{key}"', 1, node=2, new_key=True)
    assert cloud.read_effective(2)["sysctl"] == {"net.ipv4.ip_forward": 1, "net.core.somaxconn": 1}


@pytest.mark.slow
@pytest.mark.parametrize(
    "command",
    [
        "lookup {} --node 2",
        "find {}",
        "override unset {} --node 2",
        "override set --remove {} --node 2",
        "config get -r astute --level nodes=2 --key {}",
        "config override --node 2 --set {}=1",
        "config override --node 2 -r astute --set {}=1 --new-key",
        "config rm-override --node 2 --key {}",
    ],
)
def test_name_with_dots_is_found_or_suggested_wherever_a_key_is_typed(cloud: Cloud, command: str) -> None:
    key = 'sysctl."net.ipv4.ip_forward"'
    cloud.env.overrides.set(key, 2, node=2)
    cloud.env.config.override({key: 3}, node=2)
    result = cloud.cli(*command.format(key.replace('"', "")).split())
    assert key in result.out + result.err


@pytest.mark.slow
def test_interpolated_name_means_the_same_key_in_every_command(cloud: Cloud) -> None:
    overrides, key = cloud.env.overrides, f'web."{FQDN}".port'
    for scope in ({"all_nodes": True}, {"role": "compute"}):
        with pytest.raises(SettingsError, match=r"web.%\{::fqdn\}.port"):
            overrides.set(key, 1, **scope)
    with pytest.raises(SettingsError, match=f"did you mean {key}"):
        overrides.set(key.replace('"', ""), 1, node=2, new_key=True)
    overrides.set('web."%{::fqdn}".port', 1, all_nodes=True)
    for port in (2, 3):
        overrides.set("web", {FQDN: {"port": port}}, node=2)
    assert [cloud.env.lookup("web", node=node).value[f"node-{node}.example.com"] for node in (1, 2)] == [
        {"port": port, "host": "a"} for port in (1, 3)
    ]
    text = json.dumps({"version": 2, "name": "a", "overrides": [{"key": key, "value": 4, "node": 2}]})
    overrides.unset("web", node=2)
    assert [cloud.cli("override", "apply", "-", "--exit-code", stdin=text).code for _ in range(2)] == [10, 0]
    assert "no longer" not in cloud.cli("override", "apply", "-", stdin=text).out
    overrides.unset(key, node=2)
    cloud.env.config.override({key: 5}, node=2)
    assert cloud.read_effective(2)["web"]["%{::fqdn}"] == {"port": 5, "host": "a"}


def read_option(cloud: Cloud, key: str) -> Any:
    return get_value(cloud.read_effective(2, "override/node"), parse_key(key)[:-1])


@each_front_end
def test_secret_option_is_kept_out_of_puppets_log(front_ends: FrontEnds, front_end: str) -> None:
    cloud, key, value = front_ends.cloud, parse_key(OPTION), "Winter27"
    if front_end == "raw keys":
        key, value = key[:1], build_mapping({key[1:]: value})
    assert front_ends.write(front_end, key, value, "override/node") is None
    assert read_option(cloud, OPTION) == {"value": "Winter27", "ensure": "present", "secret": True}
    assert len(cloud.env.overrides.list()) == 1
    cloud.env.overrides.clear()
    assert not cloud.read_effective(2, "override/node")


@pytest.mark.slow
def test_explicit_secret_parameter_wins(cloud: Cloud) -> None:
    cloud.env.overrides.set_many({OPTION: "Winter27", f"{OPTION}.secret": False}, node=2)
    assert read_option(cloud, OPTION)["secret"] is False


@pytest.mark.parametrize("key", ["openvswitch_agent.ini:A/password", "configuration.other_config.A/password.value"])
def test_secret_for_a_type_that_may_log_it_needs_consent_that_puppet_never_sees(cloud: Cloud, key: str) -> None:
    overrides, path = cloud.env.overrides, parse_key(key)
    flag = (*path[:-1], "secret")
    with pytest.raises(SettingsError, match=r"would log.*\.secret=false"):
        overrides.set(key, Secret("Winter27"), node=2, new_node=True)
    for values in ([(path, "Winter27"), (flag, False)], [(path[:-1], {"value": "Winter27", "secret": False})]):
        overrides.set_many(values, node=2, new_node=True)
        assert read_option(cloud, key) == {"value": "Winter27", "ensure": "present"}
        overrides.clear()


def test_secret_parameter_is_refused_for_a_type_without_it(cloud: Cloud) -> None:
    with pytest.raises(SettingsError, match="no parameter secret"):
        cloud.env.overrides.set("l3_agent.ini:DEFAULT/ha_password.secret", True, node=2, new_node=True)


def test_option_may_become_a_fraction_unless_fuel_has_an_integer(cloud: Cloud) -> None:
    ratio, quota = "nova.conf:DEFAULT/ram_allocation_ratio", "nova.conf:DEFAULT/quota_instances"
    cloud.rewrite(2, configuration={"nova_config": {"DEFAULT/quota_instances": {"value": 20}}})
    cloud.sync()
    for value in (2, 2.5):
        cloud.env.overrides.set_many({ratio: value, quota: 40.0}, node=2)
    assert_same_json([read_option(cloud, key)["value"] for key in (ratio, quota)], [2.5, 40])
    with pytest.raises(SettingsError, match="fraction"):
        cloud.env.overrides.set(quota, 2.5, node=2)


class Symbol(str):
    """A Ruby Symbol with a tag. Ruby also reads the string ``:fast`` as a Symbol, because PyYAML does not quote it."""

    __slots__ = ()


class RubyDumper(yaml.SafeDumper):
    """Writes Symbols as Puppet 3 does."""


RubyDumper.add_representer(Symbol, lambda dumper, name: dumper.represent_scalar("!ruby/sym", str(name)))

# A leaf in a file, and the values that a tool may send for it, each with what it means.
LEAVES = [
    (20, [(40, 40), (40.0, 40), ("40", 40), (2.5, None), ("many", None)]),
    ("2", [(3, "3"), (3.0, "3"), ("0027", "0027"), ("1,000", "1,000"), ([3], None)]),
    (True, [("false", False), (False, False), (0, None)]),
    ("text", [("22:22", "22:22"), ("%{x}", None), ("", ""), ("a: #b", "a: #b"), (1.5, "1.5"), ("~", "~")]),
    (":fast", [("slow", "slow"), (":slow", ":slow")]),
    (Symbol("fast"), [("slow", "slow"), (":slow", ":slow"), (":undef", ":undef")]),
    (Symbol("undef"), [(":slow", ":slow"), (False, False), (256, 256)]),
    ([Symbol("a"), Symbol("b")], [([":c", "d"], [":c", "d"])]),
    (date(2016, 1, 31), [("2017-02-01", "2017-02-01"), ("never", "never")]),
    (datetime(2016, 1, 31, 10, tzinfo=UTC), [("2017-02-01T10:00:00Z", "2017-02-01T10:00:00Z")]),
    ("%{alias('base.tls')}", [("false", False), (False, False), ("maybe", None)]),
    ("%{alias('base.size')}", [(40.0, 40), ("7", 7)]),
    ("%{hiera('base.size')}", [(40.0, "40")]),
    ("on %{::fqdn}", [(5, "5")]),
]
NAMES = ["a", "b", "c.d", "c.d.e", ":ssl", 7, "%{::fqdn}", "in_%{hiera('region')}", "with space"]
NAMES_IN_HIERA = {"%{::fqdn}": FQDN, "in_%{hiera('region')}": "in_east", 7: "7"}


def generate_block(generator: random.Random, depth: int = 2) -> dict[Any, Any]:
    """Return a mapping whose leaves are tuples from ``LEAVES``."""
    return {
        name: generate_block(generator, depth - 1) if depth and generator.random() < 0.5 else generator.choice(LEAVES)
        for name in generator.sample(NAMES, generator.randint(1, 3))
    }


def build_content(generator: random.Random, block: Any, share: float) -> Any:
    """Return about this share of a block's keys as a file has them. Some mappings come from a YAML merge."""
    if not isinstance(block, dict):
        return block[0]
    names = [name for name in block if generator.random() < share] or list(block)[:1]
    content = {name: build_content(generator, block[name], share) for name in names}
    return {"<<": content} if generator.random() < 0.2 else content


def mark_strings(value: Any) -> Any:
    """Return a value as ``look_up_with_hiera`` reports it."""
    if isinstance(value, list):
        return list(map(mark_strings, value))
    return f"string {value}" if isinstance(value, str) and value.startswith(":") else value


def get_path_in_hiera(path: KeyPath) -> KeyPath:
    return tuple(NAMES_IN_HIERA.get(name, name) for name in path)


@pytest.mark.slow
@pytest.mark.sample("1", "2", "4")
@pytest.mark.parametrize("seed", range(100))
def test_hiera_returns_what_was_meant_and_nothing_else_changes(
    front_ends: FrontEnds, seed: int, tmp_path: Path
) -> None:
    cloud, generator = front_ends.cloud, random.Random(seed)
    blocks = {f"key{number}": generate_block(generator) for number in range(3 * len(FRONT_ENDS))}
    astute = cloud.read(2) | {key: build_content(generator, block, 1) for key, block in blocks.items()}
    astute |= {f"alias_of_{key}": astute[key] for key in blocks}
    hiding = {key: build_content(generator, block, 0.6) for key, block in blocks.items() if generator.random() < 0.5}
    for source, document in (("astute", astute), ("globals", hiding)):
        cloud.path(2, source).write_text(
            yaml.dump(document, Dumper=RubyDumper, sort_keys=False).replace("'<<':", "<<:")
        )
    original_files = [cloud.path(2, source).read_bytes() for source in ("astute", "globals")]
    cloud.sync()
    keys = [key for key in astute if "." not in key]
    expected, sent, states = look_up_with_hiera(cloud, keys, tmp_path), {}, {"synced"}

    for index, (key, block) in enumerate(blocks.items()):
        front_end = FRONT_ENDS[index % len(FRONT_ENDS)]
        path, (_, writes) = generator.choice(list(iter_leaves(block, (key,))))
        path, (value, meant) = get_path_in_hiera(path), generator.choice(writes)
        refusal = front_ends.write(front_end, path, value, "globals" if key in hiding else "astute")
        sent[key] = front_end, path, value, astute[key], hiding.get(key)
        assert (refusal is None) == (meant is not None), (refusal, sent[key])
        if refusal is None:
            first = merged = mark_strings(meant)
            if isinstance(meant, list) and front_end not in RULE_FRONT_ENDS and key in hiding:
                merged = [None, *first]  # A raw write names one file, and a merge adds the items of the other.
                states.add("shadowed")
            results = zip(expected[key], (first, merged), strict=True)
            expected[key] = [replace_value(result, path[1:], new) for result, new in results]
    cloud.sync()
    for key, results in look_up_with_hiera(cloud, keys, tmp_path).items():
        assert json.dumps(results, sort_keys=True) == json.dumps(expected[key], sort_keys=True), sent.get(key)
    assert {state.state for status in cloud.env.overrides.list() for state in status.nodes.values()} == states
    cloud.env.overrides.clear()
    cloud.sync()
    assert [cloud.path(2, source).read_bytes() for source in ("astute", "globals")] == original_files


@pytest.mark.slow
def test_copy_of_a_block_has_symbols_only_where_no_rule_replaces_them(cloud: Cloud, tmp_path: Path) -> None:
    overrides = cloud.env.overrides
    cloud.path(2, "globals").write_text("net:\n  a: :undef\n  b: :undef\n  c: 2016-01-31\n")
    cloud.sync()
    overrides.set("net.a", ":first", node=2)
    overrides.set("net.c", "2017-02-01", node=2, data_source="override/node")
    cloud.sync()
    expected = {"a": "string :first", "b": None, "c": "2017-02-01"}
    assert look_up_with_hiera(cloud, ["net"], tmp_path)["net"] == [expected, expected]
    overrides.unset("net.a", node=2)
    cloud.sync()
    assert look_up_with_hiera(cloud, ["net"], tmp_path)["net"] == [expected | {"a": None}] * 2
