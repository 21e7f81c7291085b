"""``admin keystone register`` against a real Keystone."""

from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest
import requests

from configdb_sync.basics.common.exit_codes import ExitCode
from configdb_sync.configdb.client.connect import connect
from tests.lab.certificates import create_authority
from tests.peers import fuel_master
from tests.peers import keystone as peer
from tests.support.command_line import CommandLine, Result

URL = "https://configdb.example:8082"
USER = ("--user", "configdb", "--password-file", "-", "--project", "admin")


@pytest.fixture(scope="module")
def private_keystone(needs_keystone: None, tmp_path_factory: pytest.TempPathFactory) -> Iterator[peer.Keystone]:
    """A Keystone that no other test module uses."""
    with peer.run_server(tmp_path_factory.mktemp("keystone")) as server:
        yield server


@pytest.fixture
def keystone(private_keystone: peer.Keystone, cli: CommandLine, monkeypatch: pytest.MonkeyPatch) -> peer.Keystone:
    """The private Keystone without earlier registrations, and its administrator's credentials in the environment."""
    for service in private_keystone.request("GET", "/services?type=config")["services"]:
        private_keystone.request("DELETE", f"/services/{service['id']}")
    for user in private_keystone.request("GET", "/users?name=configdb")["users"]:
        private_keystone.request("DELETE", f"/users/{user['id']}")
    for region in private_keystone.request("GET", "/regions")["regions"]:
        if region["id"] != "RegionOne":
            private_keystone.request("DELETE", f"/regions/{region['id']}")
    for name, value in private_keystone.environ.items():
        monkeypatch.setenv(name, value)
    return private_keystone


def register(cli: CommandLine, *arguments: object, url: str = URL, password: str = "CANARY-1\n") -> Result:
    """Run ``admin keystone register`` with the password on standard input, and assert that no secret is printed."""
    result = cli("admin", "keystone", "register", "--url", url, *arguments, stdin=password)
    assert "CANARY" not in result.out + result.err
    return result


def get_endpoint_urls(keystone: peer.Keystone) -> dict[tuple[str, str], str]:
    """Return the URLs of the ``config`` service by interface and region."""
    (service,) = keystone.request("GET", "/services?type=config")["services"]
    endpoints = keystone.request("GET", f"/endpoints?service_id={service['id']}")["endpoints"]
    return {(endpoint["interface"], endpoint["region_id"]): endpoint["url"] for endpoint in endpoints}


def test_registration_is_idempotent(cli: CommandLine, keystone: peer.Keystone) -> None:
    result = register(cli, *USER)
    assert result.code == ExitCode.OK, result.err
    assert result.out.splitlines() == [
        "user configdb: created",
        "role admin of configdb on project admin: granted",
        "service configdb of type config: created",
        *(f"{interface} endpoint {URL} in RegionOne: created" for interface in ("public", "internal", "admin")),
        "Resources changed: 6",
    ]
    assert get_endpoint_urls(keystone) == {
        (interface, "RegionOne"): URL for interface in ("public", "internal", "admin")
    }
    resources_before = list_resources(keystone)
    result = register(cli, *USER)
    assert result.out.count("unchanged") == 6
    assert result.out.endswith("Nothing was changed.\n")
    assert list_resources(keystone) == resources_before
    # The new user can log in and find ConfigDB.
    login = keystone.environ | {"OS_USERNAME": "configdb", "OS_PASSWORD": "CANARY-1", "OS_INTERFACE": "internal"}
    with connect("catalog", environ=login) as client:
        assert client.base_url == URL


def list_resources(keystone: peer.Keystone) -> list[Any]:
    return [
        keystone.request("GET", f"/{kind}")[kind] for kind in ("users", "roles", "services", "endpoints", "regions")
    ]


def test_new_url_updates_the_endpoints(cli: CommandLine, keystone: peer.Keystone) -> None:
    register(cli)
    result = register(cli, "--interface", "public", url="https://other.example:8082/")
    assert f"public endpoint https://other.example:8082 in RegionOne: changed from {URL}" in result.out
    assert result.out.endswith("Resources changed: 1\n")
    urls = get_endpoint_urls(keystone)
    assert urls["public", "RegionOne"] == "https://other.example:8082"
    assert urls["internal", "RegionOne"] == URL


def test_regions_are_independent_and_must_exist(cli: CommandLine, keystone: peer.Keystone) -> None:
    keystone.request("POST", "/regions", {"region": {"id": "Two"}})
    register(cli, "--region", "RegionOne")
    register(cli, "--region", "Two", url=f"{URL}/two")
    urls = get_endpoint_urls(keystone)
    assert (urls["admin", "RegionOne"], urls["admin", "Two"]) == (URL, f"{URL}/two")
    result = register(cli, "--region", "Mars")
    assert result.code == ExitCode.USAGE
    assert "'Mars'" in result.err
    assert "RegionOne, Two" in result.err
    assert register(cli).code == ExitCode.USAGE


def test_disabled_service_and_endpoint_are_enabled(cli: CommandLine, keystone: peer.Keystone) -> None:
    register(cli, "--interface", "public")
    service_id = keystone.request("GET", "/services?type=config")["services"][0]["id"]
    endpoint_id = keystone.request("GET", f"/endpoints?service_id={service_id}")["endpoints"][0]["id"]
    keystone.request("PATCH", f"/services/{service_id}", {"service": {"enabled": False}})
    keystone.request("PATCH", f"/endpoints/{endpoint_id}", {"endpoint": {"enabled": False}})
    assert register(cli, "--interface", "public").out.count(": enabled") == 2


def test_service_with_another_name_is_reused(cli: CommandLine, keystone: peer.Keystone) -> None:
    """Clients look the service up by type, so a second one would make the endpoint ambiguous."""
    keystone.request("POST", "/services", {"service": {"type": "config", "name": "tuning-box"}})
    assert "service tuning-box of type config: unchanged" in register(cli).out
    # A name applies only to a new service, which must not go unmentioned.
    assert "not renamed; to rename it to mine" in register(cli, "--service-name", "mine").out
    for _ in range(2):
        keystone.request("POST", "/services", {"service": {"type": "config", "name": "more"}})
    result = register(cli, "--service-name", "more")
    assert result.code == ExitCode.CONFIGDB
    assert "several services of type config" in result.err


def test_password_change_requires_new_password_option(cli: CommandLine, keystone: peer.Keystone) -> None:
    register(cli, *USER)
    before = list_resources(keystone)
    without_option = register(cli, *USER, password="CANARY-2\n", url=f"{URL}/new")
    assert without_option.code == ExitCode.ACCESS
    assert "--new-password" in without_option.err
    assert list_resources(keystone) == before
    with_option = register(cli, *USER, "--new-password", password="CANARY-2\n")
    assert "user configdb: password changed" in with_option.out
    assert register(cli, *USER, "--new-password", password="CANARY-2").out.endswith("Nothing was changed.\n")
    assert keystone.issue_token("configdb", "CANARY-2")
    with pytest.raises(requests.HTTPError):
        keystone.issue_token("configdb", "CANARY-1")


def test_invalid_request_changes_nothing(cli: CommandLine, keystone: peer.Keystone, tmp_path: Path) -> None:
    before = list_resources(keystone)
    world_readable_file = tmp_path / "open"
    world_readable_file.write_text("CANARY")
    world_readable_file.chmod(0o644)
    cases: dict[tuple[object, ...], tuple[ExitCode, str]] = {
        ("--user", "configdb", "--project", "admin"): (ExitCode.USAGE, "--password-file"),
        ("--user", "configdb", "--password-file", "-", "--project", "none"): (ExitCode.USAGE, "no project 'none'"),
        (*USER, "--domain", "none"): (ExitCode.USAGE, "no domain 'none'"),
        ("--password-file", "-"): (ExitCode.USAGE, "--user"),
        ("--user", "configdb", "--password-file", world_readable_file): (ExitCode.USAGE, "chmod 0600"),
        ("--user", "configdb", "--password-file", tmp_path / "none"): (ExitCode.USAGE, "was not found"),
        ("--url", "https://u:CANARY@h"): (ExitCode.USAGE, "credentials"),
    }
    for arguments, (code, expected) in cases.items():
        result = register(cli, *arguments)
        assert result.code == code, (arguments, result.err)
        assert expected in result.err
    assert register(cli, *USER, password="a\nb").code == ExitCode.USAGE
    assert list_resources(keystone) == before


def test_registration_requires_an_administrator(
    cli: CommandLine, keystone: peer.Keystone, monkeypatch: pytest.MonkeyPatch
) -> None:
    keystone.add_user("member-only", "CANARY-m", "member")
    monkeypatch.setenv("OS_USERNAME", "member-only")
    monkeypatch.setenv("OS_PASSWORD", "CANARY-m")
    result = register(cli)
    assert result.code == ExitCode.ACCESS
    assert "log in as an administrator" in result.err
    monkeypatch.setenv("OS_PASSWORD", "CANARY-wrong")
    assert "refused the login" in register(cli).err


@pytest.mark.parametrize("suffix", ["", "/v2.0"])
def test_v3_is_discovered_unless_url_names_another_version(
    cli: CommandLine, keystone: peer.Keystone, monkeypatch: pytest.MonkeyPatch, suffix: str
) -> None:
    monkeypatch.setenv("OS_AUTH_URL", keystone.url.removesuffix("/v3") + suffix)
    result = register(cli)
    assert (result.code == ExitCode.OK) is (suffix == ""), result.err
    if suffix:
        assert "check OS_AUTH_URL" in result.err


@pytest.mark.needs("nginx")
def test_registration_works_through_the_masters_web_server(
    cli: CommandLine, keystone: peer.Keystone, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """If the query string were lost on the way, a search would return other users and services to overwrite."""
    authority = create_authority(tmp_path, "master")
    certificate_and_key = authority.sign("nginx", "IP:127.0.0.1")
    with fuel_master.run_server(tmp_path / "nginx", keystone.url, keystone.url, certificate_and_key) as master:
        monkeypatch.setenv("OS_AUTH_URL", f"{master.https_url}/keystone/v3")
        monkeypatch.setenv("OS_CACERT", str(authority.certificate))
        result = register(cli, *USER, "--new-password")
        assert result.code == ExitCode.OK, result.err
        assert register(cli, *USER).out.endswith("Nothing was changed.\n")
    assert keystone.is_valid(keystone.issue_token("configdb", "CANARY-1"))
    assert keystone.is_valid(keystone.issue_token())
    assert set(get_endpoint_urls(keystone).values()) == {URL}
