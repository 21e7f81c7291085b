"""On a master, the login of the ``fuel`` client applies unless another is configured."""

from pathlib import Path
from typing import Any

import pytest

from configdb_sync.api.wiring import session
from configdb_sync.basics.settings.loader import Settings
from configdb_sync.fuel.plugin.fuel_settings import Master
from tests.fuel.nailgun.conftest import create_small_nailgun
from tests.lab.certificates import create_master_certificate
from tests.support.command_line import CommandLine
from tests.support.deployment_data import (
    serialize_environment,
    serialize_plugin,
    write_client_config,
    write_master_config,
    write_yaml,
)
from tests.support.keystone import PASSWORD, USER
from tests.support.nailgun import serve_nailgun
from tests.support.trees import create_node_trees

CLIENT_LOGIN = (USER, PASSWORD, "admin")


@pytest.fixture(autouse=True)
def master_root(cli: CommandLine, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    root = tmp_path / "master"
    write_master_config(root, "127.0.0.1")
    write_client_config(root, USER, PASSWORD)
    monkeypatch.setattr(session, "MASTER", Master(root))
    return root


def save_form(root: Path, metadata: dict[str, str] | None = None, **values: Any) -> None:
    data = serialize_environment(5) | {"configdb-sync": serialize_plugin(values, metadata), "master_ip": "127.0.0.1"}
    write_yaml(root / "etc/fuel/cluster/5/astute.yaml", data)


def load_settings(environment_id: int | None = 5) -> Settings:
    return session.open_session({}, environment_id=environment_id, ask_nailgun=False).settings


def load_keystone_session() -> tuple[str | None, ...]:
    return tuple(map(load_settings().login.get, ("OS_USERNAME", "OS_PASSWORD", "OS_PROJECT_NAME")))


def test_command_without_an_environment_reaches_the_masters_services() -> None:
    settings = load_settings(None)
    assert (settings.nailgun, settings.login["OS_AUTH_URL"]) == ("https://127.0.0.1:8443", "http://127.0.0.1:5000")
    assert settings.login["OS_DEFAULT_DOMAIN_NAME"] == "fuel"
    assert settings.login_origins["OS_PASSWORD"].endswith("fuel_client.yaml")


@pytest.mark.parametrize(
    ("fields", "variables", "expected"),
    [
        ({}, {}, CLIENT_LOGIN),
        ({"username": "hidden", "password": "hidden"}, {}, CLIENT_LOGIN),
        ({"configdb": "catalog"}, {}, CLIENT_LOGIN),
        ({"configdb": "catalog", "username": "lcm"}, {}, CLIENT_LOGIN),
        ({"configdb": "catalog", "password": "x"}, {}, CLIENT_LOGIN),
        ({"configdb": "catalog", "username": "lcm", "password": "x"}, {}, ("lcm", "x", "services")),
        ({"configdb": "catalog", "username": "lcm"}, {"OS_PASSWORD": "x"}, ("lcm", "x", "services")),
        ({}, {"OS_PASSWORD": "new"}, (USER, "new", "admin")),
        ({}, {"OS_USERNAME": "bob", "OS_PASSWORD": "x"}, ("bob", "x", "admin")),
        ({}, {"OS_USERNAME": "bob"}, ("bob", None, None)),
        ({}, {"OS_CLOUD": "other"}, (None, None, None)),
        ({}, {"OS_AUTH_URL": "https://elsewhere"}, (None, None, None)),
        ({}, {"CONFIGDB_SYNC_NAILGUN": "https://elsewhere"}, (None, None, None)),
        ({"configdb": "catalog", "auth_url": "https://elsewhere"}, {}, (None, None, None)),
    ],
)
def test_client_login_yields_to_another_and_never_leaves_the_master(
    master_root: Path,
    monkeypatch: pytest.MonkeyPatch,
    fields: dict[str, Any],
    variables: dict[str, str],
    expected: tuple[str | None, ...],
) -> None:
    save_form(master_root, **fields)
    for name, value in variables.items():
        monkeypatch.setenv(name, value)
    assert load_keystone_session() == expected


def test_client_without_a_login_leaves_nailgun_unused(master_root: Path) -> None:
    write_client_config(master_root, None, None)  # The client creates such a file on its first run.
    save_form(master_root, configdb="catalog", username="lcm")
    assert load_settings().nailgun is load_settings(None).nailgun is None


@pytest.mark.slow
def test_deployment_survives_an_outdated_password_and_a_hidden_mistake(
    cli: CommandLine,
    master_root: Path,
    tmp_path: Path,
    monkeypatch: pytest.MonkeyPatch,
    caplog: pytest.LogCaptureFixture,
) -> None:
    nailgun, key_pair = create_small_nailgun(), create_master_certificate(tmp_path)
    trees = create_node_trees(tmp_path / "trees", "1", "2", "3")
    sync = ("sync", "--env", 5, "--from", trees, "--nailgun-ca", key_pair[0])
    with serve_nailgun(nailgun, key_pair) as url:
        monkeypatch.setenv("OS_AUTH_URL", f"{url}/keystone/v3")
        save_form(master_root, {"nailgun_port": url.rpartition(":")[2]}, parallel="many")
        assert cli(*sync, "--stage", "main").code == 0
        assert any("/nodes" in path and token for path, token in nailgun.requests)
        assert "invalid value for 'parallel'" in caplog.text
        assert cli("override", "set", "debug=true", "--all", "--nailgun-ca", key_pair[0]).code == 0
        write_client_config(master_root, USER, "CANARY-outdated")
        assert cli(*sync, "--stage", "main").code == 0
        assert "continuing without Nailgun" in caplog.text
        assert "refused the login" in cli(*sync, "--stage", "post").out
        assert "CANARY" not in caplog.text
        result = cli(*sync)
    assert result.code != 0
    assert "fuel_client.yaml" in result.err
