"""Exit codes of ``configdb-sync`` and the table that maps errors to them (``docs/reference/commands.md``)."""

from enum import IntEnum

from configdb_sync import errors


class ExitCode(IntEnum):
    """The exit codes of a command."""

    OK = 0
    INTERNAL = 1
    USAGE = 2
    PARTIAL = 3
    ENVIRONMENT = 4
    UNSAFE = 5
    ACCESS = 6
    CONFIGDB = 7
    NODES = 8
    BUSY = 9
    DRIFT = 10
    OUT_OF_TIME = 11
    CHANGED = 12


_EXIT_CODES: tuple[tuple[type[errors.ConfigDBSyncError], ExitCode], ...] = (
    (errors.BusyError, ExitCode.BUSY),
    (errors.ConcurrentChangeError, ExitCode.BUSY),
    (errors.SettingsError, ExitCode.USAGE),
    (errors.StateError, ExitCode.USAGE),
    (errors.UnknownNameError, ExitCode.USAGE),
    (errors.EnvironmentMismatchError, ExitCode.ENVIRONMENT),
    (errors.UnsafeError, ExitCode.UNSAFE),
    (errors.BusError, ExitCode.NODES),
    (errors.NailgunError, ExitCode.NODES),
    (errors.OutOfTimeError, ExitCode.OUT_OF_TIME),
    (errors.PlanChangedError, ExitCode.CHANGED),
    (errors.AccessError, ExitCode.ACCESS),
    (errors.ConfigDBError, ExitCode.CONFIGDB),
    (errors.ConfigDBSyncError, ExitCode.PARTIAL),
)


def get_exit_code(error: errors.ConfigDBSyncError) -> ExitCode:
    """Return the exit code for an error that ended a command."""
    return next(code for error_class, code in _EXIT_CODES if isinstance(error, error_class))
