"""Past runs and errors as JSON."""

from __future__ import annotations

from dataclasses import asdict
from typing import Any

import msgspec

from configdb_sync.errors import ConfigDBSyncError
from configdb_sync.store.runs import StoredRun
from configdb_sync.sync.render.outputs import ProblemOutput


def problem_json(problem: ConfigDBSyncError) -> dict[str, Any]:
    """Return an error as JSON values."""
    return msgspec.structs.asdict(ProblemOutput.from_error(problem))


def run_json(run: StoredRun) -> dict[str, Any]:
    """Return a run as JSON values."""
    facts = {"run": run.id, **asdict(run)}
    del facts["id"]
    for name in ("started", "finished"):
        facts[name] = None if facts[name] is None else facts[name].isoformat(timespec="seconds")
    return facts
