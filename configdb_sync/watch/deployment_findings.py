"""Findings for changes that are in the nodes' files but have not reached the services (U29, U34)."""

from __future__ import annotations

from configdb_sync.hiera.keys import format_key
from configdb_sync.overrides.progress import DeploymentSummary
from configdb_sync.store.findings import Finding, FindingKind
from configdb_sync.sync.render.wording import format_node_ids


def collect_deployment_findings(environment_id: int, summary: DeploymentSummary) -> list[Finding]:
    """Return one finding for each key that is known to wait for a deployment, however many nodes have it."""
    findings = []
    for key, entries in summary.group_waiting().items():
        name = format_key(key)
        subject = f"the reverted value of {name}" if all(entry.is_removed for entry in entries.values()) else name
        text = f"{format_node_ids(list(entries))}: {subject} is synced but not deployed"
        findings.append(Finding(environment_id, FindingKind.NOT_DEPLOYED, text, key=name, count=len(entries)))
    return findings
