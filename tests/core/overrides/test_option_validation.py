"""``override`` and ``lookup`` ask the installed service about its options."""

import json
import os
import random
import subprocess
from collections.abc import Mapping
from contextlib import suppress
from dataclasses import replace
from pathlib import Path
from typing import Any

import pytest

from configdb_sync.api import Secret
from configdb_sync.api.wiring import sources
from configdb_sync.basics.common.masking import is_secret_path
from configdb_sync.basics.common.stages import Stage
from configdb_sync.core.inventory.keys import parse_key
from configdb_sync.core.overrides.report.warnings import WarningKind
from configdb_sync.core.overrides.validate.option_text import check_option_text
from configdb_sync.core.overrides.validate.secret_values import check_visible
from configdb_sync.core.overrides.validate.values import InvalidRuleError, UnknownKeyError
from configdb_sync.errors import BusError, SettingsError
from configdb_sync.fuel.mcollective.outcomes import Outcome, Reply
from configdb_sync.fuel.nodes.services import NodeServices
from tests.core.overrides.front_ends import FrontEnds
from tests.peers.node_python import ensure_node_python
from tests.support.cloud import Cloud
from tests.support.installed_services import InstalledServices

pytestmark = [pytest.mark.slow, pytest.mark.parametrize("server", ["sqlite"])]

NOVA_CONF = "[DEFAULT]\nram_allocation_ratio=1.5\n[vnc]\nnovncproxy_base_url=http://old\n"
RATIO, QUOTA = "nova.conf:DEFAULT/ram_allocation_ratio", "nova.conf:DEFAULT/quota_instances"
PASSWORD, OLD_URL = "nova.conf:neutron/password", "nova.conf:DEFAULT/novncproxy_base_url"
READ_OPTIONS = """
import json, sys
from oslo_config import cfg
names = ["o%d" % index for index in range(int(sys.argv[2]))]
cfg.CONF.register_opts(map(cfg.StrOpt, names), "a")
cfg.CONF(["--config-file", sys.argv[1]])
print(json.dumps([cfg.CONF.a[name] for name in names]))
"""


@pytest.fixture
def nodes(cloud: Cloud, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> InstalledServices:
    """Node 1 is a controller with Cinder, and 2 and 3 are computes."""
    cloud.add_node(3)
    cloud.sync()
    nodes = InstalledServices(tmp_path / "services")
    for node_id in (1, 2, 3):
        nodes.write(node_id, NOVA_CONF)
    nodes.write(1, "[DEFAULT]\nenabled_backends = LVM-backend, RBD-backend\ndial = 47114711\n", "cinder/cinder.conf")
    monkeypatch.setattr(type(sources.get_provider(cloud.root)), "get_services", lambda *_: nodes.services)
    return nodes


def set_options(cloud: Cloud, values: Mapping[str, Any], role: str | None = "compute", **flags: bool) -> list[str]:
    """Set options for a role or all nodes, and return the check's warnings."""
    warnings = cloud.env.overrides.set_many(values, role=role, all_nodes=role is None, **flags).warnings
    messages = [warning.message for warning in warnings if warning.kind is not WarningKind.NO_SERVICE]
    return [message for message in messages if "for Fuel 9.0" not in message]


def add_line(title: str, value: str) -> str:
    section, name = title.split("/")
    return f"{NOVA_CONF}[{section}]\n{name}={value}\n"


@pytest.mark.sample("DEFAULT/cpu_alocation_ratio*", "quota/instances-50-10*", "libvrt/cpu_mode-host*")
@pytest.mark.parametrize(
    ("title", "value", "nova_reads", "suggestion"),
    [
        ("DEFAULT/cpu_alocation_ratio", "4.0", "0.0", "DEFAULT/cpu_allocation_ratio"),
        ("DEFAULT/cpu_mode", "host-passthrough", "None", "libvirt/cpu_mode"),
        ("quota/instances", "50", "10", "DEFAULT/quota_instances"),
        ("DEFAULT/novncproxy_base_url", "http://new", "http://old", "vnc/novncproxy_base_url"),
        ("libvrt/cpu_mode", "host-model", "None", "libvirt/cpu_mode"),
        ("DEFAULT/libvirt_cpu_mode", "host-model", "None", "libvirt/cpu_mode"),
        ("DEFAULT/Quota-Instances", "50", "10", "DEFAULT/quota_instances"),
    ],
)
def test_a_name_without_effect_is_refused_with_a_suggestion_that_works(
    cloud: Cloud, nodes: InstalledServices, title: str, value: str, nova_reads: str, suggestion: str
) -> None:
    assert nodes.read_as_nova(add_line(title, value), suggestion) == nova_reads
    assert nodes.read_as_nova(add_line(suggestion, value), suggestion) == value
    with pytest.raises(UnknownKeyError, match=f"nova.conf:{suggestion}"):
        set_options(cloud, {f"nova.conf:{title}": value})
    assert cloud.env.overrides.list() == []
    assert set_options(cloud, {f"nova.conf:{suggestion}": value}) == []
    (warning,) = set_options(cloud, {f"nova.conf:{title}": value}, new_key=True)
    assert f"nova.conf:{suggestion}" in warning
    nodes.contacted_ids.clear()
    assert warning in cloud.cli("override", "list").err
    assert warning in cloud.cli("override", "list", "--details").out
    assert not nodes.contacted_ids


@pytest.mark.parametrize("front_end", ["rules route", "raw put"])
def test_a_request_asks_the_nodes_about_a_changed_option(
    nodes: InstalledServices, front_ends: FrontEnds, front_end: str
) -> None:
    def write(option: str, value: object) -> str | None:
        return front_ends.write(front_end, parse_key(option), value)

    assert f"did you mean {QUOTA}" in write("nova.conf:DEFAULT/quota_instnces", 40)
    assert "Integer" in write(QUOTA, 40.0)
    assert front_ends.cloud.env.overrides.list() == []
    assert write(QUOTA, 40) is None
    nodes.contacted_ids.clear()
    assert (write(QUOTA, 40), write("workers", 4), nodes.contacted_ids) == (None, None, set())
    nodes.silent_ids.add("2")
    assert write(RATIO, 2.5) is None


def test_a_misspelled_raw_option_can_be_set_as_the_refusal_says(
    nodes: InstalledServices, front_ends: FrontEnds
) -> None:
    option = "nova.conf:DEFAULT/quota_instnces"
    assert "config override --set KEY=VALUE --new-key" in front_ends.write("raw put", parse_key(option), 40)
    command = ("config", "override", "--set", f"{option}=40", "--node", 2, "--data-source", "astute", "--new-key")
    assert front_ends.cloud.cli(*command).code == 0
    assert front_ends.write("raw put", parse_key(QUOTA), 50) is None


def test_a_stray_dollar_sign_is_refused_but_never_shown(cloud: Cloud, nodes: InstalledServices) -> None:
    assert nodes.read_as_nova(add_line("neutron/password", "Xy7$kq2Lm"), "neutron/password") == "an exception"
    assert nodes.read_as_nova(add_line("neutron/password", "Xy7$$kq2Lm"), "neutron/password") == "Xy7$kq2Lm"
    command = ("override", "set", "--from-file", f"{PASSWORD}=-", "--node", 2)
    for flags in ((), ("--interpolate",)):
        result = cloud.cli(*command, *flags, stdin="Xy7$kq2Lm")
        assert (result.code, "write $$" in result.err) == (2, True)
        assert "kq2Lm" not in result.out + result.err + str([inputs.get("cmd") for _, inputs in nodes.requests])
    assert list((nodes.root / "tmp").iterdir()) == []
    assert cloud.cli(*command, "--interpolate", stdin="Xy7$$kq2Lm").code == 0
    assert cloud.env.lookup(PASSWORD, node="2", merge="deep").value == "Xy7$$kq2Lm"
    # Only the service can tell these from a reference.
    for values in ({"nova.conf:vnc/novncproxy_base_url": "$my_pi"}, {QUOTA: "$my_ip.example"}):
        with pytest.raises(InvalidRuleError, match="refers to no option"):
            set_options(cloud, values)


@pytest.mark.parametrize("text", ["Winter27\nnova", "Winter27\r\n\r\n# rotated in May", "\nold\nWinter27"])
def test_a_password_file_with_another_line_is_refused(cloud: Cloud, text: str) -> None:
    command = ("override", "set", "--from-file", "nova.db_password=-", "--node", 2)
    result = cloud.cli(*command, stdin=text)
    assert (result.code, "line feed" in result.err, "Winter27" in result.err) == (2, True, False)
    assert cloud.cli(*command, stdin=f"-----BEGIN PRIVATE KEY-----\n{text}").code == 0
    assert cloud.cli(*command, "--change-type", stdin=text).code == 0
    assert cloud.env.lookup("nova.db_password", node="2").value == text
    for flags in ((), ("--change-type",)):
        result = cloud.cli("override", "set", "--from-file", f"{PASSWORD}=-", "--node", 2, *flags, stdin=text)
        assert (result.code, "line feed" in result.err, "--change-type" in result.err) == (2, True, False)


def test_a_stray_dollar_sign_is_refused_without_a_node(cloud: Cloud) -> None:
    def is_refused(value: str) -> bool:
        with suppress(InvalidRuleError):
            return not cloud.env.overrides.set(OLD_URL, value, role="ironic", new_node=True, dry_run=True).change
        return True

    assert all(map(is_refused, ["Xy7$kq2Lm", "a$$$B", "${Kq}"]))
    assert not any(map(is_refused, ["Xy7$$kq2Lm", r"a\$b", "a$1", "a$", "http://$my_ip:80", "x${my_ip}"]))


@pytest.mark.needs("node-python")
def test_mitakas_oslo_config_reads_an_accepted_password_as_typed(server: str, tmp_path: Path) -> None:
    generator, key, accepted = random.Random(1), parse_key(PASSWORD), []
    for _ in range(3000):
        text = "".join(generator.choices("ab_1.$$\\{}%'\"#;=:, \t[", k=generator.randint(1, 6)))
        with suppress(InvalidRuleError):
            check_visible(key, text, is_secret_path)
            check_option_text(key, text, is_secret_path, is_meant=False)
            accepted.append(text)
    assert len(accepted) > 1000
    (tmp_path / "a.conf").write_text("[a]\n" + "".join(f"o{index}={text}\n" for index, text in enumerate(accepted)))
    command = [ensure_node_python() / "bin/python2.7", "-Bc", READ_OPTIONS, tmp_path / "a.conf", str(len(accepted))]
    assert json.loads(subprocess.check_output(command)) == accepted


def test_correct_options_get_no_warning(cloud: Cloud, nodes: InstalledServices) -> None:
    nodes.write(1, "", "nova/api-paste.ini")
    values = {
        RATIO: "'2.5'",
        QUOTA: "<SERVICE DEFAULT>",
        PASSWORD: "Xy7$1kq2Lm-\N{EURO SIGN}",
        "nova.conf:LIBVIRT/cpu_mode": "host-model",
        "nova.conf:DEFAULT/debug": True,
        "nova.conf:DEFAULT/metadata_port": "$quota_instances",
        "nova.conf:keystone_authtoken/project_name": "services",
        "nova.conf:vnc/novncproxy_base_url.ensure": "absent",
        OLD_URL: "http://$my_ip:6080",
        "nova.conf:DEFAULT/long_gone.ensure": "absent",
        "nova/api-paste.ini:filter:ratelimit/limits": "a$B",
        "cinder.conf:DEFAULT/unlisted": 1,
        "cinder.conf:RBD-backend/backend_host": "rbd",
        "cinder.conf:not-enabled-yet/volume_clear_size": 1,
    }
    assert set_options(cloud, values, "controller") == []


@pytest.mark.usefixtures("nodes")
def test_an_option_in_the_wrong_section_of_cinder_gets_the_right_key(cloud: Cloud) -> None:
    """The installed source says which options belong to a backend."""
    advice = {
        "DEFAULT/reserved_percentage": "LVM-backend/reserved_percentage and cinder.conf:RBD-backend/",
        "DEFAULT/volume_clear": "also set cinder.conf:LVM-backend/volume_clear",
        "LVM_backend/reserved_percentage": "is not listed in enabled_backends",
        "LVM-backend/quota_volumes": "set cinder.conf:DEFAULT/quota_volumes",
        "DEFAULT/quota_volumes": "the default quota class",
    }
    correct = ["DEFAULT/zoning_mode", "DEFAULT/offload", "database/reserved_percentage"]
    values = {f"cinder.conf:{title}": 1 for title in (*advice, *correct)}
    for title in ("DEFAULT/reserved_percentage", "LVM_backend/reserved_percentage"):
        with pytest.raises(UnknownKeyError, match=advice[title]):
            set_options(cloud, {f"cinder.conf:{title}": 1}, "controller")
    warnings = set_options(cloud, values, "controller", new_key=True)
    assert len(warnings) == len(advice)
    for title, text in advice.items():
        assert any(title in warning and text in warning for warning in warnings)
    new_backend = {"cinder.conf:DEFAULT/enabled_backends": "fast", "cinder.conf:fast/reserved_percentage": 1}
    assert set_options(cloud, new_backend, "controller") == []


def test_a_list_that_cannot_be_loaded_is_named(cloud: Cloud, nodes: InstalledServices) -> None:
    (warning,) = set_options(cloud, {"cinder.conf:DEFAULT/rbd_pool": "a"}, "controller")
    assert "cinder.drivers" in warning


def test_a_rejected_value_changes_nothing(cloud: Cloud, nodes: InstalledServices) -> None:
    values = {
        RATIO: "many",
        QUOTA: 1.5,
        "nova.conf:DEFAULT/debug": "maybe",
        "nova.conf:DEFAULT/metadata_port": 70000,
        "nova.conf:libvirt/cpu_mode": "passthrough",
        "cinder.conf:LVM-backend/volume_clear_size": "all",
        "cinder.conf:DEFAULT/dial": "hush",
    }
    with pytest.raises(InvalidRuleError) as caught:
        set_options(cloud, {**values, "workers": 3}, "controller")
    assert [text for text in (*values, "many", "host-model") if text not in caught.value.message] == []
    assert "hush" not in str(caught.value)
    assert cloud.env.overrides.list() == []


def test_apply_checks_mappings_and_reads_a_pipe_once(cloud: Cloud, nodes: InstalledServices) -> None:
    def apply(key: str, value: Any) -> int:
        file = {"version": 1, "name": "cloud", "overrides": [{"key": key, "value": value, "role": "compute"}]}
        return cloud.cli("override", "apply", "-", stdin=json.dumps(file)).code

    assert apply("configuration.nova_config", {"DEFAULT/quota_instances": {"value": "many"}}) == 2
    assert nodes.asked_ids == ["2"]
    assert cloud.env.overrides.list() == []
    reader, writer = os.pipe()
    os.write(writer, b"50")
    os.close(writer)
    with os.fdopen(reader):
        assert apply(QUOTA, {"file": f"/dev/fd/{reader}"}) == 0


def test_one_responding_node_per_file_and_role_is_asked(cloud: Cloud, nodes: InstalledServices) -> None:
    cloud.add_node(4)
    cloud.sync()
    nodes.write(4, NOVA_CONF)
    nodes.silent_ids.add("2")
    assert set_options(cloud, {QUOTA: 5, "cinder.conf:DEFAULT/unlisted": 1}, role=None) == []
    assert nodes.asked_ids == ["1", "3"]


def test_an_unreachable_bus_gets_one_short_attempt(cloud: Cloud, monkeypatch: pytest.MonkeyPatch) -> None:
    attempts = []

    def open_bus(settings: Any) -> None:
        attempts.append((settings.mco_attempts, settings.mco_connect_limit, settings.mco_timeout))
        raise BusError("no broker")

    monkeypatch.setattr(sources, "open_bus", open_bus)
    (warning,) = replace(cloud.env, source="mcollective").overrides.set(QUOTA, 5, all_nodes=True).warnings
    assert (warning.kind, attempts) == (WarningKind.OPTION_UNCHECKED, [(1, 3, 5)])


@pytest.mark.parametrize("stdout", [b"", b"[\n", b'{"options": []}\n', b'{"options": [{"titles": 1}]}\n'])
def test_a_malformed_reply_is_no_verdict(cloud: Cloud, nodes: InstalledServices, stdout: bytes) -> None:
    def reply(node_id: str, *_: object) -> Outcome | None:
        return Reply(node_id, {"stdout": stdout, "exit_code": 0}) if nodes.asked_ids else None

    nodes.intercept = reply
    (warning,) = set_options(cloud, {QUOTA: "many"})
    assert "not checked" in warning


def test_a_service_that_is_not_installed_is_no_verdict(cloud: Cloud, nodes: InstalledServices) -> None:
    cloud.rewrite(1, sahara={"enabled": True})
    cloud.sync()
    nodes.write(1, "", "sahara/sahara.conf")
    (warning,) = set_options(cloud, {"sahara.conf:DEFAULT/port": 1}, "controller")
    assert "not installed" in warning


def test_a_stage_neither_asks_nor_waits(
    cloud: Cloud, nodes: InstalledServices, monkeypatch: pytest.MonkeyPatch
) -> None:
    describe, reports = NodeServices.describe_options, []

    def describe_during_a_stage(*arguments: Any) -> Any:
        reports.append(cloud.sync(stage=Stage.MAIN))
        return describe(*arguments)

    monkeypatch.setattr(NodeServices, "describe_options", describe_during_a_stage)
    assert set_options(cloud, {QUOTA: 5}) == []
    # The stage lists the daemons, because the option is unverified, but it imports no service.
    nodes.asked_ids.clear()
    cloud.sync(stage=Stage.MAIN)
    assert (len(reports), nodes.asked_ids) == (1, [])


def test_a_warning_lasts_until_a_check_clears_it(cloud: Cloud, nodes: InstalledServices) -> None:
    (warning,) = set_options(cloud, {OLD_URL: "http://a"}, "controller", new_key=True)
    nodes.write(1, "")
    nodes.silent_ids.add("1")
    assert warning in set_options(cloud, {OLD_URL: "http://b"}, "controller")
    nodes.silent_ids.clear()
    assert set_options(cloud, {OLD_URL: "http://b"}, "controller") == []
    assert cloud.env.overrides.list()[0].warnings == ()


def test_lookup_gives_the_line_or_the_default(cloud: Cloud, nodes: InstalledServices) -> None:
    assert cloud.cli("lookup", RATIO, "--node", 2).out == "1.5\n"
    assert "has DEFAULT/ram_allocation_ratio = 1.5" in cloud.cli("lookup", RATIO, "--node", 2, "--explain").out
    explanation = cloud.cli("lookup", QUOTA, "--node", 2, "--explain").out
    assert "default is 10\nType: Integer\nHelp: Number of instances" in explanation
    assert QUOTA in cloud.cli("lookup", "nova.conf:quota/instances", "--node", 2).err


@pytest.mark.parametrize("is_override", [False, True])
def test_lookup_prefers_the_file_to_hiera(cloud: Cloud, nodes: InstalledServices, is_override: bool) -> None:
    if is_override:
        cloud.env.overrides.set(RATIO, 3, node=2)
    else:
        cloud.rewrite(2, configuration={"nova_config": {"DEFAULT/ram_allocation_ratio": {"value": 3}}})
        cloud.sync()
    result = cloud.cli("lookup", RATIO, "--node", 2)
    assert (result.out, "Hiera has a different value" in result.err) == ("1.5\n", True)
    assert cloud.cli("lookup", RATIO, "--node", 2, "--merge", "deep").out == "3\n"


def test_lookup_reads_the_file_as_the_service_does(cloud: Cloud, nodes: InstalledServices) -> None:
    text = "[DEFAULT]\nnovncproxy_base_url=http://a\nnovncproxy_base_url: http://b\npci_alias=x\npci_alias=y\n"
    nodes.write(2, text)
    for title in ("vnc/novncproxy_base_url", "DEFAULT/pci_alias"):
        assert str(cloud.env.lookup(f"nova.conf:{title}", node="2").value) == nodes.read_as_nova(text, title)
    with pytest.raises(SettingsError, match="different values"):
        cloud.env.lookup(RATIO, role="compute")


def test_what_only_the_service_calls_secret_is_masked(cloud: Cloud, nodes: InstalledServices) -> None:
    key = "cinder.conf:DEFAULT/dial"
    for command in (["lookup", key], ["lookup", key, "--explain"], ["override", "set", f"{key}=1", "--dry-run"]):
        output = cloud.cli(*command, "--node", 1).out
        assert "<masked" in output
        assert "47114711" not in output
    assert cloud.cli("lookup", key, "--node", 1, "--show-secrets").out == "47114711\n"


def test_lookup_says_why_there_is_no_value(cloud: Cloud, nodes: InstalledServices) -> None:
    assert not cloud.env.lookup(RATIO, node="2", ask_nodes=False).exists
    assert not nodes.contacted_ids
    assert "does not exist" in cloud.cli("lookup", "cinder.conf:DEFAULT/debug", "--node", 2).err
    nodes.silent_ids.add("2")
    assert "did not respond" in cloud.cli("lookup", RATIO, "--node", 2).err


def test_the_preview_has_each_nodes_old_value(cloud: Cloud, nodes: InstalledServices) -> None:
    nodes.write(3, "")
    nodes.silent_ids.add("1")
    output = cloud.cli("override", "set", f"{RATIO}=2", "--all", "--dry-run").out
    old_values = [line.split(": ")[1].split(" ->")[0] for line in output.splitlines() if f"{RATIO}: " in line]
    assert old_values == ["(unknown)", "1.5", "0.0 (default)"]


@pytest.mark.usefixtures("nodes")
def test_the_preview_shows_no_change_for_a_value_that_the_file_has_already(cloud: Cloud) -> None:
    output = cloud.cli("override", "set", f"{RATIO}=1.5", "--node", 2, "--dry-run").out
    assert f"    = {RATIO}: stays 1.5\n" in output
    assert "->" not in output


def test_a_new_value_that_the_service_calls_secret_stays_masked(cloud: Cloud, nodes: InstalledServices) -> None:
    key, secret = "cinder.conf:DEFAULT/dial", "98769876"
    assignment = f"override set {key}={secret} --node 1"
    commands = f"{assignment} --dry-run", assignment, "override list", "override export", f"lookup {key} --node 1"
    for command in commands:
        result = cloud.cli(*command.split())
        assert (result.code, secret in result.out + result.err) == (0, False), command
    assert "Unchanged" in cloud.cli(*assignment.split()).out


def test_a_value_that_hiera_interpolates_is_not_rejected(cloud: Cloud, nodes: InstalledServices) -> None:
    assert cloud.env.overrides.set(QUOTA, "%{::processorcount}", node=2).change


def test_an_export_with_a_stored_rejected_value_can_be_applied(cloud: Cloud, nodes: InstalledServices) -> None:
    nodes.silent_ids.add("2")
    cloud.env.overrides.set(QUOTA, "many", node=2)
    nodes.silent_ids.clear()
    text = cloud.env.overrides.export().text
    result = cloud.cli("override", "apply", "-", stdin=text)
    assert (result.code, "cannot read" in result.out) == (0, True)
    assert cloud.cli("override", "apply", "-", stdin=text.replace("many", "more")).code == 2


def test_rejection_does_not_show_a_sensitive_value(cloud: Cloud, nodes: InstalledServices) -> None:
    with pytest.raises(SettingsError, match="<masked") as raised:
        cloud.env.overrides.set(QUOTA, Secret("CANARY-many"), node=2)
    assert "CANARY" not in str(raised.value)
