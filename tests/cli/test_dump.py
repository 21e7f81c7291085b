"""``admin dump`` and ``admin load``, also between different servers."""

import json
import stat
from pathlib import Path

import pytest

from configdb_sync.api.wiring.embedded import connect_embedded
from configdb_sync.configdb.client.dump import InvalidDumpError, LoadConflictError
from configdb_sync.errors import EnvironmentMismatchError, NotFoundError, SettingsError
from tests.cli.support import ConfigDBCommands
from tests.support.addresses import resolve_address
from tests.support.command_line import CommandLine, create_command_line
from tests.support.trees import create_node_trees


@pytest.fixture
def destination(tmp_path: Path) -> ConfigDBCommands:
    """Runs commands on a second, empty ConfigDB."""
    return ConfigDBCommands(
        tmp_path / "state", ("--configdb", "embedded", "--configdb-database", f"sqlite:///{tmp_path}/other.db")
    )


@pytest.fixture
def dump_directory(run_command: ConfigDBCommands, database_url: str, tmp_path: Path) -> Path:
    """A dump of environment 7, with an override and a document whose names are not ASCII."""
    run_command("config override", "-k", "debug", "-t", "int", "-v", "1")
    with connect_embedded(database_url) as client:  # Only another tool can create a level that is not a node's ID.
        address = resolve_address(client, 7, (("nodes", "node 47"),), "override/plugins")
        client.put_values(7, address.levels, address.definition, {"é/☃": None})
    run_command.without_document("admin dump", "--env", "7", str(tmp_path / "dump"))
    return tmp_path / "dump"


def read_documents(run_command: ConfigDBCommands, environment_id: str = "7") -> list[str]:
    """Return the effective data, values and overrides of every data source at every level."""
    return [
        run_command.without_document(
            "config get", "--env", environment_id, "-r", source, *level_options, *kind_options, "--show-secrets"
        ).stdout
        for source in ("globals", "override/plugins")
        for level_options in ([], ["--level", "nodes=46"], ["--level", "nodes=node 47"])
        for kind_options in ([], ["--values"], ["--overrides"])
    ]


@pytest.mark.slow
def test_loaded_dump_has_the_same_documents_and_a_second_load_changes_nothing(
    run_command: ConfigDBCommands, destination: ConfigDBCommands, dump_directory: Path
) -> None:
    assert (
        destination.without_document("admin load", str(dump_directory)).stdout
        == "environment 7: 4 documents written, 0 unchanged.\n"
    )
    assert read_documents(destination) == read_documents(run_command)
    assert (
        destination.without_document("admin load", str(dump_directory)).stdout
        == "environment 7: 0 documents written, 4 unchanged.\n"
    )


@pytest.mark.slow
@pytest.mark.usefixtures("dump_directory")
def test_dump_and_load_count_the_same_documents(
    run_command: ConfigDBCommands, destination: ConfigDBCommands, tmp_path: Path
) -> None:
    """Values and overrides are two documents, although they share a file."""
    directory = str(tmp_path / "second")
    assert ": 4 documents written" in run_command.without_document("admin dump", "--env", "7", directory).stdout
    assert ": 4 documents written" in destination.without_document("admin load", directory).stdout


@pytest.mark.slow
def test_rules_remain_rules_after_dump_and_load(
    cli: CommandLine, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The dump records which blocks the rules wrote, so these do not turn into raw overrides."""
    assert cli("sync", "--env", 5, "--from", create_node_trees(tmp_path / "trees", "1")).code == 0
    assert cli("override", "set", "nova.debug=true", "--all", "--reason", "ticket 4711").code == 0
    assert cli("admin", "dump", "--env", 5, tmp_path / "dump").code == 0
    new_master = create_command_line(tmp_path / "new-state", monkeypatch)
    assert new_master("admin", "load", tmp_path / "dump").code == 0
    assert new_master("override", "list", "-f", "json").json == cli("override", "list", "-f", "json").json
    assert "Environment 5 is in ConfigDB" in new_master("status").err


def test_dump_is_readable_only_by_its_owner(dump_directory: Path) -> None:
    """A dump contains every password of the cloud."""
    assert stat.S_IMODE(dump_directory.stat().st_mode) == 0o700
    assert {stat.S_IMODE(path.stat().st_mode) for path in dump_directory.iterdir()} == {0o600}
    assert all(path.name.isascii() for path in dump_directory.iterdir())


@pytest.mark.slow
def test_differing_documents_require_replace(
    run_command: ConfigDBCommands, destination: ConfigDBCommands, dump_directory: Path
) -> None:
    destination.without_document("admin load", str(dump_directory))
    destination("config override", "-k", "debug", "-t", "int", "-v", "2")
    destination("config set", "-k", "debug", "-t", "int", "-v", "3")
    before = read_documents(destination)
    with pytest.raises(LoadConflictError, match=r"globals.*46"):
        destination.without_document("admin load", str(dump_directory))
    assert read_documents(destination) == before
    assert "2 documents written" in destination.without_document("admin load", "--replace", str(dump_directory)).stdout
    assert read_documents(destination) == read_documents(run_command)


@pytest.mark.slow
def test_load_into_another_environment(run_command: ConfigDBCommands, dump_directory: Path) -> None:
    run_command.without_document("admin load", "--env", "8", str(dump_directory))
    assert read_documents(run_command, "8") == read_documents(run_command, "7")
    run_command("config set", "-k", "debug", "-t", "int", "-v", "3")
    assert read_documents(run_command, "8") != read_documents(run_command, "7")


def test_round_trip_through_tuning_box_0_1_0(
    run_command: ConfigDBCommands,
    destination: ConfigDBCommands,
    dump_directory: Path,
    legacy_url: str,
    tmp_path: Path,
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    """tuning-box 0.1.0 cannot list its levels, so they must be given."""
    # Accept "node 47" as a level value.
    monkeypatch.setattr("configdb_sync.configdb.client.addresses.Addresses.matches_node_template", lambda *_: True)
    on_tuning_box = ConfigDBCommands(run_command.state, ("--configdb", legacy_url))
    assert "4 documents written" in on_tuning_box.without_document("admin load", str(dump_directory)).stdout
    with pytest.raises(SettingsError, match="--level"):
        on_tuning_box.without_document("admin dump", "--env", "7", str(tmp_path / "second"))
    on_tuning_box.without_document(
        "admin dump", "--env", "7", "--level", "nodes=46", "--level", "nodes=node 47", str(tmp_path / "second")
    )
    destination.without_document("admin load", str(tmp_path / "second"))
    assert read_documents(destination) == read_documents(run_command)


def test_documents_at_nested_levels_survive_dump_and_load(
    run_command: ConfigDBCommands, destination: ConfigDBCommands, tmp_path: Path
) -> None:
    """A document belongs to its innermost level, whatever path leads to it."""
    with connect_embedded(run_command.configdb_options[-1]) as client:
        component = client.create_component("c", ["s"])
        client.create_environment(9, [component.id], ["cluster", "nodes"])
        definition_id = component.definitions[0].id
        client.put_values(9, (("cluster", "c1"),), definition_id, {"a": 1})
        client.put_overrides(9, (("cluster", "c2"), ("nodes", "3")), definition_id, {"a": 3})
    run_command.without_document("admin dump", "--env", "9", str(tmp_path / "dump"))
    destination.without_document("admin load", str(tmp_path / "dump"))
    with connect_embedded(destination.configdb_options[-1]) as client:
        definition_id = client.list_components()[0].definitions[0].id
        assert client.get_effective(9, (("cluster", "c1"), ("nodes", "3")), definition_id) == {"a": 3}
        assert client.get_effective(9, (("cluster", "c1"),), definition_id) == {"a": 1}


@pytest.mark.slow
def test_invalid_requests_are_rejected(
    run_command: ConfigDBCommands, destination: ConfigDBCommands, dump_directory: Path, tmp_path: Path
) -> None:
    with pytest.raises(SettingsError, match="dump"):
        destination.without_document("admin load", str(tmp_path / "nothing"))
    with pytest.raises(SettingsError, match="empty"):
        run_command.without_document("admin dump", "--env", "7", str(dump_directory))
    with pytest.raises(NotFoundError, match="environment 99"):
        run_command.without_document("admin dump", "--env", "99", str(tmp_path / "new"))
    with pytest.raises(SettingsError, match=r"tuning-box 0\.1\.0"):
        run_command.without_document("admin dump", "--env", "7", "--level", "nodes=46", str(tmp_path / "new"))
    with connect_embedded(destination.configdb_options[-1]) as client:
        client.create_environment(7, [], ["role"])
    with pytest.raises(EnvironmentMismatchError, match=r"role.*nodes"):
        destination.without_document("admin load", str(dump_directory))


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
def test_invalid_document_is_detected_before_any_write(
    destination: ConfigDBCommands, dump_directory: Path, change: dict[str, object]
) -> None:
    file = next(path for path in sorted(dump_directory.iterdir()) if path.name != "environment.json")
    file.write_text(json.dumps({**json.loads(file.read_text()), **change}))
    with pytest.raises(InvalidDumpError):
        destination.without_document("admin load", str(dump_directory))
    with connect_embedded(destination.configdb_options[-1]) as client:
        assert client.list_components() == []


def test_ambiguous_dump_is_rejected(destination: ConfigDBCommands, dump_directory: Path) -> None:
    """Neither of two files for one document wins, and neither of two equal keys."""
    first_file, second_file, *_ = sorted(dump_directory.glob("nodes-*"))
    entry_text = json.dumps({**json.loads(first_file.read_text()), "values": {"other": 1}})
    for text, reason in (
        (entry_text, "two different files"),
        (entry_text.replace("1}", '1, "other": 2}'), "duplicate key"),
    ):
        second_file.write_text(text)
        with pytest.raises(InvalidDumpError, match=reason):
            destination.without_document("admin load", str(dump_directory))


@pytest.mark.parametrize("text", ["{", "[]", "{}", '{"format": 1}', '{"format": 1, "environment": 1, "levels": [1]}'])
def test_invalid_manifest_is_rejected(destination: ConfigDBCommands, dump_directory: Path, text: str) -> None:
    (dump_directory / "environment.json").write_text(text)
    with pytest.raises(InvalidDumpError):
        destination.without_document("admin load", str(dump_directory))


def test_missing_and_foreign_files_are_named_before_any_write(
    destination: ConfigDBCommands, dump_directory: Path
) -> None:
    foreign_file = dump_directory / "foreign.json"
    foreign_file.write_text("{}")
    with pytest.raises(InvalidDumpError, match=foreign_file.name):
        destination.without_document("admin load", str(dump_directory))
    foreign_file.unlink()
    files = [*dump_directory.glob("root-*"), *dump_directory.glob("nodes-46-*")]
    for file in files:
        file.unlink()
    with pytest.raises(InvalidDumpError) as raised:
        destination.without_document("admin load", str(dump_directory))
    assert [file.name in raised.value.message for file in files] == [True, True]
    with connect_embedded(destination.configdb_options[-1]) as client:
        assert client.list_components() == []
