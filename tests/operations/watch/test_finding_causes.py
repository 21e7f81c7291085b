"""Findings are grouped and advised by their fields, whatever their texts say."""

from contextlib import closing
from pathlib import Path

from configdb_sync.errors import NodeFileError
from configdb_sync.infrastructure.store.bootstrap import open_store
from configdb_sync.operations.findings.detection import find_failed
from configdb_sync.operations.findings.model import Finding, FindingKind, group_findings, is_irreversible
from configdb_sync.operations.findings.store import FindingStore
from tests.support.clocks import ManualClock


def test_stored_findings_keep_their_cause_and_remedy(tmp_path: Path) -> None:
    problems = {
        "1": [NodeFileError("unreadable", hint="repair alpha", file="a.yaml")],
        "2": [NodeFileError("unreadable", hint="repair beta", file="b.yaml")],
        "3": [NodeFileError("too large", file="a.yaml")],
    }
    drift = [Finding(5, FindingKind.DRIFT, f"edit {node}", node, needs_manual_fix=node == "5") for node in "45"]
    with closing(open_store(f"sqlite:///{tmp_path}/state.sqlite")) as database:
        store = FindingStore(database, ManualClock())
        store.save(5, [*find_failed(5, problems), *drift], lambda _: False)
        findings = store.list_open(5)
    groups = [[finding.node for finding in group] for group in group_findings(findings)]
    assert groups == [["1", "2"], ["3"], ["4"], ["5"]]
    assert (findings[1].file, findings[1].error_kind) == ("b.yaml", "NodeFile")
    assert [finding.node for finding in findings if is_irreversible(finding)] == ["5"]
