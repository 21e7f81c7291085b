"""The status of tenants, environments and data sources, and the rules for aggregating it."""

from collections.abc import Sequence
from dataclasses import dataclass
from enum import StrEnum
from typing import Literal, cast

MAX_DETAILS_LENGTH = 4096
_MAX_LISTED_DETAILS = 6
_TRUNCATION_MARK = " ... (truncated)"

UNKNOWN_PREFIX = "the files could not be checked, because "
"""The start of the details that distinguish an unknown status from an unused data source. Both are stored as None."""

StatusName = Literal["ACTIVE", "BUILD", "ERROR"]


class Status(StrEnum):
    """The status of a resource, as stored in the database. An unknown status is None."""

    ACTIVE = "active"
    BUILD = "build"
    ERROR = "error"


StatusUpdate = tuple[Status | None, str | None]
"""A status and its details."""
_BEST_TO_WORST = (None, Status.ACTIVE, Status.BUILD, Status.ERROR)


def rank_status(status: Status | None) -> int:
    """Return a number that is higher for a worse status."""
    return _BEST_TO_WORST.index(status)


def list_worse_statuses(status: Status | None) -> list[Status]:
    """Return the statuses that are worse than ``status``."""
    return [worse for worse in _BEST_TO_WORST[rank_status(status) + 1 :] if worse is not None]


def select_worst(*updates: StatusUpdate) -> StatusUpdate:
    """Return the update with the worst status. If there is a tie, return the first of them."""
    return max(updates, key=lambda update: rank_status(update[0]))


def describe_running_sync(run_id: str | None) -> StatusUpdate:
    """Return the status and details of a data source that is being synced."""
    return Status.BUILD, f"run {run_id} is in progress"


def format_status(status: Status | None) -> StatusName | None:
    """Return the uppercase status name that the API uses, such as ``ACTIVE``."""
    return None if status is None else cast("StatusName", status.name)


def truncate_details(details: str | None) -> str | None:
    """Prepare status details for storage: replace NULs and surrogates, and truncate to 4096 characters."""
    if not details:
        return None
    details = details.replace("\0", "\ufffd").encode("utf-8", "replace").decode("utf-8")
    if len(details) <= MAX_DETAILS_LENGTH:
        return details
    return details[: MAX_DETAILS_LENGTH - len(_TRUNCATION_MARK)] + _TRUNCATION_MARK


def join_details(texts: Sequence[str]) -> str | None:
    """Combine the first few of ``texts`` into status details, and count the others."""
    omitted_count = len(texts) - _MAX_LISTED_DETAILS
    suffix = f"; and {omitted_count} more" if omitted_count > 0 else ""
    return truncate_details("; ".join(texts[:_MAX_LISTED_DETAILS]) + suffix)


@dataclass(frozen=True)
class StatusCounts:
    """The number of data sources, in total and by status."""

    size: int = 0
    active: int = 0
    build: int = 0
    error: int = 0

    @property
    def status(self) -> Status | None:
        """The worst status of any data source. From worst to best, the order is ERROR, BUILD, ACTIVE, None."""
        if self.error:
            return Status.ERROR
        if self.build:
            return Status.BUILD
        return Status.ACTIVE if self.active else None

    @property
    def details(self) -> str | None:
        """A summary of the counts, such as ``data sources: 5 in sync, 2 unused``.

        A data source is unused if its file does not exist on any node.
        """
        status = self.status
        if status is None:
            return None
        if status is Status.ACTIVE:
            unused_count = self.size - self.active
            return f"data sources: {self.active} in sync" + (f", {unused_count} unused" if unused_count else "")
        return f"{self.error or self.build} of {self.size} data sources: {status.name}"

    def __add__(self, other: StatusCounts) -> StatusCounts:
        return StatusCounts(
            self.size + other.size, self.active + other.active, self.build + other.build, self.error + other.error
        )

    def __neg__(self) -> StatusCounts:
        return StatusCounts(-self.size, -self.active, -self.build, -self.error)


def count_one_data_source(status: Status | None) -> StatusCounts:
    """Return the counts for a single data source with this status."""
    return StatusCounts(
        1, active=int(status is Status.ACTIVE), build=int(status is Status.BUILD), error=int(status is Status.ERROR)
    )
