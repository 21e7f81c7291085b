"""YAML, value files and request bodies give the value that the user meant, or an error whose advice works."""

import json
from collections.abc import Callable
from pathlib import Path
from typing import Any

import pytest

from configdb_sync.basics.common.exit_codes import ExitCode
from configdb_sync.basics.common.jsonvalues import is_json_equal
from configdb_sync.basics.settings.loader import read_settings
from configdb_sync.core.overrides.parse.file import InvalidFileError, parse_file
from configdb_sync.core.overrides.validate.values import Untyped
from configdb_sync.errors import SettingsError
from tests.support.admin_endpoint import open_admin_endpoint
from tests.support.cloud import Cloud
from tests.support.command_line import Result

HEAD = "version: 2\nname: site\noverrides:\n"
OLD_VALUES = {"text": "x", "flag": True, "flags": [True], "count": 5, "block": {"text": "x", "flag": True}}


@pytest.fixture
def server() -> str:
    return "sqlite"


@pytest.fixture
def cloud(empty_cloud: Cloud) -> Cloud:
    empty_cloud.add_node(8, "compute", **OLD_VALUES)
    empty_cloud.add_node(10, "cinder", **OLD_VALUES)
    empty_cloud.sync()
    return empty_cloud


def apply(cloud: Cloud, entries: str, *flags: str) -> Result:
    return cloud.cli("override", "apply", "-", *flags, stdin=HEAD + entries)


def assert_refused(result: Result, *phrases: str) -> None:
    assert result.code == ExitCode.USAGE, result
    for phrase in phrases:
        assert phrase in " ".join(result.err.split())


def assert_accepted(result: Result) -> None:
    assert result.code == ExitCode.OK, result.err


def set_in_file(cloud: Cloud, key: str, text: str) -> Result:
    return apply(cloud, f"- key: {key}\n  all: true\n  value: {text}\n")


def set_by_reference(cloud: Cloud, key: str, text: str) -> Result:
    path = cloud.root.with_name("value.yaml")
    path.touch(0o600)
    path.write_text(f"{text}\n")
    return set_in_file(cloud, key, f"{{file: {path}, type: yaml}}")


def set_raw_key(cloud: Cloud, key: str, text: str) -> Result:
    return cloud.cli("config", "override", "--key", key, "--type", "yaml", "--value-file", "-", stdin=text)


def set_raw_document(cloud: Cloud, key: str, text: str) -> Result:
    flags = ("--data-source", "astute", "--type", "yaml", "--value-file", "-")
    return cloud.cli("config", "override", *flags, stdin=f"{key}: {text}\n")


def set_on_command_line(cloud: Cloud, key: str, text: str) -> Result:
    return cloud.cli("override", "set", f"{key}={text}", "--all")


type SetValue = Callable[[Cloud, str, str], Result]
YAML_FRONT_ENDS = [set_in_file, set_by_reference, set_raw_key, set_raw_document]


@pytest.mark.parametrize(
    "text",
    ["0027", "040", "09", "22:22", "1:30.5", "1_000", "1_0.5", "0x1F", "0b11", "+5", ".5", "5.", "-010", "1.10", "-7"],
)
def test_number_in_yaml_is_read_as_on_the_command_line(text: str) -> None:
    expected = Untyped(text).parse()
    assert is_json_equal(Untyped(f"[{text}, {{a: [{text}]}}]").parse(), [expected, {"a": [expected]}])
    (entry,) = parse_file(f"{HEAD}- {{key: a, all: true, value: {text} }}").content.overrides
    assert is_json_equal(entry.value, expected)


@pytest.mark.parametrize("set_value", [*YAML_FRONT_ENDS, set_on_command_line])
def test_nested_values_and_keys_reach_the_file_as_meant(cloud: Cloud, set_value: SetValue) -> None:
    assert_accepted(set_value(cloud, "block", "{text: 1.10, flag: no, new: {010: [22:22, 0027, 7]}}"))
    cloud.sync()
    assert is_json_equal(cloud.read(8)["block"], {"text": "1.10", "flag": False, "new": {"010": ["22:22", "0027", 7]}})


@pytest.mark.parametrize("set_value", YAML_FRONT_ENDS)
@pytest.mark.parametrize(("key", "text", "expected"), [("text", "on", "on"), ("flags", "[yes, Off]", [True, False])])
def test_word_takes_the_type_that_it_replaces(
    cloud: Cloud, set_value: SetValue, key: str, text: str, expected: Any
) -> None:
    assert_accepted(set_value(cloud, key, text))
    assert is_json_equal(cloud.read_effective(8)[key], expected)


@pytest.mark.parametrize("set_value", [*YAML_FRONT_ENDS, set_on_command_line])
@pytest.mark.parametrize(
    ("text", "advice", "corrected", "expected"),
    [
        ("{new: no}", "in quotes", "{new: 'no'}", "no"),
        ("{new: [no]}", "true or false", "{new: [false]}", [False]),
        ("{new: 2027-03-01}", "in quotes", "{new: '2027-03-01'}", "2027-03-01"),
        ("{new: {on: 1}}", "in quotes", "{new: {'on': 1}}", {"on": 1}),
        ("{new: }", "null if you mean null", "{new: null}", None),
    ],
)
def test_ambiguous_value_is_refused(
    cloud: Cloud, set_value: SetValue, text: str, advice: str, corrected: str, expected: Any
) -> None:
    assert_refused(set_value(cloud, "block", text), advice)
    assert_accepted(set_value(cloud, "block", corrected))
    assert is_json_equal(cloud.read_effective(8)["block"]["new"], expected)


def test_word_in_a_values_document_must_replace_a_boolean(cloud: Cloud) -> None:
    command = ("config", "set", "--data-source", "astute", "--type", "yaml", "--value")
    assert_accepted(cloud.cli(*command, "{text: a, flag: true}"))
    assert_refused(cloud.cli(*command, "no", "--key", "country", "--new-key"), "in quotes")
    assert_refused(cloud.cli(*command, "{text: no, flag: no}"), "in quotes")
    assert_accepted(cloud.cli(*command, "{text: 'no', flag: no}"))
    assert cloud.env.config.get("astute") == {"text": "no", "flag": False}


def test_leading_zero_does_not_change_a_number_or_select_another_node(cloud: Cloud) -> None:
    assert_refused(set_in_file(cloud, "count", "040"), "without leading zeros")
    assert_refused(apply(cloud, "- {key: count, value: 40, node: 010}"), "no node '010'")
    assert_accepted(apply(cloud, "- {key: count, value: 40, node: 10}"))
    assert [cloud.read_effective(node)["count"] for node in (8, 10)] == [5, 40]


def test_leading_zero_in_the_settings_file_means_the_same_as_in_a_flag(tmp_path: Path) -> None:
    path = tmp_path / "settings.yaml"
    path.touch(0o600)
    path.write_text("env: 010\n")
    assert read_settings({}, {}, path).env == read_settings({"env": "010"}, {}).env == 10


@pytest.mark.parametrize("set_value", YAML_FRONT_ENDS)
def test_value_that_starts_with_a_hash_needs_quotes(cloud: Cloud, set_value: SetValue) -> None:
    result = set_value(cloud, "text", "#Summer31")
    assert_refused(result, "line ", "starts with # in quotes")
    assert "Summer31" not in result.err
    assert_accepted(set_value(cloud, "text", "'#Summer31'"))
    assert cloud.read_effective(8)["text"] == "#Summer31"


@pytest.mark.parametrize(
    "text",
    [
        f"{HEAD}- value:\n  key: a\n  all: true\n",
        f"{HEAD}- reason: #1234\n  key: a\n  value: 1\n  all: true\n",
        "version: 2\nname: site\noverrides: [{key: a, all: true,\n  value: {password: ab,cd}}]\n",
        "configuration:\n  nova_config:\n    DEFAULT/debug:\n      value:\n",
    ],
)
def test_blank_is_refused_with_its_line(text: str) -> None:
    with pytest.raises(InvalidFileError, match=r"line 4, .*blank"):
        parse_file(text)


@pytest.mark.parametrize(
    ("text", "mistake", "advice"),
    [
        (f"{HEAD}- key: a\n  all: true\n  value: 1\n", ("  all", "\tall"), "spaces instead of tabs"),
        (f"{HEAD}- key: a\n  all: true\n  value: 1\n", ("version: ", "version:\xa0"), "no-break space .* line 1,"),
    ],
)
def test_mistake_in_the_layout_is_named(text: str, mistake: tuple[str, str], advice: str) -> None:
    with pytest.raises(SettingsError, match=advice):
        parse_file(text.replace(*mistake))
    assert [entry.value for entry in parse_file(text).content.overrides] == [1]


def test_empty_file_is_named() -> None:
    with pytest.raises(InvalidFileError, match="is empty"):
        parse_file("# nothing yet\n")


def test_file_without_entries_needs_an_empty_list(cloud: Cloud) -> None:
    assert_accepted(set_in_file(cloud, "count", "6"))
    assert_refused(apply(cloud, "# - key: count\n", "--prune"), "write 'overrides: []'")
    assert_accepted(apply(cloud, "  []\n", "--prune"))
    assert cloud.read_effective(8)["count"] == 5


@pytest.mark.parametrize(
    ("field", "advice", "corrected"),
    [
        ("role: 'compute,cinder'", "one entry for each role", ["role: compute", "role: cinder"]),
        ("role: compute cinder, new_node: true", "one entry for each role", ["role: compute", "role: cinder"]),
        ("node: '8,10'", "one entry for each node", ["node: 8", "node: 10"]),
        ("All: true", "did you mean all", ["all: true"]),
        ("ROLE: compute", "did you mean role", ["role: compute", "role: cinder"]),
        ("all: true, reason: 1234", "in quotes", ["all: true, reason: '1234'"]),
    ],
)
def test_mistake_in_an_entry_is_explained(cloud: Cloud, field: str, advice: str, corrected: list[str]) -> None:
    assert_refused(apply(cloud, f"- {{key: count, value: 6, {field}}}"), advice)
    assert_accepted(apply(cloud, "".join(f"- {{key: count, value: 6, {text}}}\n" for text in corrected)))
    assert [cloud.read_effective(node)["count"] for node in (8, 10)] == [6, 6]


@pytest.mark.parametrize("front_end", ["--from-file", "--value-file", "{file:}"])
def test_every_option_reads_a_password_file_alike(cloud: Cloud, tmp_path: Path, front_end: str) -> None:
    path, key = tmp_path / "password", "nova.db_password"

    def set_password(content: str) -> Result:
        path.touch(0o600)
        path.write_bytes(content.encode())
        if front_end == "--from-file":
            return cloud.cli("override", "set", "--from-file", f"{key}={path}", "--all")
        if front_end == "--value-file":
            return cloud.cli("config", "override", "--key", key, "--type", "str", "--value-file", path)
        return set_in_file(cloud, key, f"{{file: {path}}}")

    assert_refused(set_password("Summer31\n\n"), "blank line")
    assert_refused(set_password("Summer31 \r\n"), "space")
    assert_accepted(set_password("\ufeffSummer31\r\n"))
    assert cloud.read_effective(8)["nova"]["db_password"] == "Summer31"


@pytest.mark.parametrize("set_value", [set_by_reference, set_raw_key])
def test_block_scalar_in_a_value_file_keeps_its_last_line_break(cloud: Cloud, set_value: SetValue) -> None:
    assert_accepted(set_value(cloud, "text", "|\n  one\n  two" + "\n" * (set_value is set_raw_key)))
    assert cloud.read_effective(8)["text"] == "one\ntwo\n"


def test_rule_set_may_have_a_byte_order_mark_but_must_be_utf8(cloud: Cloud) -> None:
    body = json.dumps({"overrides": [{"key": "count", "value": 6, "all": True}]})
    with open_admin_endpoint(cloud.env.session) as api:
        refused, accepted = (
            api.client.put("/environments/5/rules/site", data=body.encode(encoding), content_type="application/json")
            for encoding in ("utf-16", "utf-8-sig")
        )
    assert (refused.status_code, accepted.status_code) == (400, 200)
    assert "send it as UTF-8" in refused.text
    assert cloud.read_effective(8)["count"] == 6


@pytest.mark.parametrize("setting", [{"data_sources": ["site.yaml"]}, {"levels": "nodes=%{uid"}])
def test_doctor_reports_the_settings_that_a_sync_rejects(cloud: Cloud, setting: dict[str, Any]) -> None:
    cloud.settings |= setting
    sync, doctor = cloud.cli("sync"), cloud.cli("doctor", "--format", "json")
    (check,) = (check for check in doctor.json["checks"] if check["name"] == "settings")
    assert_refused(sync, check["message"])
    assert (check["result"], doctor.code) == ("failed", sync.code)
