"""Plans, approvals, idle runs, time limits, stages and the run history on the command line."""

import json
from collections.abc import Callable
from pathlib import Path

import pytest

from configdb_sync import Workspace
from configdb_sync.api.wiring import session
from configdb_sync.api.wiring.embedded import connect_embedded
from configdb_sync.basics.common.exit_codes import ExitCode
from configdb_sync.errors import BusyError
from configdb_sync.infrastructure.http.transport import HttpRequest, HttpResponse
from configdb_sync.infrastructure.store.lease import Lease
from tests.core.sync.helpers import get_values, set_override, without_retry_delays
from tests.support.addresses import resolve_address
from tests.support.clocks import ManualClock
from tests.support.command_line import CommandLine, Result, snapshot_contents
from tests.support.nailgun import Nailgun
from tests.support.trees import create_node_tree, create_node_trees

Sync = Callable[..., Result]


def list_addressed_nodes(requests: list[HttpRequest]) -> list[str]:
    """Return the IDs of the nodes that these requests address, in order of first appearance."""
    paths = [request.path for request in requests if "/nodes/" in request.path]
    return list(dict.fromkeys(path.split("/nodes/")[1].split("/")[0] for path in paths))


@pytest.fixture
def sync(cli: CommandLine, nodes_dir: Path) -> Sync:
    """A function that runs ``sync``, or another ``command``, and checks that the output contains no secret."""

    def run(*options: object, command: str = "sync") -> Result:
        result = cli(command, "--env", 5, "--from", nodes_dir, *options)
        assert "CANARY" not in result.out + result.err
        return result

    return run


class TestPlan:
    @pytest.mark.slow
    def test_exit_code_option_reports_drift(self, cli: CommandLine, sync: Sync, nodes_dir: Path) -> None:
        assert sync(command="plan").code == ExitCode.OK
        assert sync("--exit-code", command="plan").code == ExitCode.DRIFT
        assert sync().code == ExitCode.OK
        assert sync("--exit-code", command="plan").code == ExitCode.OK
        set_override(cli, "globals", "2", "use_syslog", False)
        assert sync("--exit-code", command="plan").code == ExitCode.DRIFT
        (nodes_dir / "node-3/etc/hiera/globals.yaml").write_text("- no mapping\n")
        assert sync("--exit-code", command="plan").code == ExitCode.PARTIAL

    @pytest.mark.slow
    def test_sync_with_a_digest_applies_only_the_matching_plan(
        self, cli: CommandLine, sync: Sync, nodes_dir: Path
    ) -> None:
        """A change between plan and sync stops the sync before anything is written."""
        old_plan = sync("--format", "json", command="plan").json
        path = nodes_dir / "node-2/etc/hiera/globals.yaml"
        path.write_text(path.read_text() + "new: 1\n")
        before = snapshot_contents(nodes_dir)
        cli.pop_writes()
        failed_sync = sync("--digest", old_plan["digest"])
        assert failed_sync.code == ExitCode.CHANGED
        assert "configdb-sync plan" in failed_sync.err
        assert cli.pop_writes() == []
        assert snapshot_contents(nodes_dir) == before
        new_plan = sync("--format", "json", command="plan").json
        assert new_plan["digest"] != old_plan["digest"]
        result = sync("--digest", new_plan["digest"], "--format", "json")
        assert result.code == ExitCode.OK
        assert result.json["digest"] == new_plan["digest"]
        assert result.json["uploads"] == new_plan["uploads"] == 6

    @pytest.mark.slow
    def test_concurrent_change_stops_a_sync_with_a_digest(self, cli: CommandLine, sync: Sync, nodes_dir: Path) -> None:
        """The override changes after the digest is compared, but before its node is processed."""
        assert sync().code == ExitCode.OK
        set_override(cli, "globals", "2", "use_syslog", False)
        digest = sync("--format", "json", command="plan").json["digest"]
        before = snapshot_contents(nodes_dir)
        seen_paths: list[str] = []

        def write_between_passes(request: HttpRequest) -> HttpResponse | None:
            # The run makes two passes over the nodes. Write at the end of the first one.
            if "/nodes/2/" in request.path and request.method == "GET" and not seen_paths:
                seen_paths.append(request.path)
            elif "/nodes/3/" in request.path and len(seen_paths) == 1:
                seen_paths.append(request.path)
                cli.interceptor = None
                # Use the client directly, because a command would wait for the run's lock.
                with connect_embedded(f"sqlite:///{cli.state}/configdb.sqlite") as client:
                    address = resolve_address(client, 5, (("nodes", "2"),), "globals")
                    client.put_overrides(5, address.levels, address.definition, {"use_syslog": 7})
            return None

        cli.interceptor = write_between_passes
        result = sync("--digest", digest, "--parallel", 1)
        assert len(seen_paths) == 2
        assert result.code == ExitCode.CHANGED
        assert snapshot_contents(nodes_dir) == before

    @pytest.mark.slow
    def test_plan_applies_an_environment_override_unless_the_node_has_one(self, cli: CommandLine, sync: Sync) -> None:
        assert sync().code == ExitCode.OK
        set_override(cli, "globals", None, "use_syslog", False)
        set_override(cli, "globals", "2", "use_syslog", True)
        plan = sync(command="plan")
        assert "shadowed" not in plan.out
        assert "2 files to write" in plan.out
        assert "Nothing to do on 1 node: 2" in plan.out

    @pytest.mark.slow
    def test_plan_and_sync_warn_about_an_override_shadowed_by_a_data_source(self, cli: CommandLine, sync: Sync) -> None:
        assert sync().code == ExitCode.OK
        set_override(cli, "astute", "2", "use_syslog", False)
        plan = sync(command="plan")
        assert "shadowed by globals (node 2)" in plan.out
        warnings = sync("--format", "json", command="plan").json["nodes"][1]["warnings"]
        assert [warning["key"] for warning in warnings if warning["kind"] == "shadowed"] == [["use_syslog"]]
        assert "shadowed by globals" in sync().out
        assert "shadowed by globals" in sync().out  # An idle sync warns too.

    def test_summary_groups_the_nodes(self, sync: Sync) -> None:
        text = sync("--summary", command="plan").out
        assert "astute: first upload (nodes 1, 2, 3)" in text
        assert "node 1 (" not in text
        result = sync("--summary", "--format", "json", command="plan")
        assert result.code == ExitCode.USAGE
        assert "--summary" in result.err

    @pytest.mark.slow
    @pytest.mark.parametrize("command", ["plan", "sync"])
    def test_report_format_follows_the_extension(self, sync: Sync, tmp_path: Path, command: str) -> None:
        for extension, prefix in ((".json", "{"), (".md", "## "), (".txt", "Plan" if command == "plan" else "Sync")):
            path = tmp_path / f"report{extension}"
            assert sync("--report", path, command=command).code == ExitCode.OK
            assert path.read_text().startswith(prefix)
            assert path.stat().st_mode & 0o777 == 0o600
            assert "CANARY" not in path.read_text()
        result = sync("--format", "markdown", command=command)
        assert result.out.startswith("## ")

    def test_unwritable_report_is_rejected_early(self, cli: CommandLine, sync: Sync, tmp_path: Path) -> None:
        for path in (tmp_path / "report.html", tmp_path / "none/report.json"):
            result = sync("--report", path)
            assert result.code == ExitCode.USAGE
            assert path.name in result.err
        assert cli.pop_writes() == []


class TestApprovals:
    @pytest.mark.slow
    def test_approval_covers_only_the_withheld_changes_and_only_once(
        self, cli: CommandLine, sync: Sync, nodes_dir: Path
    ) -> None:
        assert sync().code == ExitCode.OK
        for node in "12":
            (nodes_dir / f"node-{node}/etc/hiera/globals.yaml").write_text("# nothing\n")
        first_result = sync("--stage", "main")
        assert first_result.code == ExitCode.OK
        digest = first_result.out.split("configdb-sync approve ")[1].split("`")[0]
        # A later change is not covered by the digest.
        (nodes_dir / "node-3/etc/hiera/globals.yaml").write_text("# nothing\n")
        assert "2 changes" in cli("approve", digest).out
        result = sync("--format", "json")
        assert result.code == ExitCode.UNSAFE
        assert [node["node"] for node in result.json["nodes"] if node["unsafe_changes"]] == ["3"]
        assert cli("config", "get", "--env", 5, "-r", "globals", "--level", "nodes=2").out == "{}\n"
        # Repeating the approved change needs a new approval.
        path = nodes_dir / "node-1/etc/hiera/globals.yaml"
        path.write_text("a: 1\n")
        assert sync().code == ExitCode.UNSAFE
        path.write_text("# nothing\n")
        assert sync("--node", 1).code == ExitCode.UNSAFE

    @pytest.mark.slow
    def test_digest_from_a_plan_can_be_approved(self, cli: CommandLine, sync: Sync, nodes_dir: Path) -> None:
        assert sync().code == ExitCode.OK
        (nodes_dir / "node-2/etc/hiera/globals.yaml").write_text("# nothing\n")
        digest = sync("--format", "json", command="plan").json["unsafe_digest"]
        assert "No sync has withheld" in cli("approve", digest).out
        assert sync("--stage", "pre").out.splitlines()[-1].startswith("ok:")

    @pytest.mark.slow
    def test_plan_with_unsafe_changes_can_be_approved_and_applied_by_digest(
        self, cli: CommandLine, sync: Sync, nodes_dir: Path
    ) -> None:
        assert sync().code == ExitCode.OK
        (nodes_dir / "node-2/etc/hiera/globals.yaml").write_text("# nothing\n")
        set_override(cli, "globals", "3", "use_syslog", False)
        plan = sync("--format", "json", command="plan").json
        with Workspace(cli.state) as workspace:
            assert workspace.approve(plan["unsafe_digest"]) is None
        assert sync("--digest", "0" * 16).code == ExitCode.CHANGED
        result = sync("--digest", plan["digest"], "--format", "json")
        assert (result.code, result.json["uploads"], result.json["writes"]) == (ExitCode.OK, 1, 1)
        assert get_values(cli, "globals", "2") == {}
        assert "problem" not in result.err

    @pytest.mark.slow
    def test_outcome_mentions_other_nodes_only_if_there_are_any(self, sync: Sync, nodes_dir: Path) -> None:
        assert sync().code == ExitCode.OK
        (nodes_dir / "node-2/etc/hiera/globals.yaml").write_text("# nothing\n")
        assert "the others are in sync" in sync().out
        assert "the others" not in sync("--node", 2).out

    def test_malformed_digest_is_rejected(self, cli: CommandLine) -> None:
        assert cli("approve", "nonsense").code == ExitCode.USAGE


class TestIdleSync:
    @pytest.mark.slow
    def test_output_has_three_lines_even_with_many_nodes_and_notes(
        self, cli: CommandLine, sync: Sync, nodes_dir: Path
    ) -> None:
        for node in range(4, 25):
            create_node_tree(nodes_dir, str(node), 5, **{f"extra{node % 5}": "a: 1\n"})
        assert "24 nodes" in sync().out
        result = sync()
        assert (result.code, result.err) == (ExitCode.OK, "")
        assert len(result.out.splitlines()) == 3
        assert "5 notes" in result.out
        for full_result in (
            sync("--verbose"),
            sync("--format", "json"),
            sync(command="plan"),
            cli("history", "show", "last"),
        ):
            assert "extra3.yaml" in full_result.out

    @pytest.mark.slow
    def test_first_warning_is_shown_and_the_others_are_counted(self, cli: CommandLine, sync: Sync) -> None:
        assert sync().code == ExitCode.OK
        assert len(sync().out.splitlines()) == 2
        for key in ("use_syslog", "glance"):
            set_override(cli, "astute", None, key, False)
        assert sync().code == ExitCode.OK
        _, warning_line, _ = sync().out.splitlines()
        assert "shadowed" in warning_line
        assert "1 more warning" in warning_line
        assert sync("--verbose").out.count("is shadowed") == 2

    @pytest.mark.slow
    def test_skipped_node_is_reported_as_a_warning(self, sync: Sync, nailgun: Nailgun) -> None:
        nailgun.get_node("2")["online"] = False
        assert sync("--nailgun", nailgun.url).code == ExitCode.OK
        _, warning_line, _ = sync("--nailgun", nailgun.url).out.splitlines()
        assert "offline" in warning_line
        assert "node 2" in warning_line


class TestTimeLimit:
    @pytest.mark.slow
    def test_run_stops_cleanly_and_the_next_one_continues(
        self, cli: CommandLine, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
    ) -> None:
        node_ids = tuple(map(str, range(1, 21)))
        nodes_dir = create_node_trees(tmp_path / "many", *node_ids)
        # One node at a time: threads that share the clock would make a node's duration depend on their scheduling.
        arguments = ("sync", "--env", 5, "--from", nodes_dir, "--parallel", 1)
        clock = ManualClock()
        monkeypatch.setattr(session, "SystemClock", lambda: clock)

        def advance_clock(request: HttpRequest) -> HttpResponse | None:
            if request.method == "PUT":
                clock.advance(2)
            return None

        cli.interceptor = advance_clock
        result = cli(*arguments, "--time-limit", 40, "--format", "json")
        assert result.code == ExitCode.OUT_OF_TIME
        remaining_ids = result.json["unattempted_nodes"]
        assert 0 < len(remaining_ids) < 20
        assert result.json["fatal_error"]["kind"] == "OutOfTime"
        assert not any(node["problems"] for node in result.json["nodes"])
        cli.interceptor = None
        cli.pop_writes()
        second_result = cli(*arguments)
        assert second_result.code == ExitCode.OK
        uploads = [request for request in cli.pop_writes() if request.method == "PUT"]
        assert sum("/nodes/" not in request.path for request in uploads) == 1  # The index of nodes.
        assert set(list_addressed_nodes(uploads)) == set(remaining_ids)

    @pytest.mark.slow
    def test_unsynced_nodes_are_processed_first(self, cli: CommandLine, tmp_path: Path) -> None:
        nodes_dir = create_node_trees(tmp_path / "many", *map(str, range(1, 9)))
        arguments = ("sync", "--env", 5, "--from", nodes_dir, "--parallel", 1)
        assert cli(*arguments, "--node", "1,2,3,4,5").code == ExitCode.OK
        for node in range(1, 9):
            path = nodes_dir / f"node-{node}/etc/hiera/globals.yaml"
            path.write_text(path.read_text() + "new: 1\n")
        cli.pop_writes()
        assert cli(*arguments).code == ExitCode.OK
        assert list_addressed_nodes(cli.pop_writes()) == ["6", "7", "8", "1", "2", "3", "4", "5"]

    def test_lost_lock_stops_further_steps(self, cli: CommandLine, sync: Sync, monkeypatch: pytest.MonkeyPatch) -> None:
        check_counter = iter(range(100))

        def fail_after_four_checks(_: Lease) -> None:
            if next(check_counter) > 3:
                raise BusyError("this run lost its lock")

        monkeypatch.setattr(Lease, "check", fail_after_four_checks)
        result = sync("--parallel", 1, "--format", "json")
        assert result.code == ExitCode.BUSY
        assert result.json["unattempted_nodes"]
        assert len([request for request in cli.pop_writes() if request.method == "PUT"]) < 6
        monkeypatch.undo()


class TestStages:
    @pytest.mark.slow
    def test_pre_stage_ignores_missing_files(self, cli: CommandLine, sync: Sync, nodes_dir: Path) -> None:
        """The deployment may still create the missing files."""
        assert sync().code == ExitCode.OK
        path = nodes_dir / "node-2/etc/hiera/globals.yaml"
        original_text = path.read_text()
        path.unlink()
        set_override(cli, "override/common", "1", "a", 1)
        cli.pop_writes()
        result = sync("--stage", "pre")
        assert result.code == ExitCode.OK
        assert [request for request in cli.pop_writes() if request.path.endswith("/values")] == []
        assert not (nodes_dir / "node-1/etc/hiera/override/common.yaml").exists()
        assert get_values(cli, "globals", "2")["use_syslog"] is True
        # The file reappears before the main stage.
        path.write_text(original_text)
        assert sync("--stage", "main").code == ExitCode.OK
        assert (nodes_dir / "node-1/etc/hiera/override/common.yaml").read_text().endswith("a: 1\n")
        path.unlink()
        assert sync("--stage", "main").code == ExitCode.OK
        assert get_values(cli, "globals", "2") == {}

    @pytest.mark.slow
    def test_failure_policy_decides_the_exit_code(self, sync: Sync, nodes_dir: Path) -> None:
        (nodes_dir / "node-2/etc/fuel/cluster/5/astute.yaml").write_text("- no mapping\n")
        failed_result = sync("--stage", "main")
        assert failed_result.code == ExitCode.PARTIAL
        assert failed_result.out.splitlines()[-1].startswith("failed: node 2 had problems")
        for options in (("--failure-policy", "configdb"), ("--failure-policy", "none")):
            warning_result = sync("--stage", "main", *options)
            assert warning_result.code == ExitCode.OK
            assert warning_result.out.splitlines()[-1].startswith("warning: ")
        assert sync("--stage", "post").code == ExitCode.OK
        assert sync("--stage", "post", "--failure-policy", "deploying,post").code == ExitCode.PARTIAL
        assert sync("--failure-policy", "configdb").code == ExitCode.PARTIAL
        assert sync("--stage", "main", "--failure-policy", "all").code == ExitCode.USAGE

    @without_retry_delays
    def test_unreachable_configdb_fails_the_pre_stage(self, sync: Sync) -> None:
        unreachable_options = ("--configdb", "http://127.0.0.1:9")
        result = sync("--stage", "pre", *unreachable_options)
        assert result.code == ExitCode.CONFIGDB
        assert result.out.splitlines()[-1].startswith("failed: ")
        assert (
            sync("--stage", "pre", "--failure-policy", "deploying", *unreachable_options)
            .out.splitlines()[-1]
            .startswith("warning: ")
        )

    def test_message_of_an_internal_error_is_not_logged(self, cli: CommandLine, sync: Sync) -> None:
        def crash(_: HttpRequest) -> HttpResponse | None:
            raise ZeroDivisionError("CANARY")

        cli.interceptor = crash
        result = sync("--stage", "main")
        assert result.code == ExitCode.INTERNAL
        assert "ZeroDivisionError in test_runs.py, line" in result.out
        assert sync("--stage", "post").code == ExitCode.OK

    @pytest.mark.slow
    def test_log_is_short_and_printable(self, cli: CommandLine, tmp_path: Path) -> None:
        nodes_dir = create_node_trees(tmp_path / "many", *map(str, range(1, 41)))
        for node in range(1, 41):
            (nodes_dir / f"node-{node}/etc/hiera/globals.yaml").write_text("- no mapping\n")
        result = cli("sync", "--env", 5, "--from", nodes_dir, "--stage", "main")
        lines = result.out.splitlines()
        assert len(lines) < 20
        assert max(map(len, lines)) < 500
        assert all(line.isprintable() for line in lines)


class TestPastRuns:
    @pytest.mark.slow
    def test_history_works_on_each_database(self, cli: CommandLine, sync: Sync, store_url: str) -> None:
        assert sync("--database", store_url).code == ExitCode.OK
        entries = cli("history", "list", "--database", store_url, "--format", "json").json["entries"]
        assert [run["outcome"] for run in entries] == ["OK"]
        assert "all in sync" in cli("history", "show", "last", "--database", store_url).out

    @pytest.mark.slow
    def test_runs_are_listed_and_shown(self, cli: CommandLine, sync: Sync, nodes_dir: Path) -> None:
        assert sync().code == ExitCode.OK
        path = nodes_dir / "node-2/etc/hiera/globals.yaml"
        path.write_text(path.read_text().replace("CANARY-hash", "CANARY-new"))
        assert sync("--stage", "main").code == ExitCode.OK
        sync("--stage", "post", "--digest", "0" * 16)
        entries = cli("history", "list", "--env", 5, "--format", "json").json["entries"]
        assert [(run["outcome"], run["stage"], run["uploads"]) for run in entries] == [
            ("CHANGED", "post", None),
            ("OK", "main", 1),
            ("OK", None, 6),
        ]
        assert cli("history", "list", "--env", 6).out == "There are no matching runs or changes.\n"
        assert len(cli("history", "list").out.splitlines()) == 4
        run_id = entries[1]["id"]
        result = cli("history", "show", run_id[:14])
        assert f"Run {run_id}: OK" in result.out
        assert '~ glance.user_password: "<masked' in result.out
        report = cli("history", "show", run_id, "--format", "json").json
        assert report["report"]["run"] == run_id
        assert [node["outcome"] for node in report["node_results"]] == ["done"] * 3
        assert cli("history", "show", "last", "--format", "markdown").out.startswith("## Run")
        assert "CANARY" not in result.out + json.dumps(report)
        assert cli("history", "show", "nothing").code == ExitCode.USAGE

    @pytest.mark.slow
    def test_keep_runs_limits_the_history(self, cli: CommandLine, sync: Sync) -> None:
        for _ in range(4):
            assert sync("--keep-runs", 2).code == ExitCode.OK
        assert len(cli("history", "list", "--format", "json").json["entries"]) == 2
