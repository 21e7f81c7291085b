"""Runs as their user meets them: plans kept to, approvals, time limits, stages, past runs (U14, U17, U20, F5)."""

from __future__ import annotations

import json
from collections.abc import Callable
from pathlib import Path

import pytest

from configdb_sync.api import session
from configdb_sync.api.embedded import connect_embedded
from configdb_sync.common.exit_codes import ExitCode
from configdb_sync.configdb import changes
from configdb_sync.errors import BusyError
from configdb_sync.http.transport import HttpRequest, HttpResponse
from configdb_sync.store.lease import Lease
from tests.support.clocks import FastForwardClock
from tests.support.product import SKIP_TYPO_CHECKS, Product, Result, snapshot_contents
from tests.support.trees import create_node_trees

Sync = Callable[..., Result]
OVERRIDE = ("--env", 5, "-r", "globals", "--key", "use_syslog", "--level", "nodes=2")


@pytest.fixture
def trees(tmp_path: Path) -> Path:
    return create_node_trees(tmp_path / "trees", "1", "2", "3")


@pytest.fixture
def sync(product: Product, trees: Path) -> Sync:
    def run(*more: object, command: str = "sync") -> Result:
        result = product(command, "--env", 5, "--from", trees, *more)
        assert "CANARY" not in result.out + result.err
        return result

    return run


def override(product: Product) -> None:
    assert (
        product("config", "override", *SKIP_TYPO_CHECKS, *OVERRIDE, "--type", "bool", "--value", "false").code
        == ExitCode.OK
    )


class TestPlan:
    def test_tells_drift_by_its_exit_code_when_asked(self, product: Product, sync: Sync, trees: Path) -> None:
        assert sync(command="plan").code == ExitCode.OK
        assert sync("--exit-code", command="plan").code == ExitCode.DRIFT
        assert sync().code == ExitCode.OK
        assert sync("--exit-code", command="plan").code == ExitCode.OK
        override(product)
        assert sync("--exit-code", command="plan").code == ExitCode.DRIFT
        (trees / "node-3/etc/hiera/globals.yaml").write_text("- no mapping\n")
        assert sync("--exit-code", command="plan").code == ExitCode.PARTIAL

    def test_is_carried_out_as_it_was_shown_or_not_at_all(self, product: Product, sync: Sync, trees: Path) -> None:
        """S07: what changes between plan and apply stops it, and nothing is written."""
        planned = sync("--format", "json", command="plan").json
        path = trees / "node-2/etc/hiera/globals.yaml"
        path.write_text(path.read_text() + "new: 1\n")
        before, _ = snapshot_contents(trees), product.pop_writes()
        refused = sync("--digest", planned["digest"])
        assert refused.code == ExitCode.CHANGED
        assert "configdb-sync plan" in refused.err
        assert product.pop_writes() == []
        assert snapshot_contents(trees) == before
        again = sync("--format", "json", command="plan").json
        assert again["digest"] != planned["digest"]
        done = sync("--digest", again["digest"], "--format", "json")
        assert done.code == ExitCode.OK
        assert done.json["digest"] == again["digest"]
        assert done.json["uploads"] == again["uploads"] == 6

    def test_a_second_writer_between_plan_and_apply_stops_it(self, product: Product, sync: Sync, trees: Path) -> None:
        """S07, the race itself: the override changes after the digest was compared, before its node's turn."""
        assert sync().code == ExitCode.OK
        override(product)
        digest = sync("--format", "json", command="plan").json["digest"]
        before = snapshot_contents(trees)
        asked: list[str] = []

        def meddle(request: HttpRequest) -> HttpResponse | None:
            # Each of the two passes asks for all nodes' digests; the other writer comes before the second one.
            if "/nodes/2/" in request.path and request.method == "GET" and not asked:
                asked.append(request.path)
            elif "/nodes/3/" in request.path and len(asked) == 1:
                asked.append(request.path)
                product.interceptor = None
                # Another tool: our own commands would wait for the run's lock.
                with connect_embedded(f"sqlite:///{product.state}/configdb.sqlite") as client:
                    address = changes.resolve_address(client, 5, (("nodes", "2"),), "globals")
                    client.put_overrides(5, address.levels, address.definition, {"use_syslog": 7})
            return None

        product.interceptor = meddle
        result = sync("--digest", digest, "--parallel", 1)
        assert len(asked) == 2
        assert result.code == ExitCode.CHANGED
        assert snapshot_contents(trees) == before

    def test_names_overrides_without_effect(self, product: Product, sync: Sync) -> None:
        assert sync().code == ExitCode.OK
        root = (
            "config",
            "override",
            *SKIP_TYPO_CHECKS,
            "--env",
            5,
            "-r",
            "globals",
            "--type",
            "bool",
            "--key",
            "use_syslog",
        )
        assert product(*root, "--value", "false").code == ExitCode.OK
        assert product(*root, "--value", "true", "--level", "nodes=2").code == ExitCode.OK
        plan = sync(command="plan")
        assert "(nodes 1, 2, 3)" in next(line for line in plan.out.splitlines() if "is shadowed" in line)
        # Node 2's override equals its own value. That pins the value, so it gets no warning.
        (warning,) = sync("--format", "json", command="plan").json["nodes"][1]["warnings"]
        assert (warning["kind"], warning["key"]) == ("shadowed", ["use_syslog"])
        assert "the node's own level" in warning["message"]

    def test_names_overrides_that_another_data_source_hides(self, product: Product, sync: Sync) -> None:
        assert sync().code == ExitCode.OK
        override = (
            "config",
            "override",
            *SKIP_TYPO_CHECKS,
            "--env",
            5,
            "-r",
            "astute",
            "--type",
            "bool",
            "--value",
            "false",
        )
        assert product(*override, "--key", "use_syslog", "--level", "nodes=2").code == ExitCode.OK
        plan = sync(command="plan")
        assert "shadowed by globals (node 2)" in plan.out
        warnings = sync("--format", "json", command="plan").json["nodes"][1]["warnings"]
        assert [warning["key"] for warning in warnings if warning["kind"] == "shadowed"] == [["use_syslog"]]
        assert "shadowed by globals" in sync().out
        assert "shadowed by globals" in sync().out  # also where there is nothing to do any more

    def test_a_summary_has_the_documents_of_all_nodes_once(self, sync: Sync) -> None:
        text = sync("--summary", command="plan").out
        assert "astute: upload, the first time (nodes 1, 2, 3)" in text
        assert "node 1 (" not in text
        refused = sync("--summary", "--format", "json", command="plan")
        assert refused.code == ExitCode.USAGE
        assert "--summary and --format json exclude each other" in refused.err

    @pytest.mark.parametrize("command", ["plan", "sync"])
    def test_the_report_takes_the_form_of_its_ending(self, sync: Sync, tmp_path: Path, command: str) -> None:
        for ending, begins in ((".json", "{"), (".md", "## "), (".txt", "Plan" if command == "plan" else "Sync")):
            path = tmp_path / f"report{ending}"
            assert sync("--report", path, command=command).code == ExitCode.OK
            assert path.read_text().startswith(begins)
            assert path.stat().st_mode & 0o777 == 0o600
            assert "CANARY" not in path.read_text()
        shown = sync("--format", "markdown", command=command)
        assert shown.out.startswith("## ")

    def test_a_report_that_cannot_be_written_is_said_before_anything_is_done(
        self, product: Product, sync: Sync, tmp_path: Path
    ) -> None:
        for path in (tmp_path / "report.html", tmp_path / "none/report.json"):
            result = sync("--report", path)
            assert result.code == ExitCode.USAGE
            assert path.name in result.err
        assert product.pop_writes() == []


class TestApprovals:
    def test_let_exactly_the_withheld_changes_through_once(self, product: Product, sync: Sync, trees: Path) -> None:
        assert sync().code == ExitCode.OK
        for node in "12":
            (trees / f"node-{node}/etc/hiera/globals.yaml").write_text("# nothing\n")
        withheld = sync("--stage", "main")
        assert withheld.code == ExitCode.UNSAFE
        digest = withheld.out.split("configdb-sync approve ")[1].split("`")[0]
        # What comes later isn't in the digest.
        (trees / "node-3/etc/hiera/globals.yaml").write_text("# nothing\n")
        assert "2 changes" in product("approve", digest).out
        result = sync("--format", "json")
        assert result.code == ExitCode.UNSAFE
        assert [node["node"] for node in result.json["nodes"] if node["unsafe"]] == ["3"]
        assert product("config", "get", "--env", 5, "-r", "globals", "--level", "nodes=2").out == "{}\n"
        # The same once more is withheld once more.
        path = trees / "node-1/etc/hiera/globals.yaml"
        path.write_text("a: 1\n")
        assert sync().code == ExitCode.UNSAFE
        path.write_text("# nothing\n")
        assert sync("--node", 1).code == ExitCode.UNSAFE

    def test_of_a_digest_that_only_a_plan_showed(self, product: Product, sync: Sync, trees: Path) -> None:
        assert sync().code == ExitCode.OK
        (trees / "node-2/etc/hiera/globals.yaml").write_text("# nothing\n")
        digest = sync("--format", "json", command="plan").json["unsafe_digest"]
        assert "No run has withheld" in product("approve", digest).out
        assert sync("--stage", "pre").code == ExitCode.OK

    def test_a_wrong_digest_is_refused(self, product: Product) -> None:
        assert product("approve", "nonsense").code == ExitCode.UNSAFE


class TestTimeLimit:
    def test_stops_cleanly_and_the_next_run_goes_on(
        self, product: Product, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
    ) -> None:
        names = tuple(map(str, range(1, 21)))
        trees = create_node_trees(tmp_path / "many", *names)
        arguments = ("sync", "--env", 5, "--from", trees, "--parallel", 2)
        clock = FastForwardClock()
        monkeypatch.setattr(session, "SystemClock", lambda: clock)

        def slow(request: HttpRequest) -> HttpResponse | None:
            if request.method == "PUT":
                clock.advance(2)
            return None

        product.interceptor = slow
        result = product(*arguments, "--time-limit", 40, "--format", "json")
        assert result.code == ExitCode.OUT_OF_TIME
        left = result.json["not_attempted"]
        assert 0 < len(left) < 20
        assert result.json["stopped"]["kind"] == "OutOfTime"
        assert not any(node["problems"] for node in result.json["nodes"])
        product.interceptor, _ = None, product.pop_writes()
        text = product(*arguments)
        assert text.code == ExitCode.OK
        paths = [request.path for request in product.pop_writes() if request.method == "PUT"]
        assert {path.split("/")[4] for path in paths} == set(left)

    def test_nodes_that_got_no_turn_come_first(self, product: Product, tmp_path: Path) -> None:
        trees = create_node_trees(tmp_path / "many", *map(str, range(1, 9)))
        arguments = ("sync", "--env", 5, "--from", trees, "--parallel", 1)
        assert product(*arguments, "--node", "1,2,3,4,5").code == ExitCode.OK
        for node in range(1, 9):
            path = trees / f"node-{node}/etc/hiera/globals.yaml"
            path.write_text(path.read_text() + "new: 1\n")
        product.pop_writes()
        assert product(*arguments).code == ExitCode.OK
        order = [request.path.split("/")[4] for request in product.pop_writes() if "/nodes/" in request.path]
        assert list(dict.fromkeys(order)) == ["6", "7", "8", "1", "2", "3", "4", "5"]

    def test_a_lost_lock_begins_nothing_more(
        self, product: Product, sync: Sync, monkeypatch: pytest.MonkeyPatch
    ) -> None:
        asked = iter(range(100))

        def check(_: Lease) -> None:
            if next(asked) > 3:
                raise BusyError("this run lost its lock")

        monkeypatch.setattr(Lease, "check", check)
        result = sync("--parallel", 1, "--format", "json")
        assert result.code == ExitCode.BUSY
        assert result.json["not_attempted"]
        assert len([one for one in product.pop_writes() if one.method == "PUT"]) < 6
        monkeypatch.undo()


class TestStages:
    def test_pre_creates_no_file_and_a_missing_one_keeps_its_values(
        self, product: Product, sync: Sync, trees: Path
    ) -> None:
        """U2: before the deployment files may be missing that come later."""
        assert sync().code == ExitCode.OK
        gone = trees / "node-2/etc/hiera/globals.yaml"
        kept = gone.read_text()
        gone.unlink()
        common = ("--env", 5, "-r", "override/common", "--level", "nodes=1", "--key", "a")
        assert (
            product("config", "override", *SKIP_TYPO_CHECKS, *common, "--type", "int", "--value", "1").code
            == ExitCode.OK
        )
        product.pop_writes()
        early = sync("--stage", "pre")
        assert early.code == ExitCode.OK
        assert product.pop_writes() == []
        assert not (trees / "node-1/etc/hiera/override/common.yaml").exists()
        assert product("config", "get", *OVERRIDE, "--values").out == "true\n"
        # It came back before main: nothing was lost, nothing is to be done for it.
        gone.write_text(kept)
        assert sync("--stage", "main").code == ExitCode.OK
        assert (trees / "node-1/etc/hiera/override/common.yaml").read_text().endswith("a: 1\n")
        gone.unlink()
        assert sync("--stage", "main").code == ExitCode.OK
        whole = ("--env", 5, "-r", "globals", "--level", "nodes=2")
        assert product("config", "get", *whole, "--values").out == "{}\n"

    def test_what_counts_is_a_setting(self, sync: Sync, trees: Path) -> None:
        (trees / "node-2/etc/hiera/globals.yaml").write_text("- no mapping\n")
        failed = sync("--stage", "main")
        assert failed.code == ExitCode.PARTIAL
        assert failed.out.splitlines()[-1].startswith("failed: nodes 2 have problems")
        for more in (("--failure-policy", "configdb"), ("--failure-policy", "none")):
            warned = sync("--stage", "main", *more)
            assert warned.code == ExitCode.OK
            assert warned.out.splitlines()[-1].startswith("warning: ")
        assert sync("--stage", "post").code == ExitCode.OK
        assert sync("--stage", "post", "--failure-policy", "deploying,post").code == ExitCode.PARTIAL
        assert sync("--failure-policy", "configdb").code == ExitCode.PARTIAL
        assert sync("--stage", "main", "--failure-policy", "all").code == ExitCode.USAGE

    def test_configdb_away_stops_the_deployment_already_in_pre(self, sync: Sync) -> None:
        away = ("--configdb", "http://127.0.0.1:9")
        result = sync("--stage", "pre", *away)
        assert result.code == ExitCode.CONFIGDB
        assert result.out.splitlines()[-1].startswith("failed: ")
        assert (
            sync("--stage", "pre", "--failure-policy", "deploying", *away).out.splitlines()[-1].startswith("warning: ")
        )

    def test_a_fault_of_the_program_shows_no_text_that_could_be_a_secret(self, product: Product, sync: Sync) -> None:
        def broken(_: HttpRequest) -> HttpResponse | None:
            raise ZeroDivisionError("CANARY")

        product.interceptor = broken
        result = sync("--stage", "main")
        assert result.code == ExitCode.INTERNAL
        assert "ZeroDivisionError in test_runs.py, line" in result.out
        assert sync("--stage", "post").code == ExitCode.OK

    def test_the_output_is_short_and_plain(self, product: Product, tmp_path: Path) -> None:
        trees = create_node_trees(tmp_path / "many", *map(str, range(1, 41)))
        for node in range(1, 41):
            (trees / f"node-{node}/etc/hiera/globals.yaml").write_text("- no mapping\n")
        result = product("sync", "--env", 5, "--from", trees, "--stage", "main")
        lines = result.out.splitlines()
        assert len(lines) < 20
        assert max(map(len, lines)) < 500
        assert all(line.isprintable() for line in lines)


class TestPastRuns:
    def test_on_either_database(self, product: Product, sync: Sync, store_url: str) -> None:
        assert sync("--database", store_url).code == ExitCode.OK
        listed = product("history", "list", "--database", store_url, "--format", "json").json["entries"]
        assert [run["outcome"] for run in listed] == ["OK"]
        assert "all in sync" in product("history", "show", "last", "--database", store_url).out

    def test_are_listed_and_shown(self, product: Product, sync: Sync, trees: Path) -> None:
        assert sync().code == ExitCode.OK
        path = trees / "node-2/etc/hiera/globals.yaml"
        path.write_text(path.read_text().replace("CANARY-hash", "CANARY-new"))
        assert sync("--stage", "main").code == ExitCode.OK
        sync("--digest", "0" * 16)
        listed = product("history", "list", "--env", 5, "--format", "json").json["entries"]
        assert [(run["outcome"], run["stage"], run["uploads"]) for run in listed] == [
            ("CHANGED", None, None),
            ("OK", "main", 1),
            ("OK", None, 6),
        ]
        assert product("history", "list", "--env", 6).out == "There are no runs or changes.\n"
        assert len(product("history", "list").out.splitlines()) == 4
        main = listed[1]["id"]
        shown = product("history", "show", main[:14])
        assert f"Run {main}: OK" in shown.out
        assert '~ glance.user_password: "<masked' in shown.out
        report = product("history", "show", main, "--format", "json").json
        assert report["report"]["run"] == main
        assert [node["outcome"] for node in report["node_results"]] == ["done"] * 3
        assert product("history", "show", "last", "--format", "markdown").out.startswith("## Run")
        assert "CANARY" not in shown.out + json.dumps(report)
        assert product("history", "show", "nothing").code == ExitCode.USAGE

    def test_as_many_as_set_are_kept(self, product: Product, sync: Sync) -> None:
        for _ in range(4):
            assert sync("--keep-runs", 2).code == ExitCode.OK
        assert len(product("history", "list", "--format", "json").json["entries"]) == 2
