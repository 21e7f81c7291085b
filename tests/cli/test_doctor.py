"""``doctor`` shows every setting with its origin and checks each system, without revealing secrets."""

from pathlib import Path
from typing import NamedTuple

import pytest
import yaml

from configdb_sync.api.wiring import session
from configdb_sync.basics.common.exit_codes import ExitCode
from configdb_sync.basics.settings import loader
from configdb_sync.basics.settings.loader import PARSERS
from configdb_sync.fuel.plugin.fuel_settings import Master
from tests.cli.support import join_wrapped_lines
from tests.fuel.nailgun.conftest import create_small_nailgun
from tests.support.command_line import CommandLine
from tests.support.manifests import write_files
from tests.support.nailgun import serve_with_login
from tests.support.trees import create_node_trees


class Check(NamedTuple):
    result: str
    message: str


def run_doctor(cli: CommandLine, *arguments: object, code: ExitCode = ExitCode.OK) -> dict[str, Check]:
    """Run ``doctor``, assert its exit code, and return its checks by name."""
    result = cli("doctor", *arguments, "--format", "json")
    assert result.code == code, result.out + result.err
    return {check["name"]: Check(check["result"], check["message"]) for check in result.json["checks"]}


def test_default_settings_pass_all_checks(cli: CommandLine) -> None:
    checks = run_doctor(cli)
    assert {name: result for name, (result, _) in checks.items()} == {
        "state directory": "ok",
        "database": "ok",
        "rollouts": "ok",
        "Keystone": "skipped",
        "ConfigDB": "ok",
        "Nailgun": "skipped",
        "plugin": "skipped",
        "manifests": "skipped",
        "services": "skipped",
        "broker": "skipped",
        "nodes": "skipped",
    }


@pytest.mark.parametrize(
    ("options", "expected_result"),
    [
        ({"auth": "keystone"}, "warning"),
        ({"auth": "keystone", "public_cloud": "same-host"}, "warning"),
        ({"auth": "keystone", "public_cloud": "same-domain"}, "warning"),
        ({"auth": "keystone", "public_cloud": "company"}, "ok"),
        ({"auth": "keystone", "tenant_tokens": True}, "ok"),
        ({}, "ok"),
    ],
)
def test_tenants_in_fuels_keystone_cause_a_warning(
    cli: CommandLine, monkeypatch: pytest.MonkeyPatch, tmp_path: Path, options: dict[str, object], expected_result: str
) -> None:
    """Nailgun would treat their users as administrators."""
    clouds = {
        "same-host": {"auth": {"auth_url": "http://10.20.0.2:5000"}},
        "same-domain": {"auth": {"auth_url": "http://192.0.2.1:5000", "user_domain_name": "fuel"}},
        "company": {"auth": {"auth_url": "http://192.0.2.1:5000"}},
    }
    documents = {
        "etc/fuel/astute.yaml": {"ADMIN_NETWORK": {"ipaddress": "10.20.0.2"}},
        "clouds.yaml": {"clouds": clouds},
        "settings.yaml": {
            "login": {"auth_url": "http://10.20.0.2:5000"},
            "services": {"tenants": {"public": "127.0.0.1:8084", **options}},
        },
    }
    write_files(tmp_path, {name: yaml.safe_dump(document) for name, document in documents.items()})
    (tmp_path / "settings.yaml").chmod(0o600)
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(session, "MASTER", Master(tmp_path))
    monkeypatch.setattr(loader, "DEFAULT_FILE", tmp_path / "settings.yaml")
    monkeypatch.setattr("configdb_sync.fuel.plugin.units.Systemd.is_running", lambda _: False)
    assert run_doctor(cli)["tenants"].result == expected_result
    assert ("All checks passed" in cli("doctor").out) is (expected_result == "ok")


def test_each_setting_is_shown_with_its_origin(
    cli: CommandLine, monkeypatch: pytest.MonkeyPatch, tmp_path: Path
) -> None:
    file = tmp_path / "settings.yaml"
    file.touch(0o600)
    file.write_text("tenant: from-file\n")
    monkeypatch.setenv("CONFIGDB_SYNC_PARALLEL", "7")
    result = cli("doctor", "--unsafe-share", "0.25", "--settings", file, "--format", "json")
    settings = {row["name"]: (row["value"], row["origin"]) for row in result.json["settings"]}
    assert settings.keys() == PARSERS.keys()
    assert settings["tenant"] == ("from-file", str(file))
    assert settings["parallel"] == ("7", "CONFIGDB_SYNC_PARALLEL")
    assert settings["unsafe_share"] == ("0.25", "--unsafe-share")
    assert settings["wait"] == ("240.0", "default")


@pytest.mark.usefixtures("terminal")
def test_text_fits_80_columns(cli: CommandLine) -> None:
    lines = cli("doctor", "--env", 5, "--nailgun", "http://127.0.0.1:9").out.splitlines()
    assert [line for line in lines if len(line) > 80 and str(cli.state) not in line] == []


def test_no_secret_is_shown(cli: CommandLine, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("OS_AUTH_URL", "http://user:CANARY@127.0.0.1:9/v3")
    invalid_url_result = cli("doctor")
    assert invalid_url_result.code == ExitCode.USAGE
    assert "OS_AUTH_URL" in invalid_url_result.err
    assert "CANARY" not in invalid_url_result.out + invalid_url_result.err
    monkeypatch.setenv("OS_AUTH_URL", "http://127.0.0.1:9/v3")
    monkeypatch.setenv("OS_PASSWORD", "CANARY")
    monkeypatch.setenv("OS_USERNAME", "admin")
    monkeypatch.setenv("OS_PROJECT_NAME", "admin")
    result = cli("doctor", "--database", "postgresql+psycopg://u:CANARY@127.0.0.1:9/x")
    assert result.code != ExitCode.OK
    assert "CANARY" not in result.out + result.err
    assert "OS_PASSWORD" in result.out
    assert "u:***@127.0.0.1" in result.out


def test_invalid_configdb_database_url_does_not_fail_the_state_database_check(cli: CommandLine) -> None:
    result = cli("doctor", "--configdb-database", "postgresql://u:CANARY@one:5432,two:543x:1/x")
    assert result.code == ExitCode.USAGE
    assert "CANARY" not in result.out + result.err
    assert "ok    database" in result.out


def test_failed_checks_have_hints_and_do_not_stop_the_others(cli: CommandLine, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("OS_AUTH_URL", "http://127.0.0.1:9/v3")
    monkeypatch.setenv("OS_USERNAME", "admin")
    monkeypatch.setenv("OS_PASSWORD", "x")
    result = cli("doctor", "--nailgun", "http://127.0.0.1:9")
    assert result.code == ExitCode.CONFIGDB  # from Keystone, the first failure
    assert "FAIL  Keystone" in result.out
    assert "check OS_AUTH_URL" in join_wrapped_lines(result.out)
    assert "ok    ConfigDB" in result.out
    assert "FAIL  Nailgun" in result.out
    assert "--nailgun" in result.out
    assert "2 of 11 checks failed." in result.out


def test_unused_keystone_is_skipped(cli: CommandLine, monkeypatch: pytest.MonkeyPatch) -> None:
    """The plugin always names the master's Keystone, and an embedded ConfigDB needs no user."""
    monkeypatch.setenv("OS_AUTH_URL", "http://127.0.0.1:9/v3")
    assert run_doctor(cli)["Keystone"].result == "skipped"
    checks = run_doctor(cli, "--configdb", "catalog", code=ExitCode.USAGE)
    assert checks["Keystone"] == Check("failed", "the Keystone credentials are missing username and password")


@pytest.mark.slow
def test_environment_is_looked_up_in_configdb_and_nailgun(cli: CommandLine, tmp_path: Path) -> None:
    nailgun = create_small_nailgun()
    nailgun.get_node("2")["online"] = False
    with serve_with_login(nailgun) as url:
        checks = run_doctor(cli, "--env", 5, "--nailgun", url)
        assert "environment 5 will be created" in checks["ConfigDB"].message
        assert "Fuel 9.0" in checks["Nailgun"].message
        assert "2 of 3 nodes" in checks["Nailgun"].message
        nodes_dir = create_node_trees(tmp_path / "trees", "1")
        assert cli("sync", "--env", 5, "--from", nodes_dir).code == ExitCode.OK
        assert "levels of environment 5: nodes" in run_doctor(cli, "--env", 5, "--nailgun", url)["ConfigDB"].message
        assert run_doctor(cli, "--env", 6, "--nailgun", url, code=ExitCode.ENVIRONMENT)["Nailgun"].result == "failed"


def test_state_directory_with_open_permissions_fails(cli: CommandLine) -> None:
    cli.state.mkdir(mode=0o755)
    result = cli("doctor")
    assert result.code == ExitCode.USAGE
    assert "FAIL  state directory" in result.out
    assert "chmod 0700" in join_wrapped_lines(result.out)
