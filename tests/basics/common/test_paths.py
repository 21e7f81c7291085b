"""A file that cannot be examined is not the same as a missing file."""

import os

import pytest

from configdb_sync.basics.common.paths import exists, is_dir, is_file
from configdb_sync.basics.settings import loader
from configdb_sync.configdb.client import dump
from configdb_sync.errors import SettingsError
from configdb_sync.fuel.nailgun.connect import get_nailgun_trust
from configdb_sync.infrastructure.keystone import clouds
from configdb_sync.operations.backup import sqlite_copy
from tests.support import processes

NOBODY = 65534


@pytest.mark.parametrize("name", ["file", "directory", "link", "missing", "dangling", "loop", "file/below", "nu\0ll"])
def test_accessible_path_has_the_same_answers_as_in_pathlib(tmp_path, name):
    (tmp_path / "file").touch()
    (tmp_path / "directory").mkdir()
    for link, target in (("link", "file"), ("dangling", "missing"), ("loop", "loop")):
        (tmp_path / link).symlink_to(target)
    path = tmp_path / name
    assert (exists(path), is_file(path), is_dir(path)) == (path.exists(), path.is_file(), path.is_dir())


@pytest.mark.parametrize(
    ("action", "error_type"),
    [
        pytest.param(exists, PermissionError, id="exists"),
        pytest.param(is_file, SettingsError, id="is_file"),
        pytest.param(lambda path: dump.open_dump(path.parent, None), SettingsError, id="dump"),
        pytest.param(lambda path: get_nailgun_trust(None, path), SettingsError, id="master's certificate"),
        pytest.param(lambda path: clouds.read({"OS_CLOUD": "a", "HOME": str(path)}), SettingsError, id="clouds.yaml"),
        pytest.param(is_dir, PermissionError, id="is_dir"),
        pytest.param(lambda _: loader._load_file(None), SettingsError, id="settings"),
        pytest.param(lambda path: loader._validate_file("--configdb-ca", "ca", path), SettingsError, id="CA file"),
        pytest.param(lambda _: loader.read_preset("status-page"), PermissionError, id="preset"),
        pytest.param(lambda path: sqlite_copy.has_rows(path, ()), PermissionError, id="database"),
    ],
)
def test_file_in_an_unreadable_directory_is_not_missing(tmp_path, monkeypatch, action, error_type):
    path = tmp_path / "private/file"
    path.parent.mkdir(mode=0)
    monkeypatch.setattr(loader, "DEFAULT_FILE", path)

    def check_without_root():
        if os.geteuid() == 0:
            os.setuid(NOBODY)
        with pytest.raises(error_type):
            action(path)

    assert not processes.wait_for_child(processes.fork(check_without_root))
