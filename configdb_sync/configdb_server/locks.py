"""The one rule of locks for structure and contents; ``docs/decisions/locks.md`` says why.

Structure is what says where a document's place is: components and resource definitions (the *catalog*), environments,
their levels and their list of components. Contents are the documents in these places. There are two locks, always
taken in this order, before anything else in the transaction:

====================================================  =========  ===================
a transaction that changes                            catalog    environment
====================================================  =========  ===================
the contents of an environment                        shared     shared
levels or components of an environment, or deletes it shared     exclusive
components, definitions, the set of environments      exclusive
====================================================  =========  ===================

So a writer finds its place and writes there before the place is changed, or finds the place as the change left it.
SQLite has one writer at a time anyway. Every change goes through one of the three functions here, and each bears
being run again from the start.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import TypeVar

from sqlalchemy import Connection, Integer, bindparam, func, select

from configdb_sync.store.database import Database

Result = TypeVar("Result")
Work = Callable[[Connection], Result]

_CATALOG_KEY, _ENVIRONMENT_KEY = 0x636F6E66, 0x636F6E67
"""PostgreSQL's first key of advisory locks: any numbers, the same in all processes."""

_NUMBER = bindparam("number", type_=Integer)
_SHARED, _EXCLUSIVE = func.pg_advisory_xact_lock_shared, func.pg_advisory_xact_lock
_CONTENTS_LOCKS = select(_SHARED(_CATALOG_KEY, 0), _SHARED(_ENVIRONMENT_KEY, _NUMBER))
_STRUCTURE_LOCKS = select(_SHARED(_CATALOG_KEY, 0), _EXCLUSIVE(_ENVIRONMENT_KEY, _NUMBER))
_CATALOG_LOCK = select(_EXCLUSIVE(_CATALOG_KEY, 0))


def change_contents(database: Database, environment: int, work: Work[Result]) -> Result:
    """Return what ``work`` does to documents of an environment, whose structure stays as it is meanwhile."""
    # A content that another transaction's sweep takes away at this moment breaks the version's foreign key.
    return database.write(
        work, retry_on_conflict=True, locks=(_CONTENTS_LOCKS, {"number": _get_lock_number(environment)})
    )


def change_structure(database: Database, environment: int, work: Work[Result]) -> Result:
    """Return what ``work`` does to one environment; nothing is written in it meanwhile."""
    return database.write(work, locks=(_STRUCTURE_LOCKS, {"number": _get_lock_number(environment)}))


def change_catalog(database: Database, work: Work[Result]) -> Result:
    """Return what ``work`` does to components, definitions or the set of environments; it is alone meanwhile."""
    return database.write(work, locks=(_CATALOG_LOCK, {}))


def _get_lock_number(environment: int) -> int:
    # Ids have 63 bits, keys 32 with a sign. Two environments of one key only wait for each other.
    return environment % 2**31
