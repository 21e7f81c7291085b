"""Export and apply overrides files, through the API and the command line."""

import json
import stat
import time
from contextlib import closing
from dataclasses import replace
from datetime import UTC, datetime
from pathlib import Path
from typing import Any

import pytest
import yaml

from configdb_sync.api import REMOVE, Secret
from configdb_sync.basics.common.exit_codes import ExitCode
from configdb_sync.core.overrides.model.rule_set import DamagedRulesError, RuleSet
from configdb_sync.core.overrides.model.rules import Rule
from configdb_sync.core.overrides.validate.ownership import TakeoverError
from tests.support.cloud import DEFAULT_SETTINGS, Cloud
from tests.support.command_line import CommandLine

sqlite_only = pytest.mark.parametrize("server", ["sqlite"])
WORKERS = "key: workers, value: 4, all: true"
PORT = "key: nova.port, value: 9, role: compute"
DAY = 86400


def write_overrides_file(cloud: Cloud, *entries: str, name: str = "a") -> Path:
    """Write an overrides file. Each entry is the inside of a YAML flow mapping."""
    path = cloud.root.with_name(f"{name}.overrides.yaml")
    mappings = ", ".join(f"{{{entry}}}" for entry in entries)
    path.write_text(f"version: 1\nname: {name}\nenvironment: 5\noverrides: [{mappings}]\n")
    return path


def read_rules(cloud: Cloud) -> tuple[Rule, ...]:
    return RuleSet.from_document(cloud.read_overrides(None, "bookkeeping")).rules


def sync_and_read_workers(cloud: Cloud) -> list[int]:
    """Sync, and return the value of ``workers`` on each node."""
    cloud.sync()
    return cloud.read_key("workers")


@pytest.mark.sample("sqlite", "tuning-box")
@pytest.mark.slow
def test_an_entry_that_moved_to_another_file_is_not_pruned(cloud: Cloud) -> None:
    cloud.env.overrides.apply(write_overrides_file(cloud, WORKERS))
    assert sync_and_read_workers(cloud) == [4, 4]
    assert (
        "taken over from the file or rule set a"
        in cloud.cli("override", "apply", write_overrides_file(cloud, WORKERS, name="b"), "--force").out
    )
    assert sync_and_read_workers(cloud) == [4, 4]
    assert cloud.env.overrides.apply(write_overrides_file(cloud), prune=True).change is None
    assert sync_and_read_workers(cloud) == [4, 4]


@pytest.mark.sample("sqlite", "tuning-box")
@pytest.mark.slow
def test_an_entry_that_is_deleted_from_an_export_is_pruned(cloud: Cloud, tmp_path: Path) -> None:
    overrides, path = cloud.env.overrides, tmp_path / "export.yaml"
    overrides.set("workers", 4, all_nodes=True)
    cloud.sync()
    path.write_text(overrides.export().text)
    assert "unless you pass --force" in cloud.cli("override", "apply", path).err
    result = overrides.apply(path, force=True)
    assert len(result.taken_over) == 1
    assert result.value_changes == ()
    overrides.set("workers", 7, node=2)
    path.write_text(yaml.safe_dump(yaml.safe_load(path.read_text()) | {"overrides": []}))
    assert "--prune" in cloud.cli("override", "apply", path).err
    assert sync_and_read_workers(cloud) == [4, 7]
    overrides.apply(path, prune=True)
    assert sync_and_read_workers(cloud) == [2, 7]
    assert cloud.path(1).read_bytes() == cloud.read_original(1)


@pytest.mark.sample("sqlite")
@pytest.mark.slow
def test_empty_variable_or_masked_placeholder_is_rejected_as_a_password(
    cloud: Cloud, monkeypatch: pytest.MonkeyPatch
) -> None:
    mask = cloud.env.session.masker.format_placeholder("old")
    monkeypatch.setenv("V", "")
    monkeypatch.setenv("PASTED", mask)
    messages_by_value = {
        "{env: V}": "V is empty",
        "{env: V, type: yaml}": "V is empty",
        "{env: PASTED}": "a mask",
        mask: "a mask",
    }
    for value, message in messages_by_value.items():
        result = cloud.cli(
            "override",
            "apply",
            write_overrides_file(cloud, WORKERS, f"key: nova.db_password, value: {value}, all: true"),
        )
        assert result.code == ExitCode.USAGE, result.err
        assert message in result.err
    cloud.sync()
    assert cloud.path(1).read_bytes() == cloud.read_original(1)


@pytest.mark.slow
def test_a_date_means_the_same_in_every_time_zone(cloud: Cloud) -> None:
    path = write_overrides_file(cloud, f"{WORKERS}, until: 2027-03-01")
    try:
        with pytest.MonkeyPatch.context() as patch:
            for zone, expected in (("EAST-12", ExitCode.DRIFT), ("WEST+8", ExitCode.OK)):
                patch.setenv("TZ", zone)
                time.tzset()
                assert cloud.cli("override", "apply", path, "--exit-code").code == expected
                assert sync_and_read_workers(cloud) == [4, 4]
    finally:
        time.tzset()
    assert read_rules(cloud)[0].expires_at == datetime(2027, 3, 2, tzinfo=UTC)


@pytest.mark.slow
@sqlite_only
@pytest.mark.parametrize("show_secrets", [False, True])
def test_an_export_recreates_every_kind_of_rule(
    cloud: Cloud, tmp_path: Path, monkeypatch: pytest.MonkeyPatch, show_secrets: bool
) -> None:
    overrides = cloud.env.overrides
    overrides.set("nova.db_password", "hunter2-expired", node=1, duration="1m")
    cloud.clock.advance(DAY)
    overrides.set_many(
        {"workers": 4, "nova.db_password": "hunter2\nline 2\n"}, all_nodes=True, reason="why", change_type=True
    )
    overrides.set("workers", "8", all_nodes=True, duration="1h", change_type=True)
    overrides.set("workers", {"api": 1}, node=1, change_type=True)
    overrides.set("workers.api", "2", node=1, change_type=True)
    overrides.set("workers", 3, node=9, new_node=True)
    overrides.set("nova.port", REMOVE, role="compute")
    overrides.set("nova.port", None, node="Server 1", data_source="astute")
    new_values: list[Any] = [
        (["nova", "'\""], {"env": "HOME"}),
        ("pin", Secret(["hunter2"])),
        ("db", {"password": "hunter2"}),
    ]
    overrides.set_many(new_values, all_nodes=True, new_key=True)

    export, path = overrides.export(show_secrets=show_secrets), tmp_path / "export.yaml"
    assert ("hunter2" in export.text) is show_secrets
    assert yaml.safe_load(export.text)["name"] != yaml.safe_load(overrides.export().text)["name"]
    assert {"key": "workers", "value": 4, "all": True, "reason": "why"} in yaml.safe_load(export.text)["overrides"]
    path.write_text(export.text)
    for variable, rule in export.variables.items():
        monkeypatch.setenv(variable, rule.value if isinstance(rule.value, str) else json.dumps(rule.value))
    assert cloud.cli("override", "apply", path, "--prune", "--dry-run", "--exit-code").code == ExitCode.OK
    assert overrides.apply(path, prune=True).value_changes == ()
    assert overrides.apply(path, prune=True).change is None

    with closing(
        Cloud(cloud.root, CommandLine(tmp_path / "fresh"), dict(DEFAULT_SETTINGS), cloud.clock)
    ) as fresh_cloud:
        fresh_cloud.sync()
        fresh_cloud.env.overrides.apply(path)
        assert [replace(rule, manager=None) for rule in read_rules(fresh_cloud)] == [
            replace(rule, sensitive=rule.sensitive or rule in export.variables.values())
            for rule in export.rules
            if not rule.is_expired(cloud.clock.now())
        ]


@pytest.mark.slow
@sqlite_only
def test_export_writes_a_private_file_and_reports_omitted_secrets_and_raw_overrides(
    cloud: Cloud, tmp_path: Path
) -> None:
    cloud.env.overrides.set("nova.db_password", "hunter2", node=1)
    cloud.put_overrides(2, "astute", {"workers": 9})
    path = tmp_path / "export.yaml"
    path.touch(0o644)
    result = cloud.cli("override", "export", "--name", "cloud", "--output", path)
    assert stat.S_IMODE(path.stat().st_mode) == 0o600
    assert "OVERRIDE_NODE_1_NOVA_DB_PASSWORD" in result.err
    assert "workers in astute" in result.err
    assert cloud.cli("override", "export", "--name", "cloud").out == path.read_text()
    assert cloud.cli("override", "export", "--output", tmp_path / "missing/file").code == ExitCode.USAGE
    assert cloud.cli("override", "export", "--name", "").code == ExitCode.USAGE


@sqlite_only
def test_apply_records_one_change_and_a_dry_run_writes_nothing(cloud: Cloud) -> None:
    path = write_overrides_file(cloud, WORKERS, PORT)
    cloud.command_line.pop_writes()
    result = cloud.cli("override", "apply", path, "--dry-run", "--exit-code", "--format", "json")
    assert (result.code, [rule["value"] for rule in result.json["added"]]) == (ExitCode.DRIFT, [4, 9])
    assert cloud.cli("override", "apply", path, "--env", 6).code == ExitCode.USAGE
    assert cloud.command_line.pop_writes() == []
    for _ in range(2):
        assert cloud.cli("override", "apply", "-", "--reason", "commit", stdin=path.read_text()).code == ExitCode.OK
    (change,) = RuleSet.from_document(cloud.read_overrides(None, "bookkeeping")).history
    assert (change.action, change.reason, len(change.added)) == ("apply", "commit", 2)


@pytest.mark.slow
@sqlite_only
def test_every_takeover_needs_force(cloud: Cloud) -> None:
    overrides = cloud.env.overrides
    overrides.set("workers", 5, all_nodes=True)
    for entry in (WORKERS, "key: workers, value: 5, all: true, data_source: astute"):
        with pytest.raises(TakeoverError):
            overrides.apply(write_overrides_file(cloud, entry))
    path = write_overrides_file(cloud, "key: workers, value: '5', all: true")
    assert (overrides.apply(path).change, len(overrides.apply(path, force=True).taken_over)) == (None, 1)
    assert overrides.apply(write_overrides_file(cloud, "key: workers, value: 6, all: true")).change
    result = overrides.apply(write_overrides_file(cloud, WORKERS, name="b"), force=True)
    assert [rule.value for rule in result.taken_over] == [6]
    assert not result.replaced_damaged
    assert sync_and_read_workers(cloud) == [4, 4]


@pytest.mark.slow
@sqlite_only
def test_apply_keeps_a_temporary_rule_of_someone_else(cloud: Cloud) -> None:
    cloud.env.overrides.apply(write_overrides_file(cloud, WORKERS))
    cloud.env.overrides.set("workers", 8, all_nodes=True, duration="1h", force=True)
    cloud.env.overrides.apply(
        write_overrides_file(cloud, WORKERS, f"{WORKERS}, until: 2020-01-01"), prune=True, force=True
    )
    assert sync_and_read_workers(cloud) == [8, 8]
    cloud.clock.advance(DAY)
    assert sync_and_read_workers(cloud) == [4, 4]


@pytest.mark.slow
@sqlite_only
def test_an_expired_entry_is_neither_an_error_nor_drift(cloud: Cloud) -> None:
    path = write_overrides_file(
        cloud, f"{WORKERS}, until: 2026-01-02", "key: a, value: {env: GONE}, node: gone, until: 2020-01-01"
    )
    cloud.env.overrides.apply(path)
    cloud.clock.advance(31 * DAY)
    result = cloud.cli("override", "apply", path, "--prune", "--exit-code", "--format", "json")
    assert (result.code, result.json["expired_keys"]) == (ExitCode.OK, [["workers"], ["a"]])
    assert len(read_rules(cloud)) == 1


@pytest.mark.slow
@sqlite_only
def test_moving_until_into_the_past_expires_the_rule(cloud: Cloud) -> None:
    for until, expected in (("2027-01-01", 4), ("2025-01-01", 2)):
        cloud.env.overrides.apply(write_overrides_file(cloud, f"{WORKERS}, until: {until}"))
        assert sync_and_read_workers(cloud) == [expected, expected]


@pytest.mark.slow
@sqlite_only
@pytest.mark.parametrize("document", [{}, {"version": 1, "rules": "garbage"}])
def test_force_replaces_damaged_rules_with_a_warning(cloud: Cloud, document: dict[str, Any]) -> None:
    cloud.env.overrides.set("nova.port", 9, all_nodes=True)
    cloud.put_overrides(None, "bookkeeping", document)
    path = write_overrides_file(cloud, WORKERS)
    with pytest.raises(DamagedRulesError):
        cloud.env.overrides.export()
    with pytest.raises(DamagedRulesError):
        cloud.env.overrides.apply(path)
    result = cloud.cli("override", "apply", path, "--force")
    assert result.code == ExitCode.OK
    assert "damaged" in result.err
    assert sync_and_read_workers(cloud) == [4, 4]
    assert cloud.read(1)["nova"]["port"] == 1


@pytest.mark.slow
@sqlite_only
def test_file_with_one_invalid_entry_is_rejected_entirely(cloud: Cloud) -> None:
    messages_by_entry = {
        "key: workers, value: 4, node: node-2.example.com": "twice",
        "key: workers, value: 4, node: 9": "--new-node",
        "key: wrokers, value: 4, node: 1": "--new-key",
        "key: workers, value: many, node: 1": "--change-type",
        "key: workers, value: 2027-03-01, node: 1": "entry 2",
        "key: workers, value: {env: NOT_SET}, node: 1": "NOT_SET",
        "key: workers, value: {env: PATH, type: int}, node: 1": "PATH",
        "key: workers, value: {env: 1}, node: 1": "literal",
        "key: workers, value: {file: absent}, node: 1": "absent",
        f"{WORKERS}, data_source: bookkeeping": "bookkeeping",
        f"{WORKERS}, until: soon": "soon",
    }
    for entry, expected_text in messages_by_entry.items():
        path = write_overrides_file(cloud, "key: workers, value: 4, node: 2", entry)
        result = cloud.cli("override", "apply", path)
        assert result.code == ExitCode.USAGE, result.err
        assert expected_text in result.err
        if expected_text.startswith("--"):
            assert cloud.cli("override", "apply", path, expected_text, "--dry-run").code == ExitCode.OK
    assert read_rules(cloud) == ()


@pytest.mark.slow
@sqlite_only
def test_value_from_a_file_is_masked_and_a_password_file_must_be_private(cloud: Cloud) -> None:
    path = write_overrides_file(cloud, "key: motd, value: {file: value}, all: true, new_key: true")
    value_file = path.with_name("value")
    value_file.write_text("hunter2\n")
    value_file.chmod(0o644)
    for options in (["--dry-run"], ["--format", "json"]):
        assert "hunter2" not in repr(cloud.cli("override", "apply", path, *options))
    assert read_rules(cloud)[0].value == "hunter2"
    write_overrides_file(cloud, "key: nova.db_password, value: {file: value}, all: true")
    assert "chmod 0600" in cloud.cli("override", "apply", path).err
    value_file.chmod(0o600)
    assert cloud.cli("override", "apply", path).code == ExitCode.OK


@pytest.mark.slow
@sqlite_only
def test_unquoted_scalar_keeps_its_spelling_when_it_replaces_a_string(cloud: Cloud) -> None:
    for text in ("1.10", "0644", "no"):
        path = write_overrides_file(cloud, f"key: nova.db_password, value: {text}, node: 1")
        cloud.env.overrides.apply(path)
        assert read_rules(cloud)[0].value == text
        assert cloud.env.overrides.apply(path).change is None


@pytest.mark.slow
@sqlite_only
def test_each_rule_is_shown_with_the_one_it_replaces(cloud: Cloud) -> None:
    entries = (WORKERS, f"{WORKERS}, until: 2027-03-01")
    cloud.env.overrides.apply(write_overrides_file(cloud, *entries))
    path = write_overrides_file(cloud, *(f"{entry}, reason: new" for entry in entries), name="b")
    output = cloud.cli("override", "apply", path, "--force").out
    _, *rule_sections = output.split("Set ")
    assert [section.count("replaces") for section in rule_sections] == [1, 1]


@pytest.mark.slow
@sqlite_only
@pytest.mark.parametrize(("header", "code"), [("", ExitCode.OK), ("complete: true\n", ExitCode.DRIFT)])
def test_other_rules_are_named_and_kept_and_differ_from_a_complete_file(cloud: Cloud, header: str, code: int) -> None:
    cloud.env.overrides.set("workers", 3, node=2, duration="1m")
    cloud.clock.advance(DAY)
    cloud.put_overrides(1, "astute", {"extra": 1})
    path = write_overrides_file(cloud, WORKERS, "key: workers, value: 3, node: 1, until: 2020-01-01")
    path.write_text(header + path.read_text())
    cloud.env.overrides.apply(path)
    arguments = ("override", "apply", path, "--prune", "--force", "--exit-code")
    result = cloud.cli(*arguments)
    assert (
        result.code,
        "does not declare" in result.err,
        "left unchanged: the raw override of extra" in result.err,
    ) == (
        ExitCode.OK,
        False,
        bool(header),
    )

    cloud.env.overrides.apply(write_overrides_file(cloud, PORT, name="b"))
    cloud.env.overrides.set("workers", 7, node=1, duration="1h")
    cloud.env.overrides.set("nova.db_password", "hunter2", node=2)
    rules = read_rules(cloud)
    result = cloud.cli(*arguments, "--format", "json")
    assert (result.code, len(result.json["unmanaged"]), read_rules(cloud)) == (code, 3, rules)
    assert "does not declare the rule on nova.port for role compute (set by the file or rule set 'b'" in result.err
    assert "temporary rule on workers for node 1, the rule on nova.db_password for node 2 (set by alice" in result.err
    assert "hunter2" not in result.out + result.err


@sqlite_only
def test_rule_that_a_complete_file_no_longer_declares_is_a_difference_without_prune(cloud: Cloud) -> None:
    cloud.env.overrides.apply(write_overrides_file(cloud, WORKERS))
    path = write_overrides_file(cloud)
    path.write_text(f"complete: true\n{path.read_text()}")
    assert cloud.env.overrides.apply(path, dry_run=True).has_differences


@pytest.mark.parametrize(
    ("entry", "message"),
    [
        ("key: nova.port, value: {file: missing}, node: unknown", None),
        ("key: 'nova..port', value: 1, all: true", "nova..port"),
        ("key: workers, value: 1, all: true, until: soon", "soon"),
        ("key: workers, value: {env: A, type: complex}, all: true", "reference is invalid"),
        ("key: workers, remove: true, all: true", "cannot remove"),
        ("key: [nova, db_password], value: other, all: true", "as entry 1"),
    ],
)
def test_syntax_is_checked_without_configdb_or_secrets(cli: CommandLine, entry: str, message: str | None) -> None:
    text = f"version: 1\nname: a\noverrides: [{{key: nova.db_password, value: {{env: UNSET}}, all: true}}, {{{entry}}}]"
    result = cli("override", "apply", "-", "--dry-run", "--syntax-only", stdin=text)
    assert result.code == (ExitCode.USAGE if message else ExitCode.OK)
    assert message is None or ("entry 2" in result.err and message in result.err)
    assert (cli.requests, list(cli.state.iterdir())) == ([], [])
    assert cli("override", "apply", "-", "--syntax-only", stdin=text).code == ExitCode.USAGE
