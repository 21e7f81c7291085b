"""How far an environment's overridden keys are deployed (U34)."""

from __future__ import annotations

from dataclasses import dataclass

from configdb_sync.deploy.tracker import Deployments


@dataclass(frozen=True)
class DeploymentSummary:
    """The tracked keys by node ID. ``unknown_reason`` says why they could not be brought up to date."""

    keys: Deployments
    unknown_reason: str | None = None
