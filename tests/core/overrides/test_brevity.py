"""Output starts with the result, and does not grow with the number of nodes that share a cause."""

from pathlib import Path

import pytest
import yaml

from configdb_sync.api import ExitCode
from tests.support.cloud import Cloud

pytestmark = [pytest.mark.slow, pytest.mark.parametrize("server", ["sqlite"])]


@pytest.fixture
def large_cloud(empty_cloud: Cloud) -> Cloud:
    for node_id in range(1, 13):
        empty_cloud.add_node(node_id)
    empty_cloud.sync()
    return empty_cloud


def run(cloud: Cloud, command: str) -> str:
    result = cloud.cli(*command.split())
    return result.err + result.out


def test_one_cause_is_one_problem(large_cloud: Cloud) -> None:
    large_cloud.env.overrides.set_many({"workers": 3, "nova.conf:DEFAULT/debug": True}, all_nodes=True)
    command = "sync --writable /etc/other"
    first_line, *lines = run(large_cloud, command).splitlines()
    assert (first_line.endswith("; 1 problem"), len(lines)) == (True, 5)
    assert "(12), 24 files, for example" in lines[2]
    for option in ("--stage main", "--format markdown"):
        assert run(large_cloud, f"{command} {option}").count("is not an allowed location") == 1
    assert run(large_cloud, f"{command} --format json").count("is not an allowed location") == 24
    assert "1 problem," in run(large_cloud, "history list --format json")


def test_different_causes_stay_apart(large_cloud: Cloud) -> None:
    for node_id in range(1, 12):
        large_cloud.path(node_id).write_text("[")
    large_cloud.rewrite(12, deployment_id=6)
    for command, total in {"plan": "2 problems", "watch": "12 findings with 2 causes"}.items():
        text = run(large_cloud, command)
        assert text.splitlines()[0].endswith(total)
        assert (text.count("correct the YAML"), text.count("belongs to environment 6")) == (1, 1)


def test_change_of_many_nodes_is_printed_once(large_cloud: Cloud) -> None:
    text = run(large_cloud, "override set nova.conf:DEFAULT/a=%{::b} --node 1,2,3,4,5 --sync")
    assert text.startswith('Set nova.conf:DEFAULT/a = "%{::b}" for nodes 1, 2, 3, 4, 5\n\nSynced')
    assert (text.count("+ nova.conf"), text.count("Warning"), text.count("were not checked")) == (1, 1, 1)
    assert text.splitlines()[-1].startswith("Warning")
    large_cloud.env.overrides.set("workers", 3, all_nodes=True)
    assert run(large_cloud, "deploy --dry-run").count("workers") == 1
    assert run(large_cloud, "sync --verbose").count("~ workers") == 12


def test_quiet_prints_no_notes(cloud: Cloud) -> None:
    cloud.write(2, "undeclared", {"a": 1})
    notes_by_command = {
        "override set nova.conf:DEFAULT/a=%{::b} --all": ["Warning", "Run `"],
        "plan": ["not a data source"],
        "sync --verbose": ["not a data source"],
        "sync": ["Not shown"],
        "deploy --dry-run": ["Notes:", "the first failure stops"],
        "find db_password": ["Secrets are masked"],
    }
    for command, notes in notes_by_command.items():
        quiet_text, text = run(cloud, f"{command} -q"), run(cloud, command)
        assert quiet_text
        assert [note for note in notes if note in text and note not in quiet_text] == notes
    assert "Secrets are masked" in run(cloud, "lookup nova.db_password --node 2 -q")


def test_apply_ends_with_a_total(cloud: Cloud, tmp_path: Path) -> None:
    def apply(options: str, **values: int) -> str:
        entries = [{"key": key, "value": value, "all": True} for key, value in values.items()]
        (tmp_path / "site.yaml").write_text(yaml.safe_dump({"version": 1, "name": "site", "overrides": entries}))
        return run(cloud, f"override apply {tmp_path}/site.yaml --new-key {options}")

    assert apply("", a=1, b=1, c=1).endswith("Total: 3 rules added, 0 changed, 0 removed, 0 unchanged.\n")
    assert apply("--dry-run", a=1).count("no longer declares") == 1
    assert "no longer declares" not in apply("--dry-run -q", a=1)
    assert apply("--prune", a=1, b=2, d=1).endswith("Total: 1 rule added, 1 changed, 1 removed, 1 unchanged.\n")


def test_undo_syncs_only_if_it_can(cloud: Cloud) -> None:
    run(cloud, "override set workers=3 --all --sync")
    for options in ("--sync --dry-run", "--sync --from /missing", "--from mcollective"):
        assert cloud.cli("history", "undo", "last", *options.split()).code == ExitCode.USAGE
    assert cloud.read_key("workers") == [3, 3]
    assert cloud.cli("history", "undo", "last", "--sync").code == ExitCode.OK
    assert cloud.read_key("workers") == [2, 2]


def test_shared_problem_says_which_node_has_it_in_which_file(large_cloud: Cloud) -> None:
    for node_id, name in ((1, "globals"), (2, "astute"), (3, "globals")):
        large_cloud.path(node_id, name).write_text("a: [\n")
    assert "globals.yaml (nodes 1, 3), astute.yaml (node 2)" in run(large_cloud, "sync")
