"""Status drivers, which determine the status of tenants, environments and data sources.

Drivers are plugins that are loaded from entry points. They run in order, and each driver can change the status that the
previous driver reported.

Drivers run as trusted code in the tenant service's process. Each call has a time limit, and any exception is treated as
a driver failure.
"""

import inspect
import os
import stat
import sys
import threading
import traceback
from collections.abc import Callable, Mapping, Sequence
from concurrent.futures import Future
from contextlib import suppress
from dataclasses import dataclass, replace
from functools import cache, partial
from importlib.metadata import entry_points
from pathlib import Path
from typing import Any

from configdb_sync.basics.common.clock import Clock
from configdb_sync.basics.common.private_files import has_trusted_owner
from configdb_sync.basics.common.threads import start_thread
from configdb_sync.configdb.client.client import ConfigDBClient
from configdb_sync.errors import ConfigDBError, SettingsError
from configdb_sync.infrastructure.store.database import Database
from configdb_sync.tenants.errors import TenantError
from configdb_sync.tenants.paths import ResourcePath
from configdb_sync.tenants.registry import Registry
from configdb_sync.tenants.status import Status, StatusUpdate

ENTRY_POINT_GROUP = "configdb_sync.status_drivers"
DEFAULT_DRIVERS = ("sync", "configdb")
DRIVER_DIRECTORY = Path("/etc/configdb-sync/drivers")
"""The directory in which operators install driver packages.

Unlike the plugin's bundled Python installation, this directory is preserved during an upgrade.
"""

MAX_DEADLINE_SECONDS = 60.0
MAX_CONCURRENT_POLLS = 4
"""The maximum number of threads per driver, including hung threads."""
_LOAD_SECONDS = 30.0


@dataclass(frozen=True)
class StatusContext:
    """The status of a tenant, environment or data source, as stored or as changed by earlier drivers.

    For a data source, ``definition`` is its ID in ConfigDB and ``run`` is the sync run that is processing it.
    ``is_set_by_driver`` is true if a driver other than the ``sync`` driver has changed the status or its details.
    """

    path: ResourcePath
    status: Status | None
    details: str | None
    definition: int | None = None
    run: str | None = None
    is_set_by_driver: bool = False

    def with_status(self, status: Status | None, details: str | None = None) -> StatusContext:
        """Return a copy with another status."""
        return replace(self, status=status, details=details)


@dataclass(frozen=True)
class DriverServices:
    """The database, ConfigDB client and clock that are passed to a driver's constructor.

    ``decide_statuses`` is for the ``sync`` driver. It maps an environment ID to the statuses by data source name.
    ``track_outside_changes`` is for the ``configdb`` driver. It stores an environment's new status if another machine
    has changed its overrides.
    """

    database: Database
    get_client: Callable[[], ConfigDBClient]
    clock: Clock
    decide_statuses: Callable[[int], Mapping[str, StatusUpdate]] = lambda _environment_id: {}
    track_outside_changes: Callable[[ConfigDBClient, int], None] = lambda _client, _environment_id: None


class StatusDriver:
    """Base class for status drivers.

    A driver must implement the three ``get_*`` methods, but does not have to inherit from this class. Each method
    returns either the unchanged ``context`` or ``context.with_status(...)``.

    Each poll runs in a new thread. If a driver times out, raises an exception, exits or returns an invalid value, it is
    ignored for that poll.

    Attributes:
        local: Set this to False if the driver uses the network. When such a driver fails, API responses are marked as
            possibly stale.
        deadline: The time limit for one poll, in seconds.
    """

    local = True
    deadline = 5.0

    def __init__(self, services: DriverServices) -> None:
        self.services = services

    def begin(self) -> None:
        """Prepare for a poll in the current thread. One poll may cover several data sources."""

    def get_tenant_status(self, context: StatusContext) -> StatusContext:
        """Return the status of a tenant."""
        return context

    def get_environment_status(self, context: StatusContext) -> StatusContext:
        """Return the status of the part of an environment that the tenant owns."""
        return context

    def get_data_source_status(self, context: StatusContext) -> StatusContext:
        """Return the status of a data source."""
        return context


class SyncDriver(StatusDriver):
    """Reports the status that follows from the recorded syncs, checks, overrides and rollouts.

    This driver always recomputes the status, ignoring the status that is passed in. For example, an ERROR that another
    driver reported in the previous poll is cleared, and that driver must report it again if the problem persists.
    """

    def __init__(self, services: DriverServices) -> None:
        super().__init__(services)
        # Cache for one poll only, because stale data would overwrite a status that a sync has reported since.
        self._poll_cache = threading.local()

    def begin(self) -> None:
        """Clear the data that was cached during the previous poll."""
        self._poll_cache.decide_statuses = cache(self.services.decide_statuses)

    def get_tenant_status(self, context: StatusContext) -> StatusContext:
        """Return the worst status of a tenant's environments, or of an environment's data sources."""
        path, registry = context.path, Registry(self.services.database)
        try:
            owner = registry.get_tenant(path.tenant) if path.environment is None else registry.locate(path).holding
            return context.with_status(*registry.derive_status(owner))
        except TenantError:
            return context  # The resource was just moved or deleted. This is not a driver failure.

    get_environment_status = get_tenant_status

    def get_data_source_status(self, context: StatusContext) -> StatusContext:
        """Return a data source's status, or None if it is unused."""
        statuses = self._poll_cache.decide_statuses(context.path.environment)
        return context.with_status(*statuses.get(context.path.data_source, (None, None)))


class ConfigDBDriver(StatusDriver):
    """Checks that ConfigDB is available and still contains each data source's resource definition.

    The driver also notices the overrides that other machines have changed, because the ``sync`` driver must work
    without ConfigDB.
    """

    local = False

    def __init__(self, services: DriverServices) -> None:
        super().__init__(services)
        self._poll_cache = threading.local()

    def begin(self) -> None:
        """Check each environment once in a poll."""
        self._poll_cache.check_environment = cache(self._check_environment)

    def get_data_source_status(self, context: StatusContext) -> StatusContext:
        """Report ERROR if the definition is missing. Raises ``ConfigDBError`` if ConfigDB is unavailable."""
        check_environment = self._poll_cache.check_environment
        if context.definition is None or context.definition in check_environment(context.path.environment):
            return context
        return context.with_status(Status.ERROR, f"resource definition {context.definition} is missing from ConfigDB")

    def _check_environment(self, environment_id: int) -> frozenset[int]:
        """Track the outside changes to an environment, and return the IDs of its definitions."""
        client = self.services.get_client()
        self.services.track_outside_changes(client, environment_id)
        remote_environment = client.get_environment(environment_id)
        if remote_environment is None:
            return frozenset()
        return frozenset(
            definition.id
            for component in client.list_components()
            if remote_environment.has_component(component)
            for definition in component.definitions
        )


def load_drivers(names: Sequence[str], services: DriverServices) -> dict[str, StatusDriver]:
    """Create the named drivers, in order.

    Raises ``SettingsError`` if a driver is not installed, fails to load, hangs or lacks a method, or if other
    users could change the code in ``DRIVER_DIRECTORY``.
    """
    if not set(names) <= set(DEFAULT_DRIVERS):
        _add_to_import_path(DRIVER_DIRECTORY)
    # The built-in drivers must also work without entry points, as in the Fuel plugin.
    loaders: dict[str, Callable[[], Callable[[DriverServices], StatusDriver]]] = {
        "sync": lambda: SyncDriver,
        "configdb": lambda: ConfigDBDriver,
        **{entry_point.name: entry_point.load for entry_point in entry_points(group=ENTRY_POINT_GROUP)},
    }
    drivers: dict[str, StatusDriver] = {}
    for name in names:
        if name not in loaders:
            raise SettingsError(
                f"status driver {name!r} is not installed",
                hint=f"choose from: {', '.join(sorted(loaders))}; or unpack the driver's wheel into {DRIVER_DIRECTORY}",
            )
        creation = start_thread(partial(_create_driver, loaders[name], services))
        if failure := _wait_for_failure(creation, _LOAD_SECONDS):
            raise SettingsError(
                f"status driver {name!r} cannot be loaded: {failure}",
                hint="correct the driver, or remove it from `drivers`",
            )
        drivers[name] = creation.result()
    return drivers


def _add_to_import_path(directory: Path) -> None:
    """Make the packages in a directory importable, if it exists. Raises ``SettingsError`` if that would be unsafe."""
    if not os.access(directory, os.F_OK):
        return
    for path in (directory.parent.resolve(), directory, *directory.rglob("*")):
        path_stat = path.lstat()
        if stat.S_ISLNK(path_stat.st_mode):
            raise SettingsError(
                f"the status drivers are not loaded, because {path} is a link", hint="replace it with a copy"
            )
        if path_stat.st_mode & (stat.S_IWGRP | stat.S_IWOTH) or not has_trusted_owner(path_stat):
            raise SettingsError(
                f"the status drivers are not loaded, because another user can change {path}",
                hint=f"check its content, then run `chown -R root {path}` and `chmod -R go-w {path}`",
            )
    # Append the directory, so that a driver's libraries cannot shadow the service's libraries.
    if str(directory) not in sys.path:
        sys.path.append(str(directory))


class InvalidDriverError(Exception):
    """A driver does not implement the interface. The message is safe to log: it contains no text from the driver."""


def _create_driver(
    load_class: Callable[[], Callable[[DriverServices], StatusDriver]], services: DriverServices
) -> StatusDriver:
    driver_class = None
    try:
        driver_class = load_class()
        driver = driver_class(services)
        _check_interface(driver)
    except BaseException as error:  # SystemExit is a failure too.
        raise InvalidDriverError(_describe_load_error(error, driver_class)) from None
    return driver


def _check_interface(driver: object) -> None:
    for method_name in ("get_tenant_status", "get_environment_status", "get_data_source_status"):
        if not callable(getattr(driver, method_name, None)):
            raise InvalidDriverError(f"the driver has no method {method_name!r}")
    deadline = getattr(driver, "deadline", StatusDriver.deadline)
    if isinstance(deadline, bool) or not isinstance(deadline, int | float) or not 0 < deadline <= MAX_DEADLINE_SECONDS:
        raise InvalidDriverError(
            f"the driver's deadline must be more than 0 and at most {MAX_DEADLINE_SECONDS:g} seconds"
        )


def _describe_load_error(error: BaseException, driver_class: Callable[..., object] | None) -> str:
    """Return why a driver failed to load, with its file and line. ``driver_class`` is None if the import failed."""
    reason = _describe_error(error)
    if isinstance(error, ModuleNotFoundError):
        reason += f" for {error.name!r}"
    if isinstance(error, SyntaxError) and error.filename:
        return f"{reason} at {error.filename}:{error.lineno}"
    if location := _find_driver_line(error):
        return f"{reason} at {location}"
    if driver_class is None:
        return f"{reason}; its entry point does not name an installed class"
    # None of the driver's code has failed, so the fault is in the definition of its class.
    if isinstance(error, TypeError):
        reason += "; the class must accept the DriverServices as its only argument"
    with suppress(OSError, TypeError):  # The source code may be unavailable.
        _, line_number = inspect.getsourcelines(driver_class)
        reason += f" (defined at {inspect.getfile(driver_class)}:{line_number})"
    return reason


def _find_driver_line(error: BaseException) -> str | None:
    """Return ``FILE:LINE`` of the last line that ran in the driver's package, or None if no line of it ran."""
    lines_by_package = {}
    for frame, line_number in traceback.walk_tb(error.__traceback__):
        package = str(frame.f_globals.get("__name__")).partition(".")[0]
        if package not in {"configdb_sync", *sys.stdlib_module_names}:
            lines_by_package[package] = f"{frame.f_code.co_filename}:{line_number}"
    # The first package is the driver. Later packages are libraries that it called.
    return next(iter(lines_by_package.values()), None)


class GuardedDriver:
    """Runs a driver in threads, and waits at most ``deadline`` seconds for each poll."""

    def __init__(self, driver: StatusDriver) -> None:
        self._driver = driver
        self._slots = threading.BoundedSemaphore(MAX_CONCURRENT_POLLS)
        self.local = bool(getattr(driver, "local", True))
        self.deadline = float(getattr(driver, "deadline", StatusDriver.deadline))

    def poll(self, resource_kind: str, contexts: Sequence[StatusContext]) -> tuple[list[StatusContext], str | None]:
        """Poll the driver for resources of one kind, and return ``(results, failure)``.

        On success, ``failure`` is None. Otherwise, it describes the problem, and ``results`` covers only the contexts
        that were processed before the failure.
        """
        if not self._slots.acquire(timeout=self.deadline):
            return [], f"{MAX_CONCURRENT_POLLS} earlier polls are still running"
        results: list[StatusContext] = []

        def collect_results() -> None:
            # Drivers that do not inherit from StatusDriver may lack this method.
            getattr(self._driver, "begin", lambda: None)()
            get_status = getattr(self._driver, f"get_{resource_kind}_status")
            for context in contexts:
                result = validate_driver_result(context, get_status(context))
                is_changed = context.is_set_by_driver or result != context
                results.append(
                    replace(result, is_set_by_driver=is_changed and not isinstance(self._driver, SyncDriver))
                )

        polling = start_thread(collect_results)
        polling.add_done_callback(lambda _: self._slots.release())
        failure = _wait_for_failure(polling, self.deadline)
        return list(results), failure


def _wait_for_failure(future: Future[Any], seconds: float) -> str | None:
    """Wait for a driver call, and return the reason for its failure, or None if it succeeded in time."""
    try:
        error = future.exception(seconds)
    except TimeoutError:
        return f"it took more than {seconds:g} s"
    return None if error is None else _describe_error(error)


def _describe_error(error: BaseException) -> str:
    # The messages of other exceptions may contain secrets.
    return str(error) if isinstance(error, ConfigDBError | InvalidDriverError) else type(error).__name__


def validate_driver_result(context: StatusContext, result: object) -> StatusContext:
    """Validate and return a driver's result.

    Raises ``InvalidDriverError`` if the result has the wrong type, or changes anything other than the status and
    details.
    """
    if not isinstance(result, StatusContext):
        raise InvalidDriverError(f"the driver returned {type(result).__name__}, not a StatusContext")
    if not (result.status is None or isinstance(result.status, Status)):
        raise InvalidDriverError(
            f"the driver returned a status of type {type(result.status).__name__}, not a Status or None"
        )
    if not (result.details is None or isinstance(result.details, str)):
        raise InvalidDriverError(
            f"the driver returned details of type {type(result.details).__name__}, not a string or None"
        )
    updated_context = context.with_status(result.status, result.details)
    if result != updated_context:
        raise InvalidDriverError("the driver changed more than the status and details")
    return updated_context
