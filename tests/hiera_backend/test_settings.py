"""The settings file must be private, and errors name the invalid setting without its value."""

import os
from pathlib import Path
from typing import Any

import pytest
import yaml

from tests.hiera_backend.backend import DRIVER_HOME, Driver, write_private_file

VALID_SETTINGS: dict[str, Any] = {
    "environment": 5,
    "url": "https://configdb.example.com/x",
    "auth": "none",
    "cache": "/x",
}
LOGIN = {"auth_url": "http://127.0.0.1:5000", "username": "reader", "password": "CANARY"}


def load_settings(ruby: Driver, path: Path) -> dict[str, Any]:
    response = ruby("settings", settings=str(path))
    assert "CANARY" not in str(response)
    return response


def write_settings_file(directory: Path, values: Any) -> Path:
    return write_private_file(directory / "hiera.yaml", values if isinstance(values, str) else yaml.safe_dump(values))


@pytest.mark.slow
def test_valid_file_is_parsed_and_printed_without_its_values(ruby: Driver, tmp_path: Path) -> None:
    response = load_settings(
        ruby,
        write_settings_file(
            tmp_path, {**VALID_SETTINGS, "auth": "keystone", "login": LOGIN, "levels": "a = b, nodes=%{uid}"}
        ),
    )
    assert response["ok"]["levels"] == [["a", "b"], ["nodes", "%{uid}"]]
    assert response["ok"]["strings"] == [f"#<ConfigdbHiera::Settings {tmp_path}/hiera.yaml>"] * 2


@pytest.mark.slow
def test_surrounding_whitespace_is_stripped(ruby: Driver, tmp_path: Path) -> None:
    login = {"auth_url": " http://127.0.0.1:5000\n", "username": "\treader ", "password": "a b", "region": " "}
    response = load_settings(
        ruby,
        write_settings_file(tmp_path, {**VALID_SETTINGS, "auth": " keystone\n", "login": login, "levels": "nodes=1\n"}),
    )
    assert response["ok"]["levels"] == [["nodes", "1"]]


@pytest.mark.parametrize("mode", [0o644, 0o640, 0o604, 0o660, 0o602])
def test_file_accessible_to_others_is_rejected(ruby: Driver, tmp_path: Path, mode: int) -> None:
    path = write_settings_file(tmp_path, VALID_SETTINGS)
    path.chmod(mode)
    response = load_settings(ruby, path)
    assert response["error"] == "SettingsError"
    assert f"{path} is accessible to other users (mode {mode:04o})" in response["message"]


def test_symlinked_settings_file_must_point_to_a_private_regular_file(ruby: Driver, tmp_path: Path) -> None:
    link = tmp_path / "link.yaml"
    link.symlink_to(write_settings_file(tmp_path, VALID_SETTINGS))
    assert "ok" in load_settings(ruby, link)
    link.resolve().chmod(0o644)
    assert "accessible to other users" in load_settings(ruby, link)["message"]
    for target in ("/dev/zero", str(tmp_path), "/dev/null"):
        link.unlink()
        link.symlink_to(target)
        assert "not a regular file" in load_settings(ruby, link)["message"]
    link.unlink()
    link.symlink_to(tmp_path / "nowhere")
    assert f"{link}: ENOENT" in load_settings(ruby, link)["message"]


def test_fifo_as_settings_file_is_rejected_without_blocking(ruby: Driver, tmp_path: Path) -> None:
    os.mkfifo(tmp_path / "pipe", 0o600)
    assert "not a regular file" in load_settings(ruby, tmp_path / "pipe")["message"]


@pytest.mark.needs("root")
def test_file_of_another_user_is_rejected(ruby: Driver, tmp_path: Path) -> None:
    path = write_settings_file(tmp_path, VALID_SETTINGS)
    os.chown(path, 65534, 65534)
    assert f"{path} belongs to another user" in load_settings(ruby, path)["message"]
    link = tmp_path / "link.yaml"
    link.symlink_to(path)
    os.chown(link, 65534, 65534, follow_symlinks=False)
    os.chown(path, 0, 0)
    assert "symlink that belongs to another user" in load_settings(ruby, link)["message"]


@pytest.mark.parametrize(
    ("changes", "reason"),
    [
        ("CANARY: [", "not valid YAML (line 1, column"),
        ("\n# a\u2028CANARY: @\n", "not valid YAML (line 2, column 13"),
        ("# a\u2028# b\x85# c\r# d\r\nCANARY: @\n", "not valid YAML (line 2, column 9"),
        ("ttl: 1\n'ttl': 2\n", "duplicate key"),
        ("login:\n  password: CANARY\n  password: CANARY\n", "duplicate key"),
        ({"login": {"CANARY": "x"}}, "unknown login key"),
        ("{url: x,CANARY}", "unknown setting"),
        ("login: {password: !CANARY }", "unsupported tag"),
        ("login: {password: *CANARY }", "single quotes"),
        ("- CANARY", "must contain a mapping"),
        ("a: !ruby/object:CANARY {}", "not valid YAML"),
        ({"passwort": "CANARY"}, 'unknown setting "passwort"'),
        ({"environment": "CANARY"}, "environment must be"),
        ({"environment": None}, "environment must be"),
        ({"url": None}, "url is required"),
        ({"url": "CANARY"}, "url must look like https://host:port/path"),
        ({"url": "https://user:CANARY@host"}, "url must not contain credentials"),
        ({"url": "ftp://CANARY"}, "url must look like"),
        ({"url": "http://host/?CANARY"}, "url must look like"),
        ({"auth": "CANARY"}, "auth must be one of keystone, token, none"),
        ({"auth": "token"}, "token_file is required"),
        ({"auth": "keystone"}, "login.auth_url is required"),
        ({"auth": "keystone", "login": {**LOGIN, "password": ""}}, "login.password is required"),
        ({"auth": "keystone", "login": {**LOGIN, "auth_url": "CANARY"}}, "auth_url must look like"),
        ({"login": "CANARY"}, "login must be a mapping"),
        ({"login": {"pasword": "CANARY"}}, 'unknown login key "pasword"'),
        ({"when_unavailable": "CANARY"}, "when_unavailable must be one of last-known, error"),
        ({"ttl": "CANARY"}, "ttl must be a number of at least 0"),
        ({"timeout": 0}, "timeout must be a number of at least 1"),
        ({"insecure": "CANARY"}, "insecure must be true or false"),
        ({"ca_file": "/nowhere/ca.pem"}, "cannot read ca_file /nowhere/ca.pem"),
        ({"version": 2, "unknown": "CANARY"}, "newer version"),
        ({"cache": "CANARY"}, "cache must be an absolute path"),
        ({"levels": "CANARY"}, "must look like nodes=%{uid}"),
        ({"levels": 5}, "levels must be a string"),
        ({"url": ["CANARY"]}, "url must be a string"),
        ({"url": "https://a\nCANARY"}, "url must not contain line breaks"),
        ({"levels": "a=b\u200b"}, "levels must not contain line breaks or invisible characters"),
        ({"login": {**LOGIN, "username": ["CANARY"]}}, "login.username must be a string"),
        ({"login": {**LOGIN, "username": 5}}, "login.username must be a string"),
        ({"login": {**LOGIN, "password": 12345}}, "login.password must be a string"),
        ({"login": {**LOGIN, "password": "CANARY\n"}}, "login.password must not start or end with whitespace"),
        ({"login": {**LOGIN, "region": "a\tb"}}, "login.region must not contain line breaks"),
        ({"files": "CANARY"}, "files must be a list"),
        ({"data_sources": ["CANARY"]}, "data_sources must be a mapping"),
    ],
)
def test_error_names_the_invalid_setting(ruby: Driver, tmp_path: Path, changes: Any, reason: str) -> None:
    values = changes if isinstance(changes, str) else {**VALID_SETTINGS, **changes}
    response = ruby("settings", settings=str(write_settings_file(tmp_path, values)))
    assert response["error"] == "SettingsError"
    assert reason in response["message"]
    assert reason.startswith("must look like nodes") or "CANARY" not in repr(response)


@pytest.mark.parametrize("token", ["", "two words", "a\nb"])
def test_error_names_the_invalid_token_file(ruby: Driver, tmp_path: Path, token: str) -> None:
    token_file = write_private_file(tmp_path / "token", token)
    values = {**VALID_SETTINGS, "url": "http://127.0.0.1:9", "auth": "token", "token_file": str(token_file)}
    request = {
        "settings": str(write_settings_file(tmp_path, values)),
        "session": str(tmp_path),
        "levels": ["a"],
        "node_id": "1",
    }
    response = ruby("data", **request)
    assert response["error"] == "SettingsError"
    assert f"{token_file} has no valid token" in response["message"]
    token_file.chmod(0o644)
    assert "accessible to other users" in ruby("data", **request)["message"]


@pytest.mark.parametrize("user", ["any", pytest.param("root", marks=pytest.mark.needs("root"))])
def test_default_cache_directory_depends_on_the_user(ruby: Driver, tmp_path: Path, user: str) -> None:
    del user  # The second case makes CI run this as root too.
    settings = ruby.ok("settings", settings=str(write_settings_file(tmp_path, {**VALID_SETTINGS, "cache": None})))
    home = f"{DRIVER_HOME}/.cache/configdb-sync-hiera"
    assert settings["cache"] == ("/var/cache/configdb-sync-hiera" if os.geteuid() == 0 else home)
