"""The conversion of the rules document and of the state database, on what earlier releases really stored."""

import sqlite3
from contextlib import closing, contextmanager

import pytest

from configdb_sync.api import DamagedRulesError, ExitCode, Workspace
from configdb_sync.api.wiring.override_access import open_view
from configdb_sync.infrastructure.store.bootstrap import open_store
from configdb_sync.infrastructure.store.engine import with_key_file
from configdb_sync.infrastructure.store.runs import RunStore
from configdb_sync.infrastructure.store.sync_states import MatrixInput, build_matrix, read_matrix
from configdb_sync.operations.findings.model import FindingKind, group_findings
from configdb_sync.operations.findings.store import FindingStore
from configdb_sync.operations.status.decision import EnvironmentFacts, decide_status
from configdb_sync.operations.status.queries import collect_watch_problems
from tests.formats.frozen import SITUATIONS_DIRECTORY, dump_database, thaw
from tests.support.clocks import ManualClock
from tests.support.cloud import ENVIRONMENT_ID


@contextmanager
def open_storage(situation, tmp_path):
    state = thaw(SITUATIONS_DIRECTORY / situation / "state", tmp_path / "state")
    with Workspace(state, clock=ManualClock()) as workspace, open_view(workspace.session, ENVIRONMENT_ID) as view:
        yield view.storage


def test_new_node_gets_no_held_value_even_if_no_failure_was_recorded(tmp_path):
    with open_storage("0.1.4/failed-rule-in-raw-block", tmp_path) as storage:
        rule_set = storage.read_rules()
    (hold,) = rule_set.holds
    assert not rule_set.failures
    assert [(rule.key, rule.target) for rule in hold.copies[0].rules] == [(("nova", "port"), 4)]


@pytest.mark.parametrize(
    ("situation", "name", "member"),
    [("0.1.2/failed-option", "failures", "fallbacks"), ("0.1.4/failed-rollout", "stable", "rules")],
)
def test_no_field_of_a_previous_rule_falls_back_to_its_default(situation, name, member, tmp_path):
    with open_storage(situation, tmp_path) as storage:
        document, _ = storage.read_rules_document()
        del next(entry for entry in document[name] if entry[member])[member][0]["expires_at"]
        with pytest.raises(DamagedRulesError):
            storage.parse_rules(document)


@pytest.mark.parametrize(("year", "values"), [(2025, [4]), (2027, [4, 7])])
def test_converted_hold_keeps_a_temporary_rule_only_while_it_is_active(year, values, tmp_path):
    with open_storage("0.1.4/failed-rollout", tmp_path) as storage:
        document, _ = storage.read_rules_document()
        mapping = {"key": ["nova"], "value": {"port": 7}, "expires_at": f"{year}-06-01T00:00:00Z"}
        document["rules"].append(document["rules"][0] | mapping)
        (hold,) = storage.parse_rules(document).holds
    rules = sorted(hold.copies[0].rules, key=lambda rule: rule.key, reverse=True)
    assert [rule.value["port"] if rule.expires_at else rule.value for rule in rules] == values


def test_encrypted_state_is_described_without_its_key_and_migrated_only_with_it(cli):
    thaw(SITUATIONS_DIRECTORY / "0.1.1/quick-rollout/encrypted", cli.state)
    database = cli.state / "configdb-sync.sqlite"
    before = dump_database(database)
    assert "which is not in the key file" in cli("admin", "encryption", "list-keys").out
    result = cli("history", "list", "--env", ENVIRONMENT_ID)
    assert (result.code != ExitCode.OK, "key" in result.err) == (True, True)
    assert dump_database(database) == before


@pytest.mark.parametrize(
    "body", [b'{"keys":[{"state":"quick"', b'["quick","tasks"]', b'{"keys":["quick"],"open_batch":"tasks"}']
)
def test_damaged_row_does_not_stop_the_migration(cli, body):
    thaw(SITUATIONS_DIRECTORY / "0.1.1/quick-rollout/state", cli.state)
    with closing(sqlite3.connect(cli.state / "configdb-sync.sqlite")) as connection, connection:
        connection.execute("UPDATE tracked_nodes SET body = ?", [body])
        connection.execute("UPDATE rollouts SET body = ?", [body])
    assert cli("history", "list", "--env", ENVIRONMENT_ID).code == ExitCode.OK


@pytest.fixture(params=["state", "encrypted"])
def problems_url(request, tmp_path):
    """The URL of a state database with the open problems and findings of 0.1.5."""
    state = thaw(SITUATIONS_DIRECTORY / "0.1.5/open-problems" / request.param, tmp_path / "state")
    url = f"sqlite:///{state}/configdb-sync.sqlite"
    return with_key_file(url, state / "test.key") if request.param == "encrypted" else url


def test_open_findings_keep_their_advice_diff_and_group(problems_url):
    with closing(open_store(problems_url)) as database:
        findings = FindingStore(database, ManualClock()).list_open(ENVIRONMENT_ID)
    assert [(finding.kind, finding.changes) for finding in findings if finding.needs_manual_fix] == [
        ("value-failed", ()),
        ("drifted", ("+ a: 1",)),
        ("not-deployed", ()),
    ]
    groups = group_findings(finding for finding in findings if finding.kind is FindingKind.NODE_FAILED)
    assert [[finding.node for finding in group] for group in groups] == [["1", "2"], ["3"], ["4"]]


@pytest.mark.parametrize("found_by", ["sync", "watch"])
def test_open_problems_stay_hidden_from_other_tenants(problems_url, found_by):
    clock, sources = ManualClock(), ("cluster", "globals", "node")
    with closing(open_store(problems_url)) as database:
        rows = read_matrix(database, RunStore(database, clock), ENVIRONMENT_ID, sources).rows
        problems = {row.node: row.problems for row in rows}
        if found_by == "watch":
            problems = collect_watch_problems(FindingStore(database, clock).list_open(ENVIRONMENT_ID))
    files = [problem.file for node_id in "1234" for problem in problems[node_id]]
    assert files == ["globals.yaml", "globals.yaml", "node.yaml and cluster.yaml", "node.yaml"]

    inputs = MatrixInput(dict.fromkeys(problems), dict.fromkeys(problems, sources), problems, runs=[])
    statuses = decide_status(EnvironmentFacts(build_matrix(ENVIRONMENT_ID, inputs, sources), sources), clock.now())
    details = {name: text for name, (_, text) in statuses.sources.items()}
    assert details["cluster"] == "nodes 3, 4: cannot be synced"
    assert ("did not find expected node" in details["node"], "uid 7" in details["node"]) == (True, False)


@pytest.mark.parametrize("column", ["open_problems.message", "findings.text", "finding_changes.body"])
@pytest.mark.parametrize("value", ["X'ff00'", "'encrypted:damaged'", "CAST(X'ff' AS TEXT)"])
def test_damaged_problem_does_not_stop_the_migration(cli, column, value):
    thaw(SITUATIONS_DIRECTORY / "0.1.5/open-problems/state", cli.state)
    table, name = column.split(".")
    with closing(sqlite3.connect(cli.state / "configdb-sync.sqlite")) as connection, connection:
        connection.execute(f"UPDATE {table} SET {name} = {value}")
    assert cli("history", "list", "--env", ENVIRONMENT_ID).code == ExitCode.OK
