from collections.abc import Callable
from pathlib import Path

import pytest

from configdb_sync.api.wiring.readers import load_reader_map
from configdb_sync.api.wiring.session import open_session
from configdb_sync.core.readers.model import ReaderMap

Scan = Callable[[Path], ReaderMap]


@pytest.fixture
def modules(tmp_path: Path) -> Path:
    return tmp_path / "modules"


@pytest.fixture
def scan(tmp_path: Path) -> Scan:
    """Return the readers of a modules directory, with the cache in ``tmp_path / "state"``."""

    def load(directory: Path) -> ReaderMap:
        reader_map = load_reader_map(open_session({"state": str(tmp_path / "state"), "manifests": str(directory)}), 1)
        assert reader_map is not None
        return reader_map

    return load


def list_readers(reader_map: ReaderMap, key: str, *roles: str) -> list[str]:
    """Return the tasks that may read a dotted key on a node with ``roles``, by default on any node."""
    return [reader.task for reader in reader_map.find_readers(tuple(key.split(".")), roles or None)]
