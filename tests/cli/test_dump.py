"""dump and load between the servers."""

from __future__ import annotations

import json
import stat
from pathlib import Path

import pytest

from configdb_sync.api.embedded import connect_embedded
from configdb_sync.configdb import changes
from configdb_sync.errors import ConflictError, DocumentError, EnvironmentMismatchError, NotFoundError, SettingsError
from tests.cli.support import Run
from tests.support.product import Product, create_product
from tests.support.trees import create_node_trees


@pytest.fixture
def other(tmp_path: Path) -> Run:
    """A second, empty ConfigDB."""
    return Run(tmp_path / "state", ("--configdb", "embedded", "--configdb-database", f"sqlite:///{tmp_path}/other.db"))


@pytest.fixture
def dumped(run: Run, database: str, tmp_path: Path) -> Path:
    run("config override", "-k", "debug", "-t", "int", "-v", "1")
    with connect_embedded(database) as client:  # Only another tool can create a level that is not a node's ID.
        address = changes.resolve_address(client, 7, (("nodes", "node 47"),), "override/plugins")
        client.put_values(7, address.levels, address.definition, {"é/☃": None})
    result = run.bare("admin", "dump", "--env", "7", str(tmp_path / "dump"))
    assert result.stdout == f"environment 7: 3 documents are in {tmp_path / 'dump'}.\n"
    return tmp_path / "dump"


def contents(run: Run, env: str = "7") -> list[str]:
    return [
        run.bare("config get", "--env", env, "-r", source, *level, *kind).stdout
        for source in ("globals", "override/plugins")
        for level in ([], ["--level", "nodes=46"], ["--level", "nodes=node 47"])
        for kind in ([], ["--values"], ["--overrides"])
    ]


def test_what_was_dumped_is_loaded_elsewhere(run: Run, other: Run, dumped: Path) -> None:
    assert other.bare("admin", "load", str(dumped)).stdout == "environment 7: 4 documents written, 0 unchanged.\n"
    assert contents(other) == contents(run)
    assert other.bare("admin", "load", str(dumped)).stdout == "environment 7: 0 documents written, 4 unchanged.\n"


def test_rules_are_loaded_as_rules(product: Product, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """U32: without the ledgers, the rendered blocks would arrive as raw overrides."""
    assert product("sync", "--env", 5, "--from", create_node_trees(tmp_path / "trees", "1")).code == 0
    assert product("override", "set", "nova.debug=true", "--all", "--reason", "ticket 4711").code == 0
    assert product("admin", "dump", "--env", 5, tmp_path / "dump").code == 0
    new_master = create_product(tmp_path / "new-state", monkeypatch)
    assert new_master("admin", "load", tmp_path / "dump").code == 0
    assert new_master("override", "list", "-f", "json").json == product("override", "list", "-f", "json").json


def test_a_dump_is_for_its_owner_alone(dumped: Path) -> None:
    """It holds every password of the cloud."""
    assert stat.S_IMODE(dumped.stat().st_mode) == 0o700
    assert {stat.S_IMODE(path.stat().st_mode) for path in dumped.iterdir()} == {0o600}
    assert all(path.name.isascii() for path in dumped.iterdir())


def test_what_is_there_and_differs_is_replaced_only_when_asked(run: Run, other: Run, dumped: Path) -> None:
    other.bare("admin", "load", str(dumped))
    other("config override", "-k", "debug", "-t", "int", "-v", "2")
    other("config set", "-k", "debug", "-t", "int", "-v", "3")
    before = contents(other)
    with pytest.raises(
        ConflictError, match=r"globals at /nodes/46/ .* already has different values; nothing was written"
    ):
        other.bare("admin", "load", str(dumped))
    assert contents(other) == before
    assert "2 documents written" in other.bare("admin", "load", "--replace", str(dumped)).stdout
    assert contents(other) == contents(run)


def test_another_number(run: Run, dumped: Path) -> None:
    run.bare("admin", "load", "--env", "8", str(dumped))
    assert contents(run, "8") == contents(run, "7")
    run("config set", "-k", "debug", "-t", "int", "-v", "3")
    assert contents(run, "8") != contents(run, "7")


def test_to_0_1_0_and_back(
    run: Run, other: Run, dumped: Path, legacy_url: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """0.1.0 doesn't list its nodes: they are named."""
    monkeypatch.setattr(
        "configdb_sync.configdb.addresses.Addresses.is_node_value", lambda *_: True
    )  # Accept "node 47".
    legacy = Run(run.state, ("--configdb", legacy_url))
    assert "4 documents written" in legacy.bare("admin", "load", str(dumped)).stdout
    with pytest.raises(SettingsError, match="with --level"):
        legacy.bare("admin", "dump", "--env", "7", str(tmp_path / "second"))
    legacy.bare(
        "admin", "dump", "--env", "7", "--level", "nodes=46", "--level", "nodes=node 47", str(tmp_path / "second")
    )
    other.bare("admin", "load", str(tmp_path / "second"))
    assert contents(other) == contents(run)


def test_levels_below_levels(run: Run, other: Run, tmp_path: Path) -> None:
    """The way to a document doesn't count, only its own level does."""
    with connect_embedded(run.configdb[-1]) as client:
        component = client.create_component("c", ["s"])
        client.create_environment(9, [component.id], ["cluster", "nodes"])
        number = component.definitions[0].id
        client.put_values(9, (("cluster", "c1"),), number, {"a": 1})
        client.put_overrides(9, (("cluster", "c2"), ("nodes", "3")), number, {"a": 3})
    run.bare("admin", "dump", "--env", "9", str(tmp_path / "dump"))
    other.bare("admin", "load", str(tmp_path / "dump"))
    with connect_embedded(other.configdb[-1]) as client:
        number = client.list_components()[0].definitions[0].id
        assert client.get_effective(9, (("cluster", "c1"), ("nodes", "3")), number) == {"a": 3}
        assert client.get_effective(9, (("cluster", "c1"),), number) == {"a": 1}


def test_what_can_not_be_loaded(run: Run, other: Run, dumped: Path, tmp_path: Path) -> None:
    with pytest.raises(SettingsError, match="is not a dump"):
        other.bare("admin", "load", str(tmp_path / "nothing"))
    with pytest.raises(SettingsError, match="is not empty"):
        run.bare("admin", "dump", "--env", "7", str(dumped))
    with pytest.raises(NotFoundError, match="environment 99 does not exist in ConfigDB"):
        run.bare("admin", "dump", "--env", "99", str(tmp_path / "new"))
    with pytest.raises(SettingsError, match=r"--level is only needed for tuning-box 0\.1\.0"):
        run.bare("admin", "dump", "--env", "7", "--level", "nodes=46", str(tmp_path / "new"))
    with connect_embedded(other.configdb[-1]) as client:
        client.create_environment(7, [], ["role"])
    with pytest.raises(EnvironmentMismatchError, match=r"levels \['role'\], but the dump has \['nodes'\]"):
        other.bare("admin", "load", str(dumped))


@pytest.mark.parametrize(
    "change",
    [
        {"levels": "x"},
        {"levels": [["nodes"]]},
        {"levels": [["nodes", 1]]},
        {"data_source": None},
        {"data_source": "unknown"},
        {"values": []},
        {"overrides": None},
    ],
)
def test_a_broken_file_is_found_before_anything_is_sent(other: Run, dumped: Path, change: dict[str, object]) -> None:
    file = next(path for path in sorted(dumped.iterdir()) if path.name != "environment.json")
    file.write_text(json.dumps({**json.loads(file.read_text()), **change}))
    with pytest.raises(DocumentError):
        other.bare("admin", "load", str(dumped))
    with connect_embedded(other.configdb[-1]) as client:
        assert client.list_components() == []


@pytest.mark.parametrize("text", ["{", "[]", "{}", '{"format": 2}', '{"format": 1, "environment": 1, "levels": [1]}'])
def test_a_broken_outline(other: Run, dumped: Path, text: str) -> None:
    (dumped / "environment.json").write_text(text)
    with pytest.raises(DocumentError):
        other.bare("admin", "load", str(dumped))
