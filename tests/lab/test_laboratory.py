"""The RPC client against a real RabbitMQ and real MCollective daemons."""

import hashlib
import json
import logging
import subprocess
import sys
import threading
import time
from collections.abc import Iterator
from dataclasses import replace
from datetime import datetime, timedelta
from pathlib import Path

import pytest

from configdb_sync.basics.common.clock import SystemClock
from configdb_sync.errors import BusError
from configdb_sync.fuel.mcollective.broker import BrokerUnreachableError, LoginRefusedError
from configdb_sync.fuel.mcollective.bus_settings import BrokerTLS
from configdb_sync.fuel.mcollective.client import BusRpc
from configdb_sync.fuel.mcollective.outcomes import ErrorReply, NoReply, Outcome, Reply
from configdb_sync.fuel.mcollective.transport import BrokerLostError
from tests.cli.support import get_node_results, list_unresponsive_node_ids
from tests.lab.certificates import create_authority
from tests.lab.laboratory import SILENCE_SECONDS, Laboratory
from tests.lab.silence import expect_replies_only_from
from tests.support.command_line import CommandLine
from tests.support.waiting import wait_until

NODE_IDS = ("1", "2", "3", "4")
SHELL_ACTION = ("execute_shell_command", "execute")
pytestmark = pytest.mark.usefixtures("temporary_state")
DOCTOR_COMMAND = (sys.executable, "-m", "configdb_sync", "doctor", "--format", "json", "--mco-config")
UPLOAD_ACTION = ("uploadfile", "upload")


@pytest.fixture
def rpc(laboratory: Laboratory) -> Iterator[BusRpc]:
    with BusRpc(laboratory.build_settings()) as client:
        yield client


def build_upload_inputs(path: str, content: bytes, **changes: object) -> dict[str, object]:
    """Return the inputs for the upload action."""
    inputs: dict[str, object] = {"path": path, "content": content, "overwrite": True, "parents": False}
    return inputs | {"user_owner": "root", "group_owner": "root", "permissions": "0600"} | changes


def index_by_identity(outcomes: Iterator[Outcome]) -> dict[str, Outcome]:
    outcome_list = list(outcomes)
    assert len({outcome.identity for outcome in outcome_list}) == len(outcome_list)
    return {outcome.identity: outcome for outcome in outcome_list}


def run_command(rpc: BusRpc, command: bytes | str, identity: str = "1") -> dict[str, object]:
    (outcome,) = rpc.call(*SHELL_ACTION, {"cmd": command}, [identity], timeout=60)
    assert isinstance(outcome, Reply), outcome
    return dict(outcome.data)


def test_all_nodes_reply_to_a_ping(rpc: BusRpc) -> None:
    assert rpc.discover(timeout=60, expected=NODE_IDS) == list(NODE_IDS)
    # Without expected nodes, discovery always takes its whole timeout. A busy machine may need several short pings.
    wait_until(lambda: rpc.discover(timeout=1) == list(NODE_IDS))


def test_command_runs_in_each_nodes_private_directories(laboratory: Laboratory, rpc: BusRpc) -> None:
    for node in laboratory.nodes.values():
        (node.hiera / "astute.yaml").write_text(f"uid: '{node.node_id}'\n")
    outcomes = index_by_identity(rpc.call(*SHELL_ACTION, {"cmd": "cat /etc/hiera/astute.yaml"}, NODE_IDS, timeout=60))
    assert outcomes == {
        node_id: Reply(node_id, {"stdout": f"uid: '{node_id}'\n".encode(), "stderr": b"", "exit_code": 0})
        for node_id in NODE_IDS
    }


def test_command_output_is_returned_byte_for_byte(laboratory: Laboratory, rpc: BusRpc) -> None:
    """ASCII, UTF-8, invalid UTF-8, all byte values, and large output with many NULs."""
    all_bytes = bytes(range(256)) * 4
    large_content = hashlib.sha256(b"x").digest() * 30_000 + bytes(500_000)
    for content in (b"plain\n", "naïve ∑\n".encode(), b"\xff\xfe", all_bytes, large_content):
        (laboratory.nodes["1"].hiera / "x").write_bytes(content)
        assert run_command(rpc, "cat /etc/hiera/x") == {"stdout": content, "stderr": b"", "exit_code": 0}


def test_shell_agent_reports_exit_codes_and_output(rpc: BusRpc) -> None:
    assert run_command(rpc, "echo no >&2; exit 3") == {"stdout": b"", "stderr": b"no\n", "exit_code": 3}
    assert run_command(rpc, "kill -9 $$")["exit_code"] == 128 + 9
    # The agent reports 42 for a command that cannot be started.
    assert run_command(rpc, "/nonexistent/program")["exit_code"] == 42
    assert run_command(rpc, "")["exit_code"] == 42
    assert run_command(rpc, "echo 'quoted \"é\n' | cat; pwd")["stdout"] == 'quoted "é\n\n/tmp\n'.encode()


def test_upload_arrives_unchanged(laboratory: Laboratory, rpc: BusRpc) -> None:
    all_bytes = bytes(range(256)) * 1000
    requests = {
        node_id: build_upload_inputs("/etc/hiera/a file", all_bytes + node_id.encode(), permissions="0640")
        for node_id in NODE_IDS
    }
    outcomes = index_by_identity(rpc.call_each(*UPLOAD_ACTION, requests, timeout=60))
    assert outcomes == {node_id: Reply(node_id, {"msg": b"File was uploaded!"}) for node_id in NODE_IDS}
    for node_id, node in laboratory.nodes.items():
        path = node.hiera / "a file"
        assert path.read_bytes() == all_bytes + node_id.encode()
        assert path.stat().st_mode & 0o7777 == 0o640


@pytest.mark.parametrize(
    ("inputs", "code", "text"),
    [
        (build_upload_inputs("/etc/hiera/there", b"x", overwrite=False), 1, "already exists"),
        (build_upload_inputs("/etc/hiera/none/x", b"x"), 1, "does not exist"),
        (build_upload_inputs("/etc/hiera/x", b""), 4, "content"),
        (build_upload_inputs("/etc/hiera/x", b"\n\n"), 4, "content"),
        (build_upload_inputs("/etc/hiera/$x", b"x"), 4, "path"),
        (build_upload_inputs("/etc/hiera/" + "x" * 250, b"x"), 4, "path"),
        (build_upload_inputs("/etc/hiera/x", b"x", permissions="600x"), 4, "permissions"),
        (build_upload_inputs("/etc/hiera/x", b"x", overwrite="true"), 4, "overwrite"),
        ({"path": "/etc/hiera/x"}, 4, "needs a content argument"),
        (build_upload_inputs("/etc/hiera/x", b"x", user_owner="nobody-here"), 5, "nobody-here"),
        (build_upload_inputs("/etc/hiera/directory", b"x"), 5, "Is a directory"),
    ],
)
def test_rejected_upload_returns_status_code_and_message(
    laboratory: Laboratory, rpc: BusRpc, inputs: dict[str, object], code: int, text: str
) -> None:
    (laboratory.nodes["2"].hiera / "there").write_text("old")
    (laboratory.nodes["2"].hiera / "directory").mkdir()
    (outcome,) = rpc.call(*UPLOAD_ACTION, inputs, ["2"], timeout=60)
    assert isinstance(outcome, ErrorReply)
    assert outcome.code == code
    assert text in outcome.text
    assert (laboratory.nodes["2"].hiera / "there").read_text() == "old"


def test_unknown_action_fails_and_unknown_agent_times_out(rpc: BusRpc) -> None:
    (outcome,) = rpc.call("execute_shell_command", "other", {"cmd": "true"}, ["1"], timeout=60)
    assert isinstance(outcome, ErrorReply)
    assert outcome.code == 4  # MCollective's status code for invalid input
    (outcome,) = rpc.call("nobody", "execute", {}, ["1"], timeout=1)
    assert isinstance(outcome, NoReply)


def test_stopped_node_times_out_while_the_others_reply(laboratory: Laboratory, rpc: BusRpc) -> None:
    laboratory.nodes["3"].process.kill()
    with expect_replies_only_from("1", "2", "4"):
        outcomes = index_by_identity(rpc.call(*SHELL_ACTION, {"cmd": "true"}, [*NODE_IDS, "99"], timeout=60))
    assert {node_id for node_id, outcome in outcomes.items() if isinstance(outcome, NoReply)} == {"3", "99"}
    assert {node_id for node_id, outcome in outcomes.items() if isinstance(outcome, Reply)} == {"1", "2", "4"}


def test_wrong_psk_times_out_and_is_logged_by_the_node(laboratory: Laboratory) -> None:
    settings = laboratory.build_settings()
    wrong_settings = replace(settings, signer=replace(settings.signer, psk=b"CANARY-wrong"))
    with BusRpc(wrong_settings) as rpc:
        (outcome,) = rpc.call(*SHELL_ACTION, {"cmd": "true"}, ["1"], timeout=1)
    assert isinstance(outcome, NoReply)
    assert "no reply" in outcome.reason
    assert "CANARY" not in outcome.reason
    wait_until(lambda: "Received an invalid signature in message" in laboratory.nodes["1"].log)


class LaggingClock(SystemClock):
    """A clock that is an hour behind the nodes' clocks."""

    def now(self) -> datetime:
        return super().now() - timedelta(hours=1)


def test_clock_skew_matters_only_with_a_short_ttl(laboratory: Laboratory) -> None:
    """A node ignores a request that has expired by its clock. With Fuel's ttl, that never happens."""
    settings = laboratory.build_settings()
    for ttl, expected_type in ((1, NoReply), (settings.signer.ttl, Reply)):
        with BusRpc(replace(settings, signer=replace(settings.signer, ttl=ttl)), LaggingClock()) as rpc:
            (outcome,) = rpc.call(*SHELL_ACTION, {"cmd": "true"}, ["1"], timeout=2 if expected_type is NoReply else 60)
        assert isinstance(outcome, expected_type), ttl


@pytest.mark.parametrize("wrong_setting", ["password", "user", "vhost"])
def test_login_error_has_the_reason_but_not_the_password(laboratory: Laboratory, wrong_setting: str) -> None:
    """A refused login looks like a hang unless the real broker's own reason is reported."""
    settings = laboratory.build_settings()
    if wrong_setting == "vhost":
        settings = replace(settings, vhost="/mcollective")
    else:
        host = settings.hosts[0]
        password, user = ("CANARY-wrong", host.user) if wrong_setting == "password" else (host.password, "CANARY-user")
        settings = replace(settings, hosts=(replace(host, password=password, user=user),))
    with BusRpc(settings) as rpc, pytest.raises(LoginRefusedError) as error:
        rpc.discover(timeout=1)
    assert ("denied" if wrong_setting == "vhost" else "refused") in str(error.value)
    assert laboratory.broker.password not in f"{error.value!s} {error.value!r}"
    assert "CANARY-wrong" not in f"{error.value!s} {error.value!r}"


def test_missing_exchange_is_reported_with_the_brokers_message(laboratory: Laboratory) -> None:
    settings = laboratory.build_settings()
    other_settings = replace(settings, signer=replace(settings.signer, collective="other"))
    with BusRpc(other_settings) as rpc, pytest.raises(BrokerLostError, match="not_found") as error:
        list(rpc.call(*SHELL_ACTION, {"cmd": "true"}, ["1"], timeout=5))
    assert "no exchange 'other_directed'" in str(error.value)


def test_large_messages_arrive_over_tls_with_the_right_ca(laboratory: Laboratory) -> None:
    """Files contain passwords, so both directions must work over verified TLS."""
    large_content = bytes(range(256)) * 4000
    (laboratory.nodes["1"].hiera / "x").write_bytes(large_content)
    with BusRpc(laboratory.build_settings(tls=True)) as rpc:
        assert rpc.discover(timeout=60, expected=NODE_IDS) == list(NODE_IDS)
        assert run_command(rpc, "cat /etc/hiera/x")["stdout"] == large_content
        (outcome,) = rpc.call(*UPLOAD_ACTION, build_upload_inputs("/etc/hiera/y", large_content * 3), ["1"], timeout=60)
    assert isinstance(outcome, Reply)
    assert (laboratory.nodes["1"].hiera / "y").read_bytes() == large_content * 3


def test_tls_with_the_wrong_ca_fails_before_the_login(laboratory: Laboratory, tmp_path: Path) -> None:
    """A broker that cannot be verified must never see the password."""
    other_authority = create_authority(tmp_path, "other")
    settings = laboratory.build_settings(tls=True)
    host = replace(settings.hosts[0], tls=BrokerTLS(ca=(str(other_authority.certificate),)))
    with (
        BusRpc(replace(settings, hosts=(host,))) as rpc,
        pytest.raises(BrokerUnreachableError, match="cannot be verified") as error,
    ):
        rpc.discover(timeout=1)
    assert error.value.phase == "handshake"
    assert str(host) in str(error.value)
    # The system CAs do not trust it either. Verification has to be disabled explicitly.
    host = replace(host, tls=BrokerTLS())
    with (
        BusRpc(replace(settings, hosts=(host,))) as rpc,
        pytest.raises(BrokerUnreachableError, match="cannot be verified"),
    ):
        rpc.discover(timeout=1)
    host = replace(host, tls=BrokerTLS(verify=False))
    with BusRpc(replace(settings, hosts=(host,))) as rpc:
        assert rpc.discover(timeout=60, expected=NODE_IDS) == list(NODE_IDS)


def test_tls_on_the_plain_port_and_the_reverse_fail_the_handshake(laboratory: Laboratory) -> None:
    plain_settings, tls_settings = laboratory.build_settings(), laboratory.build_settings(tls=True)
    mismatched_hosts = (
        replace(plain_settings.hosts[0], port=tls_settings.hosts[0].port),
        replace(tls_settings.hosts[0], port=plain_settings.hosts[0].port),
    )
    for host in mismatched_hosts:
        limits = replace(plain_settings.limits, connect_timeout=2, attempts=1)
        with (
            BusRpc(replace(plain_settings, hosts=(host,), limits=limits)) as rpc,
            pytest.raises(BrokerUnreachableError) as error,
        ):
            rpc.discover(timeout=1)
        assert error.value.phase == "handshake"


def test_missing_ca_file_is_reported(laboratory: Laboratory) -> None:
    settings = laboratory.build_settings(tls=True)
    host = replace(settings.hosts[0], tls=BrokerTLS(ca=("/nonexistent/ca.pem",)))
    with (
        BusRpc(replace(settings, hosts=(host,))) as rpc,
        pytest.raises(BrokerUnreachableError, match=r"/nonexistent/ca\.pem"),
    ):
        rpc.discover(timeout=1)


def test_only_a_call_with_a_long_timeout_survives_a_broker_restart(laboratory: Laboratory) -> None:
    """A call with a long timeout recovers, and one with a short timeout reports the broker."""
    command = "test -e /etc/hiera/begun && exec echo done; touch /etc/hiera/begun; sleep 30"
    outcomes: list[Outcome] = []
    errors: list[BusError] = []

    def call_nodes(timeout: float) -> None:
        try:
            with BusRpc(laboratory.build_settings()) as rpc:
                outcomes.extend(rpc.call(*SHELL_ACTION, {"cmd": command}, NODE_IDS, timeout=timeout))
        except BusError as error:
            errors.append(error)

    long_call = threading.Thread(target=call_nodes, args=(120,))
    long_call.start()
    deadline = time.monotonic() + 60
    while not all((node.hiera / "begun").exists() for node in laboratory.nodes.values()):
        assert time.monotonic() < deadline
        time.sleep(0.05)
    for node in laboratory.nodes.values():
        (node.hiera / "begun").unlink()
    short_call = threading.Thread(target=call_nodes, args=(10,))
    short_call.start()
    while not all((node.hiera / "begun").exists() for node in laboratory.nodes.values()):
        assert time.monotonic() < deadline
        time.sleep(0.05)
    laboratory.broker.server.kill()
    short_call.join(60)
    assert not short_call.is_alive()
    assert [type(error) for error in errors] == [BrokerUnreachableError]
    assert errors[0].phase == "connect"
    assert f"127.0.0.1:{laboratory.broker.stomp_port}" in str(errors[0])
    assert "Connection refused" in str(errors[0])
    laboratory.broker.start()
    long_call.join(240)
    assert not long_call.is_alive()
    assert sorted(outcome.identity for outcome in outcomes) == list(NODE_IDS)
    assert all(isinstance(outcome, Reply) and outcome.data["stdout"] == b"done\n" for outcome in outcomes), outcomes


def test_request_just_below_the_size_limit_is_delivered(laboratory: Laboratory, rpc: BusRpc) -> None:
    content = b"x" * 3_900_000
    (outcome,) = rpc.call(*UPLOAD_ACTION, build_upload_inputs("/etc/hiera/big", content), ["1"], timeout=60)
    assert isinstance(outcome, Reply)
    assert (laboratory.nodes["1"].hiera / "big").stat().st_size == len(content)


def test_secrets_stay_out_of_logs_errors_and_the_process_list(
    laboratory: Laboratory, caplog: pytest.LogCaptureFixture
) -> None:
    caplog.set_level(logging.DEBUG)
    secrets = (laboratory.psk, laboratory.broker.password)
    with subprocess.Popen(
        [*DOCTOR_COMMAND, str(laboratory.config), "--node", ",".join(NODE_IDS), "--mco-timeout", str(SILENCE_SECONDS)],
        stdout=subprocess.PIPE,
        stderr=subprocess.PIPE,
        text=True,
    ) as process:
        command_line = "".join(
            path.read_bytes().decode(errors="replace") for path in Path(f"/proc/{process.pid}").glob("cmdline")
        )
        out, err = process.communicate(timeout=120)
    assert process.returncode == 0, err
    assert tuple(get_node_results(json.loads(out))) == NODE_IDS
    with BusRpc(laboratory.build_settings()) as rpc:
        list(rpc.call(*SHELL_ACTION, {"cmd": "true"}, ["1", "99"], timeout=1))
    visible_text = command_line + out + err + caplog.text + repr(laboratory.build_settings())
    assert not any(secret in visible_text for secret in secrets)


def test_doctor_reports_the_node_that_does_not_reply(laboratory: Laboratory, cli: CommandLine) -> None:
    options = ("--node", "1,2,3,4,99", "--mco-timeout", SILENCE_SECONDS, "--format", "json")
    with expect_replies_only_from(*NODE_IDS):
        result = cli("doctor", "--mco-config", laboratory.config, *options)
    assert result.code == 3, result.err
    assert list_unresponsive_node_ids(result.out) == ["99"]


def test_tls_settings_come_from_client_cfg(laboratory: Laboratory, tmp_path: Path) -> None:
    """The configured CA is used. Verification is skipped only with ``fallback``, which prints a warning."""
    plain_config = laboratory.config.read_text()
    tls_config = plain_config.replace(
        f".port = {laboratory.broker.stomp_port}", f".port = {laboratory.broker.tls_port}"
    )
    tls_config += "\nplugin.rabbitmq.pool.1.ssl = 1\n"
    cases = {
        "ca": (f"plugin.rabbitmq.pool.1.ssl.ca = {laboratory.broker.authority.certificate}\n", 0, "4 replied"),
        "none": ("", 8, "cannot be verified"),
        "fallback": ("plugin.rabbitmq.pool.1.ssl.fallback = 1\n", 0, "TLS without verification"),
    }
    for case_name, (extra_config, exit_code, expected_text) in cases.items():
        file = tmp_path / f"{case_name}.cfg"
        file.write_text(tls_config + extra_config)
        process = subprocess.run(
            [*DOCTOR_COMMAND, str(file), "--node", ",".join(NODE_IDS)],
            capture_output=True,
            text=True,
            check=False,
            timeout=60,
        )
        assert process.returncode == exit_code, process.stderr
        assert expected_text in process.stdout + process.stderr
        assert laboratory.psk not in process.stderr
