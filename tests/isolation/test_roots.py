"""The URLs that a new user tries first lead to the API's description, and reveal nothing without a token."""

import re
from pathlib import Path

import pytest
import requests

from configdb_sync.basics.common.names import NAILGUN_CONFIGDB_PATH
from tests.support.fixtures import ROOT
from tests.support.processes import build_environ
from tests.support.service import run_configdb_server, run_tenant_endpoint

pytestmark = pytest.mark.slow


def fetch(url: str, method: str = "GET") -> requests.Response:
    response = requests.request(method, url, timeout=60)
    assert "blue" not in f"{response.headers} {response.text}"
    return response


@pytest.mark.parametrize(("endpoint", "list_status"), [("admin", 401), ("public", 404)])
def test_roots_of_the_tenant_service_lead_to_openapi(state: Path, endpoint: str, list_status: int) -> None:
    with run_tenant_endpoint(endpoint, build_environ(state)) as url:
        for root in ("", "/v1.0/"):
            links = fetch(url + root).json()["links"]
            assert "paths" in fetch(url + links["openapi"]).json()
            assert fetch(url + links["wadl"]).ok
        error = fetch(f"{url}/v1.0").json()["error"]
        assert (error["code"], links["openapi"] in error["message"]) == (list_status, True)
        assert fetch(f"{url}/status").links["service-desc"]["url"] == links["openapi"]
        # A script whose variable for the tenant's ID is empty must not see a success.
        assert [fetch(f"{url}/v1.0/", method).status_code for method in ("PUT", "DELETE")] == [400, 400]


def test_roots_of_configdb_name_its_documentation(state: Path) -> None:
    with run_configdb_server(environ=build_environ(state)) as (url, _):
        for root in ("", NAILGUN_CONFIGDB_PATH, f"{NAILGUN_CONFIGDB_PATH}/"):
            body = fetch(url + root).json()
            assert {(ROOT / page).exists() for page in re.findall(r"docs/\S+", body["documentation"])} == {True}
        assert [name for name, path in body["links"].items() if fetch(url + path).status_code != 401] == ["healthz"]
