"""A ConfigDB server is reached with the master's login and certificate."""

from pathlib import Path

import pytest
from werkzeug.wrappers import Request, Response

from configdb_sync.basics.common.exit_codes import ExitCode
from configdb_sync.fuel.nailgun.connect import is_master_web_server
from tests.fuel.nailgun.conftest import create_small_nailgun
from tests.lab.certificates import create_authority
from tests.support.command_line import CommandLine
from tests.support.nailgun import Nailgun, serve_with_login


def mount_configdb(nailgun: Nailgun, challenge: str = "Keystone uri='http://10.20.0.2:35357/'") -> None:
    """Serve an empty ConfigDB inside Nailgun, as the tuning-box extension does."""

    def respond(request: Request) -> Response:
        if request.headers.get("X-Auth-Token") not in nailgun.keystone.issued:
            return Response("Authentication required", 401, {"WWW-Authenticate": challenge})
        return Response("[]", content_type="application/json")

    nailgun.handlers |= {f"/config/{name}": respond for name in ("components", "environments", "resource_definitions")}


def test_server_that_asks_for_a_keystone_token_gets_one(cli: CommandLine) -> None:
    nailgun = create_small_nailgun()
    mount_configdb(nailgun)
    with serve_with_login(nailgun) as url:
        result = cli("doctor", "--nailgun", url, "--configdb", f"{url}/api/v1/config")
    assert result.code == ExitCode.OK, result.out


def test_other_servers_get_no_keystone_token(cli: CommandLine) -> None:
    nailgun = create_small_nailgun()
    mount_configdb(nailgun, 'Bearer realm="configdb"')
    with serve_with_login(nailgun) as url:
        result = cli("doctor", "--nailgun", url, "--configdb", f"{url}/api/v1/config")
    assert result.code == ExitCode.ACCESS
    assert {token for path, token in nailgun.requests if "/config/" in path} == {None}


@pytest.mark.slow
def test_configdb_inside_nailgun_is_verified_with_the_nailgun_ca(cli: CommandLine, tmp_path: Path) -> None:
    nailgun = create_small_nailgun()
    mount_configdb(nailgun)
    authority = create_authority(tmp_path, "master")
    with serve_with_login(nailgun, authority.sign("nginx", "IP:127.0.0.1")) as url:
        result = cli("doctor", "--nailgun", url, "--nailgun-ca", authority.certificate, "--configdb", "catalog")
    assert result.code == ExitCode.OK, result.out


@pytest.mark.parametrize(
    ("url", "expected"),
    [
        ("https://10.20.0.2:8443/api/v1/config", True),
        ("http://10.20.0.2:8000/api/config", True),
        ("https://10.20.0.2:8082", False),
        ("https://10.20.0.3:8443", False),
        ("https://10.20.0.2:port", False),
    ],
)
def test_master_web_server_is_recognized_by_host_and_port(url: str, expected: bool) -> None:
    assert is_master_web_server(url, {"10.20.0.2"}, None) is expected
