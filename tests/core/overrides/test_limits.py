"""Input above a limit is refused at once, and what is accepted can still be synced."""

import resource
import subprocess
from dataclasses import replace
from pathlib import Path
from typing import Any

import pytest

from configdb_sync.api import REMOVE
from configdb_sync.basics.common.exit_codes import ExitCode
from configdb_sync.basics.common.jsonvalues import iter_scalars
from configdb_sync.basics.common.yaml_input import InvalidYamlError, load_yaml
from configdb_sync.basics.hiera.dumper import YamlStyle, dump_block
from configdb_sync.core.overrides.model.history_entries import MAX_HISTORY, Change
from configdb_sync.core.overrides.model.rule_set import NO_RULES
from configdb_sync.core.overrides.parse import raw_documents
from configdb_sync.core.overrides.validate import limits
from configdb_sync.core.overrides.validate.values import (
    MAX_KEY_LENGTH,
    MAX_VALUE_BYTES,
    InvalidRuleError,
    check_value,
    iter_sizes,
)
from configdb_sync.errors import SettingsError
from tests.core.overrides.builders import NOW, build_rule
from tests.core.overrides.outputs import Outputs
from tests.support import processes
from tests.support.admin_endpoint import open_admin_endpoint
from tests.support.cloud import Cloud
from tests.support.configdb_server import Api

HEAD = "version: 2\nname: site\noverrides:\n"
TOO_LARGE = "x" * MAX_VALUE_BYTES
URL = "/environments/5/resources/astute"


@pytest.fixture
def server() -> str:
    return "sqlite"


def nest(value: Any, depth: int) -> Any:
    return nest({"k": value}, depth - 1) if depth else value


def build_entry(value: str, key: str = "k") -> str:
    return f"- {{key: {key}, all: true, new_key: true, value: {value}}}\n"


def test_large_value_is_refused_by_every_front_end(cloud: Cloud, served_api: Api) -> None:
    for command, text in [
        (("override", "set", "--from-file", "motd=-", "--all", "--new-key"), TOO_LARGE),
        (("override", "apply", "-"), HEAD + build_entry(TOO_LARGE)),
        (("config", "override", "-r", "astute", "--type", "yaml", "--value-file", "-"), f"motd: {TOO_LARGE}"),
    ]:
        result = cloud.cli(*command, stdin=text)
        assert (result.code, "larger than 1 MiB" in result.err) == (ExitCode.USAGE, True), result.err
    response = served_api.put(f"{URL}/overrides", {"motd": TOO_LARGE})
    assert (response.status_code, "set its path" in response.text) == (409, True)
    assert not cloud.env.overrides.list()

    cloud.env.overrides.set("motd", "/etc/motd.site", all_nodes=True, new_key=True)
    cloud.sync()
    assert cloud.read(1, "override/node")["motd"] == "/etc/motd.site"


def test_values_document_cannot_outgrow_a_file(cloud: Cloud, served_api: Api, monkeypatch: pytest.MonkeyPatch) -> None:
    served_api.request_ok("PUT", f"{URL}/values", {"a": TOO_LARGE, "b": TOO_LARGE})
    monkeypatch.setattr(raw_documents, "MAX_DOCUMENT_BYTES", MAX_VALUE_BYTES)
    assert served_api.put(f"{URL}/values", dict.fromkeys("abc", TOO_LARGE)).status_code == 409
    served_api.request_ok("PUT", f"{URL}/values", {"a": TOO_LARGE, "b": "/etc/motd.site"})
    cloud.sync()


def test_shared_objects_count_each_time_that_they_occur() -> None:
    value: Any = "x"
    for _ in range(60):
        value = [value, value]
    with pytest.raises(InvalidRuleError, match="larger than 1 MiB"):
        check_value(("key",), value)


@pytest.mark.parametrize("value", [nest([1] * 50, 90), ["\x01é😀" * 50], {"k" * 1000: -(10**900)}, [[], {}, 1.5e-300]])
def test_size_covers_the_text_in_a_file(value: Any) -> None:
    text = dump_block("k", value, YamlStyle(indent=4, dash_offset=2, newline="\r\n"))
    assert len(text.encode()) <= sum(size for size, _ in iter_sizes(value, 1))


def test_aliases_count_by_their_size() -> None:
    with pytest.raises(InvalidYamlError, match="aliases expand to more than 8 MiB"):
        load_yaml(f"[&a {TOO_LARGE}{', *a' * 8}]")
    assert load_yaml(f"[&a {TOO_LARGE}{', *a' * 7}]") == [TOO_LARGE] * 8


def test_long_key_is_refused(cloud: Cloud) -> None:
    name = "k" * MAX_KEY_LENGTH
    for key, value in [(f"{name}k", 1), ("nova", {name: 1}), (f"nova.{name}", REMOVE)]:
        with pytest.raises(InvalidRuleError, match="longer than 4,096 characters"):
            cloud.env.overrides.set(key, value, all_nodes=True, new_key=True)
    cloud.env.overrides.set(name, 1, all_nodes=True, new_key=True)
    cloud.sync()
    assert cloud.read(1, "override/node")[name] == 1


@pytest.mark.parametrize(("name", "limit"), [("MAX_RULES", 1), ("MAX_TOTAL_BYTES", 100)])
def test_rules_above_a_limit_can_shrink_but_not_grow(
    cloud: Cloud, served_api: Api, monkeypatch: pytest.MonkeyPatch, name: str, limit: int
) -> None:
    overrides = cloud.env.overrides
    overrides.set_many({"a": 1, "b": 1, "c": 1}, all_nodes=True, new_key=True)
    monkeypatch.setattr(limits, name, limit)
    with pytest.raises(InvalidRuleError, match=f"the limit is {limit} .*remove the rules"):
        overrides.set("workers", 3, all_nodes=True)
    assert served_api.put(f"{URL}/overrides", {"workers": 3}).status_code == 409
    overrides.set("a", 2, all_nodes=True)
    for key in "abc":
        overrides.unset(key, all_nodes=True)
    overrides.set("workers", 3, all_nodes=True)
    cloud.sync()
    assert cloud.read_key("workers") == [3, 3]


def test_history_of_long_lists_stays_below_configdbs_limit_on_values() -> None:
    change = Change(revision=1, action="set", author="a", time=NOW, added=(build_rule("a", [0] * 20_000),))
    rule_set = replace(NO_RULES, history=(change,) * MAX_HISTORY, archived_revision=1).trim_history()
    assert len(list(iter_scalars(rule_set.to_document()))) < 400_000


def test_pinned_values_of_a_raw_block_count(cloud: Cloud, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(limits, "MAX_TOTAL_BYTES", 1000)
    with pytest.raises(SettingsError, match="the limit is 1,000"):
        cloud.env.config.override([("list", [1] * 50)], data_source="astute", new_key=True)


def test_rule_sets_are_limited(cloud: Cloud, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(limits, "MAX_RULE_SETS", 1)
    url, body = "/environments/5/rules", {"overrides": [{"key": "workers", "value": 3, "node": 1}]}
    with open_admin_endpoint(cloud.env.session) as api:
        assert api("PUT", f"{url}/a", {"overrides": [{"key": "nova.port", "value": 2, "all": True}]}).status == 200
        refusal = api("PUT", f"{url}/b", body)
        assert (refusal.status, "2 rule sets, but the limit is 1" in str(refusal.json)) == (400, True)
        assert api("DELETE", f"{url}/a").status == 200
        assert api("PUT", f"{url}/b", body).status == 200
    assert cloud.read_effective(1)["workers"] == 3


@pytest.mark.parametrize("server", ["sqlite", "tuning-box"])
def test_outside_blocks_above_a_limit_become_findings(cloud: Cloud, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(limits, "MAX_RULES", 1)
    cloud.put_overrides(None, "astute", {"a": TOO_LARGE, "b": 1, "c": 1})
    cloud.sync()
    assert cloud.read(1).keys() & {"a", "b", "c"} == {"b"}
    report = " ".join(finding["text"] for finding in Outputs(cloud).watch())
    assert "larger than 1 MiB" in report
    assert "2 rules, but the limit is 1" in report


@pytest.mark.slow
def test_largest_accepted_rules_can_be_synced_and_removed(cloud: Cloud) -> None:
    values = {f"key{number}": str(number) * (MAX_VALUE_BYTES - 100) for number in range(8)}
    cloud.env.overrides.set_many(values, all_nodes=True, new_key=True)
    with pytest.raises(InvalidRuleError, match="bytes of overrides"):
        cloud.env.overrides.set("more", "x" * 1000, all_nodes=True, new_key=True)
    cloud.sync()
    cloud.sync()
    assert cloud.read(1, "override/node") == values
    cloud.env.overrides.clear()
    cloud.sync()
    assert cloud.read(1, "override/node") == {}


def limit_resources() -> None:
    resource.setrlimit(resource.RLIMIT_DATA, (512 << 20, 512 << 20))
    resource.setrlimit(resource.RLIMIT_CPU, (20, 20))


HUGE_ENTRIES = {
    "larger than 1 MiB": lambda: build_entry("x" * 17_000_000),
    "aliases expand": lambda: build_entry(f"[&a {'x' * 100_000}{', *a' * 50_000}]"),
    "500,000 keys and values": lambda: build_entry(f"[{'1,' * 10_000_000}]"),
    "key is longer": lambda: build_entry("1", "k" * 17_000_000),
    "10,001 rules": lambda: "".join(build_entry("1", f"k{number}") for number in range(10_001)),
    "bytes of overrides": lambda: "".join(build_entry("x" * 900_000, f"k{number}") for number in range(20)),
}


@pytest.mark.slow
@pytest.mark.parametrize("message", HUGE_ENTRIES)
def test_refusal_needs_little_memory_and_cpu_time(cloud: Cloud, tmp_path: Path, message: str) -> None:
    path = tmp_path / "overrides.yaml"
    path.write_text(HEAD + HUGE_ENTRIES[message]())
    result = subprocess.run(
        processes.build_command("override", "apply", path, "--env", 5),
        env=processes.build_environ(
            cloud.command_line.state, CONFIGDB_SYNC_CONFIGDB_DATABASE=cloud.settings["configdb_database"]
        ),
        preexec_fn=limit_resources,
        capture_output=True,
        text=True,
        check=False,
    )
    assert result.returncode == ExitCode.USAGE, result.stderr
    assert message in " ".join(result.stderr.split())
