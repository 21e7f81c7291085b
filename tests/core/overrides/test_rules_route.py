"""A tool declares a named set of rules over HTTP."""

import itertools
import threading
from collections.abc import Iterator
from datetime import timedelta
from pathlib import Path
from typing import Any

import pytest

from configdb_sync.api.wiring.override_access import open_editor, open_view, start_finishing_changes
from configdb_sync.basics.common import failpoints
from configdb_sync.basics.common.exit_codes import ExitCode
from configdb_sync.core.overrides.editor import OverrideEditor
from configdb_sync.core.overrides.model.history_entries import MAX_HISTORY
from configdb_sync.core.overrides.model.rule_set import RuleSet
from configdb_sync.core.overrides.parse.file import parse_file
from configdb_sync.core.overrides.validate.ownership import TakeoverError
from configdb_sync.errors import UnavailableError
from tests.core.overrides.interruptions import run_until_killed
from tests.support.admin_endpoint import AdminEndpoint, open_admin_endpoint
from tests.support.cloud import ENVIRONMENT_ID, Cloud
from tests.support.configdb_server import Api
from tests.support.manifests import write_modules
from tests.tenants.support import Reply

URL = "/environments/5/rules/ansible"
PORT = {"key": "nova.port", "value": 8, "role": "compute"}
WORKERS = {"key": "workers", "value": 4, "all": True}


@pytest.fixture
def server() -> str:
    return "sqlite"


@pytest.fixture
def api(cloud: Cloud) -> Iterator[AdminEndpoint]:
    cloud.settings["wait"] = 0
    with open_admin_endpoint(cloud.env.session) as endpoint:
        yield endpoint


def put(api: AdminEndpoint, *entries: object, url: str = URL, **headers: str) -> Reply:
    return api("PUT", url, {"overrides": list(entries)}, **headers)


def read_rules(cloud: Cloud) -> RuleSet:
    with open_view(cloud.env.session, ENVIRONMENT_ID) as view:
        return view.read_rules()


def list_audit_entries(api: AdminEndpoint) -> list[dict[str, Any]]:
    return [entry for entry in api.get("/audit").json["entries"] if entry["action"] == "rules"]


@pytest.mark.slow
def test_set_is_not_synced_if_hiera_reads_another_directory(cloud: Cloud, api: AdminEndpoint) -> None:
    (cloud.root / "node-2/etc/hiera.yaml").write_text("version: 5\nhierarchy: [{name: a, path: astute.yaml}]\n")
    put(api, WORKERS)
    cloud.sync()
    assert api.get(URL).json["state"] == "shadowed"


@pytest.mark.slow
@pytest.mark.parametrize("server", ["sqlite", "tuning-box"])
def test_rule_follows_fuel_and_new_nodes_until_the_set_is_deleted(cloud: Cloud, api: AdminEndpoint) -> None:
    assert put(api, PORT).json["state"] == "pending"
    cloud.rewrite(2, nova={"db_password": "rotated", "port": 1})
    cloud.add_node(3, "compute", nova={"db_password": "rotated", "port": 1})
    cloud.sync()
    rotated = {"db_password": "rotated", "port": 8}
    assert cloud.read_key("nova", (1, 2, 3)) == [{"db_password": "old", "port": 1}, rotated, rotated]
    assert api.get(URL).json["state"] == "synced"

    assert api("DELETE", URL).json["nodes"] == ["2", "3"]
    cloud.sync()
    assert all(cloud.path(node_id).read_bytes() == cloud.read_original(node_id) for node_id in (1, 2, 3))
    assert (api.get(URL).status, api("DELETE", URL).status) == (404, 404)


def test_missing_set_is_reported_without_reading_a_node(cloud: Cloud, api: AdminEndpoint) -> None:
    put(api, WORKERS)
    cloud.command_line.requests.clear()
    assert api.get(f"{URL}-other").status == 404
    paths = [request.path for request in cloud.command_line.requests]
    assert (bool(paths), [path for path in paths if "/nodes/" in path]) == (True, [])


def test_one_request_is_one_change_and_repeating_it_changes_nothing(cloud: Cloud, api: AdminEndpoint) -> None:
    body = {"overrides": [PORT, WORKERS | {"value": "4"}], "reason": "ticket 7"}
    first, second = (api("PUT", URL, body).json for _ in range(2))
    assert (first["changed"], first["change"], first["nodes"]) == (True, 1, ["1", "2"])
    assert {"key": "nova.port", "data_source": "astute", "nodes": ["2"], "before": 1, "after": 8} in first["changes"]
    assert (second["changed"], second["change"], second["changes"], second["nodes"]) == (False, None, [], [])
    (change,) = read_rules(cloud).history
    assert (change.author, change.reason, len(change.added)) == ("anonymous", "ticket 7", 2)
    (entry,) = list_audit_entries(api)
    assert entry["details"] == {
        "name": "ansible",
        "change": 1,
        "keys": ["nova.port", "workers"],
        "key_count": 2,
        "reason": "ticket 7",
    }


def test_history_tells_a_removal_from_a_change(cloud: Cloud, api: AdminEndpoint) -> None:
    put(api, PORT, WORKERS)
    put(api, WORKERS | {"value": 5})
    entries = cloud.cli("history", "list", "--format", "json").json["entries"]
    assert [entry["summary"].partition(" for ")[0] for entry in entries if entry["type"] == "change"] == [
        "workers, nova.port (removed)",
        "nova.port, workers",
    ]


def test_lookup_names_the_author_of_the_rule_that_wins(cloud: Cloud, api: AdminEndpoint) -> None:
    api("PUT", URL, {"overrides": [PORT], "reason": "ticket 7"})
    cloud.env.overrides.set("nova.port", 9, all_nodes=True)

    def list_authors(node_id: int, key: str) -> list[tuple[str, str | None]]:
        layers = api.get(f"/environments/5/lookup?node={node_id}&key={key}").json["layers"]
        return [(layer["change"]["author"], layer["change"]["reason"]) for layer in layers if layer["change"]]

    assert (list_authors(2, "nova.port"), list_authors(1, "nova.port")) == (
        [("anonymous", "ticket 7")],
        [("alice", None)],
    )
    assert list_authors(2, "nova.db_password") == []


def test_put_removes_only_the_rules_that_its_set_no_longer_has(cloud: Cloud, api: AdminEndpoint) -> None:
    cloud.env.overrides.set("workers", 3, node=1)
    put(api, PORT | {"role": "controller"}, url="/environments/5/rules/team/puppet")
    put(api, PORT, WORKERS)
    assert put(api, WORKERS).json["removed"] == [PORT]
    assert sorted(str(rule.manager) for rule in read_rules(cloud).rules) == ["None", "ansible", "team/puppet"]
    rule_sets = api.get("/environments/5/rules").json["rule_sets"]
    assert [api.get(item["links"]["self"]).json["name"] for item in rule_sets] == ["ansible", "team/puppet"]


@pytest.mark.parametrize("spelling", ["true", "True"])
def test_dry_run_reports_the_change_and_stores_nothing(cloud: Cloud, api: AdminEndpoint, spelling: str) -> None:
    preview = put(api, PORT, url=f"{URL}?dry_run={spelling}").json
    assert (preview["changed"], preview["change"], preview["nodes"]) == (True, None, ["2"])
    assert (read_rules(cloud).revision, list_audit_entries(api)) == (0, [])
    put(api, PORT)
    assert api("DELETE", f"{URL}?dry_run={spelling}").json["removed"] == [PORT]
    assert api("DELETE", f"{URL}?reason=ticket+7").status == 200
    assert [change.reason for change in read_rules(cloud).history] == [None, "ticket 7"]


INVALID_BODIES: list[tuple[object, str]] = [
    ({"overrides": [WORKERS, PORT | {"key": "nova.prot"}]}, "did you mean nova.port"),
    ({"overrides": [PORT | {"role": "comptue"}]}, "did you mean compute"),
    ({"overrides": [{"key": "workers", "value": 1, "node": "elsewhere"}]}, "there is no node"),
    ({"overrides": [PORT | {"value": "many"}]}, "change_type"),
    ({"overrides": [PORT | {"value": "<masked 7d9b95a8>"}]}, "masked placeholder"),
    ({"overrides": [WORKERS, {"key": "workers", "vaule": 1}]}, "entry 2"),
    ({"overrides": [PORT, PORT]}, "twice"),
    ({"overrides": [WORKERS | {"key": "uid"}]}, "identifies the node"),
    ({"overrides": [PORT], "reason": 7}, "reason must be a string"),
    ({"overrides": [PORT], "name": "other"}, "the body must be"),
    ({"overrides": None}, "the body must be"),
    ({}, "the body must be"),
    (None, "the body must be"),
]


def test_invalid_request_names_the_problem_and_changes_nothing(cloud: Cloud, api: AdminEndpoint) -> None:
    put(api, WORKERS | {"value": 9})
    for body, problem in INVALID_BODIES:
        reply = api("PUT", URL, body)
        assert (reply.status, problem in reply.json["error"]["message"]) == (400, True), reply.body
    for query in ("dry_run=1", "dry-run=true", "dry_run"):
        assert put(api, PORT, url=f"{URL}?{query}").status == 400
    assert put(api, PORT, url="/environments/6/rules/ansible").status == 404
    assert read_rules(cloud).revision == 1


def test_server_never_reads_a_file_or_variable_for_the_caller(
    cloud: Cloud, api: AdminEndpoint, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    (secret_file := tmp_path / "secret").write_text("CANARY")
    monkeypatch.setenv("SERVER_SECRET", "CANARY")
    entry = {"key": "banner", "all": True, "new_key": True}
    references = [{"file": str(secret_file)}, {"file": "/missing"}, {"env": "SERVER_SECRET", "type": "yaml"}]
    replies = [put(api, entry | {"value": reference}, url=f"{URL}?force=true") for reference in references]
    assert {(reply.status, "never reads" in reply.json["error"]["message"]) for reply in replies} == {(400, True)}
    assert put(api, entry | {"value": {"literal": references[0]}}).status == 200
    assert cloud.read_effective(1, "override/node") == {"banner": references[0]}
    assert put(api, *api.get(URL).json["overrides"]).json["changed"] is False


@pytest.mark.parametrize("value", [3, 4], ids=["other value", "same value"])
def test_rule_of_another_owner_is_taken_over_only_by_force(cloud: Cloud, api: AdminEndpoint, value: int) -> None:
    cloud.env.overrides.set("workers", value, all_nodes=True)
    reply = put(api, PORT, WORKERS)
    assert (reply.status, "set by alice" in reply.json["error"]["message"]) == (409, True)
    assert read_rules(cloud).revision == 1
    assert [warning["kind"] for warning in put(api, WORKERS, url=f"{URL}?force=true").json["warnings"]] == [
        "taken-over"
    ]


@pytest.mark.parametrize(
    ("entry", "status"),
    [
        (PORT | {"key": "nova", "value": {"port": 8}, "until": "2099-01-01"}, 409),
        (PORT, 409),
        (PORT | {"role": None, "node": 2}, 200),
    ],
    ids=["temporary", "nested key", "narrower scope"],
)
def test_rule_of_another_owner_is_covered_in_its_scope_only_by_force(
    cloud: Cloud, api: AdminEndpoint, entry: dict[str, Any], status: int
) -> None:
    cloud.env.overrides.set("nova", {"port": 3}, role="compute")
    assert put(api, entry).status == status
    assert put(api, entry, url=f"{URL}?force=true").status == 200
    assert put(api, entry | {"reason": "a later change needs no force"}).status == 200


DEBUG = "nova.conf:DEFAULT/debug"
RELATED_ENTRIES: dict[str, list[dict[str, Any]]] = {
    "nested keys": [
        {"key": "nova.port", "value": 3},
        {"key": "nova", "value": {"port": 4}},
        {"key": "nova", "value": "text"},
        {"key": "nova", "value": []},
        {"key": "nova", "value": None},
    ],
    "service option": [
        {"key": DEBUG, "value": True},
        {"key": f"{DEBUG}.ensure", "value": "absent"},
        {"key": "configuration.nova_config", "value": {"DEFAULT/debug": {"value": False}}},
        {"key": "configuration.nova_config", "value": {"DEFAULT/debug": {"ensure": "absent"}}},
    ],
}


@pytest.mark.slow
@pytest.mark.parametrize("entries", RELATED_ENTRIES.values(), ids=RELATED_ENTRIES)
def test_no_request_without_force_disables_a_rule_of_another_owner_in_its_scope(
    api: AdminEndpoint, entries: list[dict[str, Any]]
) -> None:
    other_url, common = "/environments/5/rules/other", {"role": "compute", "change_type": True, "new_key": True}
    for other_entry, entry, expiry in itertools.product(entries, entries, ({}, {"until": "2099-01-01"})):
        put(api)
        assert put(api, other_entry | common, url=other_url).status == 200
        reply = put(api, entry | common | expiry)
        assert reply.status in {200, 409}
        assert api.get(other_url).json["state"] == "pending", (other_entry, entry, expiry)


def test_mapping_beside_another_owners_leaf_needs_no_force(cloud: Cloud, api: AdminEndpoint) -> None:
    cloud.env.overrides.set("nova.port", 3, role="compute")
    assert put(api, {"key": "nova", "value": {"db_password": "new"}, "role": "compute"}).status == 200


OVERLAPS = {
    "leaf in a mapping": (PORT, PORT | {"key": "nova", "value": {"port": 9}}),
    "sibling of a replaced mapping": (PORT, PORT | {"key": "nova", "value": {"db_password": "x"}, "replace": True}),
    "key in a scalar": (PORT, PORT | {"key": "nova", "value": "text"}),
    "key in a nested list": (PORT | {"key": "nova.tls.port"}, PORT | {"key": "nova", "value": {"tls": [1]}}),
    "temporary rule": (PORT, PORT | {"value": 9, "until": "2099-01-01"}),
    "deleted option": (PORT | {"key": DEBUG, "value": True}, PORT | {"key": f"{DEBUG}.ensure", "value": "absent"}),
}


@pytest.mark.parametrize("step", [1, -1])
@pytest.mark.parametrize("name", OVERLAPS)
def test_overlap_needs_force_whoever_came_first(api: AdminEndpoint, name: str, step: int) -> None:
    first, second = (entry | {"new_key": True, "change_type": True} for entry in OVERLAPS[name][::step])
    assert put(api, first).status == 200
    assert put(api, second, url="/environments/5/rules/other").status == 409
    assert put(api, second, url="/environments/5/rules/other?force=true").json["state"] == "pending"


def test_undo_and_node_replacement_do_not_cover_another_owners_key(cloud: Cloud, api: AdminEndpoint) -> None:
    cloud.env.overrides.set("nova.port", 3, node=[1, 2])
    removal = cloud.env.overrides.unset("nova.port", node=2).change
    put(api, {"key": "nova", "value": {"port": 8}, "node": 2})
    with pytest.raises(TakeoverError):
        cloud.env.history.undo(removal.revision)
    with pytest.raises(TakeoverError):
        cloud.env.nodes.replace(1, 2)
    assert cloud.read_effective(2)["nova"]["port"] == 8


def test_export_that_is_applied_again_leaves_a_tools_rules_alone(cloud: Cloud, api: AdminEndpoint) -> None:
    etag = put(api, PORT, WORKERS).etag
    result = cloud.env.overrides.apply(parse_file(cloud.env.overrides.export().text))
    assert (result.change, api.get(URL).etag) == (None, etag)


def test_existing_rule_needs_force_when_it_starts_to_cover_another(cloud: Cloud, api: AdminEndpoint) -> None:
    renewed, changed = WORKERS | {"until": "2099-01-01"}, PORT | {"key": "nova", "value": "text", "change_type": True}
    put(api, renewed | {"until": (cloud.clock.now() + timedelta(hours=1)).isoformat()}, changed | {"value": {}})
    cloud.clock.advance(timedelta(hours=2).total_seconds())
    assert put(api, WORKERS, PORT, url="/environments/5/rules/other?force=true").status == 200
    assert (put(api, renewed).status, put(api, changed).status) == (409, 409)


def test_expired_rule_has_no_owner_to_protect(cloud: Cloud, api: AdminEndpoint) -> None:
    cloud.env.overrides.set("workers", 3, all_nodes=True, duration="1h")
    cloud.clock.advance(timedelta(hours=2).total_seconds())
    reply = put(api, WORKERS | {"until": "2030-01-01"}, PORT | {"until": "2020-01-01"})
    assert (reply.status, "expired" in [warning["kind"] for warning in reply.json["warnings"]]) == (200, True)


def test_conflict_between_roles_is_a_409(cloud: Cloud, api: AdminEndpoint) -> None:
    cloud.add_node(3, "compute", "cinder")
    cloud.sync()
    cloud.env.overrides.set("nova.port", 7, role="cinder")
    assert put(api, PORT, url=f"{URL}?force=true").status == 409


def test_delete_accepts_the_null_body_that_ansible_sends(api: AdminEndpoint) -> None:
    put(api, PORT)
    responses = [api.client.delete(URL, data=body, content_type="application/json") for body in ("[]", "null")]
    assert [response.status_code for response in responses] == [400, 200]


def test_force_does_not_replace_the_damaged_rules_of_all_owners(cloud: Cloud, api: AdminEndpoint) -> None:
    cloud.put_overrides(None, "bookkeeping", {"version": 1})
    assert put(api, PORT, url=f"{URL}?force=true").status == 503
    assert cloud.read_overrides(None, "bookkeeping") == {"version": 1}


def test_poll_sees_a_new_state_and_a_sync_does_not_fail_a_conditional_write(cloud: Cloud, api: AdminEndpoint) -> None:
    assert put(api, PORT, if_match="*").status == 412
    etag = put(api, PORT, if_none_match="*").etag
    assert put(api, PORT, if_none_match="*").status == 412
    assert api.get(URL, if_none_match=etag).status == 304
    cloud.sync()
    put(api, WORKERS, url="/environments/5/rules/other")
    reply = api.get(URL, if_none_match=etag)
    assert (reply.status, reply.json["overrides"][0]["status"]["state"]) == (200, "synced")
    assert put(api, PORT | {"value": 9}, if_match=etag).status == 200
    assert (put(api, PORT, if_match=etag).status, api("DELETE", URL, if_match=etag).status) == (412, 412)


def test_set_is_synced_only_when_every_node_has_its_values(cloud: Cloud, api: AdminEndpoint) -> None:
    put(api, WORKERS, {"key": "workers", "value": 1, "node": 9, "new_node": True})
    cloud.env.overrides.set("workers", 5, node=1)
    cloud.sync(node=1)
    assert api.get(URL).json["state"] == "pending"
    cloud.sync()
    rule_set = api.get(URL).json
    assert (rule_set["state"], rule_set["deployed"]) == ("synced", False)
    assert [entry["status"]["state"] for entry in rule_set["overrides"]] == ["synced", "unused"]
    cloud.put_overrides(2, "astute", {"workers": 6})
    assert api.get(URL).json["state"] == "shadowed"


def read_state(api: AdminEndpoint) -> str:
    (summary,) = api.get("/environments/5/rules").json["rule_sets"]
    assert summary["state"] == api.get(URL).json["state"]
    return str(summary["state"])


SMALLER_SETS = {
    "rule removed": [PORT],
    "scope narrowed": [PORT, {"key": "workers", "value": 4, "role": "compute"}],
    "expiry moved into the past": [PORT, WORKERS | {"until": "2020-01-01"}],
}


@pytest.mark.parametrize(
    ("change", "uncovers_rule"), [*((change, False) for change in SMALLER_SETS), ("rule removed", True)]
)
def test_set_is_pending_until_a_removed_value_has_left_the_files(
    cloud: Cloud, api: AdminEndpoint, change: str, uncovers_rule: bool
) -> None:
    if uncovers_rule:
        cloud.env.overrides.apply(
            parse_file("{version: 1, name: git, overrides: [{key: workers, value: 3, all: true}]}")
        )
    put(api, PORT, WORKERS | {"until": "2099-01-01"}, url=f"{URL}?force=true")
    cloud.sync()
    entries = SMALLER_SETS[change]
    replies = [put(api, *entries, url=f"{URL}?dry_run=true"), put(api, *entries), put(api, *entries), api.get(URL)]
    assert [reply.json["state"] for reply in replies] == ["pending"] * 4
    assert replies[1].etag == replies[3].etag
    cloud.sync()
    assert api.get(URL).json["state"] == "synced"
    assert api("DELETE", URL).json["state"] == "pending"


@pytest.mark.slow
def test_set_stays_pending_when_its_removal_moves_to_the_archive(cloud: Cloud, api: AdminEndpoint) -> None:
    put(api, PORT, WORKERS)
    cloud.sync()
    put(api, PORT)
    for number in range(MAX_HISTORY + 1):
        put(api, {"key": "counter", "value": number, "node": 1, "new_key": True}, url="/environments/5/rules/other")
    assert api.get(URL).json["state"] == "pending"
    cloud.sync()
    assert api.get(URL).json["state"] == "synced"


def test_removal_does_not_wait_for_a_node_that_never_had_the_rule(cloud: Cloud, api: AdminEndpoint) -> None:
    put(api, PORT, WORKERS)
    cloud.sync()
    put(api, WORKERS)
    cloud.sync()
    cloud.env.overrides.set("nova.port", 9, node=1)
    assert read_state(api) == "synced"


@pytest.mark.parametrize("entries", [[WORKERS | {"value": 5}], [WORKERS, PORT], []], ids=["value", "added", "removed"])
def test_reverting_a_change_before_its_sync_leaves_the_set_synced(
    cloud: Cloud, api: AdminEndpoint, entries: list[object]
) -> None:
    put(api, WORKERS)
    cloud.sync()
    put(api, *entries)
    reply = put(api, WORKERS)
    assert (reply.json["state"], reply.etag) == ("synced", api.get(URL).etag)


def test_set_is_pending_until_an_expired_value_has_left_the_files(cloud: Cloud, api: AdminEndpoint) -> None:
    put(api, PORT, WORKERS | {"until": (cloud.clock.now() + timedelta(hours=1)).isoformat()})
    cloud.sync()
    cloud.clock.advance(timedelta(hours=2).total_seconds())
    assert read_state(api) == "pending"
    cloud.sync()
    assert read_state(api) == "synced"


def test_set_is_shadowed_if_another_owner_leaves_a_rule_without_a_node(cloud: Cloud, api: AdminEndpoint) -> None:
    put(api, PORT, PORT | {"role": None, "node": 2, "value": 9}, WORKERS)
    cloud.sync()
    assert read_state(api) == "synced"
    cloud.env.overrides.set("workers", 5, all_nodes=True, duration="8h", force=True)
    cloud.sync()
    assert read_state(api) == "shadowed"


def test_offline_node_delays_a_set_only_if_it_lacks_a_value(cloud: Cloud, api: AdminEndpoint) -> None:
    put(api, WORKERS)
    cloud.sync()
    cloud.remove_node(2)
    cloud.sync()
    assert read_state(api) == "synced"
    put(api, WORKERS | {"value": 5})
    cloud.sync()
    assert read_state(api) == "pending"


def test_secrets_are_masked_and_marked_in_every_response(cloud: Cloud, api: AdminEndpoint) -> None:
    entry = {"key": "nova.db_password", "all": True}
    replies = [put(api, entry | {"value": f"CANARY-{number}"}) for number in range(2)]
    replies += [api.get(URL), api("DELETE", URL), api.get("/audit")]
    assert not any(b"CANARY" in reply.body for reply in replies)
    assert replies[2].json["masked"] == ["/overrides/0/value"]
    assert "masked" not in put(api, PORT).json


@pytest.mark.parametrize(("replace", "expected"), [(False, {"port": 8, "db_password": "new"}), (True, {"port": 8})])
def test_mapping_merges_unless_it_says_replace(
    cloud: Cloud, api: AdminEndpoint, replace: bool, expected: dict[str, Any]
) -> None:
    assert put(api, {"key": "nova", "value": {"port": 8}, "role": "compute", "replace": replace}).status == 200
    cloud.rewrite(2, nova={"db_password": "new", "port": 1})
    cloud.sync()
    assert cloud.read(2)["nova"] == expected


def test_response_says_that_a_service_option_is_unchecked(api: AdminEndpoint) -> None:
    reply = put(api, {"key": "nova.conf:DEFAULT/debug", "value": True, "role": "compute"})
    (warning,) = (warning for warning in reply.json["warnings"] if warning["kind"] == "option-unchecked")
    assert ("not read over MCollective" in warning["message"], warning["nodes"]) == (True, ["2"])


def test_response_names_only_the_computed_keys_that_the_change_affects(cloud: Cloud, api: AdminEndpoint) -> None:
    """Fuel 9.2 computes no ``transport_url`` from ``rabbit``, and ``sql_connection`` does not depend on the port."""
    cloud.rewrite(2, rabbit={"password": "old"})
    cloud.write(2, "globals", {"sql_connection": "mysql://nova:old@db"})
    cloud.sync()
    assert put(api, PORT, PORT | {"key": "rabbit.password", "value": "new"}).json["warnings"] == []
    (warning,) = put(api, PORT | {"key": "nova.db_password", "value": "new"}).json["warnings"]
    assert "computes sql_connection from nova" in warning["message"]


def test_response_says_that_the_globals_task_must_run(cloud: Cloud, tmp_path: Path) -> None:
    """The command shows this in its list of the tasks that read the key, which the response lacks."""
    cloud.rewrite(2, debug=False)
    cloud.write(2, "globals", {"debug": False, "default_log_levels": {"amqp": "WARN"}})
    cloud.sync()
    cloud.settings["manifests"] = str(write_modules(tmp_path / "modules", {"globals": "$debug = hiera('debug')"}))
    with open_admin_endpoint(cloud.env.session) as api:
        reply = put(api, {"key": "debug", "value": True, "node": 2})
    assert "globals-input" in [warning["kind"] for warning in reply.json["warnings"]]
    assert "must run" not in cloud.cli("override", "unset", "debug", "--node", 2).out


def test_write_is_refused_during_a_sync(cloud: Cloud, api: AdminEndpoint) -> None:
    with open_editor(cloud.env.session, ENVIRONMENT_ID):
        reply = put(api, PORT)
    assert (reply.status, "retry-after" in reply.headers) == (409, True)
    assert read_rules(cloud).revision == 0


def test_interrupted_write_is_no_success_and_repeating_it_completes_it(
    cloud: Cloud, api: AdminEndpoint, monkeypatch: pytest.MonkeyPatch
) -> None:
    with monkeypatch.context() as patch:
        patch.setattr(OverrideEditor, "_render_nodes", lambda *_: (UnavailableError("down"),))
        assert put(api, PORT).status == 503
    assert (put(api, PORT).status, cloud.read_effective(2)["nova"]["port"]) == (200, 8)
    assert (read_rules(cloud).revision, len(list_audit_entries(api))) == (1, 1)


@pytest.mark.parametrize("point", ["rules-written", "render-written"])
@pytest.mark.parametrize("finisher", ["repeated request", "service start", "other write", "raw write", "sync"])
def test_killed_deletion_is_finished_by_whatever_comes_next(
    cloud: Cloud, api: AdminEndpoint, served_api: Api, monkeypatch: pytest.MonkeyPatch, finisher: str, point: str
) -> None:
    def kill(name: str) -> None:
        if name == point:
            raise KeyboardInterrupt

    original = [cloud.read_effective(node_id)["workers"] for node_id in (1, 2)]
    put(api, WORKERS)
    cloud.sync()
    with monkeypatch.context() as patch:
        patch.setattr(failpoints, "hit", kill)
        with pytest.raises(KeyboardInterrupt):
            api("DELETE", URL)
    assert cloud.cli("status", "--format", "json").json["environments"][0]["status"] != "ACTIVE"
    match finisher:
        case "repeated request":
            assert api("DELETE", URL).status == 200
        case "service start":
            start_finishing_changes(cloud.env.session, cloud.env.session.open_client)
            for thread in filter(lambda thread: thread.name == "finish-changes", threading.enumerate()):
                thread.join()
        case "other write":
            cloud.env.overrides.set("nova.port", 3, node=2)
        case "raw write":
            served_api.put("/environments/5/nodes/2/resources/astute/overrides", {"extra": 1})
        case "sync":
            cloud.sync()
    assert [cloud.read_effective(node_id)["workers"] for node_id in (1, 2)] == original
    assert (read_rules(cloud).unfinished, api("DELETE", URL).status) == ((), 404)


def test_stage_succeeds_if_an_interrupted_change_cannot_be_finished(
    cloud: Cloud, api: AdminEndpoint, monkeypatch: pytest.MonkeyPatch
) -> None:
    def fail(*_: object) -> None:
        raise UnavailableError("down")

    run_until_killed(lambda: put(api, WORKERS), 1)
    assert read_rules(cloud).unfinished
    with monkeypatch.context() as patch:
        patch.setattr(OverrideEditor, "finish", fail)
        assert cloud.cli("sync", "--stage", "post").code == ExitCode.OK
    assert cloud.read_key("workers") == [4, 4]
    cloud.sync()
    assert not read_rules(cloud).unfinished


def test_large_set_does_not_fill_its_own_history(
    cloud: Cloud, api: AdminEndpoint, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("configdb_sync.core.overrides.model.rule_set.MAX_HISTORY_BYTES", 50_000)
    entries = [{"key": f"key{number}", "value": "x" * 1000, "node": 1, "new_key": True} for number in range(10)]
    for year in range(2090, 2098):
        assert put(api, *(entry | {"until": f"{year}-01-01"} for entry in entries)).status == 200
    assert sum(change.size for change in read_rules(cloud).history) <= 50_000
    revisions = [entry.change.revision for entry in cloud.env.history.list(key="key0").entries]
    assert revisions == list(range(8, 0, -1))


def test_tenant_api_refuses_overrides(cloud: Cloud, api: AdminEndpoint) -> None:
    reply = api("PUT", "/v1.0/admin/environments/5/resources/astute?level=nodes=2", {"workers": 7})
    assert (reply.status, reply.headers["allow"], cloud.read_overrides(2)) == (405, "GET, HEAD", {})
