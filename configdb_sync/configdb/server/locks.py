"""The locks that keep documents consistent with structural changes.

The structure determines where documents live. It consists of the *catalog* (components and resource definitions) and
the environments with their levels and components. Each write transaction starts by taking up to two locks, always in
this order:

======================================================  =========  ===========
A transaction that changes                              Catalog    Environment
======================================================  =========  ===========
documents in an environment                             shared     shared
an environment's levels or components, or deletes it    shared     exclusive
components or definitions, or creates an environment    exclusive
======================================================  =========  ===========

A document is therefore written entirely before or entirely after a structural change. SQLite does not need these locks,
because it allows only one writer at a time. All writes go through the functions in this module. A callback that is
passed to these functions must be safe to run again from the start.
"""

from collections.abc import Callable

from sqlalchemy import Connection, Integer, bindparam, func, select

from configdb_sync.infrastructure.store.database import Database

type Callback[Result] = Callable[[Connection], Result]

_CATALOG_KEY, _ENVIRONMENT_KEY = 0x636F6E66, 0x636F6E67
"""The first key of each PostgreSQL advisory lock. The values are arbitrary but must match in all processes."""

_NUMBER = bindparam("number", type_=Integer)
_SHARED, _EXCLUSIVE = func.pg_advisory_xact_lock_shared, func.pg_advisory_xact_lock
_CONTENTS_LOCKS = select(_SHARED(_CATALOG_KEY, 0), _SHARED(_ENVIRONMENT_KEY, _NUMBER))
_STRUCTURE_LOCKS = select(_SHARED(_CATALOG_KEY, 0), _EXCLUSIVE(_ENVIRONMENT_KEY, _NUMBER))
_CATALOG_LOCK = select(_EXCLUSIVE(_CATALOG_KEY, 0))


def run_document_transaction[Result](database: Database, environment_id: int, callback: Callback[Result]) -> Result:
    """Run ``callback`` in a transaction that changes documents.

    The environment's levels, components and resource definitions cannot change until the transaction ends.
    """
    # Retry because a concurrent cleanup of unused blocks may delete a block that the new version refers to.
    return database.write(
        callback, retry_on_conflict=True, locks=(_CONTENTS_LOCKS, {"number": _get_lock_number(environment_id)})
    )


def run_structure_transaction[Result](
    database: Database, environment_id: int | None, callback: Callback[Result]
) -> Result:
    """Run ``callback`` in a transaction that has exclusive access to one environment, or to all without an ID."""
    if environment_id is None:
        return database.write(callback, locks=(_CATALOG_LOCK, {}))
    return database.write(callback, locks=(_STRUCTURE_LOCKS, {"number": _get_lock_number(environment_id)}))


def _get_lock_number(environment_id: int) -> int:
    # IDs have 63 bits, but lock keys are signed 32-bit integers. A collision only causes extra waiting.
    return environment_id % 2**31
