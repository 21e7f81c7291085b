"""The history shows who changed a key: a rule, Fuel, or someone who edited a file."""

import csv
import json
from typing import Any

import pytest

from configdb_sync.api import REMOVE, Secret
from configdb_sync.basics.common.stages import Stage
from configdb_sync.core.overrides.model.history_entries import MAX_HISTORY
from tests.support.admin_endpoint import open_admin_endpoint
from tests.support.cloud import Cloud


@pytest.fixture
def server() -> str:
    return "sqlite"


def list_entries(cloud: Cloud, key: str) -> list[dict[str, Any]]:
    return json.loads(cloud.cli("history", "list", "--key", key, "--format", "json").out)["entries"]


def summarize(cloud: Cloud, key: str) -> list[tuple[Any, ...]]:
    return [(row["kind"], row["before"], row["after"], row["nodes"]) for row in list_entries(cloud, key)]


def deploy(cloud: Cloud, node_ids: tuple[int, ...] = (1, 2), **values: Any) -> None:
    cloud.clock.sleep(1)
    for node_id in node_ids:
        cloud.rewrite(node_id, **values)
    for stage in Stage:
        cloud.sync(stage=stage)
    cloud.clock.sleep(1)


def test_rules_fuel_and_edits_are_listed_alike_everywhere(cloud: Cloud) -> None:
    deploy(cloud, workers=3)
    cloud.edit(2, "astute", "workers: 3", "workers: 4")
    cloud.sync()
    cloud.clock.sleep(1)
    cloud.env.overrides.set("workers", 8, role="compute", reason="=load")
    cloud.sync()
    cloud.env.overrides.unset("workers", role="compute")
    assert summarize(cloud, "workers") == [
        ("unset", "8", "4", ["2"]),
        ("set", "4", "8", ["2"]),
        ("edit", "3", "4", ["2"]),
        ("fuel", "2", "3", ["1", "2"]),
    ]
    entries = list_entries(cloud, "workers")
    assert (entries[1]["author"], entries[1]["reason"], entries[1]["applies_to"]) == ("alice", "=load", "role compute")
    assert cloud.cli("history", "show", entries[3]["id"]).code == 0
    rows = csv.DictReader(cloud.cli("history", "list", "--key", "workers", "--format", "csv").out.splitlines())
    assert [(row["key"], row["after"]) for row in rows] == [("workers", after) for after in "4843"]
    assert "workers: 2 -> 3 on nodes 1, 2" in cloud.cli("history", "list", "--key", "workers").out
    with open_admin_endpoint(cloud.env.session) as api:
        pages, url = [], "/environments/5/history?key=workers&limit=3"
        while url:
            pages.append(api.get(url).json)
            url = pages[-1]["entries_next"]
        assert [page["entries"] for page in pages] == [entries[:3], entries[3:]]
        page = api.client.get("/status/environments/5/history?key=workers").text
        assert (page.count("<ins"), "manual edit" in page) == (4, True)


@pytest.mark.slow
@pytest.mark.sample("sqlite")
@pytest.mark.parametrize("server", ["sqlite", "tuning-box"])
def test_an_old_change_keeps_its_values(cloud: Cloud) -> None:
    rules = cloud.env.overrides
    rules.set("workers", 8, all_nodes=True)
    rules.set("nova.port", REMOVE, node=1)
    rules.set("workers", 9, role="cinder", new_node=True)
    cloud.put_overrides(None, "astute", {"raw": {"a": [1]}})
    cloud.env.config.set("astute", "added", 1, new_key=True)
    cloud.sync()
    keys = ("workers", "nova.port", "raw.a", "added")
    recent = [summarize(cloud, key) for key in keys]
    assert [[row[1:] for row in rows] for rows in recent[:2]] == [
        [(None, "9", []), ("2", "8", ["1", "2"])],
        [("1", None, ["1"])],
    ]
    assert all("1" in after for ((_, _, after, _),) in recent[2:])
    for number in range(2 * MAX_HISTORY + 5):
        rules.set("nova.db_password", f"password-{number}", node=2)
    assert [summarize(cloud, key) for key in keys] == recent
    assert len(list_entries(cloud, "nova.db_password")) == 2 * MAX_HISTORY + 5
    assert "workers for all nodes: 2 -> 8 on nodes 1, 2" in cloud.cli("history", "show", 1).out
    assert "password-" not in cloud.cli("history", "list", "--limit", 100, "--format", "json").out


def test_rows_of_one_change_name_their_data_sources(cloud: Cloud) -> None:
    cloud.write(2, "globals", {"nova": {"only_here": 1}})
    cloud.sync()
    cloud.env.overrides.set("nova.port", 7, node=2)
    output = " ".join(cloud.cli("history", "list", "--key", "nova.port").out.split())
    assert "(absent) -> 7 on node 2 (globals)" in output
    assert "1 -> 7 on node 2 (astute)" in output


def test_a_value_that_turns_out_to_be_secret_is_masked(cloud: Cloud) -> None:
    deploy(cloud, bind="CANARY-1", long=["CANARY-2"] * 50)
    cloud.env.overrides.set_many({"bind": Secret("CANARY-3"), "long": Secret(["x"])}, all_nodes=True)
    entries = [*list_entries(cloud, "bind"), *list_entries(cloud, "long")]
    assert (len(entries), "CANARY" in str(entries)) == (4, False)


def test_a_key_that_differs_on_every_node_is_one_entry(cloud: Cloud) -> None:
    node_ids = tuple(range(3, 10))
    for node_id in node_ids:
        cloud.add_node(node_id, workers=node_id)
    cloud.sync()
    assert summarize(cloud, "workers") == []
    deploy(cloud, node_ids, workers=20)
    assert summarize(cloud, "workers") == [("fuel", "(differs between nodes)", "20", list(map(str, node_ids)))]


@pytest.mark.parametrize("command", [("plan",), ("plan", "--summary"), ("plan", "--format", "markdown"), ("sync",)])
@pytest.mark.parametrize("is_added", [True, False])
def test_a_subtree_is_one_line_after_the_changed_values(cloud: Cloud, command: tuple[str], is_added: bool) -> None:
    small = {"node-1": {"ip": 1}}
    large = small | {"node-3": {f"role-{number}": {"ip": number, "vlan": 1} for number in range(30)}}
    deploy(cloud, metadata=small if is_added else large, workers_last=1, **{f"k{n}": n for n in range(70)})
    cloud.rewrite(1, metadata=large if is_added else small, workers_last=2)
    lines = [line for line in cloud.cli(*command).out.splitlines() if "metadata" in line or "workers_last" in line]
    assert [line.strip(" -`") for line in lines] == [
        "~ workers_last: 1 -> 2",
        f"{'+ ' * is_added}metadata.node-3: {{30 keys}}",
    ]


def test_idle_syncs_are_evicted_first(cloud: Cloud) -> None:
    cloud.settings["keep_runs"] = 5
    cloud.rewrite(1, workers=3)
    changed = cloud.sync().run_id
    idle = [cloud.sync().run_id for _ in range(8)]
    *newest, _first = (run.id for run in cloud.env.history.list().entries)
    assert newest == [*reversed(idle[-3:]), changed]


def test_both_apis_record_the_author_and_the_audit_names_the_keys(cloud: Cloud) -> None:
    body = {"reason": "baseline", "overrides": [{"all": True, "key": "nova.db_password", "value": "CANARY"}]}
    with open_admin_endpoint(cloud.env.session) as api:
        assert api("PUT", "/environments/5/rules/tool", body, x_configdb_author="Zo%C3%AB").status == 200
        assert api("PUT", "/environments/5/rules/tool", body, x_configdb_author="%zz").status == 400
        entry = api.get("/audit").json["entries"][0]
    assert [row["author"] for row in list_entries(cloud, "nova")] == [entry["actor"]] == ["Zoë"]
    assert (entry["details"]["keys"], entry["details"]["reason"]) == (["nova.db_password"], "baseline")
