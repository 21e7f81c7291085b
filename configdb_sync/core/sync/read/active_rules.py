"""Load and refresh the override rules that a sync applies."""

import threading
from collections.abc import Callable, Collection, Sequence
from datetime import datetime

from configdb_sync.basics.common.jsonvalues import Document, JsonOrAbsent, hash_value, is_json_equal
from configdb_sync.basics.common.masking import Masker
from configdb_sync.basics.common.names import LevelPath
from configdb_sync.basics.hiera.keys import KeyPath
from configdb_sync.core.inventory.keys import get_value, is_prefix
from configdb_sync.core.inventory.nodes import Node
from configdb_sync.core.overrides.adoption import Adoption
from configdb_sync.core.overrides.model.history_entries import PURGE_ACTION
from configdb_sync.core.overrides.model.ledger import Ledger
from configdb_sync.core.overrides.model.rule_set import RuleSet
from configdb_sync.core.overrides.model.secrets import build_masker
from configdb_sync.core.overrides.render.node_data import NodeData
from configdb_sync.core.overrides.render.rendering import Rendering, render
from configdb_sync.core.overrides.report.warnings import OverrideWarning, WarningKind
from configdb_sync.core.overrides.store.storage import OverrideStorage, check_rules_exist

_MAX_LOCAL_ADOPTIONS = 2


class RunRules:
    """The override rules for one run. Expiry is evaluated at ``now`` for all nodes. Thread-safe.

    ``adopt`` adopts the outside edits at the given levels, or at all levels. In a sync, it also stores the result.
    """

    def __init__(
        self,
        storage: OverrideStorage,
        masker: Masker,
        bookkeeping: Document,
        now: datetime,
        adopt: Callable[[RuleSet, Sequence[LevelPath] | None], Adoption],
    ) -> None:
        self._storage = storage
        self._lock = threading.Lock()
        self.now = now
        self.rule_set = storage.read_rules()
        self.is_converted = storage.has_converted_rules
        self.masker = build_masker(masker, bookkeeping, self.rule_set)
        self._adopt = adopt
        self._adoption_count = 0
        self._rejections: dict[tuple[LevelPath, str | None, str | None], OverrideWarning] = {}

    def get_current_rules(self, ledger: Ledger) -> RuleSet:
        """Return the rules to render for a node.

        Another client, such as a CI pipeline, may have applied newer rules to the node. ``ledger`` records which
        revision of the rules was last applied. If that revision is newer than the loaded rules, the rules are reloaded
        so that this sync does not revert the other client's change.

        Raises:
            DamagedRulesError: The stored rules have been lost.
        """
        with self._lock:
            if ledger.revision > self.rule_set.revision:
                self.reload(self._storage)
            check_rules_exist(self.rule_set, ledger)
            return self.rule_set

    def adopt_outside_edits(self, data: NodeData) -> tuple[RuleSet, list[OverrideWarning]]:
        """Return the rules with the blocks that other tools have stored for a node, and a warning for each invalid one.

        Call this before the node's values are uploaded.
        """
        with self._lock:
            edits = [(levels[-1:], source, key) for levels, source, key in data.iter_outside_edits(self.rule_set)]
            if not self._rejections.keys() >= set(edits):
                # Reading all levels is slow, but so is storing the rules once for each of many nodes.
                self._adoption_count += 1
                is_local = self._adoption_count != _MAX_LOCAL_ADOPTIONS + 1
                adoption = self._adopt(self.rule_set, [data.node.levels] if is_local else None)
                self.rule_set, self.masker = adoption.rule_set, build_masker(self.masker, {}, adoption.rule_set)
                for (scope, key, source), reason in adoption.rejections.items():
                    message = f"a raw override in {source} at {scope.name} is invalid, and reaches no file: {reason}"
                    path = self.masker.mask_path([(key or "").partition("=")[0]])
                    warning = OverrideWarning(WarningKind.BLOCKED, path, message, scope, source)
                    self._rejections[scope.levels[-1:], source, key] = warning
            return self.rule_set, [self._rejections[edit] for edit in edits if edit in self._rejections]

    def has_secret_rule_ended(self, key: KeyPath, value: JsonOrAbsent) -> bool:
        """Return whether ``value`` is a secret that was set by a rule that is now removed, replaced or expired."""
        if self.masker.mask(key, value) == value:
            return False
        rule_set = self.rule_set
        rules = [
            rule
            for rule in (*rule_set.leaves, *rule_set.former_rules)
            if is_prefix(rule.key, key) and is_json_equal(get_value(rule.target, key[len(rule.key) :]), value)
        ]
        if not rules:
            # A purge erases its rules from the history too.
            return any(change.action == PURGE_ACTION for change in rule_set.history)
        rules_in_use = set(rule_set.list_possible_rules(self.now))
        active_scopes = {rule.scope for rule in rules if rule in rules_in_use}
        return any(rule.scope not in active_scopes for rule in rules)

    def rerender_if_rules_changed(
        self, storage: OverrideStorage, rendering: Rendering, revision: int, data_sources: Collection[str]
    ) -> None:
        """Render and store a node's overrides again if another client has changed the rules during this sync.

        ``revision`` is the revision of the rules that this sync used. This method repairs races such as the following:

        1. This sync loads a rule that has expired.
        2. Another client renews the rule. The rule's override is still in ConfigDB, so the client does not write it.
        3. This sync removes the override, although the rule is active again.

        If the repair changes the overrides, the effective data no longer matches the sync's plan. The sync then reports
        an error instead of writing an outdated file.
        """
        with self._lock:
            self.reload(storage)
            rule_set = self.rule_set
        if rule_set.revision != revision:
            ledger = storage.read_ledger(rendering.data.node.levels)
            check_rules_exist(rule_set, ledger)
            data = rendering.assume_stored(ledger).data
            storage.write_rendering(render(data, rule_set, self.now), rule_set.revision, data_sources)

    def reload(self, storage: OverrideStorage) -> None:
        """Reload the rules. If they have changed, also add any new secrets to the masker."""
        rule_set = storage.read_rules()
        if not rule_set.is_same_version(self.rule_set) or rule_set.unfinished != self.rule_set.unfinished:
            self.rule_set, self.masker = rule_set, build_masker(self.masker, {}, rule_set)

    def compute_digest(self, node: Node, rule_set: RuleSet | None = None) -> str:
        """Return a digest of the rules that apply to a node. Later syncs use it to detect changes to these rules."""
        rule_set = rule_set or self.rule_set
        rules = rule_set.select_active(node, self.now)
        # For list rules, the digest must include the rule's reason. Changing the reason clears the warning about a
        # changed list, and warnings are cached in the fingerprint.
        digests = [rule.digest if rule.lists else rule.effect_digest for rule in rules]
        for hold in rule_set.holds:
            if node.id not in hold.free_ids:
                # The failures are included because the warnings about a held change describe them.
                failures = [(change.failure, change.is_corrected) for change in rule_set.failures]
                digests += [repr([hold.keys, failures]), *(copy.digest for copy in hold.get_copies(node).rules)]
        return hash_value(digests)
