"""The exception hierarchy.

``basics.common.exit_codes`` maps these classes to exit codes. A package that needs a more specific error subclasses
one of them.
"""

import dataclasses
import errno
import sys
from collections.abc import Iterator
from contextlib import contextmanager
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
"""The phrase that describes each phase in an error message.

The ``connect`` phase is omitted, because its messages already start with "cannot connect".
"""

FULL_DISK_HINT = "free up space on the full disk, and try again"
_SQLITE_FULL_DISK_ERRORS = frozenset({"SQLITE_FULL", "SQLITE_IOERR_SHMSIZE"})
"""The SQLite errors that indicate a full disk.

``SQLITE_IOERR_SHMSIZE`` means that the write-ahead log index cannot grow, which can happen even during a read.
"""
_POSTGRESQL_FULL_DISK_STATE = "53100"


def is_handling_full_disk() -> bool:
    """Return whether the current exception, or any exception in its chain, reports a full disk or exceeded quota."""
    error = sys.exception()
    while error is not None:
        if (
            (isinstance(error, OSError) and error.errno in {errno.ENOSPC, errno.EDQUOT})
            or getattr(error, "sqlite_errorname", None) in _SQLITE_FULL_DISK_ERRORS
            or getattr(error, "sqlstate", None) == _POSTGRESQL_FULL_DISK_STATE
            or getattr(error, "is_disk_full", False)
        ):
            return True
        error = error.__context__  # Unlike __cause__, this is always set and has no cycles.
    return False


@dataclass(eq=False)
class ConfigDBSyncError(Exception):
    """Base class of all errors that configdb-sync raises.

    If the error is caused by a full disk, its hint is replaced with the advice to free disk space. A full disk can make
    almost any step fail, and the step's usual hint would be misleading.

    Attributes:
        message: A description of the problem. It never contains a secret.
        hint: A suggested fix.
        node: The ID of the affected node.
        file: The affected file, as an absolute path or relative to ``/etc/hiera``.
        data_source: The affected data source.
        phase: The phase of the run in which the error occurred, such as ``upload``.
        request_id: The server's ID for the failed request.
        cause: What the error has in common with the same error on other nodes or files. Set it if ``message`` names a
            node, a path or a URL that varies between them.
        is_disk_full: Whether a full disk caused the error, here or on a server.
        suggests_deploy: Whether ``hint`` is to run ``deploy`` again, which a rollout's report says only once.
    """

    message: str
    hint: str | None = None
    node: str | None = None
    file: str | None = None
    data_source: str | None = None
    phase: str | None = None
    request_id: str | None = None
    cause: str | None = field(default=None, kw_only=True)
    is_disk_full: bool = field(default=False, kw_only=True)
    suggests_deploy: bool = field(default=False, kw_only=True)

    def __post_init__(self) -> None:
        if is_handling_full_disk():
            self.is_disk_full, self.hint, self.suggests_deploy = True, FULL_DISK_HINT, False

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

    @classmethod
    @contextmanager
    def wrap(
        cls, caught: type[Exception] | tuple[type[Exception], ...], problem: str, *, hint: str | None = None
    ) -> Iterator[None]:
        """Raise this error instead of a ``caught`` one in the ``with`` block, with its reason after ``problem``."""
        try:
            yield
        except caught as error:
            raise cls(f"{problem}: {getattr(error, 'strerror', None) or error}", hint=hint) from error

    @classmethod
    def get_kind(cls) -> str:
        """Return the name of this kind of error in JSON output and in the state database, such as ``NodeFile``."""
        return cls.__name__.removesuffix("Error")

    @property
    def cause_id(self) -> str:
        """A key for grouping errors that have the same cause but occurred on different nodes or files."""
        return self.cause or self.message

    def detach(self) -> Self:
        """Return a copy of the error without its traceback and cause.

        Use this copy whenever you store an error or raise a stored error again. A traceback keeps the local
        variables of all its frames in memory, which can include a node's files and their parsed values.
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
        """Return a copy of the error with the given context fields and without the traceback.

        Only missing fields are filled in. For example, ``node`` is ignored if the error already specifies a node.
        """
        return dataclasses.replace(
            self,
            node=self.node or node,
            file=self.file or file,
            data_source=self.data_source or data_source,
            phase=self.phase or phase,
        )


@dataclass(eq=False)
class SettingsError(ConfigDBSyncError):
    """An argument, environment variable or setting is missing, invalid or in conflict with another.

    This error always has a ``hint``.
    """

    hint: str = field()


@dataclass(eq=False)
class StateError(ConfigDBSyncError):
    """The state directory or the state database cannot be used. This error always has a ``hint``."""

    hint: str = field()


@dataclass(eq=False)
class NewerFormatError(StateError):
    """Stored data was written by a newer version of configdb-sync. It was neither used nor changed."""

    hint: str = "upgrade configdb-sync on this machine"


class DamagedStateError(StateError):
    """Data in the state directory or state database is corrupt or missing. Retrying does not help."""


class EnvironmentMismatchError(ConfigDBSyncError):
    """The requested environment cannot be used with these nodes or servers.

    For example, a node's files specify another environment ID, or the environment in ConfigDB has unexpected
    hierarchy levels.
    """


class NodeError(ConfigDBSyncError):
    """A node cannot be processed.

    For example, the node is unreachable, its base Hiera file is missing, or its files and Nailgun disagree about its
    ID.
    """


class NotDeployedError(NodeError):
    """A node has no Hiera configuration, because Fuel has not deployed it yet."""


class DocumentError(ConfigDBSyncError):
    """A document is unreadable, is not a mapping, or cannot be converted without loss."""


class AmbiguousError(ConfigDBSyncError):
    """A sync cannot tell whether a value in a file came from Fuel, an override or a manual edit.

    This can happen if the file's sync record is lost, for example. The value is left in the file, and the hint tells
    the user how to keep or replace it.
    """


class NodeFileError(ConfigDBSyncError):
    """A file on a node cannot be read or written."""


class FileChangedError(NodeFileError):
    """A file on a node changed after this run read it, so it was not written."""


class UnsafeError(ConfigDBSyncError):
    """An operation was refused because it could damage the cloud.

    For example, a sync would remove too many keys without approval, or a rollout would restart a member of a degraded
    cluster. The hint names the approval or the argument that allows the operation, if there is one.
    """


class DecisionRequiredError(ConfigDBSyncError):
    """A node's file differs from ConfigDB, and the user must decide how to resolve the difference.

    The file still contains every active override, so the node is not treated as failed, and a deployment or rollout
    continues. A finding shows the command that resolves the difference.
    """


class UnknownOriginError(DecisionRequiredError, AmbiguousError):
    """An override was removed or has expired, but its value was left in the file.

    Fuel may have set the same value in the meantime. Restoring the earlier value would then undo Fuel's change, so the
    user must decide which value to keep.
    """


class NewerThanBackupError(UnknownOriginError):
    """A node's overrides differ from those in a restored backup. The node keeps its values until the user chooses."""


class UndeclaredFileError(UnknownOriginError):
    """A file contains overrides, but no longer belongs to a data source, so a sync cannot change or remove them."""


class WithheldUploadError(DecisionRequiredError, UnsafeError):
    """A generated file was not uploaded, because too many of its keys have disappeared.

    ConfigDB keeps the previous version until the change is approved.
    """


class BusyError(ConfigDBSyncError):
    """Another run holds the lock."""


class OutOfTimeError(ConfigDBSyncError):
    """The run reached its time limit. The next run does the remaining work."""


class PlanChangedError(ConfigDBSyncError):
    """The plan that the user reviewed is outdated. A sync changes nothing, and a rollout starts no further batch."""


class BusError(ConfigDBSyncError):
    """The message bus is unreachable, rejected the credentials or a request, or dropped the connection."""


class NailgunError(ConfigDBSyncError):
    """A request to Nailgun failed."""


@dataclass(eq=False)
class ConfigDBError(ConfigDBSyncError):
    """A request to ConfigDB failed. If the server rejected it, ``request_line`` is its method and redacted URL."""

    request_line: str | None = field(default=None, kw_only=True)


class AccessError(ConfigDBError):
    """ConfigDB, Keystone or Nailgun rejected the credentials, or none were given (401, 403)."""


class UnavailableError(ConfigDBError):
    """ConfigDB is unreachable or keeps failing."""


class UnexpectedResponseError(ConfigDBError):
    """A response has the wrong type, is truncated, or contradicts the request."""


@dataclass(eq=False)
class StaleResponseError(UnexpectedResponseError):
    """Two responses about the same data contradict each other, so one of them may be outdated.

    For example, a document does not match the digest that ConfigDB reported for it. Outdated data could cause the wrong
    things to be deleted, so nothing was deleted.
    """

    hint: str = "try again; if this persists, check for a cache or an outdated replica between here and the server"


class NotFoundError(ConfigDBError):
    """The environment, level or data source does not exist in ConfigDB (404)."""


class UnknownNameError(NotFoundError):
    """ConfigDB does not have the environment, data source or version that the user asked for."""


class RequestRejectedError(ConfigDBError):
    """The server rejected the request with a 4xx status that has no class of its own, such as 400 or 422."""


class ConflictError(ConfigDBError):
    """The server returned 409: the object already exists, was changed concurrently, or is invalid.

    To distinguish these cases, read the object with a GET request.
    """


class ConcurrentChangeError(ConflictError):
    """Another client changed the same data at the same time. Trying again usually succeeds."""


class PreconditionError(ConfigDBError):
    """The document has changed, so the ETag in the request no longer matches (412)."""


class UnsupportedError(ConfigDBError):
    """The server lacks a capability that the operation needs."""


class ConnectionLostError(UnavailableError):
    """The connection broke or timed out. The server may or may not have processed the request."""


class ThrottledError(UnavailableError):
    """The server is limiting requests, and the client has stopped retrying.

    Either the server keeps returning 429, or it returned 503 with a ``Retry-After`` delay that exceeds the retry
    policy's ``max_retry_after``.
    """


class TLSError(UnavailableError):
    """The server's certificate cannot be verified. Nothing was sent."""


class NailgunUnavailableError(NailgunError):
    """Nailgun is unreachable, has an unverifiable certificate, or keeps failing."""


class RunOutcomeUnknownError(NailgunUnavailableError):
    """Nailgun did not return a usable response to a request to run tasks.

    The tasks may have started anyway. Check Nailgun's transaction list to find out.
    """


class RunRefusedError(NailgunError):
    """A request to run Fuel tasks was rejected, so no task was started."""


class EnvironmentBusyError(RunRefusedError):
    """Another Fuel transaction is running in the environment."""


class NailgunResponseError(NailgunError):
    """A response from Nailgun has the wrong type, is truncated or too large, or redirects to another server."""
