"""The exception hierarchy.

``basics.common.exit_codes`` maps these classes to exit codes. A package that needs a more specific error subclasses
one of them.
"""

from __future__ import annotations

import dataclasses
import errno
import re
import sys
from dataclasses import dataclass, field
from typing import Self

_PHASE_DESCRIPTIONS: dict[str | None, str] = {
    "handshake": "during the handshake",
    "login": "while logging in",
    "subscribe": "while subscribing",
    "call": "during a call",
    "discovery": "during discovery",
    "read": "while reading",
    "render": "while rendering",
    "move": "while moving overrides",
    "upload": "while uploading",
    "verify": "while verifying",
    "write": "while writing",
}
"""How a message names a phase. ``connect`` is left out, because those messages already start with "cannot connect"."""

_FULL_DISK_HINT = "free space on the full disk, and try again"
_SQLITE_FULL_DISK_ERRORS = frozenset({"SQLITE_FULL", "SQLITE_IOERR_SHMSIZE"})
"""The second means that the index of the write-ahead log cannot grow, which happens even to a reader."""
_POSTGRESQL_FULL_DISK_STATE = "53100"
_LOCATION = re.compile(r"(?<!\S)(\w+:)?/\S+|\bnode[- ][0-9]+|\breq-[\w-]+")
"""A path, a URL, a node's name or a request's ID."""


def identify_cause(message: str, hint: str | None = None) -> str:
    """Return a text that is the same for messages that differ only in where the problem occurred."""
    return _LOCATION.sub("", f"{message} {hint}")


def is_handling_full_disk() -> bool:
    """Return whether the exception that is being handled, or one that led to it, reports a full disk or quota."""
    error = sys.exception()
    while error is not None:
        if (
            (isinstance(error, OSError) and error.errno in {errno.ENOSPC, errno.EDQUOT})
            or getattr(error, "sqlite_errorname", None) in _SQLITE_FULL_DISK_ERRORS
            or getattr(error, "sqlstate", None) == _POSTGRESQL_FULL_DISK_STATE
        ):
            return True
        error = error.__context__  # Unlike __cause__, this is always set and has no cycles.
    return False


@dataclass(eq=False)
class ConfigDBSyncError(Exception):
    """Base class of all errors that configdb-sync raises.

    ``message`` describes the problem and never contains a secret. ``hint`` suggests a fix. The other fields give the
    context: the node's ID, the file (below ``/etc/hiera``, or a full path), the data source, the phase of the run and
    the server's request ID.

    A full disk can make almost any step fail, and the usual advice for that step would then mislead. So an error that
    is created while a full disk is being handled always gets the same hint (R8).
    """

    message: str
    hint: str | None = None
    node: str | None = None
    file: str | None = None
    data_source: str | None = None
    phase: str | None = None
    request_id: str | None = None

    def __post_init__(self) -> None:
        if is_handling_full_disk():
            self.hint = _FULL_DISK_HINT

    def __str__(self) -> str:
        context_fields = {
            "node": self.node,
            "file": self.file,
            "data source": self.data_source if self.file is None else None,
        }
        context_phrases = [f"{name} {value}" for name, value in context_fields.items() if value is not None]
        if self.phase in _PHASE_DESCRIPTIONS:
            context_phrases.append(_PHASE_DESCRIPTIONS[self.phase])
        if self.request_id is not None:
            context_phrases.append(f"request {self.request_id}")
        context = ", ".join(context_phrases)
        text = f"{context}: {self.message}" if context else self.message
        return f"{text} ({self.hint})" if self.hint else text

    @property
    def cause_id(self) -> str:
        """A text that is the same wherever this problem occurs."""
        return identify_cause(self.message, self.hint)

    def detach(self) -> Self:
        """Return a copy without the traceback and the cause. Store and re-raise only such copies (U13).

        A traceback keeps the local variables of all its frames alive, such as a node's files and their parsed values.
        """
        return dataclasses.replace(self)

    def with_context(
        self,
        *,
        node: str | None = None,
        file: str | None = None,
        data_source: str | None = None,
        phase: str | None = None,
    ) -> ConfigDBSyncError:
        """Return a detached copy of the error with the given context. Fields that are already set are not replaced."""
        return dataclasses.replace(
            self,
            node=self.node or node,
            file=self.file or file,
            data_source=self.data_source or data_source,
            phase=self.phase or phase,
        )


@dataclass(eq=False)
class SettingsError(ConfigDBSyncError):
    """A flag, environment variable or setting is missing, invalid or conflicts with another (U3). Requires a hint."""

    hint: str = field()


@dataclass(eq=False)
class StateError(ConfigDBSyncError):
    """The state directory or the state database cannot be used. Requires a hint."""

    hint: str = field()


@dataclass(eq=False)
class NewerFormatError(StateError):
    """Stored data was written by a newer version of configdb-sync. It was neither used nor changed (R8)."""

    hint: str = "upgrade configdb-sync on this machine"


class DamagedStateError(StateError):
    """A part of the state is corrupt or lost. Trying again does not help (R8)."""


class EnvironmentMismatchError(ConfigDBSyncError):
    """The requested environment does not match the nodes' facts (U4), or has unexpected levels (U6)."""


class NodeError(ConfigDBSyncError):
    """A node cannot be processed: it is unreachable, its facts conflict, or it has no base file (U4, U7)."""


class NotDeployedError(NodeError):
    """Fuel has not set up Hiera on a node, so no deployment has included it yet (F6)."""


class DocumentError(ConfigDBSyncError):
    """A document is unreadable, is not a mapping, or cannot be converted without loss (U11, U19)."""


class AmbiguousError(ConfigDBSyncError):
    """A key matches none of its known values, so it is neither uploaded nor written until the user decides (U18)."""


class NodeFileError(ConfigDBSyncError):
    """A file on a node cannot be read or written."""


class FileChangedError(NodeFileError):
    """A file on a node changed after this run read it, so it was not written."""


class UnsafeError(ConfigDBSyncError):
    """The safety check withheld a change (F5, RUN-01)."""


class DecisionRequiredError(ConfigDBSyncError):
    """A file and ConfigDB differ until the user decides, but the file has every override that is in force (F8).

    The node has not failed: a deployment or a rollout continues, and a finding names the command that settles it.
    """


class UnknownOriginError(DecisionRequiredError, AmbiguousError):
    """An override has ended, but its value stays in the file because it may be Fuel's own by now (U36)."""


class WithheldUploadError(DecisionRequiredError, UnsafeError):
    """A computed file has lost so many keys that ConfigDB keeps its old version until the change is approved.

    Requirements: RUN-01.
    """


class BusyError(ConfigDBSyncError):
    """Another run holds the lock."""


class OutOfTimeError(ConfigDBSyncError):
    """The run reached its time limit. The next run does the remaining work."""


class PlanChangedError(ConfigDBSyncError):
    """The current plan does not have the expected digest. Nothing was changed."""


class BusError(ConfigDBSyncError):
    """The message bus is unreachable, rejected the login or a request, or dropped the connection (U8)."""


class NailgunError(ConfigDBSyncError):
    """A request to Nailgun failed (U4, U21)."""


class ConfigDBError(ConfigDBSyncError):
    """A request to ConfigDB failed."""


class AccessError(ConfigDBError):
    """ConfigDB, Keystone or Nailgun rejected the credentials, or none were given (401, 403)."""


class UnavailableError(ConfigDBError):
    """ConfigDB is unreachable or keeps failing."""


class UnexpectedResponseError(ConfigDBError):
    """A response has the wrong type, is truncated, or contradicts the request."""


@dataclass(eq=False)
class StaleResponseError(UnexpectedResponseError):
    """Two responses that describe the same data disagree, so nothing was removed on the strength of either (R8)."""

    hint: str = "try again; if this persists, check for a cache or an outdated replica between here and the server"


class NotFoundError(ConfigDBError):
    """The environment, level or data source does not exist in ConfigDB (404)."""


class UnknownNameError(NotFoundError):
    """ConfigDB does not have the environment, data source or version that the user asked for."""


class RequestRejectedError(ConfigDBError):
    """The server rejected the request with a 4xx status that has no class of its own, such as 400 or 422."""


class ConflictError(ConfigDBError):
    """The object already exists, was changed concurrently, or is invalid (409). Only a GET can show which."""


class ConcurrentChangeError(ConflictError):
    """Another client changed the same data at the same time. Trying again usually succeeds."""


class PreconditionError(ConfigDBError):
    """The document no longer has the ETag that was sent (412)."""


class UnsupportedError(ConfigDBError):
    """The server lacks a capability that the operation needs."""


class ConnectionLostError(UnavailableError):
    """The connection broke or timed out. The server may or may not have processed the request."""


class ThrottledError(UnavailableError):
    """The server keeps returning 429, or returned 503 with a ``Retry-After`` that is too long."""


class TLSError(UnavailableError):
    """The server's certificate cannot be verified. Nothing was sent."""


class NailgunUnavailableError(NailgunError):
    """Nailgun is unreachable, has an unverifiable certificate, or keeps failing."""


class RunOutcomeUnknownError(NailgunUnavailableError):
    """A request to run tasks got no usable response. Only the list of transactions can show whether they started."""


class RunRefusedError(NailgunError):
    """A request to run tasks was refused, so nothing started."""


class EnvironmentBusyError(RunRefusedError):
    """Another transaction is running in the environment."""


class NailgunResponseError(NailgunError):
    """A response from Nailgun has the wrong type, is truncated or too large, or redirects to another server."""
