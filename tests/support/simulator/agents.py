"""Fuel's two MCollective agents on an in-memory tree, including the input validation from their DDLs."""

import posixpath
import re
from collections.abc import Callable, Mapping
from dataclasses import dataclass, field, replace
from typing import Any

from tests.support.simulator import scripts
from tests.support.simulator.tree import Directory, File, Tree

_UPLOAD_INPUTS = ("path", "content", "overwrite", "parents", "user_owner", "group_owner", "permissions")
_UNSAFE_PATH_PATTERN = re.compile(rb"[`$;|<>]|&&")
_MAX_PATH_LENGTH = 256
# MCollective's status codes.
_OK, _ABORTED, _INVALID_DATA, _UNKNOWN_ERROR = 0, 1, 4, 5
_EXIT_NOT_STARTED = 42


@dataclass(frozen=True)
class AgentReply:
    """An agent's status code, status message and outputs."""

    code: int
    text: str = "OK"
    data: Mapping[str, Any] = field(default_factory=dict, repr=False)


def call_agent(tree: Tree, agent: str, action: object, data: Mapping[str, Any]) -> AgentReply | None:
    """Run an action and return the reply, or None if nodes do not have this agent."""
    if agent not in _AGENTS:
        return None
    declared_action, handler = _AGENTS[agent]
    if action != declared_action:
        return AgentReply(
            _INVALID_DATA, f"Attempted to call action {action} for {agent} but it's not declared in the DDL"
        )
    return handler(tree, data)


def _execute_command(tree: Tree, data: Mapping[str, Any]) -> AgentReply:
    """Simulate the action ``execute`` of the agent ``execute_shell_command``."""
    command = data.get("cmd")
    if command is None:
        return AgentReply(_INVALID_DATA, "Action execute needs a cmd argument", _build_empty_outputs())
    if not isinstance(command, bytes):
        return AgentReply(_INVALID_DATA, "Cannot validate input cmd: value should be a string", _build_empty_outputs())
    if not command or b"\0" in command:
        return AgentReply(_OK, data={"stdout": "", "stderr": "", "exit_code": _EXIT_NOT_STARTED})
    output = scripts.execute(tree, command.decode("utf-8", "surrogateescape"))
    return AgentReply(
        _OK,
        data={
            "stdout": _encode_output(output.stdout),
            "stderr": _encode_output(output.stderr),
            "exit_code": output.exit_code,
        },
    )


def _encode_output(content: bytes) -> str | bytes:
    """Encode output like the Ruby agent: ASCII as text, anything else as bytes."""
    return content.decode("ascii") if content.isascii() else content


def _build_empty_outputs() -> dict[str, None]:
    return dict.fromkeys(("stdout", "stderr", "exit_code"))


def _upload(tree: Tree, data: Mapping[str, Any]) -> AgentReply:
    """Simulate the action ``upload`` of the agent ``uploadfile``."""
    error = _find_upload_error(data)
    if error is not None:
        return AgentReply(_INVALID_DATA, error, {"msg": None})
    path = data["path"].decode("utf-8", "surrogateescape")
    resolved_path = tree.resolve(path)
    existing = tree.find(path)
    if existing is not None and not data["overwrite"]:
        return AgentReply(_ABORTED, f"File {path} already exists and may not be overwritten", {"msg": None})
    if resolved_path is None or not isinstance(tree.find(posixpath.dirname(path)), Directory):
        return AgentReply(_ABORTED, f"Directory {posixpath.dirname(path)} does not exist", {"msg": None})
    if isinstance(existing, Directory):
        return AgentReply(_UNKNOWN_ERROR, f"Is a directory @ rb_sysopen - {path}", {"msg": None})
    mode = int(data["permissions"], 8)
    now = tree.tick()
    file = existing if isinstance(existing, File) else File(b"", inode=now)
    tree.put(resolved_path, replace(file, content=data["content"], mode=mode, owner=0, group=0, time=now))
    return AgentReply(_OK, data={"msg": "File was uploaded!"})


def _find_upload_error(data: Mapping[str, Any]) -> str | None:
    """Return the real agent's error message for invalid upload arguments, or None if they are valid."""
    for name in _UPLOAD_INPUTS:
        if data.get(name) is None:
            return f"Action upload needs a {name} argument"
        if isinstance(data[name], bool) != (name in {"overwrite", "parents"}):
            return f"Cannot validate input {name}: value should be a {'boolean' if name == 'overwrite' else 'string'}"
    is_short_enough = len(data["path"].decode("utf-8", "replace")) <= _MAX_PATH_LENGTH
    checks = {
        f"path: Input string is longer than {_MAX_PATH_LENGTH} character(s)": is_short_enough,
        "path: value should not have shell characters in it": not _UNSAFE_PATH_PATTERN.search(data["path"]),
        "content: value should match ^.+$": data["content"].strip(b"\n"),
        "permissions: value should match ^[0-7]{3,4}$": re.fullmatch(rb"[0-7]{3,4}", data["permissions"]),
    }
    return next((f"Cannot validate input {message}" for message, is_valid in checks.items() if not is_valid), None)


_AGENTS: Mapping[str, tuple[bytes | str, Callable[[Tree, Mapping[str, Any]], AgentReply]]] = {
    "execute_shell_command": ("execute", _execute_command),
    "uploadfile": ("upload", _upload),
}
