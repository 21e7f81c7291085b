"""U16: ``config get``, ``set``, ``del``, ``override`` and ``rm-override`` on an embedded ConfigDB."""

from __future__ import annotations

import json
from pathlib import Path

import pytest
import yaml

from configdb_sync.errors import NotFoundError, SettingsError
from tests.cli.support import ENV, Run


def test_get_prints_effective_data(run: Run) -> None:
    assert json.loads(run("config get").stdout) == {
        "debug": False,
        "region": "é",
        "block": {"x": 1, "y": [1, 2]},
        "admin": {"password": "p"},
    }
    assert json.loads(run("config get", node=None).stdout) == {"debug": True, "region": "é"}
    assert run("config get", "--key", "region").stdout == "é\n"
    assert run("config get", "--key", "block.y.1").stdout == "2\n"
    assert yaml.safe_load(run("config get", "-k", "block", "--format", "yaml").stdout) == {"x": 1, "y": [1, 2]}
    assert run("config get", "--key", "region", "-f", "json").stdout == '"é"\n'


def test_get_shows_levels_and_raw_documents(run: Run) -> None:
    assert run("config get", "--show-lookup", "--key", "region").stdout == '/\tregion\t"é"\n'
    assert json.loads(run("config get", "-s", "-f", "json").stdout)["debug"] == [False, "/nodes/46/"]
    assert json.loads(run("config get", "--values", node=None).stdout) == {"debug": True, "region": "é"}
    assert json.loads(run("config get", "--overrides").stdout) == {}
    with pytest.raises(SettingsError, match="--show-lookup"):
        run("config get", "-s", "--values")


def test_errors_list_the_available_names(run: Run) -> None:
    with pytest.raises(SettingsError, match=r"no key nothing \(available keys: admin, block, debug, region\)"):
        run("config get", "--key", "nothing")
    with pytest.raises(NotFoundError, match=r"no data source nope \(data sources: globals, override/plugins\)"):
        run("config get", source="nope")
    with pytest.raises(NotFoundError, match=r"environment 8 does not exist in ConfigDB \S*[^: ] \(check --env"):
        run("config get", "--env", "8")
    with pytest.raises(SettingsError, match="levels, outermost first: nodes"):
        run("config get", "--level", "role=x", node=None)
    with pytest.raises(SettingsError, match="there is no node"):
        run("config get", node="node-46.domain.tld")


@pytest.mark.parametrize("text", ['"\\ud800"', '"\\u0000"', '{"a\\udcff": 1}', '[["\\u0000"]]'])
def test_unstorable_values_are_rejected(run: Run, text: str) -> None:
    for command in ("config set", "config override"):
        with pytest.raises(SettingsError, match="cannot be stored"):
            run(command, "--key", "new", "--type", "json", "--value", text)
        with pytest.raises(SettingsError, match="not UTF-8"):
            run(command, "--key", "a.\ud800", "--type", "int", "--value", "1")
    assert json.loads(run("config get", "--overrides").stdout) == {}


def test_override_and_remove_a_key(run: Run) -> None:
    result = run("config override", "--key", "debug", "--value", "true", "--type", "bool")
    assert result.stdout.startswith("globals at /nodes/46/, environment 7: overridden: debug.\n")
    assert run("config get", "--key", "debug").stdout == "true\n"
    assert json.loads(run("config get", "--values", "--key", "debug").stdout) is False
    repeated_result = run("config override", "--key", "debug", "--value", "true", "--type", "bool")
    assert "nothing to do" in repeated_result.stdout
    assert "no longer overridden: debug" in run("config rm-override", "--key", "debug").stdout
    assert run("config get", "--key", "debug").stdout == "false\n"
    with pytest.raises(
        SettingsError, match=r"debug is not overridden .*nothing is overridden.*`configdb-sync override list --env 7`"
    ):
        run("config rm-override", "--key", "debug")


def test_nested_override_freezes_its_whole_block_with_a_warning(run: Run) -> None:
    result = run("config override", "--key", "block.x", "--value", "9", "--type", "int")
    assert "overridden: block." in result.stdout
    assert "frozen" in result.stderr
    assert json.loads(run("config get", "--overrides").stdout) == {"block": {"x": 9, "y": [1, 2]}}
    run("config override", "--key", 'block."z.z"', "--type", "null")
    assert json.loads(run("config get", "--overrides").stdout) == {"block": {"x": 9, "y": [1, 2], "z.z": None}}
    run("config rm-override", "--key", 'block."z.z"')
    run("config rm-override", "--key", "block.x")
    assert json.loads(run("config get", "--overrides").stdout) == {}


def test_removing_all_overrides_needs_all_keys(run: Run) -> None:
    run("config override", "--type", "yaml", "--value-file", "-", stdin="debug: 1\nnew: {a: b}\n")
    assert json.loads(run("config get", "--overrides").stdout) == {"debug": 1, "new": {"a": "b"}}
    with pytest.raises(SettingsError, match="give either --key or --all-keys"):
        run("config rm-override")
    with pytest.raises(SettingsError, match="give either --key or --all-keys"):
        run("config rm-override", "--key", "new", "--yes")
    assert "no longer overridden: debug, new" in run("config rm-override", "--all-keys").stdout
    with pytest.raises(SettingsError, match="no raw overrides"):
        run("config rm-override", "--yes")


def test_set_at_a_node_suggests_override(run: Run) -> None:
    result = run("config set", "--key", "block.x", "--value", "5", "--type", "int")
    assert "set: block.x" in result.stdout
    assert "configdb-sync override" in result.stderr
    assert json.loads(run("config get", "--values", "--key", "block").stdout) == {"x": 5, "y": [1, 2]}
    root_result = run("config set", "--key", "new.deep", "--value", "v", "--type", "str", node=None)
    assert root_result.stderr == ""
    assert json.loads(run("config get", "--values", node=None).stdout) == {
        "debug": True,
        "region": "é",
        "new": {"deep": "v"},
    }


def test_override_above_the_nodes_warns_about_precedence(run: Run) -> None:
    assert "takes precedence" in run("config override", "-k", "region", "-v", "x", "-t", "str", node=None).stderr
    assert run("config get", "--key", "region").stdout == "x\n"


def test_del_removes_one_key_or_all_values(run: Run) -> None:
    assert "deleted: block.y" in run("config del", "--key", "block.y").stdout
    assert json.loads(run("config get", "--values", "--key", "block").stdout) == {"x": 1}
    with pytest.raises(SettingsError, match=r"no key block\.y"):
        run("config del", "--key", "block.y")
    run("config del", "--all-keys")
    assert json.loads(run("config get", "--values").stdout) == {}


@pytest.mark.parametrize(
    "arguments",
    [
        ["--key", "admin.password", "--value", "CANARY", "--type", "str"],
        ["--value", '{"admin": {"password": "CANARY"}}', "--type", "json"],
        ["--key", "list", "--value", "[{api_key: CANARY}]", "--type", "yaml"],
    ],
)
def test_secrets_are_rejected_on_the_command_line(run: Run, arguments: list[str]) -> None:
    with pytest.raises(SettingsError, match=r"is a secret.*--value-file") as error_info:
        run("config override", *arguments)
    assert "CANARY" not in str(error_info.value)
    assert json.loads(run("config get", "--overrides").stdout) == {}


def test_secret_from_a_file_or_stdin_is_not_printed(run: Run, tmp_path: Path) -> None:
    result = run(
        "config override", "--key", "admin.password", "--type", "str", "--value-file", "-", stdin="CANARY pw\n"
    )
    assert "CANARY" not in result.output
    assert run("config get", "--key", "admin.password").stdout == "CANARY pw\n"
    file = tmp_path / "secret"
    file.write_text("CANARY two")
    assert "CANARY" not in run("config override", "-k", "admin.password", "-t", "str", "--value-file", str(file)).output
    assert run("config get", "--key", "admin.password").stdout == "CANARY two\n"


def test_invalid_value_options_are_rejected(run: Run, tmp_path: Path) -> None:
    with pytest.raises(SettingsError, match="--type null"):
        run("config set", "--key", "a", "--value", "1")
    with pytest.raises(SettingsError, match="the value is missing"):
        run("config set", "--key", "a", "--type", "int")
    with pytest.raises(SettingsError, match="cannot be combined"):
        run("config set", "--key", "a", "--type", "int", "--value", "1", "--value-file", "-")
    with pytest.raises(SettingsError, match=r"cannot read the value file .*No such file.*--value-file"):
        run("config set", "--key", "a", "--type", "int", "--value-file", str(tmp_path / "none"))
    (tmp_path / "latin").write_bytes(b"\xe9")
    with pytest.raises(SettingsError, match="is not UTF-8"):
        run("config set", "--key", "a", "--type", "str", "--value-file", str(tmp_path / "latin"))
    with pytest.raises(SettingsError, match="must be a mapping"):
        run("config set", "--type", "int", "--value", "1")


def test_get_without_a_level_reads_the_root(run: Run) -> None:
    assert run("config get", "-k", "debug", node=None).stdout == "true\n"
    assert run("config get", "-k", "debug", "--level", "/", "-f", "plain", node=None).stdout == "true\n"


def test_get_without_a_data_source_suggests_find(run: Run) -> None:
    with pytest.raises(SettingsError, match="find KEY --stored"):
        run.bare("config get", "--env", str(ENV), "-k", "debug")


def test_raw_overrides_are_found_and_listed_without_any_sync(run: Run) -> None:
    run("config override", "-k", "admin.password", "-t", "str", "--value-file", "-", stdin="CANARY")
    run("config override", "-k", "region", "-t", "str", "-v", "x", node=None)
    listing = run.bare("override list", "--env", str(ENV)).stdout
    assert listing.index("region") < listing.index("admin")
    matches = run.bare("find admin.password --stored", "--env", str(ENV)).stdout
    assert matches.count("/nodes/46/") == 2
    assert "CANARY" not in listing + matches
