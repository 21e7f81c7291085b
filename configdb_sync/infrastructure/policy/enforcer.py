"""Authorize requests according to the default policy rules and the operator's policy file.

The file is checked for changes every few seconds. An invalid file is logged and ignored.
"""

import logging
import threading
from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from cachetools import LRUCache
from oslo_config import cfg
from oslo_policy import policy

from configdb_sync.basics.common.clock import Clock
from configdb_sync.errors import SettingsError
from configdb_sync.infrastructure.policy.files import find_ownership_rules, get_file_stamp, read_policy_file
from configdb_sync.infrastructure.policy.rules import DefaultRule
from configdb_sync.infrastructure.web.access import Caller

log = logging.getLogger(__name__)

RELOAD_SECONDS = 10.0
_MAX_CACHED_DECISIONS = 10_000


@dataclass(frozen=True)
class _LoadedPolicy:
    """A loaded set of policy rules. Decisions are cached, because oslo.policy takes 0.1 ms per decision."""

    enforcer: policy.Enforcer
    ownership_rules: frozenset[str]
    file_stamp: tuple[int, ...] | None
    decisions: LRUCache[tuple[str, Caller, bool, int | None], bool]


class Policy:
    """The default rules, overridden by the file at ``path``. Thread-safe.

    Raises ``SettingsError`` if the file is invalid.
    """

    def __init__(self, clock: Clock, defaults: Sequence[DefaultRule], path: Path | None = None) -> None:
        self._clock = clock
        self._path = path
        self._defaults = defaults
        self._lock = threading.Lock()
        self._decisions_lock = threading.Lock()
        self._rules = self._load_rules()
        self._checked_at = clock.monotonic()

    def needs_ownership(self, rule: str) -> bool:
        """Return whether a policy rule checks that the caller belongs to the requested tenant."""
        return rule in self._get_rules().ownership_rules

    def is_allowed(self, rule: str, caller: Caller, *, is_owner: bool = False, environment: int | None = None) -> bool:
        """Return whether a policy rule allows a request.

        Args:
            is_owner: Whether the caller is a user of the tenant in the URL.
            environment: The environment ID, if the request concerns exactly one environment. If None, every policy
                check that refers to ``%(environment)s`` fails.
        """
        rules, cache_key = self._get_rules(), (rule, caller, is_owner, environment)
        with self._decisions_lock:
            is_allowed = rules.decisions.get(cache_key)
            if is_allowed is None:
                target = _omit_none({"own": is_owner, "environment": environment})
                credentials = _omit_none(
                    {
                        "roles": sorted(caller.roles),
                        "user_id": caller.user_id,
                        "user_name": caller.name,
                        "project_id": caller.project,
                        "tenant_id": caller.tenant,
                        "is_operator_project": caller.is_operator_project,
                    }
                )
                is_allowed = rules.decisions[cache_key] = rules.enforcer.authorize(rule, target, credentials)
            return is_allowed

    def _get_rules(self) -> _LoadedPolicy:
        """Return the current rules, first reloading the file if it is due for a check and has changed."""
        if self._path is None or self._clock.monotonic() - self._checked_at < RELOAD_SECONDS:
            return self._rules
        with self._lock:
            if self._clock.monotonic() - self._checked_at < RELOAD_SECONDS:
                return self._rules
            self._checked_at = self._clock.monotonic()
            try:
                if get_file_stamp(self._path.stat()) != self._rules.file_stamp:
                    self._rules = self._load_rules()
                    log.warning("reloaded the changed policy file %s", self._path)
            except (SettingsError, OSError) as error:
                log.error("keeping the previous policy: %s", error)
            return self._rules

    def _load_rules(self) -> _LoadedPolicy:
        checks_by_rule = {rule.name: rule.check for rule in self._defaults}
        file_stamp = None
        if self._path is not None:
            file_checks, file_stamp = read_policy_file(self._path, self._defaults)
            checks_by_rule |= file_checks
        configuration = cfg.ConfigOpts()
        configuration([], project="configdb-sync", default_config_files=[], default_config_dirs=[])
        enforcer = policy.Enforcer(configuration)
        enforcer.register_defaults([policy.RuleDefault(rule.name, rule.check) for rule in self._defaults])
        enforcer.set_rules(policy.Rules.from_dict(checks_by_rule), overwrite=True, use_conf=False)
        return _LoadedPolicy(
            enforcer, find_ownership_rules(checks_by_rule), file_stamp, LRUCache(_MAX_CACHED_DECISIONS)
        )


def _omit_none(attributes: dict[str, Any]) -> dict[str, Any]:
    # oslo.policy compares strings, so None would match the text "None".
    return {name: value for name, value in attributes.items() if value is not None}
