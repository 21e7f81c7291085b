"""A rule that a file or the command line only takes over is not changed, in any output."""

from datetime import timedelta
from pathlib import Path

import pytest

from configdb_sync.core.deploy.show.revert_instructions import find_causes
from configdb_sync.core.history.undo import UndoConflictError
from configdb_sync.core.overrides.model.rule_set import RuleSet
from configdb_sync.operations.status.parameters import OverridesQuery
from configdb_sync.operations.status.views.nodes import get_node
from configdb_sync.operations.status.views.overrides import list_overrides
from tests.support.cloud import Cloud
from tests.support.overview import open_status_reader


@pytest.fixture
def server() -> str:
    return "sqlite"


@pytest.fixture
def exported(cloud: Cloud, tmp_path: Path) -> Path:
    """The export of two rules, which the changes 1 and 2 have set."""
    cloud.env.overrides.set("workers", 7200, all_nodes=True, reason="ticket")
    cloud.env.overrides.set("nova.port", 9, node=2, duration="8h")
    cloud.clock.advance(60)
    path = tmp_path / "cloud.yaml"
    path.write_text(cloud.env.overrides.export(name="cloud").text)
    return path


def read_rule_set(cloud: Cloud) -> RuleSet:
    return RuleSet.from_document(cloud.read_overrides(None, "bookkeeping"))


def list_rules(cloud: Cloud) -> dict[str, tuple[object, str | None]]:
    """Return the value and the manager of each rule, by the last part of its key."""
    return {rule.key[-1]: (rule.value, rule.manager) for rule in read_rule_set(cloud).rules}


def list_node_changes(cloud: Cloud) -> list[tuple[str | None, str | None]]:
    """Return the values before and after each change of a rule, as the page of node 2 has them."""
    with open_status_reader(cloud) as reader:
        return [(entry.before, entry.after) for entry in get_node(reader, 5, "2").changes]


def list_override_changes(cloud: Cloud) -> list[tuple[str, str]]:
    with open_status_reader(cloud) as reader:
        return [(entry.id, entry.key[-1]) for entry in list_overrides(reader, 5, OverridesQuery()).changes]


@pytest.mark.slow
def test_taking_over_an_export_reports_no_change(cloud: Cloud, exported: Path) -> None:
    page_before = list_node_changes(cloud)
    preview = cloud.cli("override", "apply", exported, "--force", "--dry-run", "-f", "json").json
    assert (preview["added"], preview["removed"], len(preview["taken_over"])) == ([], [], 2)
    output = cloud.cli("override", "apply", exported, "--force").out
    assert output.endswith("Total: 0 rules added, 0 changed, 0 removed, 2 unchanged (2 taken over).\n")
    assert (output.count("Unchanged:"), output.count("taken over from the command line")) == (2, 2)
    assert "replaces" not in output
    assert list_node_changes(cloud) == page_before
    assert list_override_changes(cloud) == [("2", "port"), ("1", "workers")]
    details = cloud.cli("history", "show", 3, "-f", "json").json
    assert (details["summary"], details["added"], details["removed"]) == ("2 rules taken over", [], [])
    assert cloud.cli("history", "show", 3).out.splitlines()[2:3] == [
        "Took over workers = 7200 for all nodes from the command line"
    ]


@pytest.mark.slow
def test_only_the_changed_rule_of_a_file_is_listed(cloud: Cloud, exported: Path) -> None:
    exported.write_text(exported.read_text().replace("7200", "8"))
    assert "1 changed, 0 removed, 1 unchanged (1 taken over)" in cloud.cli("override", "apply", exported, "--force").out
    assert list_node_changes(cloud)[0] == ("7200", "8")
    assert list_override_changes(cloud) == [("3", "workers"), ("2", "port"), ("1", "workers")]
    assert cloud.cli("history", "show", 3, "-f", "json").json["summary"] == "workers for all nodes; 1 rule taken over"


@pytest.mark.slow
def test_setting_the_value_of_a_file_only_takes_the_rule_back(cloud: Cloud, exported: Path) -> None:
    cloud.env.overrides.apply(exported, force=True)
    output = cloud.cli("override", "set", "workers=7200", "--all", "--reason", "ticket", "--force").out
    assert output.startswith("Unchanged: workers = 7200 for all nodes\n  taken over from the file or rule set cloud\n")


@pytest.mark.slow
def test_node_page_never_shows_a_change_between_equal_values(cloud: Cloud) -> None:
    for options in (
        {"reason": "a"},
        {"reason": "b"},
        {"data_source": "astute"},
        {"duration": "1h"},
        {"duration": "2h"},
    ):
        cloud.env.overrides.set("workers", 4, node=2, **options)
    assert list_node_changes(cloud) == [("2", "4")]


def test_takeover_keeps_the_author_and_the_time(cloud: Cloud, exported: Path) -> None:
    before = [rule.provenance for rule in read_rule_set(cloud).rules]
    cloud.env.overrides.apply(exported, force=True)
    assert [rule.provenance for rule in read_rule_set(cloud).rules] == before


def test_earlier_changes_can_be_undone_after_a_takeover(cloud: Cloud, exported: Path) -> None:
    cloud.env.overrides.apply(exported, force=True)
    (note,) = cloud.env.history.undo(1).notes
    assert "the file cloud declares the rule on workers" in note
    assert list_rules(cloud) == {"port": (9, "cloud")}


@pytest.mark.slow
def test_conflict_names_the_change_and_not_a_later_takeover(cloud: Cloud, exported: Path) -> None:
    cloud.env.overrides.set("workers", 8, all_nodes=True, reason="ticket")
    exported.write_text(exported.read_text().replace("7200", "8"))
    cloud.env.overrides.apply(exported, force=True)
    with pytest.raises(UndoConflictError, match="by change 3 "):
        cloud.env.history.undo(1)


@pytest.mark.slow
def test_undo_of_a_takeover_hands_back_the_rules_that_have_not_changed_since(cloud: Cloud, exported: Path) -> None:
    cloud.env.overrides.apply(exported, force=True)
    cloud.env.overrides.set("workers", 8, all_nodes=True, force=True)
    cloud.env.history.undo(3)
    assert list_rules(cloud) == {"workers": (8, None), "port": (9, None)}
    with pytest.raises(UndoConflictError):
        cloud.env.history.undo(3)


def test_undo_of_a_takeover_calls_no_rule_blocked(cloud: Cloud, exported: Path) -> None:
    cloud.env.overrides.apply(exported, force=True)
    assert "Unchanged: workers" in cloud.cli("history", "undo", "last").out


def test_way_back_names_the_change_that_has_set_the_value(cloud: Cloud, exported: Path) -> None:
    cloud.env.overrides.apply(exported, force=True)
    keys = [(cloud.env.nodes.list()[0], ("workers",))]
    causes = find_causes(read_rule_set(cloud).history, keys, cloud.clock.now() + timedelta(minutes=1))
    assert [change.revision for change in causes] == [1]
