"""Creating and migrating the server's database."""

from pathlib import Path

import pytest

from configdb_sync.configdb.server.app import create_app
from configdb_sync.errors import StateError
from tests.peers.postgresql import Cluster
from tests.support.processes import start_script

START_SCRIPT = "import sys; from configdb_sync.configdb.server.app import create_app; create_app(sys.argv[1]).close()"


@pytest.mark.slow
def test_concurrent_processes_can_migrate_an_empty_database(
    backend: str, tmp_path: Path, request: pytest.FixtureRequest
) -> None:
    if backend == "postgresql":
        cluster: Cluster = request.getfixturevalue("cluster")
        url = cluster.create("empty_for_many")
    else:
        url = f"sqlite:///{tmp_path / 'new.sqlite'}"
    processes = [start_script(START_SCRIPT, url) for _ in range(4)]
    outputs = [process.communicate(timeout=60) for process in processes]
    errors = [stderr for _, stderr in outputs]
    assert [process.returncode for process in processes] == [0] * 4, errors
    assert not any(errors)


def test_database_files_are_private(tmp_path: Path) -> None:
    path = tmp_path / "new.sqlite"
    create_app(f"sqlite:///{path}").close()
    assert {file.name: file.stat().st_mode & 0o777 for file in tmp_path.iterdir()} == {
        "new.sqlite": 0o600,
        "new.sqlite.lock": 0o600,
    }


@pytest.mark.parametrize(
    ("url", "fragment"),
    [
        ("nonsense", "invalid"),
        ("mysql://localhost/x", "mysql"),
        ("sqlite://", "memory"),
        ("sqlite:///:memory:", "memory"),
        ("sqlite:////nonexistent/directory/x.sqlite", "No such file"),
        ("sqlite:////etc/hostname", "not a database"),
        ("postgresql://user:pass-word@127.0.0.1:1/x", "refused"),
    ],
)
def test_unusable_database_error_hides_the_password(url: str, fragment: str) -> None:
    with pytest.raises(StateError) as exc_info:
        create_app(url)
    assert fragment in str(exc_info.value)
    assert "pass-word" not in str(exc_info.value)
