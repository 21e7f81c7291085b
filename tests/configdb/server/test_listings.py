"""The endpoints that list a node's ETags and an environment's overrides."""

from typing import Any

import pytest
from hypothesis import HealthCheck, given, settings
from hypothesis import strategies as st
from sqlalchemy import event

from configdb_sync.basics.common.jsonvalues import EMPTY_DIGEST, hash_document
from configdb_sync.configdb.client import level_merge
from configdb_sync.infrastructure.policy.enforcer import Policy
from configdb_sync.infrastructure.policy.rules import build_default_rules
from configdb_sync.infrastructure.web.access import TokenAccess
from tests.configdb.server.conftest import WITH_ENCRYPTION_TOO, MakeServer
from tests.support.clocks import ManualClock
from tests.support.configdb_server import CLUSTER, NODE, ROOT, Api

pytestmark = WITH_ENCRYPTION_TOO

ETAGS = "/environments/5/cluster/c1/nodes/n1/etags"


def test_listings_support_conditional_requests(server: Api) -> None:
    """Nodes poll these listings, and usually nothing has changed."""
    for path, update_request in (
        ("/components", ("PATCH", "/components/1", {"name": "renamed"})),
        (ETAGS, ("PUT", NODE + "/values", {"a": 1})),
    ):
        etag = server.get(path).headers["ETag"]
        options = {"headers": {"If-None-Match": etag}}
        response = server.get(path, **options)
        assert (response.status_code, response.text, response.headers["ETag"]) == (304, "", etag)
        assert server("HEAD", path).headers["ETag"] == etag
        server.request_ok(*update_request)
        assert server.get(path, **options).status_code == 200
        assert server.get(path, headers={"If-None-Match": "broken"}).status_code == 400


def test_etags_cover_every_data_source(server: Api) -> None:
    empty_etags = {"values": EMPTY_DIGEST, "overrides": EMPTY_DIGEST, "effective": EMPTY_DIGEST}
    assert server.request_ok("GET", ETAGS) == {"1": empty_etags, "2": empty_etags}
    server.request_ok("PUT", NODE + "/values", {"a": 1})
    node_digest = hash_document({"a": 1})
    assert server.request_ok("GET", ETAGS)["1"] == {
        "values": node_digest,
        "overrides": EMPTY_DIGEST,
        "effective": node_digest,
    }
    server.request_ok("PUT", NODE + "/overrides", {"b": 2})
    server.request_ok("PUT", ROOT + "/values", {"a": 0, "c": 3})
    assert server.request_ok("GET", ETAGS)["1"] == {
        "values": node_digest,
        "overrides": hash_document({"b": 2}),
        "effective": hash_document({"a": 1, "b": 2, "c": 3}),
    }
    root_digest = hash_document({"a": 0, "c": 3})
    assert server.request_ok("GET", "/environments/5/etags")["1"] == {
        "values": root_digest,
        "overrides": EMPTY_DIGEST,
        "effective": root_digest,
    }
    assert server.request_ok("GET", ETAGS)["2"] == empty_etags
    assert server.get("/environments/9/etags").status_code == 404
    server.request_ok("PATCH", "/environments/5", {"components": []})
    assert server.request_ok("GET", ETAGS) == {}


DOCUMENTS = st.dictionaries(
    st.sampled_from("abcd"), st.integers(0, 2) | st.lists(st.booleans(), max_size=1), max_size=3
)


@settings(max_examples=15, deadline=None, suppress_health_check=[HealthCheck.function_scoped_fixture])
@given(levels=st.lists(st.tuples(DOCUMENTS, DOCUMENTS), min_size=3, max_size=3))
def test_effective_etag_is_the_digest_of_the_merged_data(
    server: Api, levels: list[tuple[dict[str, Any], dict[str, Any]]]
) -> None:
    for url, (values, overrides) in zip((ROOT, CLUSTER, NODE), levels, strict=True):
        server.request_ok("PUT", url + "/values", values)
        server.request_ok("PUT", url + "/overrides", overrides)
    expected = level_merge.merge_levels(levels)
    response = server.get(NODE + "/values?effective")
    assert response.json == expected
    # A document may keep the key order of an equal one from an earlier example.
    stored_levels = [
        (server.request_ok("GET", url + "/values"), server.request_ok("GET", url + "/overrides"))
        for url in (ROOT, CLUSTER, NODE)
    ]
    nonempty_levels = [pair for pair in levels if any(pair)]
    assert list(response.json) == list(level_merge.merge_levels(stored_levels)) or len(nonempty_levels) < 2
    assert response.headers["ETag"] == f'"{hash_document(expected)}"'
    assert server.request_ok("GET", ETAGS)["1"]["effective"] == hash_document(expected)
    assert (
        server.get(NODE + "/values?effective", headers={"If-None-Match": response.headers["ETag"]}).status_code == 304
    )


def test_overrides_are_listed_with_their_latest_change(server: Api) -> None:
    server.request_ok("PUT", NODE + "/values", {"a": 1, "b": 2})
    server.request_ok("PUT", NODE.replace("n1", "n2") + "/values", {"a": 1})
    server.request_ok("PUT", NODE + "/overrides", {"a": 5, "b": 2}, headers={"X-Configdb-Run": "req-2"})
    server.request_ok("PUT", ROOT + "/overrides", {"a": 7, "b": 7, "c": 7})
    server.request_ok("PUT", NODE.replace("globals", "override/plugins") + "/overrides", {"x": 1})
    server.request_ok("PUT", NODE.replace("globals", "override/plugins") + "/overrides", {})
    root, node = server.request_ok("GET", "/environments/5/overrides")
    assert root["resource_definition"] == {"id": 1, "name": "globals"}
    assert (root["level"], root["level_value"], root["place"]) == (None, None, "/")
    assert node == {
        "resource_definition": {"id": 1, "name": "globals"},
        "level": "nodes",
        "level_value": "n1",
        "place": "/nodes/n1/",
        "version": 1,
        "digest": hash_document({"a": 5, "b": 2}),
        "author": "anonymous",
        "run": "req-2",
        "comment": None,
        "time": node["time"],
    }
    assert server.get("/environments/9/overrides").status_code == 404


def test_revision_is_computed_again_only_after_a_commit(server: Api, make_server: MakeServer) -> None:
    """A poll is cheap, but never misses a change by this server or another one."""
    other_server, statements, revisions = make_server(), list[str](), []
    event.listen(server.application.database._engine, "before_cursor_execute", lambda *args: statements.append(args[2]))
    for writer, path, body in (
        (server, NODE + "/values", {"a": 1}),
        (server, NODE + "/values", {"a": 2}),
        (other_server, NODE + "/overrides", {"a": 3}),
        (other_server, "/environments/5", {"hierarchy_levels": ["cluster"]}),
    ):
        writer.request_ok("PUT", path, body)
        revisions.append(server.get("/environments/5/revision").data)
    assert len(set(revisions)) == len(revisions)
    # PostgreSQL's stamp also changes when another test commits to the same cluster.
    if server.application.database.dialect == "sqlite":
        statements.clear()
        assert server.get("/environments/5/revision").data == revisions[-1]
        assert statements
        assert not any("GROUP BY" in statement for statement in statements)


@pytest.mark.parametrize(("denied", "status"), [("metrics", 200), ("get", 403), ("bookkeeping", 403)])
def test_batch_needs_access_to_all_that_it_contains(server, make_server, tmp_path, denied, status):
    policy_file = tmp_path / "policy.yaml"
    policy_file.touch(0o600)
    policy_file.write_text(f'"configdb:{denied}": "!"')
    api = make_server(access=TokenAccess("t" * 32), policy=Policy(ManualClock(), build_default_rules(), policy_file))
    url = '/environments/5/documents?select={"levels":[["nodes","n1"]],"kinds":["overrides"]}'
    assert api.get(url, headers={"X-Auth-Token": "t" * 32}).status_code == status
