"""The node health check that ``doctor`` runs, and how it reports each kind of failure."""

import base64
import gzip
from collections.abc import Iterator, Mapping, Sequence
from typing import Any

import pytest

from configdb_sync.fuel.mcollective.outcomes import ErrorReply, NoReply, Outcome, Reply, Rpc
from configdb_sync.fuel.nodes.mcollective import NodeCheck, check_over_bus

EMPTY_LISTING = b"configdb-sync 1\0t /etc/hiera\0/etc/hiera\0end"
FILE_EXISTS_REPLY = ErrorReply("1", 1, "File / already exists and may not be overwritten")


class FakeRpc(Rpc):
    """A fake bus on which node 1 returns a fixed outcome for each agent."""

    def __init__(self, shell_outcome: Outcome, upload_outcome: Outcome) -> None:
        self.outcomes = {"execute_shell_command": shell_outcome, "uploadfile": upload_outcome}
        self.requests: list[tuple[str, Mapping[str, Any]]] = []

    def call(
        self, agent: str, action: str, data: Mapping[str, Any], identities: Sequence[str], **_: Any
    ) -> Iterator[Outcome]:
        del action
        self.requests.append((agent, data))
        return iter([self.outcomes[agent]] if "1" in identities else [])

    def call_each(self, *_: Any, **__: Any) -> Iterator[Outcome]:
        raise NotImplementedError

    def discover(self, **_: Any) -> list[str]:
        raise NotImplementedError


def build_shell_reply(
    stream: bytes = EMPTY_LISTING, exit_code: int = 0, stderr: bytes = b"", sent_at: int = 0
) -> Reply:
    encoded_stream = base64.b64encode(gzip.compress(stream))
    return Reply("1", {"stdout": encoded_stream if stream else b"", "stderr": stderr, "exit_code": exit_code}, sent_at)


def check_node(shell_outcome: Outcome, upload_outcome: Outcome = FILE_EXISTS_REPLY) -> NodeCheck:
    (check,) = check_over_bus(FakeRpc(shell_outcome, upload_outcome), ["1"], timeout=5, now=lambda: 1000.0)
    return check


def test_healthy_node_has_no_error() -> None:
    assert check_node(build_shell_reply()) == NodeCheck("1")


def test_clock_offset_is_the_nodes_time_minus_ours() -> None:
    # The local clock of `check_node` is fixed at 1000.
    assert check_node(build_shell_reply(sent_at=1090)).clock_offset == 90
    assert check_node(build_shell_reply(sent_at=10)).clock_offset == -990


@pytest.mark.parametrize(
    ("shell_outcome", "upload_outcome", "message"),
    [
        (NoReply("1", "no reply"), FILE_EXISTS_REPLY, "did not respond: no reply"),
        (ErrorReply("1", 5, "no method"), FILE_EXISTS_REPLY, "the agent failed: no method"),
        (build_shell_reply(b"", 42), FILE_EXISTS_REPLY, "could not be started"),
        (build_shell_reply(b"", 1, b"sh: gzip: not found"), FILE_EXISTS_REPLY, "gzip: not found"),
        (build_shell_reply(b"configdb-sync 1\0t /etc/hiera\0\0end"), FILE_EXISTS_REPLY, "/etc/hiera does not exist"),
        (
            build_shell_reply(b"configdb-sync 1\0t /etc/hiera\0/etc/hiera\0u /etc/hiera/x\0end"),
            FILE_EXISTS_REPLY,
            "1 directories below",
        ),
        (build_shell_reply(b"nonsense\0"), FILE_EXISTS_REPLY, "expected header"),
        (build_shell_reply(), NoReply("1", "no reply"), "uploadfile agent is not working: the node did not respond"),
        (build_shell_reply(), ErrorReply("1", 4, "no such input"), "uploadfile agent is not working: the agent failed"),
        (build_shell_reply(), Reply("1", {"msg": b"File was uploaded!"}), "should have rejected"),
    ],
)
def test_each_agent_failure_is_reported_with_its_cause(
    shell_outcome: Outcome, upload_outcome: Outcome, message: str
) -> None:
    error = check_node(shell_outcome, upload_outcome).error
    assert error is not None
    assert message in error.message
    assert error.node == "1"


def test_upload_probe_cannot_overwrite_anything() -> None:
    rpc = FakeRpc(build_shell_reply(), FILE_EXISTS_REPLY)
    list(check_over_bus(rpc, ["1"], timeout=5, now=lambda: 0.0))
    (upload_inputs,) = [inputs for agent, inputs in rpc.requests if agent == "uploadfile"]
    assert upload_inputs["path"] == "/"
    assert upload_inputs["overwrite"] is False
