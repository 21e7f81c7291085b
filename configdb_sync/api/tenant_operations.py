"""Tools for operating the tenant service that need no workspace: its proxy, usage log and policy (T1, T12, T14)."""

from __future__ import annotations

from pathlib import Path

from configdb_sync.infrastructure.http.proxy_check import check_service_url
from configdb_sync.tenants.usage import summarize_usage

__all__ = ["check_service_url", "render_policy_sample", "summarize_usage", "validate_policy_file"]


def render_policy_sample() -> str:
    """Return a policy file with all default rules commented out."""
    from configdb_sync.infrastructure.policy import files, rules  # Deferred: it loads oslo.policy.

    return files.render_sample(rules.NAMESPACE)


def validate_policy_file(path: Path) -> dict[str, str]:
    """Return the rules of a policy file. Raises ``SettingsError`` if the services would reject it."""
    from configdb_sync.infrastructure.policy import files, rules  # Deferred: it loads oslo.policy.

    checks, _stamp = files.read_policy_file(path, rules.build_default_rules())
    return checks
