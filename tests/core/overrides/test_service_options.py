"""An option of a service takes one rule under ``configuration``, and leaves the other options alone."""

import shutil
from pathlib import Path
from typing import Any

import pytest

from configdb_sync.api import REMOVE
from configdb_sync.core.overrides.validate.values import InvalidRuleError, UnknownKeyError
from tests.hiera_backend.backend import require_programs, run_hiera3
from tests.support.cloud import Cloud

pytestmark = pytest.mark.parametrize("server", ["sqlite"])

EXAMPLE_NODE = Path(__file__).resolve().parents[3] / "examples/small-cloud/node-2"


@pytest.mark.slow
def test_option_is_accepted_on_nodes_with_and_without_the_key(cloud: Cloud) -> None:
    cloud.rewrite(1, configuration={"nova_config": {"DEFAULT/a": {"value": 1}}})
    cloud.sync()
    options = ("configuration.nova_config.DEFAULT/debug.value=true", 'configuration.sysctl."vm.swappiness".value=10')
    assert cloud.cli("override", "set", *options, "--all", "--sync").code == 0
    expected = {
        "nova_config": {"DEFAULT/debug": {"value": True, "ensure": "present"}},
        "sysctl": {"vm.swappiness": {"value": 10}},
    }
    assert [cloud.read(node_id, "override/node") for node_id in (1, 2)] == [{"configuration": expected}] * 2
    assert cloud.path(1).read_bytes() == cloud.read_original(1)


@pytest.mark.slow
def test_mistakes_are_rejected_and_only_doubtful_ones_can_be_forced(cloud: Cloud) -> None:
    overrides = cloud.env.overrides
    broken: dict[str, Any] = {"nova_config.DEFAULT/debug": True, "nova_config": {"DEFAULT/debug": True}, "a": None}
    for key, value in broken.items():
        with pytest.raises(InvalidRuleError, match="must be a mapping"):
            overrides.set(f"configuration.{key}", value, all_nodes=True, new_key=True, change_type=True)
    doubtful = {
        "nova_config.DEFAULT/debug.valeu": "nova.conf:DEFAULT/debug",
        "nova_config.DEFAULT/a.b.value": "quote",
        "nova_config.debug.value": "nova.conf:DEFAULT/debug",
        "nova_config.[DEFAULT]/debug.value": "nova.conf:DEFAULT/debug",
        "nova_config.default/debug.value": "nova.conf:DEFAULT/debug",
        "nova_config.DEFAULT/debug.ensure": "present or absent",
        "nova_confg.DEFAULT/debug.value": "nova_config",
        "nova.DEFAULT/debug.value": "nova_config",
    }
    for key, advice in doubtful.items():
        with pytest.raises(UnknownKeyError) as caught:
            overrides.set(f"configuration.{key}", True, all_nodes=True)
        assert advice in caught.value.hint
        assert overrides.set(f"configuration.{key}", True, all_nodes=True, new_key=True, dry_run=True).change
    with pytest.raises(InvalidRuleError, match="ensure=absent"):
        overrides.set("configuration.nova_config.DEFAULT/debug.value", REMOVE, all_nodes=True)


@pytest.mark.slow
def test_hiera_merges_options_with_a_file_that_fuel_rewrote_after_the_last_sync(empty_cloud: Cloud) -> None:
    """``fuel openstack-config --execute`` rewrites its file and runs the readers, with no sync in between."""
    require_programs("ruby", "hiera")
    cloud = empty_cloud
    cloud.environment_id = 1
    del cloud.settings["data_sources"]
    directory = shutil.copytree(EXAMPLE_NODE, cloud.root / "node-2", symlinks=True) / "etc"
    cloud.sync()
    ours: dict[str, Any] = {"DEFAULT/debug": {"value": True}, "DEFAULT/cpu_allocation_ratio": {"value": 8}}
    cloud.env.overrides.set_many(
        {f"configuration.nova_config.{title}.value": parameters["value"] for title, parameters in ours.items()}, node=2
    )
    cloud.sync()

    fuels = {"DEFAULT/cpu_allocation_ratio": {"value": 2}, "DEFAULT/reserved_host_memory_mb": {"value": 2048}}
    cloud.write(2, "override/configuration/cluster", {"configuration": {"nova_config": fuels}})
    config = cloud.root.with_name("hiera.yaml")
    config.write_text((directory / "hiera.yaml").read_text().replace("/etc/hiera", str(directory / "hiera")))
    scope = dict.fromkeys(("fqdn", "::fqdn"), "node-2.cloud.example.com")
    (results,) = run_hiera3([{"config": str(config), "scope": scope, "keys": ["configuration"]}])
    ours = {title: {**parameters, "ensure": "present"} for title, parameters in ours.items()}
    assert [value for _, kind, value in results if kind == "hash"] == [{"nova_config": fuels | ours}]


@pytest.mark.slow
@pytest.mark.parametrize("flag_source", ["rule", "mapping", "fuel"])
def test_option_that_is_flagged_as_secret_is_masked(cloud: Cloud, flag_source: str) -> None:
    option, secret = "configuration.nova_config.DEFAULT/a", "hunter"
    assignments = {
        "rule": [f"{option}.value={secret}", f"{option}.secret=true"],
        "mapping": [f'{option}={{"value": "{secret}", "secret": true}}'],
        "fuel": [f"{option}.value={secret}"],
    }
    if flag_source == "fuel":
        cloud.rewrite(2, configuration={"nova_config": {"DEFAULT/a": {"value": f"old-{secret}", "secret": True}}})
        cloud.sync()
    commands = [
        ("override", "set", *assignments[flag_source], "--node", 2),
        *map(
            str.split,
            ("plan", "sync", "override list", "override export", "find *value", "find a", "diff", "history list"),
        ),
        ("lookup", f"{option}.value", "--node", 2, "--explain"),
        ("override", "unset", assignments[flag_source][0].partition("=")[0], "--node", 2, "--sync"),
        ("history", "undo", "last"),
    ]
    for command in commands:
        result = cloud.cli(*command)
        assert (result.code, secret in result.out + result.err) == (0, False), command


def test_option_hides_no_other_from_lookups_or_lists(cloud: Cloud) -> None:
    cloud.rewrite(2, configuration={"nova_config": {"DEFAULT/a": {"value": 1}}})
    cloud.sync()
    cloud.env.overrides.set("configuration.nova_config.DEFAULT/b.value", 2, node=2, data_source="astute")
    cloud.env.overrides.set("configuration.nova_config.DEFAULT/c.value", 3, node=2)
    keys = [f"configuration.nova_config.DEFAULT/{name}.value" for name in "abc"]
    assert [cloud.env.lookup(key, node=2).value for key in keys] == [1, 2, 3]
    assert [status.progress for status in cloud.env.overrides.list()] == ["pending on 1 of 1"] * 2
    assert "hides it; try --merge deep" in cloud.cli("lookup", keys[0], "--node", 2, "--merge", "first").err


@pytest.mark.slow
def test_export_omits_a_value_that_another_rule_labels_as_secret(cloud: Cloud) -> None:
    cloud.rewrite(2, option={"name": "a", "value": "old"})
    cloud.sync()
    cloud.env.overrides.set_many({"option.name": "db_password", "option.value": "hunter"}, node=2)
    result = cloud.cli("override", "export")
    assert ("option.value" in result.out, "hunter" in result.out) == (True, False)


OPTION = "nova.conf:DEFAULT/cpu_allocation_ratio"


@pytest.mark.slow
def test_every_command_takes_and_prints_the_short_form(cloud: Cloud, tmp_path: Path) -> None:
    cloud.env.overrides.set("other", 1, all_nodes=True, new_key=True)
    assert OPTION in cloud.cli("find", "cpu_allocation_ratio").err
    assert "not read over MCollective" in cloud.cli("lookup", OPTION, "--node", 2).err
    assert f"+ {OPTION}: (unknown) -> 4" in cloud.cli("override", "set", f"{OPTION}=4", "--node", 2).out
    file = tmp_path / "overrides.yaml"
    file.write_text(cloud.env.overrides.export().text)
    assert f"key: {OPTION}" in file.read_text()
    for command in (
        *("history show 2", "plan", "watch", "deploy --dry-run", "override list", "diff --details"),
        *("find cpu_allocation_ratio", f"lookup {OPTION} --node 2 --explain", f"override apply {file}"),
    ):
        text = cloud.cli(*command.split()).out
        assert (OPTION in text, "nova_config" in text) == (True, False), command
        assert OPTION in cloud.cli(*command.split(), "--format", "json").out, command
    for pattern in ("cpu_allocation_ratio", "*_ratio", "DEFAULT/cpu*", "nova.conf:*", OPTION):
        assert [match.value for match in cloud.env.find(pattern).matches] == [4], pattern
    cloud.sync()
    options = cloud.read(2, "override/node")["configuration"]
    assert options == {"nova_config": {"DEFAULT/cpu_allocation_ratio": {"value": 4, "ensure": "present"}}}
    assert OPTION in cloud.cli("lookup", "cpu_allocation_ratio", "--node", 2).err
    assert OPTION in cloud.cli("find", "nova.conf").out
    assert OPTION in cloud.cli("find", "nova.conf:*").out
    assert OPTION in cloud.cli("override", "unset", "nova.DEFAULT.cpu_allocation_ratio", "--node", 2).err
    assert f"- {OPTION}: 4" in cloud.cli("override", "unset", OPTION, "--node", 2).out


@pytest.mark.slow
def test_guessed_key_gets_the_option_as_its_only_suggestion(cloud: Cloud) -> None:
    for prefix in ("nova.DEFAULT.", "nova.conf.DEFAULT.", "nova:DEFAULT/", "nova_config.DEFAULT/"):
        error = cloud.cli("override", "set", f"{prefix}cpu_allocation_ratio=4", "--all").err
        assert (OPTION in error, "--new-key" in error) == (True, False), prefix
    assert "FILE:SECTION/OPTION" in cloud.cli("override", "set", "cpu_allocation_ratio=4", "--all").err
    cloud.rewrite(2, nova={"limits": {"a": 1}})
    cloud.sync()
    assert "--new-key" in cloud.cli("override", "set", "nova.limits.other=4", "--node", 2).err


@pytest.mark.slow
def test_secret_option_in_the_short_form_is_masked(cloud: Cloud) -> None:
    key, secret = "nova.conf:database/connection", "hunter"
    assert "--from-file" in cloud.cli("override", "set", f"{key}={secret}", "--all").err
    cloud.env.overrides.set(key, secret, all_nodes=True)
    for command in ("find connection", "override list -f json", "sync", f"override unset {key} --all"):
        text = cloud.cli(*command.split()).out
        assert (key in text, secret in text) == (True, False), command
    assert secret not in cloud.cli("override", "unset", f"{key}={secret}", "--all").err


@pytest.mark.slow
def test_option_gets_the_text_that_was_typed(cloud: Cloud) -> None:
    for text in ('{"a": 1}', '[{"a": 1}]'):
        assert "single quotes" in cloud.cli("override", "set", f"{OPTION}={text}", "--node", 2, "--new-key").err
    for text, advice in {"null": "ensure=absent", "[a, b]": "a,b", "[]": "a,b", "a\nb": "one line"}.items():
        assert advice in cloud.cli("override", "set", f"{OPTION}={text}", "--node", 2).err
    assert "=absent" in cloud.cli("override", "set", "configuration.nova_config.a/b={value: null}", "--all").err
    assert cloud.cli("override", "set", f"{OPTION}=[a, b]", "--node", 1, "--change-type").code == 0
    for text, value in (("4.9", 4.9), ("4.10", "4.10"), ("""'{"a": 1}'""", '{"a": 1}')):
        assert cloud.cli("override", "set", f"{OPTION}={text}", "--node", 2).code == 0
        assert cloud.env.lookup(OPTION, node=2).value == value


@pytest.mark.slow
def test_unset_takes_the_secret_flag_along(cloud: Cloud) -> None:
    cloud.env.overrides.set_many({OPTION: 4, f"{OPTION}.secret": True}, node=2)
    cloud.env.overrides.unset(OPTION, node=2)
    assert not cloud.env.find("nova.conf:*.secret").matches
    assert "nova" not in cloud.env.overrides.export().text
