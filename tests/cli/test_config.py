"""``config get``, ``set``, ``del``, ``override`` and ``rm-override`` on an embedded ConfigDB."""

import json
from pathlib import Path

import pytest
import yaml

from configdb_sync.errors import NotFoundError, SettingsError
from tests.cli.support import ENV, ConfigDBCommands


@pytest.mark.slow
def test_get_prints_effective_data(run_command: ConfigDBCommands) -> None:
    assert json.loads(run_command("config get", "--show-secrets").stdout) == {
        "debug": False,
        "region": "é",
        "block": {"x": 1, "y": [1, 2]},
        "admin": {"password": "p"},
    }
    assert json.loads(run_command("config get", node=None).stdout) == {"debug": True, "region": "é"}
    assert run_command("config get", "--key", "region").stdout == "é\n"
    assert run_command("config get", "--key", "block.y.1").stdout == "2\n"
    assert yaml.safe_load(run_command("config get", "-k", "block", "--format", "yaml").stdout) == {"x": 1, "y": [1, 2]}
    assert run_command("config get", "--key", "region", "-f", "json").stdout == '"é"\n'


def test_get_shows_levels_and_raw_documents(run_command: ConfigDBCommands) -> None:
    assert run_command("config get", "--show-lookup", "--key", "region").stdout == '/\tregion\t"é"\n'
    assert json.loads(run_command("config get", "-s", "-f", "json").stdout)["debug"] == [False, "/nodes/46/"]
    assert json.loads(run_command("config get", "--values", node=None).stdout) == {"debug": True, "region": "é"}
    assert json.loads(run_command("config get", "--overrides").stdout) == {}
    with pytest.raises(SettingsError, match="--show-lookup"):
        run_command("config get", "-s", "--values")


def test_errors_list_the_available_names(run_command: ConfigDBCommands) -> None:
    with pytest.raises(SettingsError, match=r"no key nothing \(available keys: admin, block, debug, region\)"):
        run_command("config get", "--key", "nothing")
    with pytest.raises(NotFoundError, match=r"no data source nope \(data sources: globals, override/plugins\)"):
        run_command("config get", source="nope")
    with pytest.raises(NotFoundError, match=r"environment 8 does not exist in ConfigDB \S*[^: ] \(check --env"):
        run_command.without_document("config get", "--env", "8", "-r", "globals")
    with pytest.raises(SettingsError, match="levels, outermost first: nodes"):
        run_command("config get", "--level", "role=x", node=None)
    with pytest.raises(SettingsError, match="there is no node"):
        run_command("config get", node="node-46.domain.tld")


@pytest.mark.parametrize("text", ['"\\ud800"', '"\\u0000"', '{"a\\udcff": 1}', '[["\\u0000"]]'])
def test_unstorable_values_are_rejected(run_command: ConfigDBCommands, text: str) -> None:
    for command in ("config set", "config override"):
        with pytest.raises(SettingsError, match="cannot be stored"):
            run_command(command, "--key", "new", "--type", "json", "--value", text)
        with pytest.raises(SettingsError, match="not UTF-8"):
            run_command(command, "--key", "a.\ud800", "--type", "int", "--value", "1")
    assert json.loads(run_command("config get", "--overrides").stdout) == {}


@pytest.mark.slow
def test_override_and_remove_a_key(run_command: ConfigDBCommands) -> None:
    result = run_command("config override", "--key", "debug", "--value", "true", "--type", "bool")
    assert result.stdout.startswith("globals at /nodes/46/, environment 7: overridden: debug.\n")
    assert run_command("config get", "--key", "debug").stdout == "true\n"
    assert json.loads(run_command("config get", "--values", "--key", "debug").stdout) is False
    repeated_result = run_command("config override", "--key", "debug", "--value", "true", "--type", "bool")
    assert "nothing to do" in repeated_result.stdout
    assert "no longer overridden: debug" in run_command("config rm-override", "--key", "debug").stdout
    assert run_command("config get", "--key", "debug").stdout == "false\n"
    with pytest.raises(
        SettingsError, match=r"debug has no raw override at /nodes/46/.*`configdb-sync override list --env 7`"
    ):
        run_command("config rm-override", "--key", "debug")


@pytest.mark.slow
def test_nested_override_copies_its_whole_top_level_key_where_nothing_is_synced(run_command: ConfigDBCommands) -> None:
    result = run_command("config override", "--key", "block.x", "--value", "9", "--type", "int")
    assert "overridden: block." in result.stdout
    assert json.loads(run_command("config get", "--overrides").stdout) == {"block": {"x": 9, "y": [1, 2]}}
    run_command("config override", "--key", 'block."z.z"', "--type", "null")
    assert json.loads(run_command("config get", "--overrides").stdout) == {"block": {"x": 9, "y": [1, 2], "z.z": None}}
    run_command("config rm-override", "--key", 'block."z.z"')
    run_command("config rm-override", "--key", "block.x")
    assert json.loads(run_command("config get", "--overrides").stdout) == {}


@pytest.mark.slow
def test_removing_all_overrides_requires_the_all_keys_option(run_command: ConfigDBCommands) -> None:
    run_command("config override", "--type", "yaml", "--value-file", "-", stdin="debug: 1\nnew: {a: b}\n")
    assert json.loads(run_command("config get", "--overrides").stdout) == {"debug": 1, "new": {"a": "b"}}
    with pytest.raises(SettingsError, match="give either --key or --all-keys"):
        run_command("config rm-override")
    with pytest.raises(SettingsError, match="give either --key or --all-keys"):
        run_command("config rm-override", "--key", "new", "--yes")
    assert "no longer overridden: debug, new" in run_command("config rm-override", "--all-keys").stdout
    with pytest.raises(SettingsError, match="no raw override"):
        run_command("config rm-override", "--yes")


@pytest.mark.slow
def test_set_changes_a_nested_key(run_command: ConfigDBCommands) -> None:
    result = run_command("config set", "--key", "block.x", "--value", "5", "--type", "int")
    assert "set: block.x" in result.stdout
    assert json.loads(run_command("config get", "--values", "--key", "block").stdout) == {"x": 5, "y": [1, 2]}
    root_result = run_command("config set", "--key", "new.deep", "--value", "v", "--type", "str", node=None)
    assert "Warning" not in root_result.output
    assert json.loads(run_command("config get", "--values", node=None).stdout) == {
        "debug": True,
        "region": "é",
        "new": {"deep": "v"},
    }


def test_override_at_the_environment_level_reaches_a_node(run_command: ConfigDBCommands) -> None:
    assert run_command("config override", "-k", "region", "-v", "x", "-t", "str", node=None).stderr == ""
    assert run_command("config get", "--key", "region").stdout == "x\n"


@pytest.mark.slow
def test_del_removes_one_key_or_all_values(run_command: ConfigDBCommands) -> None:
    assert "deleted: block.y" in run_command("config del", "--key", "block.y").stdout
    assert json.loads(run_command("config get", "--values", "--key", "block").stdout) == {"x": 1}
    with pytest.raises(SettingsError, match=r"no key block\.y"):
        run_command("config del", "--key", "block.y")
    run_command("config del", "--all-keys")
    assert json.loads(run_command("config get", "--values").stdout) == {}


@pytest.mark.parametrize(
    "arguments",
    [
        ["--key", "admin.password", "--value", "CANARY", "--type", "str"],
        ["--value", '{"admin": {"password": "CANARY"}}', "--type", "json"],
        ["--key", "list", "--value", "[{api_key: CANARY}]", "--type", "yaml"],
    ],
)
def test_secrets_are_rejected_on_the_command_line(run_command: ConfigDBCommands, arguments: list[str]) -> None:
    with pytest.raises(SettingsError, match=r"is a secret.*--value-file") as error_info:
        run_command("config override", *arguments)
    assert "CANARY" not in str(error_info.value)
    assert json.loads(run_command("config get", "--overrides").stdout) == {}


@pytest.mark.slow
def test_secret_from_a_file_or_stdin_is_not_printed(run_command: ConfigDBCommands, tmp_path: Path) -> None:
    result = run_command(
        "config override", "--key", "admin.password", "--type", "str", "--value-file", "-", stdin="CANARY pw\n"
    )
    assert "CANARY" not in result.output
    assert run_command("config get", "--key", "admin.password", "--show-secrets").stdout == "CANARY pw\n"
    file = tmp_path / "secret"
    file.write_text("CANARY two")
    assert (
        "CANARY"
        not in run_command("config override", "-k", "admin.password", "-t", "str", "--value-file", str(file)).output
    )
    assert run_command("config get", "--key", "admin.password", "--show-secrets").stdout == "CANARY two\n"


def test_invalid_value_options_are_rejected(run_command: ConfigDBCommands, tmp_path: Path) -> None:
    with pytest.raises(SettingsError, match="--type null"):
        run_command("config set", "--key", "a", "--value", "1")
    with pytest.raises(SettingsError, match="the value is missing"):
        run_command("config set", "--key", "a", "--type", "int")
    with pytest.raises(SettingsError, match="cannot be combined"):
        run_command("config set", "--key", "a", "--type", "int", "--value", "1", "--value-file", "-")
    with pytest.raises(SettingsError, match=r"the value file was not found.*--value-file"):
        run_command("config set", "--key", "a", "--type", "int", "--value-file", str(tmp_path / "none"))
    (tmp_path / "latin").write_bytes(b"\xe9")
    with pytest.raises(SettingsError, match="is not UTF-8"):
        run_command("config set", "--key", "a", "--type", "str", "--value-file", str(tmp_path / "latin"))
    with pytest.raises(SettingsError, match="must be a mapping"):
        run_command("config set", "--type", "int", "--value", "1")


def test_get_without_a_level_reads_the_root(run_command: ConfigDBCommands) -> None:
    assert run_command("config get", "-k", "debug", node=None).stdout == "true\n"
    assert run_command("config get", "-k", "debug", "--level", "/", "-f", "plain", node=None).stdout == "true\n"


def test_get_without_a_data_source_suggests_find(run_command: ConfigDBCommands) -> None:
    with pytest.raises(SettingsError, match="find KEY --stored"):
        run_command.without_document("config get", "--env", str(ENV), "-k", "debug")


@pytest.mark.slow
def test_raw_overrides_are_found_and_listed_without_any_sync(run_command: ConfigDBCommands) -> None:
    run_command("config override", "-k", "admin.password", "-t", "str", "--value-file", "-", stdin="CANARY")
    run_command("config override", "-k", "region", "-t", "str", "-v", "x", node=None)
    listing = run_command.without_document("override list", "--env", str(ENV)).stdout
    assert listing.index("region") < listing.index("admin")
    matches = run_command.without_document("find admin.password --stored", "--env", str(ENV)).stdout
    assert matches.count("/nodes/46/") == 2
    assert "CANARY" not in listing + matches
