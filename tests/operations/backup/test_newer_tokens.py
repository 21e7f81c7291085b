"""A restore does not revive a token that was replaced after the backup."""

import os
import shutil
from pathlib import Path

import pytest

from configdb_sync import Workspace
from configdb_sync.api.admin.state import create_backup, restore_backup
from configdb_sync.basics.settings.state_directory import StateDirectory
from configdb_sync.operations.backup.archive import CONFIGDB_DATABASE_NAME, SECRET_NAMES, STATE_DATABASE_NAME


def read_secrets(state: Path) -> dict[str, object]:
    """Return the tenant's token and the secret files, which are generated if they are missing."""
    directory = StateDirectory(state)
    for read in (
        directory.read_token,
        directory.read_tenants_token,
        directory.read_tenants_key,
        directory.read_mask_key,
    ):
        read()
    with Workspace(state) as workspace:
        return {
            "blue": workspace.tenants.get_token("blue"),
            **{name: (state / name).read_bytes() for name in SECRET_NAMES},
        }


def create_state(state: Path) -> None:
    with Workspace(state) as workspace:
        workspace.tenants.create("blue")
    read_secrets(state)


def replace_secret(state: Path, name: str) -> None:
    if name == "blue":
        with Workspace(state) as workspace:
            workspace.tenants.replace_token("blue")
    else:
        (state / name).unlink()


def back_up(state: Path, name: str = "backup.tgz") -> None:
    with Workspace(state) as workspace:
        create_backup(workspace.session, state.parent / name)


def restore(state: Path, name: str = "backup.tgz") -> None:
    with Workspace(state) as workspace:
        restore_backup(workspace.session, state.parent / name, replace=True)


@pytest.fixture
def state(tmp_path: Path) -> Path:
    create_state(tmp_path / "state")
    back_up(tmp_path / "state")
    return tmp_path / "state"


@pytest.mark.parametrize("names", [["blue"], *([name] for name in SECRET_NAMES), ["blue", *SECRET_NAMES]], ids="+".join)
def test_replaced_token_survives_a_repeated_restore(state: Path, names: list[str]) -> None:
    leaked = read_secrets(state)
    for name in names:
        replace_secret(state, name)
    current = read_secrets(state)
    assert all(current[name] != leaked[name] for name in names)
    for _ in range(2):
        restore(state)
        assert read_secrets(state) == current


@pytest.mark.parametrize(
    ("database", "name"), [(STATE_DATABASE_NAME, "tenants.token"), (CONFIGDB_DATABASE_NAME, "blue")]
)
def test_replaced_token_survives_a_destroyed_database(state: Path, database: str, name: str) -> None:
    replace_secret(state, name)
    current = read_secrets(state)
    (state / database).write_text("damaged" * 100)
    restore(state)
    assert read_secrets(state) == current


def test_backup_replaces_the_secrets_of_a_new_state_directory(state: Path) -> None:
    known_to_clients = read_secrets(state)
    shutil.rmtree(state)
    create_state(state)
    replace_secret(state, "blue")
    restore(state)
    assert read_secrets(state) == known_to_clients


def test_newer_backup_replaces_the_tokens_of_a_standby(state: Path) -> None:
    standby = shutil.copytree(state, state.with_name("standby"))
    os.utime(standby / "tenants.token", (0, 0))
    for name in ("blue", "tenants.token"):
        replace_secret(state, name)
    current = read_secrets(state)
    back_up(state, "newer.tgz")
    restore(standby, "newer.tgz")
    assert read_secrets(standby) == current
