"""A rule's value reaches the service's file, whatever else says ``ensure: absent``."""

import json
import subprocess
from typing import Any

import pytest

from configdb_sync.core.inventory.keys import parse_key
from configdb_sync.core.overrides.options.service_options import format_option_texts
from configdb_sync.core.overrides.render import rendering as rendering_module
from configdb_sync.core.overrides.render.desired_options import list_desired_options
from configdb_sync.core.overrides.render.rendering import Rendering
from configdb_sync.core.overrides.report.effects import compute_state
from configdb_sync.core.overrides.tracking.observations import observe_keys
from configdb_sync.core.overrides.tracking.states import State
from configdb_sync.core.overrides.validate.values import Untyped, unwrap_value
from tests.core.overrides.builders import (
    CINDER,
    CONTROLLER,
    LATER,
    NODE,
    NODE_1,
    build_data,
    build_raw_rule,
    build_rule,
    render_rules,
)
from tests.hiera_backend.backend import require_programs
from tests.support.cloud import Cloud

OPTION = "nova.conf:DEFAULT/a"
RESOURCE = "configuration.nova_config.DEFAULT/a"


def build_document(**parameters: Any) -> dict[str, Any]:
    return {"configuration": {"nova_config": {"DEFAULT/a": parameters}}}


def list_texts(rendering: Rendering) -> list[tuple[str, ...]]:
    return [wanted.texts for wanted in list_desired_options(rendering).values()]


every_shape = pytest.mark.parametrize(
    ("key", "value"),
    [
        (OPTION, 4),
        (RESOURCE, {"value": 4}),
        ("configuration.nova_config", {"DEFAULT/a": {"value": 4}}),
        *build_document(value=4).items(),
    ],
)
embedded_server = pytest.mark.parametrize("server", ["sqlite"])


@every_shape
def test_value_comes_with_ensure_present(key: str, value: Any) -> None:
    rule = build_rule(key, value)
    rendering = render_rules(build_data({"astute": build_document(ensure="absent")}), [rule])
    assert rendering.effective["override/node"] == build_document(value=4, ensure="present")
    assert (list(rendering.targets), list_texts(rendering)) == ([leaf.key for leaf in rule.leaves], [("4",)])


def test_other_resources_and_parameters_imply_nothing() -> None:
    rules = [build_rule("configuration.sysctl.a.value", 1), build_rule(f"{OPTION}.secret", True)]
    rendering = render_rules(build_data({"astute": build_document(value=1)}), rules)
    assert (rendering.implied, list_texts(rendering)) == ({}, [])


@pytest.mark.parametrize("removal", [(f"{OPTION}.ensure", "absent"), (RESOURCE, {"ensure": "absent"})])
@pytest.mark.parametrize(
    ("value_fields", "removal_fields", "texts", "is_problem"),
    [
        ({"scope": NODE_1}, {}, ("4",), False),
        ({"expires_at": LATER}, {}, ("4",), False),
        ({"expires_at": LATER}, {"scope": CINDER}, (), False),
        ({}, {}, (), True),
    ],
)
def test_value_beats_a_removal_only_if_it_outranks_it(
    removal: tuple[str, Any], value_fields: Any, removal_fields: Any, texts: tuple[str, ...], is_problem: bool
) -> None:
    rules = [build_rule(OPTION, 4, **value_fields), build_rule(*removal, **removal_fields)]
    rendering = render_rules(build_data({}), rules)
    winner, loser = (compute_state(rendering, *rule.leaves) for rule in (rules if texts else reversed(rules)))
    assert list_texts(rendering) == [texts]
    assert (winner.state, loser.state, loser.is_problem) == (State.PENDING, State.SHADOWED, is_problem)


def test_conflict_leaves_a_whole_option_in_place() -> None:
    rules = [build_rule(RESOURCE, {"value": 4}, CONTROLLER), build_rule(RESOURCE, {"value": 5}, CINDER)]
    data = build_data({}, rendered=render_rules(build_data({}), rules[:1]).overrides)
    assert list_texts(render_rules(data, rules)) == [("4",)]


@pytest.mark.parametrize("parameters", [{"value": 1}, {"ensure": "absent"}])
def test_hidden_override_wants_nothing(parameters: dict[str, Any]) -> None:
    data, rule = build_data({"globals": build_document(**parameters)}), build_rule(OPTION, 4, data_source="astute")
    rendering = render_rules(data, [rule])
    assert (list_texts(rendering), compute_state(rendering, rule).is_problem) == ([], True)
    raw = build_raw_rule("astute", "configuration", build_document(value=5)["configuration"], NODE.levels)
    assert list_texts(render_rules(data, [raw])) == []
    assert list_texts(render_rules(build_data({}), [raw, rule])) == [("5",)]


@pytest.mark.parametrize(
    ("value", "texts"),
    [("%{::fqdn}", []), ("<SERVICE DEFAULT>", [()]), ([" a", "TRUE"], [("a", "True")]), (0, [("0",)]), ("", [("",)])],
)
def test_wanted_lines(value: Any, texts: list[tuple[str, ...]]) -> None:
    assert list_texts(render_rules(build_data({}), [build_rule(OPTION, value)])) == texts


def test_numbers_are_printed_as_by_ruby() -> None:
    require_programs("ruby")
    numbers = [4, 4.0, -0.0, 0.0001, 0.00001, 1.5e-7, 1e14, 1e15, 1.5e15, 1e16, 1.25e22, 10**30]
    command = ["ruby", "-rjson", "-e", "puts JSON.parse(ARGV[0])", json.dumps(numbers)]
    assert list(format_option_texts(numbers)) == subprocess.check_output(command, text=True).split()


@pytest.mark.slow
@embedded_server
@every_shape
def test_ensure_is_no_key_of_its_own_and_ends_with_the_rule(cloud: Cloud, key: str, value: Any) -> None:
    cloud.write(1, "override/node", {"other": 1})
    cloud.write(2, "override/node", {"other": 1})
    cloud.sync()
    outputs = [cloud.cli("override", "set", f"{key}={json.dumps(value)}", "--node", 2)]
    commands = ("plan", "watch", "sync", "override list", "override export", "diff --details", "deploy --dry-run")
    outputs += [cloud.cli(*command.split()) for command in commands]
    assert cloud.read(2, "override/node") == {"other": 1, **build_document(value=4, ensure="present")}
    outputs.append(cloud.cli("override", "unset", key, "--node", 2, "--sync"))
    assert [result.out for result in outputs if ".ensure" in result.out + result.err] == []
    assert cloud.path(2, "override/node").read_bytes() == cloud.read_original(2, "override/node")


@pytest.mark.slow
@embedded_server
def test_ensure_is_not_confused_with_what_others_write(cloud: Cloud) -> None:
    cloud.rewrite(2, **build_document(value=1))
    cloud.sync()
    cloud.env.overrides.set(OPTION, 4, all_nodes=True)
    cloud.sync()
    foreign = build_document(value=2, ensure="present")
    cloud.rewrite(2, **foreign)
    cloud.write(2, "plugins/example", foreign)
    cloud.edit(2, "override/node", "present", "absent")
    cloud.load_and_dump(1, "override/node")
    assert not any(node.problems for node in cloud.sync().nodes)
    assert cloud.read(2, "override/node") == build_document(value=4, ensure="present")
    cloud.env.overrides.unset(OPTION, all_nodes=True)
    assert not any(node.problems for node in cloud.sync(node=2).nodes)
    assert (cloud.read(2, "override/node"), cloud.read(2, "plugins/example")) == ({}, foreign)


@every_shape
def test_upgrade_needs_no_deployment(key: str, value: Any, monkeypatch: pytest.MonkeyPatch) -> None:
    data, rules = build_data({"astute": build_document(value=1)}), [build_rule(key, value)]
    new = render_rules(data, rules)
    monkeypatch.setattr(rendering_module, "_find_implied_keys", lambda *_: {})  # As in version 0.1.0.
    old = render_rules(data, rules)
    assert observe_keys(new, old.effective, new.effective, ()) == observe_keys(old, old.effective, old.effective, ())


SPELLINGS = ["0770", "1e3", "1.0e+3", "1:30", "1.10", "0x1f", "1_000", "+1", "-0", "0.00001", "on", "No", "2016-01-02"]


@pytest.mark.parametrize("text", [*SPELLINGS, ".inf", "4", "1.5", "True"])
def test_command_line_keeps_the_text_of_an_option(text: str) -> None:
    def parse(key: str, argument: str) -> Any:
        return unwrap_value(parse_key(key), Untyped(argument))[0]

    values = parse(OPTION, text), parse(OPTION, f"[{text}]"), parse(RESOURCE, f"{{value: {text}}}")["value"]
    assert set(map(format_option_texts, values)) == {(text,)}


@pytest.mark.slow
@embedded_server
def test_file_keeps_the_text_of_an_option(cloud: Cloud, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("MODE", "0660")
    cloud.env.overrides.set("nova.conf:a/0", 504, node=2)  # What version 0.1.0 made of the first entry.
    lines = ["version: 1", "name: a", "overrides:"]
    for index, text in enumerate([*SPELLINGS, "{env: MODE, type: yaml}"]):
        lines.append(f"- {{key: 'nova.conf:a/{index}', node: 2, value: {text}}}")
    for flags in (["--dry-run", "--syntax-only"], ["--force"], ["--exit-code"]):
        assert cloud.cli("override", "apply", "-", *flags, stdin="\n".join(lines)).code == 0
    export = cloud.env.overrides.export(show_secrets=True)
    assert {rule.value for rule in export.rules} == {*SPELLINGS, "0660"}
    assert cloud.cli("override", "apply", "-", "--exit-code", stdin=export.text).code == 0


@pytest.mark.slow
@embedded_server
def test_entry_that_blocks_new_options_is_named(cloud: Cloud) -> None:
    cloud.rewrite(2, configuration={"mysql": {"mysqld": {"max_connections": 9}}, "service": {"a": {"enable": True}}})
    warning = "while configuration.mysql is set"
    assert warning not in cloud.cli("sync").out
    assert warning not in cloud.cli("override", "set", f"{OPTION}=4", "--node", 1).out
    for command in (f"override set {OPTION}=4 --node 2", "override apply -", "deploy --dry-run"):
        result = cloud.cli(*command.split(), stdin=cloud.env.overrides.export().text)
        text = " ".join((result.out + result.err).split())
        assert (result.code, warning in text, "configuration.service" in text) == (0, True, False), text


@pytest.mark.slow
@embedded_server
def test_notify_is_named_when_an_option_is_set(cloud: Cloud) -> None:
    cloud.rewrite(2, **build_document(value=1, notify="Service[nova-compute]"))
    cloud.sync()
    warnings = cloud.env.overrides.set("nova.conf:DEFAULT/b", 4, all_nodes=True).warnings
    assert [node_ids for warning, node_ids in warnings.items() if "notify" in warning.message] == [["2"]]


@pytest.mark.slow
@embedded_server
def test_preview_after_an_upgrade_omits_older_options(cloud: Cloud, monkeypatch: pytest.MonkeyPatch) -> None:
    with monkeypatch.context() as patch:
        patch.setattr(rendering_module, "_find_implied_keys", lambda *_: {})  # As in version 0.1.0.
        cloud.env.overrides.set(OPTION, 4, node=2)
    changes = cloud.env.overrides.set("nova.conf:DEFAULT/b", 4, node=2).value_changes
    assert [change.key[2:] for change in changes] == [("DEFAULT/b", "value")]
