"""A change costs what it changes, and the work that it saves hides nothing."""

import pytest

from configdb_sync.core.overrides.store.storage import OverrideStorage
from configdb_sync.core.overrides.view import OverrideView

pytestmark = [pytest.mark.slow, pytest.mark.parametrize("server", ["sqlite"])]

NODE_IDS = range(1, 13)


@pytest.fixture
def uneven_cloud(empty_cloud):
    """Twelve nodes, of which some differ in their roles, in Fuel's values, in their files or in their own rules."""
    cloud = empty_cloud
    for node_id in NODE_IDS:
        cloud.add_node(node_id, "controller" if node_id < 4 else "compute", workers=8 if node_id == 5 else 2)
    cloud.write(6, "globals", {"workers": 3})
    cloud.sync()
    for node_id in NODE_IDS:
        cloud.env.overrides.set("asset", f"A-{node_id}", node=node_id, new_key=True)
    cloud.env.overrides.set("workers", 4, node=7)
    return cloud


@pytest.fixture
def read_ids(monkeypatch):
    """The IDs of the nodes whose documents have been read."""
    node_ids, read_nodes = [], OverrideStorage.read_nodes

    def record(*arguments):
        for data in read_nodes(*arguments):
            node_ids.append(data.node.id)
            yield data

    monkeypatch.setattr(OverrideStorage, "read_nodes", record)
    return node_ids


@pytest.mark.parametrize(
    ("key", "value", "synced_ids"),
    [("workers", 8, []), ("workers", 8, NODE_IDS), ("nova.port", 2, [2, 8, 9]), ("nova", {"port": 3}, NODE_IDS)],
)
def test_repeated_change_reports_all_nodes_but_reads_few(uneven_cloud, read_ids, monkeypatch, key, value, synced_ids):
    def repeat():
        read_ids.clear()
        result = uneven_cloud.env.overrides.set(key, value, all_nodes=True)
        return result.change, result.statuses, result.warnings, result.node_ids

    repeat()
    if synced_ids:
        uneven_cloud.sync(node=list(synced_ids))
    result = repeat()
    assert len(read_ids) <= 7
    monkeypatch.setattr(OverrideView, "choose_representatives", lambda *_, **__: {})
    assert repeat() == result
    assert len(read_ids) == len(NODE_IDS)


def test_repeated_value_with_a_new_reason_is_stored_for_all_nodes(uneven_cloud):
    uneven_cloud.env.overrides.set("workers", 6, all_nodes=True)
    result = uneven_cloud.env.overrides.set("workers", 6, all_nodes=True, reason="load")
    assert [rule.reason for rule in result.added_rules] == ["load"]
    assert list(result.statuses[0].nodes) == [str(node_id) for node_id in NODE_IDS]


def test_repeated_change_renders_the_nodes_after_an_exception_has_expired(uneven_cloud):
    uneven_cloud.env.overrides.set("workers", 6, all_nodes=True)
    uneven_cloud.env.overrides.set("workers", 7, role="compute", duration="1h")
    uneven_cloud.clock.sleep(7200)
    uneven_cloud.cli("status")
    uneven_cloud.env.overrides.set("workers", 6, all_nodes=True)
    assert {uneven_cloud.read_effective(node_id)["workers"] for node_id in range(8, 13)} == {6}


@pytest.mark.parametrize("template", ["{}", "/srv/keys/{}", "[a, {}]"])
def test_copy_of_one_nodes_secret_is_masked_whichever_nodes_are_read(empty_cloud, template):
    for node_id in range(1, 5):
        empty_cloud.add_node(node_id, ipmi={"password": f"Zq8xNode{node_id}Only77pw"})
    empty_cloud.sync()
    change = ("override", "set", f"ipmi.note={template.format('Zq8xNode3Only77pw')}", "--all", "--new-key")
    results = [empty_cloud.cli(*change), empty_cloud.cli(*change)]
    empty_cloud.sync()
    results += [empty_cloud.cli(*change), empty_cloud.cli("override", "list", "-f", "json")]
    assert [(result.code, "<masked" in result.out) for result in results] == [(0, True)] * 4
    assert "Only77pw" not in str(results)


@pytest.mark.parametrize("scope", [("--node", "2"), ("--role", "compute"), ("--all",)])
@pytest.mark.parametrize("owner", ["Fuel", "a rule", "a later sync"])
def test_copy_of_another_nodes_secret_is_masked_in_every_output(empty_cloud, scope, owner):
    secret = {"password": "Zq8xNode3Only77pw"}
    for node_id in (1, 2):
        empty_cloud.add_node(node_id, ipmi={"user": "ops"})
    if owner != "a later sync":
        empty_cloud.add_node(3, ipmi=secret if owner == "Fuel" else {"user": "ops"})
    empty_cloud.sync()
    empty_cloud.env.overrides.set("ipmi.user", "Operator-1", node=1)
    if owner == "a rule":
        empty_cloud.env.overrides.set("ipmi", secret, node=3, new_key=True)
    elif owner == "a later sync":
        empty_cloud.add_node(3, ipmi=secret)
        empty_cloud.sync()

    outputs = [
        empty_cloud.env.overrides.set("ipmi.note", "login Zq8xNode3Only77pw", node=2, new_key=True).statuses[0].value
    ]
    empty_cloud.cli("override", "unset", "ipmi.note", "--node", "2")
    commands = [
        ("override", "set", "ipmi.hint=login Zq8xNode3Only77pw", *scope, "--new-key"),
        ("history", "list", "-f", "json"),
        ("history", "show", "last"),
        ("plan", "--node", "2"),
        ("sync", "--node", "2"),
        ("lookup", "ipmi", "--node", "2"),
        ("node", "show", "2"),
        ("override", "list", "--node", "2"),
        ("override", "unset", "ipmi.hint", *scope),
    ]
    results = [empty_cloud.cli(*command) for command in commands]
    assert [result.err for result in results if result.code > 0 and "error" in result.err] == []
    assert "Only77pw" not in str([outputs, results])
    assert "Operator-1" in empty_cloud.cli("override", "list").out


def test_changes_scan_the_nodes_for_secrets_only_once(uneven_cloud, monkeypatch):
    env = uneven_cloud.env
    env.overrides.set("motd", "Welcome 1", node=9, new_key=True)
    iter_documents, read_paths = OverrideStorage.iter_documents, []

    def record(storage, paths, *kinds):
        read_paths.extend(paths := list(paths))
        return iter_documents(storage, paths, *kinds)

    monkeypatch.setattr(OverrideStorage, "iter_documents", record)
    env.overrides.set("motd", "Welcome 2", node=9)
    assert len(set(read_paths)) == 1


def test_change_for_one_node_reads_no_other(uneven_cloud, read_ids):
    uneven_cloud.env.overrides.set("workers", 5, node=9)
    assert read_ids == ["9"]


def test_client_sees_another_masters_change_to_the_rules_that_it_wrote(cloud):
    with cloud.env.session.open_client() as client:
        storage = OverrideStorage.open(client, 5)
        cloud.env.overrides.set("workers", 4, all_nodes=True)
        document, etag = storage.read_rules_document()
        assert storage.write_rules(storage.parse_rules(document), document, etag, has_history_entry=False)
        assert [rule.value for rule in storage.read_rules().rules] == [4]
        cloud.add_master().env.overrides.set("workers", 5, all_nodes=True)
        assert [rule.value for rule in storage.read_rules().rules] == [5]
