"""The GitLab pipeline in docs/how-to/version-control.md, run against a real repository and server."""

import os
import re
import shutil
import subprocess
import sys
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import Any, NamedTuple

import pytest
import yaml

from configdb_sync.basics.common.exit_codes import ExitCode
from tests.support import processes, service
from tests.support.tools import require_tool

ROOT = Path(__file__).resolve().parents[2]
DOCUMENT = ROOT / "docs/how-to/version-control.md"
TOKEN = "token-of-the-pipeline"
AUTHOR = ("-c", "user.name=ann", "-c", "user.email=ann@example.com")


def load_pipeline() -> dict[str, Any]:
    """Return the document's ``.gitlab-ci.yml``."""
    blocks = re.findall(r"^```yaml\n(.*?)^```$", DOCUMENT.read_text("utf-8"), flags=re.MULTILINE | re.DOTALL)
    (pipeline,) = [content for block in blocks if "script" in block and (content := yaml.safe_load(block))]
    return pipeline


def is_condition_true(condition: str, variables: dict[str, str]) -> bool:
    """Evaluate the subset of GitLab's ``rules:if`` syntax that the document uses."""

    def expand(text: str) -> str:
        return variables.get(text[1:], "") if text.startswith("$") else text.strip('"')

    comparisons = [part.split(" == ") for part in condition.split(" && ")]
    return all(expand(first) == expand(second) for first, second in comparisons)


class JobResult(NamedTuple):
    code: int
    output: str


@dataclass
class Runner:
    """Runs a pipeline's jobs, each in a fresh clone of the repository."""

    directory: Path
    url: str

    def __call__(self, trigger: str, branch: str = "main") -> dict[str, JobResult]:
        """Return the exit code and the output of each job that runs for this trigger and branch."""
        pipeline = load_pipeline()
        checkout = self.directory / "checkout"
        shutil.rmtree(checkout, ignore_errors=True)
        self.git("clone", "--quiet", "cloud.git", "checkout")
        # GitLab's runner creates file variables world-readable.
        (self.directory / "variable").write_text(TOKEN)
        (self.directory / "variable").chmod(0o644)
        ci_variables = {"CI_PIPELINE_SOURCE": trigger, "CI_COMMIT_BRANCH": branch, "CI_DEFAULT_BRANCH": "main"}
        ci_variables |= {"CI_COMMIT_SHA": self.git("-C", "checkout", "rev-parse", "HEAD")}
        ci_variables |= {"CONFIGDB_TOKEN": str(self.directory / "variable")}
        variables = pipeline.pop("variables") | {"CONFIGDB_SYNC_CONFIGDB": self.url}
        ci_variables |= {name: ci_variables.get(text.removeprefix("$"), text) for name, text in variables.items()}
        # Skip the installation, which needs the network. The jobs use the command under test instead.
        setup_script = [line for line in pipeline.pop("default")["before_script"] if not line.startswith("pip install")]
        results = {}
        for name, job in pipeline.items():
            if any(is_condition_true(rule["if"], ci_variables) for rule in job["rules"]):
                code, output = self._run_script("\n".join([*setup_script, *job["script"]]), ci_variables)
                is_allowed_failure = code == job.get("allow_failure", {}).get("exit_codes")
                results[name] = JobResult(0 if is_allowed_failure else code, output)
        return results

    def _run_script(self, script: str, variables: dict[str, str]) -> tuple[int, str]:
        """Run a script in the checkout with an empty state directory, and return its exit code and output."""
        state = self.directory / "runner-has-no-state"
        path = f"{Path(sys.executable).parent}{os.pathsep}{os.environ['PATH']}"
        process = subprocess.run(
            ["bash", "-ec", script],
            cwd=self.directory / "checkout",
            env=processes.build_environ(state, PATH=path, **variables),
            capture_output=True,
            text=True,
            check=False,
            timeout=processes.TIMEOUT_SECONDS,
        )
        shutil.rmtree(state, ignore_errors=True)
        return process.returncode, process.stdout + process.stderr

    def git(self, *arguments: str) -> str:
        require_tool("git")
        return subprocess.run(
            ["git", *AUTHOR, *arguments], cwd=self.directory, check=True, capture_output=True, text=True
        ).stdout.strip()

    def commit(self, text: str) -> None:
        """Commit the overrides file and push it to the default branch."""
        (self.directory / "work/compute.yaml").write_text(text)
        self.git("-C", "work", "add", "compute.yaml")
        self.git("-C", "work", "commit", "--quiet", "--message", "Overrides")
        self.git("-C", "work", "push", "--quiet", "origin", "HEAD:main")


@pytest.fixture
def runner(tmp_path: Path) -> Iterator[Runner]:
    """A repository, and a server that has the example cloud."""
    token = tmp_path / "token"
    token.touch(mode=0o600)
    token.write_text(TOKEN)
    master = tmp_path / "master"
    arguments = ("--state", str(master), "--token-file", str(token), "--workers", "1")
    with service.run_configdb_server(*arguments, environ=processes.build_environ(master)) as (url, _):
        runner = Runner(tmp_path, url)
        cloud = ROOT / "examples/small-cloud"
        process = processes.run(master, "sync", "--env", 1, "--from", cloud)
        assert process.returncode == ExitCode.OK, process.stderr
        runner.git("init", "--quiet", "--bare", "--initial-branch=main", "cloud.git")
        runner.git("clone", "--quiet", "cloud.git", "work")
        yield runner


@pytest.mark.slow
def test_pipeline_previews_applies_prunes_and_detects_drift(runner: Runner) -> None:
    text = (ROOT / "examples/overrides.yaml").read_text("utf-8")
    runner.commit(text)
    code, output = runner("merge_request_event", branch="")["difference"]
    assert (code, output.count("Set ")) == (ExitCode.OK, 3), output
    assert runner("schedule")["drift"].code == ExitCode.DRIFT
    assert runner("push", branch="feature") == {}
    assert runner("push")["apply"].code == ExitCode.OK
    assert runner("schedule")["drift"].code == ExitCode.OK

    master = runner.directory / "master"
    assert (
        processes.run(master, "override", "set", "kombu_compression=bz2", "--all", "--force").returncode == ExitCode.OK
    )
    code, output = runner("schedule")["drift"]
    assert code == ExitCode.DRIFT, output
    assert '"bz2" -> "gzip"' in output
    assert runner("push")["apply"].code == ExitCode.USAGE

    runner.commit(text[: text.index("- key: nova::logging")].replace("gzip", "bz2"))
    code, output = runner("push")["apply"]
    assert code == ExitCode.OK, output
    assert "Unset nova::logging::default_log_levels.amqp" in output
    assert runner("schedule")["drift"].code == ExitCode.OK

    assert processes.run(master, "override", "set", "max_retries=5", "--all").returncode == ExitCode.OK
    assert runner("push")["apply"].code == ExitCode.OK
    code, output = runner("schedule")["drift"]
    assert code == ExitCode.DRIFT, output
    assert "does not declare the rule on max_retries" in output
