"""--debug says what became of each rule and document, without keys or values."""

import pytest

from configdb_sync.basics.common.exit_codes import ExitCode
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
    log = run("config", "override", *raw_options, "--new-key", "--change-type")
    assert "stored revision 3 of the rules" in log
