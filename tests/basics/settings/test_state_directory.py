"""The state directory, and the ownership checks for private files."""

import os
import stat
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest

from configdb_sync.basics.common.private_files import read_private_file
from configdb_sync.basics.settings.state_directory import SYSTEM_STATE_PATH, locate_state, open_state
from configdb_sync.errors import SettingsError, StateError
from configdb_sync.infrastructure.keystone import clouds
from configdb_sync.tenants.usage import open_usage_log


def test_state_path_comes_from_flag_then_variable_then_user_default() -> None:
    assert locate_state("/x", {"CONFIGDB_SYNC_STATE": "/y"}, is_root=True) == Path("/x")
    assert locate_state(None, {"CONFIGDB_SYNC_STATE": "/y"}, is_root=True) == Path("/y")
    assert locate_state(None, {}, is_root=True) == SYSTEM_STATE_PATH
    assert locate_state(None, {"XDG_STATE_HOME": "/s", "HOME": "/h"}, is_root=False) == Path("/s/configdb-sync")
    assert locate_state(None, {"HOME": "/h"}, is_root=False) == Path("/h/.local/state/configdb-sync")
    with pytest.raises(StateError, match="--state"):
        locate_state(None, {}, is_root=False)


def test_directory_must_be_private(tmp_path: Path) -> None:
    state = open_state(tmp_path / "a" / "state")
    assert stat.S_IMODE(state.path.stat().st_mode) == 0o700
    state.path.chmod(0o750)
    with pytest.raises(StateError, match="chmod 0700"):
        open_state(state.path)


def test_concurrent_callers_get_the_same_generated_secret(tmp_path: Path) -> None:
    state = open_state(tmp_path / "state")
    with ThreadPoolExecutor(8) as pool:
        tokens = {future.result() for future in [pool.submit(state.read_token) for _ in range(16)]}
    assert len(tokens) == 1
    assert stat.S_IMODE(state.token_file.stat().st_mode) == 0o600
    assert [path.name for path in state.path.iterdir()] == [state.token_file.name]
    assert state.read_mask_key() == state.read_mask_key() != state.read_token().encode()


def test_group_readable_or_empty_secret_file_is_rejected(tmp_path: Path) -> None:
    state = open_state(tmp_path / "state")
    state.read_token()
    state.token_file.chmod(0o640)
    with pytest.raises(StateError, match="chmod 0600"):
        state.read_token()
    state.token_file.chmod(0o600)
    state.token_file.write_text("")
    with pytest.raises(StateError, match="remove the file"):
        state.read_token()


def test_regular_file_is_rejected_as_state_directory(tmp_path: Path) -> None:
    (tmp_path / "state").write_text("")
    with pytest.raises(StateError, match=r"cannot use the state directory.*--state"):
        open_state(tmp_path / "state")


OTHER_ID = 12345


@pytest.mark.needs("root")
def test_symlink_of_another_user_is_rejected(tmp_path: Path) -> None:
    """This applies to the directory itself and to its parents. The user's own symlinks are followed."""
    (tmp_path / "real").mkdir(mode=0o700)
    (tmp_path / "parent").symlink_to(".")
    (tmp_path / "link").symlink_to("real")
    for path in (tmp_path / "link", tmp_path / "parent/real", tmp_path / "parent/new/state"):
        assert open_state(path).path == path
    for link in ("parent", "link"):
        os.lchown(tmp_path / link, OTHER_ID, 0)
    for path in (tmp_path / "link", tmp_path / "parent/real", tmp_path / "parent/newer/state"):
        with pytest.raises(StateError, match=rf"symlink owned by user {OTHER_ID}.*--state"):
            open_state(path)
    assert not (tmp_path / "newer").exists()


def test_symlink_loop_is_an_error(tmp_path: Path) -> None:
    (tmp_path / "a").symlink_to("b")
    (tmp_path / "b").symlink_to("a")
    with pytest.raises(StateError, match="link"):
        open_state(tmp_path / "a/state")


@pytest.mark.needs("root")
@pytest.mark.parametrize(
    ("owner", "group", "mode", "is_safe"),
    [
        (0, 0, 0o775, True),
        (0, 0, 0o1777, True),
        (0, OTHER_ID, 0o755, True),
        (0, 0, 0o777, False),
        (0, OTHER_ID, 0o775, False),
        (OTHER_ID, 0, 0o755, False),
    ],
)
def test_parent_must_not_be_writable_by_others(
    tmp_path: Path, owner: int, group: int, mode: int, is_safe: bool
) -> None:
    parent = tmp_path / "parent"
    (parent / "state").mkdir(mode=0o700, parents=True)
    os.chown(parent, owner, group)
    parent.chmod(mode)
    if is_safe:
        assert open_state(parent / "state")
    else:
        with pytest.raises(StateError, match=r"parent.*--state"):
            open_state(parent / "state")
        with pytest.raises(StateError, match="parent"):
            open_state(parent / "new")
        assert not (parent / "new").exists()


@pytest.mark.needs("root")
def test_private_file_must_belong_to_this_user_or_root(tmp_path: Path) -> None:
    """Another user's settings file, token, password or backup is not trusted."""
    path, link = tmp_path / "file", tmp_path / "link"
    path.touch(mode=0o600)
    link.symlink_to(path)
    for candidate in (path, link):
        assert read_private_file(candidate, "the file", hint="another") == b""
    os.lchown(link, OTHER_ID, 0)
    with pytest.raises(SettingsError, match="another user"):
        read_private_file(link, "the file", hint="another")
    os.chown(path, OTHER_ID, 0)
    with pytest.raises(SettingsError, match="belongs to"):
        read_private_file(path, "the file", hint="another")


@pytest.mark.needs("root")
def test_usage_log_and_clouds_yaml_of_another_user_are_rejected(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Root appends to the usage log, and `clouds.yaml` in the working directory decides where a password is sent."""
    (tmp_path / "link").symlink_to("elsewhere.log")
    os.lchown(tmp_path / "link", OTHER_ID, 0)
    with pytest.raises(SettingsError, match=f"symlink owned by user {OTHER_ID}"):
        open_usage_log(tmp_path / "link")
    assert not (tmp_path / "elsewhere.log").exists()
    (tmp_path / "clouds.yaml").write_text("clouds: {here: {auth: {auth_url: http://127.0.0.1:9}}}")
    monkeypatch.chdir(tmp_path)
    assert clouds.read({"OS_CLOUD": "here"}).auth["auth_url"]
    os.chown(tmp_path / "clouds.yaml", OTHER_ID, 0)
    with pytest.raises(SettingsError, match=r"clouds\.yaml belongs to another user"):
        clouds.read({"OS_CLOUD": "here"})
