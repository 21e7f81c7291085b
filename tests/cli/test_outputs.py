"""U16, U20: what commands print for programs has a version and a schema, and is as the schema says."""

from __future__ import annotations

import json
from pathlib import Path
from typing import Any

import click
import pytest
from jsonschema import Draft202012Validator  # type: ignore[import-untyped]

from configdb_sync.common.exit_codes import ExitCode
from configdb_sync.common.jsonvalues import OUTPUT_VERSION
from tests.cli.test_help import LEAVES
from tests.support import outputs
from tests.support.product import SKIP_TYPO_CHECKS, Product, create_product
from tests.support.trees import create_node_trees

VALUES = {"config get", "lookup"}
"""Commands that print a value of any type, which is no form of ours."""


def choices(command: click.Command) -> tuple[str, ...]:
    found = [one.type for one in command.params if "--format" in one.opts]
    return tuple(found[0].choices) if found and isinstance(found[0], click.Choice) else ()


PRINTING = {" ".join(path) for path, command in LEAVES.items() if "json" in choices(command)}


@pytest.fixture(scope="module")
def filled(tmp_path_factory: pytest.TempPathFactory) -> Any:
    """Two nodes with a run, a raw override and a rule behind them, which two tenants own."""
    directory = tmp_path_factory.mktemp("outputs")
    create_node_trees(directory / "trees", "1", "2")
    with pytest.MonkeyPatch.context() as patch:
        product = create_product(directory / "state", patch)
        place = ("--env", 5, "-r", "globals", "--level", "nodes=1", "-k", "use_syslog", "-t", "bool", "-v", "false")
        for command in (
            ("sync", "--env", 5, "--from", directory / "trees"),
            ("config", "override", *SKIP_TYPO_CHECKS, *place, "--reason", "why"),
            ("override", "set", "debug=true", "--env", 5, "--all", "--reason", "why", "--for", "8h"),
            ("tenant", "create", "acme"),
        ):
            assert product(*command).code == ExitCode.OK
        yield product


def commands(directory: Path) -> dict[str, tuple[object, ...]]:
    run = ("--env", 5, "--from", directory / "trees")
    document = ("--env", 5, "-r", "globals", "--level", "nodes=1")
    return {
        "plan": run,
        "sync": run,
        "watch": ("--last",),
        "status": (),
        "history list": (),
        "history show": (1, "--env", 5),
        "node forget": run,
        "node list": ("--env", 5),
        "node show": (1, "--env", 5),
        "lookup": ("use_syslog", "--env", 5, "--node", 1),
        "lookup --explain": ("use_syslog", "--env", 5, "--node", 1),
        "find": ("use_syslog", "--env", 5),
        "compare": ("--env", 5, "--key", "use_syslog"),
        "config get": document,
        "override list": ("--env", 5),
        "override apply": (directory / "overrides.yaml",),
        "diff": document,
        "doctor": (),
        "admin hiera-backend remove": ("--env", 5, "--from", directory / "trees", "--dry-run"),
        "tenant list": (),
        "tenant show": ("admin",),
        "tenant audit": (),
    }


ELSEWHERE = {"tenant usage"}
"""Commands that need more than this: their own tests check what they print."""


def test_every_command_that_prints_json_has_a_schema() -> None:
    Draft202012Validator.check_schema(outputs.get_schema())
    assert PRINTING - outputs.get_schema()["$defs"].keys() == set()
    assert PRINTING | {"lookup --explain"} == commands(Path()).keys() | ELSEWHERE


@pytest.mark.parametrize("name", commands(Path()))
def test_a_real_output_is_as_the_schema_says(filled: Product, name: str) -> None:
    directory = filled.state.parent
    (directory / "overrides.yaml").write_text(
        "{version: 2, name: site, environment: 5, overrides: [{all: true, key: nova.debug, value: true}]}"
    )
    done = filled(*name.split(), *commands(directory)[name], "--format", "json")
    assert done.code == ExitCode.OK, done.err
    assert name in VALUES or done.json["version"] == OUTPUT_VERSION
    # It was checked already; that it is what the schema describes, and not anything, shows with one field less or more.
    for wrong in ({**json.loads(done.out), "more": 1}, {}) if name not in VALUES else ():
        assert not outputs.get_validator(name).is_valid(wrong)


def test_one_run_and_the_parts_of_a_tenant_are_as_the_schema_says(filled: Product) -> None:
    run_id = filled("history", "list", "--format", "json").json["entries"][-1]["run"]
    assert filled("history", "show", run_id, "--format", "json").json["report"]["version"] == OUTPUT_VERSION
    assert filled("history", "list", "-r", "globals", "--level", "nodes=1", "--format", "json").json["versions"]
    for more in (("--env", 5), ("--env", 5, "-r", "globals")):
        assert filled("tenant", "show", "admin", *more, "--format", "json").code == ExitCode.OK


def test_yaml_has_the_same_fields(filled: Product) -> None:
    from configdb_sync.configdb import typed

    for name in ("history list", "override list"):
        asked = (*name.split(), *commands(filled.state.parent)[name])
        assert typed.load_yaml(filled(*asked, "-f", "yaml").out) == filled(*asked, "-f", "json").json
