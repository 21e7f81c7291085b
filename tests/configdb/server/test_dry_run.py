"""The ConfigDB API has no dry run, so it must not perform a write that asks for one."""

import re

import pytest

from configdb_sync.configdb.server.routes import ROUTES
from tests.support.configdb_server import NODE, Api

SAMPLE_ARGUMENTS = {"path": "nodes/1/resources/1/overrides", "operation": "set"}


def test_every_writing_route_rejects_a_dry_run(api: Api) -> None:
    for route in ROUTES:
        url = re.sub(r"<(?:[^>]*:)?(\w+)>", lambda match: SAMPLE_ARGUMENTS.get(match[1], "1"), route.pattern)
        if "any(get)" in route.pattern:
            url = url.replace("keys/set", "keys/get")
        for method in route.methods:
            is_write = method != "GET" and not url.endswith("keys/get")
            assert ("'dry_run'" in api(method, f"{url}?dry_run=true", {}).text) == is_write, (method, url)


@pytest.mark.parametrize("query", ["dry_run=true", "dry_run=1", "dry_run", "dry-run=yes", "dryRun=All", "noop=true"])
def test_dry_run_changes_nothing(api: Api, query: str) -> None:
    api.create_sample_environment()
    assert api.put(f"{NODE}/overrides?{query}", {"debug": True}).status_code == 400
    assert api.request_ok("GET", f"{NODE}/overrides") == {}


@pytest.mark.parametrize("query", ["dry_run=False", "dry_run=0", "other=1"])
def test_other_parameters_are_ignored_as_in_tuning_box(api: Api, query: str) -> None:
    api.create_sample_environment()
    assert api.put(f"{NODE}/overrides?{query}", {"debug": True}).status_code == 204
