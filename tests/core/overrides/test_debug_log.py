"""--debug says what became of each rule and document, without keys or values."""

import logging
from dataclasses import replace

import pytest

from configdb_sync.basics.common.exit_codes import ExitCode
from configdb_sync.core.overrides.model.rule_set import NO_RULES
from configdb_sync.core.overrides.report.debug_log import log_rule_outcomes
from tests.core.overrides.builders import CINDER, CONTROLLER, build_data, build_rule, render_rules
from tests.support.cloud import Cloud


@pytest.mark.slow
@pytest.mark.parametrize("server", ["sqlite"])
def test_commands_log_rules_and_documents(cloud: Cloud, caplog: pytest.LogCaptureFixture) -> None:
    def run(*words: str) -> str:
        caplog.clear()
        result = cloud.cli(*words, "--debug")
        assert result.code in {ExitCode.OK, ExitCode.DRIFT}, result.err
        assert "CANARY" not in caplog.text
        return caplog.text

    log = run("override", "set", "CANARY.CANARY=CANARY-1", "--all", "--new-key")
    assert "node 1: rule 1 for all nodes is applied to override/node" in log
    assert "stored revision 1 of the rules" in log
    assert "node 1: stored the overrides of override/node" in log

    log = run("override", "set", "CANARY.CANARY=CANARY-1", "--all")
    assert "did not store the rules" in log
    assert "node 1: skipped the overrides of override/node" in log

    shadowed = "node 2: rule 1 for all nodes is shadowed by rule 2 for node 2"
    assert shadowed in run("override", "set", "CANARY.CANARY=CANARY-2", "--node", "2")
    assert shadowed in run("sync")

    raw_options = ("-r", "astute", "--level", "nodes=1", "-k", "CANARY", "-t", "str", "--value", "CANARY-3")
    log = run("config", "override", *raw_options, "--new-key")
    assert "node 1: rule 1 for all nodes is blocked by a raw override in astute" in log
    assert "applied a raw edit to the overrides of astute" in log


def test_no_cause_names_a_key(caplog: pytest.LogCaptureFixture) -> None:
    caplog.set_level(logging.DEBUG, "configdb_sync.core.overrides")
    rules = (
        build_rule("CANARY1", 1, CINDER),
        build_rule("CANARY1", 2, CONTROLLER),
        build_rule("CANARY2.CANARY", 1),
        build_rule("CANARY3", 1, data_source="astute"),
    )
    data = build_data({"globals": {"CANARY2": "CANARY", "CANARY3": 0}})
    log_rule_outcomes(render_rules(data, rules), replace(NO_RULES, rules=rules))
    assert "rule 2 for role controller is blocked by the conflict between rule 1" in caplog.text
    assert "rule 3 for all nodes is blocked by a key path" in caplog.text
    assert "rule 4 for all nodes is shadowed by other data" in caplog.text
    assert "CANARY" not in caplog.text
