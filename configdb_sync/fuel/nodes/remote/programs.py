"""Build and read the calls of the Python programs in ``scripts``, which run on nodes (U38, U40). No I/O with a node.

The programs use the oslo.config and the services that a node has installed. Nothing is copied to its disk.
"""

from __future__ import annotations

import base64
import functools
import gzip
import json
from collections.abc import Iterable
from importlib.resources import files
from typing import Any, Generic, TypeVar

import msgspec

from configdb_sync.basics.common.names import sanitize_line
from configdb_sync.errors import NodeError

T = TypeVar("T")

UPLOAD_FILE = "upload.json"
"""The file in a call's private directory for what must not be seen in the process list."""

_MODULES = {
    "describe": ("describe_options",),
    "lint": ("describe_options",),
    "read": ("read_files",),
    **dict.fromkeys(("keep", "write", "restore"), ("read_files", "edit_files")),
}
"""The modules of each action. The last one has the function of that name."""

_LOADER = """\
import sys, types
for name, source in {modules!r}:
    module = sys.modules[name] = types.ModuleType(name)
    exec(compile(source, name, "exec"), vars(module))
sys.modules["entry_point"].call(getattr(module, sys.argv[1]))
"""


class _Reply(msgspec.Struct, Generic[T]):
    result: T | None = None
    error: str | None = None


@functools.cache
def _build_program(action: str) -> str:
    directory = files(__package__) / "scripts"
    names = ("ini_file", "entry_point", *_MODULES[action])
    modules = [(name, (directory / f"{name}.py").read_text(encoding="ascii")) for name in names]
    return base64.b64encode(gzip.compress(_LOADER.format(modules=modules).encode(), mtime=0)).decode()


def build_call_arguments(action: str, requests: Iterable[object], inbox: str = "") -> list[str]:
    """Return the arguments of ``python.sh``. The requests must contain no value."""
    return [action, inbox, _build_program(action), *map(json.dumps, requests)]


def parse_reply(line: str, result_type: Any) -> Any:
    """Return the result of one request, or a ``NodeError`` with the program's message. Raises ``ValueError``."""
    try:
        reply = msgspec.json.decode(line, type=_Reply[result_type])
    except (msgspec.DecodeError, RecursionError):
        raise ValueError("unexpected line") from None
    if reply.error is not None:
        return NodeError(sanitize_line(reply.error))
    if reply.result is None and result_type is not None:
        raise ValueError("the result is missing")
    return reply.result
