"""Package the Python programs in ``scripts`` to run on nodes, and parse their replies.

The programs use the oslo.config library and the services that are installed on the node. They are passed on the command
line and are never written to the node's disk. This module does not communicate with nodes itself.
"""

import base64
import functools
import gzip
import json
from collections.abc import Iterable
from importlib.resources import files
from typing import Any

import msgspec

from configdb_sync.basics.common.wording import sanitize_line
from configdb_sync.basics.hiera.option_files import AGENT_PROGRAMS, OPTION_FILES
from configdb_sync.errors import NodeError

_SHARED_MODULES = ("texts", "safe_files", "ini_file", "entry_point")
_MODULES = {
    **dict.fromkeys(("describe", "lint"), ("cinder_scopes", "describe_options")),
    "read": ("daemons", "read_files"),
    **dict.fromkeys(("keep", "reduce_copies", "write", "restore"), ("daemons", "read_files", "edit_files")),
}
"""The modules that each action needs in addition to ``_SHARED_MODULES``.

The last module defines a function with the same name as the action.
"""

_LOADER = """\
import sys, types
for name, source in {modules!r}:
    module = sys.modules[name] = types.ModuleType(name)
    exec(compile(source, name, "exec"), vars(module))
{statement}
"""
_CALL_ACTION = 'sys.modules["entry_point"].call(getattr(module, sys.argv[1]))'


class _Reply[T](msgspec.Struct):
    result: T | None = None
    error: str | None = None


@functools.cache
def _build_program(names: tuple[str, ...], statement: str) -> str:
    """Return a compressed program that loads the named modules and then runs ``statement``.

    The statement can refer to the last loaded module as ``module``.
    """
    directory = files(__package__) / "scripts"
    modules = [(name, (directory / f"{name}.py").read_text(encoding="ascii")) for name in names]
    source = _LOADER.format(modules=modules, statement=statement)
    return base64.b64encode(gzip.compress(source.encode(), mtime=0)).decode()


def build_node_layout() -> dict[str, Any]:
    """Return the service names and system paths that ``daemons.py`` uses to find daemons on a node.

    ``daemons.py`` recognizes most programs by their prefix: ``nova-api`` belongs to the ``nova`` service. The
    ``services`` entry maps each service to the programs that belong to it but lack its prefix. The ``agents`` entry
    maps Pacemaker's resource agents to programs. The remaining entries are the paths for finding processes,
    supervisors and network namespaces.
    """
    services: dict[str, list[str]] = {file.project: [] for file in OPTION_FILES.values()}
    for file in OPTION_FILES.values():
        services[file.project] += [name for name in file.programs if not name.startswith(f"{file.project}-")]
    return {
        "services": services,
        "agents": AGENT_PROGRAMS,
        "proc": "/proc/",
        "systemd": "/run/systemd/system",
        "upstart": "/etc/init/",
        "cib": "/var/lib/pacemaker/cib/cib.xml",
        "apache": "/var/run/apache2/apache2.pid",
        "namespaces": "/var/run/netns",
    }


def build_daemons_arguments() -> list[str]:
    """Return the first arguments for ``health.sh`` and ``restart.sh``.

    The arguments contain the ``daemons.py`` program and the result of ``build_node_layout``.
    """
    return [_build_program(("texts", "daemons"), "module.main()"), json.dumps(build_node_layout())]


def build_probes_program() -> str:
    """Return the ``probes.py`` program, encoded as an argument for ``health.sh``."""
    return _build_program(("texts", "safe_files", "ini_file", "daemons", "read_files", "probes"), "module.main()")


def build_call_arguments(action: str, requests: Iterable[object], inbox: str = "") -> list[str]:
    """Return the arguments for ``python.sh``, which runs ``action`` on a node once for each request.

    The requests are visible in the node's process list, so they must not contain option values, which may be secret.
    Send the values with ``send_to_inboxes`` instead, and pass the node's ``inbox``.
    """
    program = _build_program((*_SHARED_MODULES, *_MODULES[action]), _CALL_ACTION)
    return [inbox, action, program, *map(json.dumps, requests)]


def parse_reply(line: str, result_type: Any) -> Any:
    """Parse one reply line from a program that ran on a node, and return its result.

    If the program reported an error, return a ``NodeError``. Raises ``ValueError`` if the line is malformed.
    """
    try:
        reply = msgspec.json.decode(line, type=_Reply[result_type])
    except msgspec.DecodeError, RecursionError:
        raise ValueError("unexpected line") from None
    if reply.error is not None:
        return NodeError(sanitize_line(reply.error))
    if reply.result is None and result_type is not None:
        raise ValueError("the result is missing")
    return reply.result
