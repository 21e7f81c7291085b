"""JSON output matches its generated schema, and tables fit 80 columns."""

import csv
import json
import shlex
import subprocess
import sys
from collections.abc import Iterator

import pytest
from jsonschema import Draft202012Validator

from configdb_sync.basics.common.exit_codes import ExitCode
from configdb_sync.basics.common.jsonvalues import OUTPUT_VERSION
from configdb_sync.basics.common.yaml_input import load_yaml
from tests.cli.support import LEAF_COMMANDS, get_formats
from tests.support import outputs
from tests.support.command_line import CommandLine, Result, create_command_line
from tests.support.manifests import write_modules
from tests.support.trees import create_node_trees

LONG_TEXT = "long-" * 40
DOCUMENT = "-r globals --level nodes=1"

VALUE_COMMANDS = [f"config get {DOCUMENT}", "lookup use_syslog --node 1"]
"""These print a value of any type instead of a versioned object."""
OBJECT_COMMANDS = [
    "plan",
    "sync",
    "deploy --dry-run --manifests {directory}/modules",
    "node forget",
    "node show 1",
    "lookup use_syslog --node 1 --explain",
    "override apply {directory}/overrides.yaml --dry-run",
    "doctor",
    "admin hiera-backend remove --env 5 --from {directory}/trees --dry-run",
    "tenant show admin",
    "tenant show admin --env 5",
    "tenant show admin --env 5 -r globals",
]
LIST_COMMANDS = [
    "status",
    "watch --last",
    "find *",
    "find * --stored",
    "diff",
    f"diff {DOCUMENT}",
    "history list",
    f"history list {DOCUMENT}",
    "history show 1",
    "history show {run_id}",
    "node list",
    "override list",
    "tenant list",
    "tenant audit",
]
TESTED_ELSEWHERE = {"tenant usage"}


FORMATS = {" ".join(path): formats for path, command in LEAF_COMMANDS.items() if (formats := get_formats(command))}


@pytest.fixture(scope="module")
def synced_cli(tmp_path_factory: pytest.TempPathFactory) -> Iterator[CommandLine]:
    """An environment with a run, overrides, findings and tenants, all with long texts."""
    directory = tmp_path_factory.mktemp("outputs")
    create_node_trees(directory / "trees", "1", "2")
    write_modules(directory / "modules", {"nova": "hiera_hash('nova')"})
    (directory / "overrides.yaml").write_text(
        "{version: 1, name: site, environment: 5, overrides: [{all: true, key: nova.debug, value: true}]}"
    )
    with pytest.MonkeyPatch.context() as patch:
        cli = create_command_line(directory / "state", patch)
        for command in (
            f"sync --env 5 --from {directory}/trees",
            f"config override {DOCUMENT} --new-key --set motd={LONG_TEXT} --reason {LONG_TEXT}",
            f"override set nova.scheduler={LONG_TEXT} --new-key --role compute --for 8h --reason {LONG_TEXT}",
            "watch",
            f"tenant create 0123456789abcdef0123456789abcdef --metadata note={LONG_TEXT}",
        ):
            result = cli(*command.split())
            assert result.code in {ExitCode.OK, ExitCode.DRIFT}, result.err
        yield cli


def run_ok(synced_cli: CommandLine, command: str, *options: str) -> Result:
    """Fill in a command's ``{directory}`` and ``{run_id}``, run it, and assert that it did not fail."""
    run_id = (
        synced_cli("status", "-f", "json").json["environments"][0]["last_run"]["id"] if "{run_id}" in command else ""
    )
    result = synced_cli(*shlex.split(command.format(directory=synced_cli.state.parent, run_id=run_id)), *options)
    assert result.code in {ExitCode.OK, ExitCode.DRIFT}, result.err
    return result


@pytest.mark.slow
def test_schema_is_printed_on_request() -> None:
    schema = json.loads(subprocess.check_output([sys.executable, "-m", "configdb_sync.cli.schema"]))
    Draft202012Validator.check_schema(schema)
    assert FORMATS.keys() <= schema["$defs"].keys()


def test_every_command_with_a_format_is_tested() -> None:
    def get_tested_names(commands: list[str]) -> set[str]:
        return {outputs.get_command_name(command.split()) for command in commands} | TESTED_ELSEWHERE

    assert FORMATS.keys() == get_tested_names(VALUE_COMMANDS + OBJECT_COMMANDS + LIST_COMMANDS)
    assert {name for name, formats in FORMATS.items() if "csv" in formats} == get_tested_names(LIST_COMMANDS)


def test_every_format_option_defaults_to_text_and_offers_json() -> None:
    assert [name for name, formats in FORMATS.items() if formats[0] != "text" or "json" not in formats] == []


@pytest.mark.parametrize("command", LIST_COMMANDS)
def test_table_fits_80_columns_with_one_line_per_row(synced_cli: CommandLine, command: str) -> None:
    lines = run_ok(synced_cli, command, "-f", "table").out.splitlines()
    assert len(lines) == len(list(csv.reader(run_ok(synced_cli, command, "-f", "csv").out.splitlines()))) > 1
    assert [line for line in lines if len(line) > 80] == []


@pytest.mark.slow
def test_shortened_values_are_complete_in_other_formats(synced_cli: CommandLine) -> None:
    assert LONG_TEXT not in run_ok(synced_cli, "override list").out
    for options in (("-f", "json"), ("-f", "csv"), ("-c", "reason")):
        assert LONG_TEXT in run_ok(synced_cli, "override list", *options).out


def test_history_show_accepts_every_id_in_the_history_table(synced_cli: CommandLine) -> None:
    for row in run_ok(synced_cli, "history list").out.splitlines()[1:]:
        run_ok(synced_cli, "history show", row.split()[0])


@pytest.mark.parametrize("command", LIST_COMMANDS + OBJECT_COMMANDS)
def test_json_matches_a_strict_schema(synced_cli: CommandLine, command: str) -> None:
    # ``CommandLine`` already validates all JSON output. This shows that the schema also rejects wrong output.
    output = run_ok(synced_cli, command, "-f", "json").json
    assert output["version"] == OUTPUT_VERSION
    if not command.startswith("lookup"):  # Without --explain, it prints any value.
        validator = outputs.get_validator(outputs.get_command_name(command.split()))
        assert not validator.is_valid(output | {"unexpected": 1})
        assert not validator.is_valid({})


@pytest.mark.parametrize("command", [*VALUE_COMMANDS, "history list", "override list"])
def test_yaml_equals_json(synced_cli: CommandLine, command: str) -> None:
    assert load_yaml(run_ok(synced_cli, command, "-f", "yaml").out) == run_ok(synced_cli, command, "-f", "json").json
