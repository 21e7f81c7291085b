"""The stages and the everyday commands work on generated clouds whose nodes all differ.

Nothing may crash, and every stage must pass. Real Hiera must return each overridden value unless there was a warning.
Clearing the overrides must restore every byte. A seed determines the cloud and its whole history.
"""

import json
from contextlib import closing
from dataclasses import dataclass, field
from pathlib import Path
from random import Random
from typing import Any

import pytest

from configdb_sync.api import ExitCode
from configdb_sync.core.inventory.keys import get_value
from tests.core.sync.fingerprint_audit import audit_skipped_nodes
from tests.hiera_backend.backend import require_programs, run_hiera3
from tests.support.cloud import Cloud
from tests.support.command_line import CommandLine, Result
from tests.support.uneven_clouds import BASE_LEVELS, CALLER, GeneratedNode

pytestmark = pytest.mark.slow

VALUES: dict[str, list[Any]] = {
    "workers": [-1, -2],
    "servers": [["ours"], ["ours", "also ours"]],
    "nova.port": [-1, -2],
    "nova.db.host": ["ours", "also ours"],
    "local": [-1],
    "nova.added": [True],
    "added.leaf": ["ours"],
}
QUERIES = (
    *("status", "watch", "plan", "override list", "override export", "node list", "node show 2", "find nova*"),
    *("lookup nova --node 1 --explain", "diff", "history show last", "deploy --dry-run", "node restore --dry-run"),
)
STEP_COUNT = 10


@dataclass
class History:
    """A generated cloud, and the steps that can happen to it. ``rules`` holds each key's scope and value."""

    cloud: Cloud
    layout: str
    random: Random
    nodes: list[GeneratedNode] = field(default_factory=list)
    rules: dict[str, tuple[str, Any]] = field(default_factory=dict)

    def run(self, *arguments: object, codes: tuple[ExitCode, ...] = ()) -> Result:
        result = self.cloud.cli(*arguments)
        print("$", *arguments, f"\n{result.out}{result.err}")  # pytest shows it if the test fails.
        assert result.code in {ExitCode.OK, *codes}
        assert "internal error" not in result.out + result.err
        return result

    def add_node(self) -> None:
        self.nodes.append(GeneratedNode(self.cloud.root, len(self.nodes) + 1, self.layout, self.random))
        self.nodes[-1].install()

    def change_files(self) -> None:
        for node in self.random.choices(self.nodes, k=3):
            node.change_a_file()

    def change_hierarchy(self) -> None:
        self.random.choice(self.nodes).write_hierarchy()

    def set_rule(self) -> None:
        key = self.random.choice(list(VALUES))
        scope = self.random.choice(["--all", "--all", "--role=compute", "--node=1"])
        scope, value = self.rules.get(key, [scope])[0], self.random.choice(VALUES[key])
        self.run("override", "set", f"{key}={json.dumps(value)}", scope, "--new-key")
        self.rules[key] = scope, value

    def unset_rule(self) -> None:
        if self.rules:
            key = self.random.choice(list(self.rules))
            self.run("override", "unset", key, self.rules.pop(key)[0])

    def query(self) -> None:
        for command in self.random.sample(QUERIES, 3):
            # A restore cannot undo the creation of a file.
            failure_codes = (ExitCode.PARTIAL,) if "restore" in command else ()
            self.run(*command.split(), codes=(ExitCode.DRIFT, ExitCode.UNSAFE, *failure_codes))

    def sync(self) -> None:
        # The upload of a file that has lost most of its keys is withheld, but its overrides must still be right.
        self.run("sync", codes=(ExitCode.UNSAFE,))
        self.check_hiera()

    def deploy(self) -> None:
        """Run a deployment, which may be stopped after any stage."""
        deployed_nodes = self.random.sample(self.nodes, 2)
        for node in deployed_nodes:
            node.write_base_files()
        for stage in ("pre", "main", "post")[: self.random.randint(1, 4)]:
            self.run("sync", "--from", self.cloud.root, "--stage", stage, "--failure-policy", "deploying,configdb,post")
            if stage == "pre":
                for node in deployed_nodes:
                    node.write_level("globals")
            else:
                self.check_hiera()
            self.random.choice(deployed_nodes).change_a_file()

    def finish_installations(self) -> None:
        """Run ``globals`` where a deployment has found the file gone. Until then, such a node counts as reinstalled."""
        skipped_ids = {plan.node for plan in self.cloud.env.plan().nodes if plan.is_skipped}
        for node in self.nodes:
            if str(node.id) in skipped_ids:
                node.write_level("globals")

    def check_hiera(self) -> None:
        """Look up the overridden keys on every node, both from a class that has its own files and from another one."""
        if not self.rules:
            return
        states = {".".join(status.key): status.nodes for status in self.cloud.env.overrides.list()}
        lookups = [(node, caller) for node in self.nodes for caller in (CALLER, {})]
        results = run_hiera3([self._build_lookup(node, caller) for node, caller in lookups])
        for (node, caller), rows in zip(lookups, results, strict=True):
            for key, (scope, value) in self.rules.items():
                if scope not in {"--all", f"--role={node.role}", f"--node={node.id}"}:
                    continue
                state, (top_key, *path) = states[key][str(node.id)], key.split(".")
                found = {kind: get_value(block, tuple(path)) for name, kind, block in rows if name == top_key}
                if state.state == "missing":
                    assert not (node.datadir / "globals.yaml").exists(), (node.id, key)
                elif not (state.is_problem or state.may_be_shadowed):
                    assert found == dict.fromkeys(found, value), (node.id, key, caller, state)
                    assert state.state == "synced", (node.id, key)

    def _build_lookup(self, node: GeneratedNode, caller: dict[str, str]) -> dict[str, Any]:
        config = self.cloud.root.with_name(f"hiera-{node.id}.yaml")
        config.write_text(node.datadir.with_suffix(".yaml").read_text().replace("/etc/hiera", str(node.datadir)))
        keys = sorted({key.partition(".")[0] for key in self.rules})
        return {"config": str(config), "scope": {"::fqdn": node.fqdn, **caller}, "keys": keys}


@pytest.mark.sample("*-0")
@pytest.mark.parametrize("seed", range(100))
@pytest.mark.parametrize("layout", BASE_LEVELS)
def test_generated_cloud(
    cli: CommandLine, tmp_path: Path, monkeypatch: pytest.MonkeyPatch, layout: str, seed: int
) -> None:
    require_programs("ruby", "hiera")
    audit_skipped_nodes(monkeypatch)
    with closing(Cloud(tmp_path / "nodes", cli, {"parallel": 1})) as cloud:
        history = History(cloud, layout, Random(f"{layout} {seed}"))
        for step in (*[history.add_node] * 3, history.deploy, *[history.set_rule] * 3, history.sync):
            step()
        common_steps = [history.change_files, history.set_rule, history.query, history.sync, history.deploy]
        rare_steps = [history.add_node, history.change_hierarchy, history.unset_rule]
        for step in history.random.choices(common_steps * 2 + rare_steps, k=STEP_COUNT):
            step()

        history.finish_installations()
        history.run("override", "clear", "--yes")
        history.run("sync", codes=(ExitCode.UNSAFE,))
        for node in history.nodes:
            assert node.read_files() == node.originals
