"""``Environment.overrides``: list and change override rules."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field, replace
from datetime import date, datetime, timedelta
from functools import partial
from pathlib import Path
from typing import TypedDict, Unpack

from configdb_sync.api.arguments import Key
from configdb_sync.api.wiring.option_inspection import change_overrides
from configdb_sync.api.wiring.override_access import open_editor, open_view
from configdb_sync.api.wiring.session import Session
from configdb_sync.api.wiring.tracking import refresh_deployments
from configdb_sync.basics.common.jsonvalues import ABSENT, Json
from configdb_sync.basics.common.times import parse_future_time
from configdb_sync.core.inventory.keys import parse_key
from configdb_sync.core.inventory.selection import Names, parse_names
from configdb_sync.core.overrides.editor import OverrideEditor
from configdb_sync.core.overrides.model.expiry import format_time
from configdb_sync.core.overrides.model.rule_set import RuleSet
from configdb_sync.core.overrides.model.rules import Rule
from configdb_sync.core.overrides.parse import commands
from configdb_sync.core.overrides.parse.commands import clear_overrides, resolve_scopes
from configdb_sync.core.overrides.parse.export import export_overrides_file
from configdb_sync.core.overrides.parse.file import OverridesFile
from configdb_sync.core.overrides.parse.file_apply import ApplyOptions, apply_overrides_file, read_overrides_file
from configdb_sync.core.overrides.plan.request import ChangeRequest
from configdb_sync.core.overrides.report.results import (
    ApplyResult,
    ChangeResult,
    ExportResult,
    OverrideStatus,
    RawResult,
)
from configdb_sync.core.overrides.validate.ownership import Ownership
from configdb_sync.core.overrides.validate.rules import Proposal
from configdb_sync.core.overrides.validate.validated_changes import add_last_warnings
from configdb_sync.core.overrides.validate.values import Secret, unwrap_value
from configdb_sync.errors import SettingsError

REMOVE = ABSENT
"""Use this constant as a rule's value to remove the key instead of setting it."""


class SetOptions(TypedDict, total=False):
    """The keyword arguments of ``Overrides.set``."""

    node: Names | None
    role: Names | None
    all_nodes: bool
    reason: str | None
    until: str | date | None
    duration: str | timedelta | None
    data_source: str | None
    new_key: bool
    new_node: bool
    change_type: bool
    interpolate: bool
    replace: bool
    force: bool
    dry_run: bool


@dataclass(frozen=True)
class Overrides:
    """List and change the overrides of one environment.

    Each method that changes rules adds one history entry and immediately applies the rules to the data in ConfigDB. The
    nodes' files change at the next sync. These methods can raise the following errors:

    - ``SettingsError`` if an argument is invalid. Nothing has changed in that case.
    - ``BusyError`` if the method times out while waiting for a sync to release the environment lock.
    - ``ConfigDBError`` if a request to ConfigDB fails.
    """

    environment_id: int
    session: Session = field(repr=False)
    source: str | Path | None = None

    def set(self, key: Key, value: Json, **options: Unpack[SetOptions]) -> ChangeResult:
        """Override one key. See ``set_many`` for the options."""
        return self.set_many([(key, value)], **options)

    def set_many(
        self,
        values: Mapping[str, Json] | Sequence[tuple[Key, Json]],
        *,
        node: Names | None = None,
        role: Names | None = None,
        all_nodes: bool = False,
        reason: str | None = None,
        until: str | date | None = None,
        duration: str | timedelta | None = None,
        data_source: str | None = None,
        new_key: bool = False,
        new_node: bool = False,
        change_type: bool = False,
        interpolate: bool = False,
        replace: bool = False,
        force: bool = False,
        dry_run: bool = False,
    ) -> ChangeResult:
        """Override several keys in one change.

        Service options are validated on the nodes, if the nodes can be reached. The change is rejected if a service
        would not accept a value.

        Args:
            values: A mapping of keys to JSON values, or a sequence of ``(key, value)`` pairs. Use ``REMOVE`` to remove
                a nested key, and ``Secret(value)`` for a value that must always be masked.
            node, role, all_nodes: The nodes that the rules apply to. Specify exactly one of these arguments.
            reason: The reason to record with the rules and in the history.
            until, duration: Make the rules expire at this time or after this duration. Times without an offset are in
                UTC.
            data_source: Change only this data source. By default, the rule changes every data source that Puppet reads
                the key from.
            new_key: Allow keys that do not exist on any of the selected nodes. This is not required for service options
                under ``configuration``, or for top-level keys that a Puppet manifest reads.
            new_node: Allow a node or role that has not been synced yet. Also allow setting a service option on nodes
                that do not have the service.
            change_type: Allow a new value to have a different type than the current value. By default, the new value is
                converted to the current value's type.
            interpolate: Accept Hiera's ``%{...}`` and oslo.config's ``$name`` as references, even in a secret.
            replace: Make a mapping drop the keys that it does not name. By default, it is merged.
            force: Take over the keys that an overrides file or rule set has in the same scope.
            dry_run: Validate the change and return the result without changing anything.
        """
        assignments = values.items() if isinstance(values, Mapping) else values
        if not assignments:
            raise SettingsError("no key was given", hint="give at least one key and its value")

        def change(editor: OverrideEditor) -> ChangeResult:
            expires_at = _compute_expiry(until, duration, editor.now)
            scopes = resolve_scopes(editor.inventory, node, role, all_nodes=all_nodes)
            proposals = []
            for key, wrapped_value in assignments:
                key_path = parse_key(key)
                value, spelling = unwrap_value(key_path, wrapped_value)
                for scope in scopes:
                    rule = Rule(
                        scope=scope,
                        key=key_path,
                        value=None if value is REMOVE else value,
                        remove=value is REMOVE,
                        data_source=data_source,
                        reason=reason,
                        author=editor.author,
                        created_at=editor.now,
                        expires_at=expires_at,
                        sensitive=isinstance(wrapped_value, Secret),
                        replace=replace,
                    )
                    proposals.append(Proposal(rule, spelling, new_key, new_node, change_type, interpolate))
            ownership = Ownership.TAKE if force else Ownership.SHARE
            request = ChangeRequest(
                "set", partial(commands.set_rules, proposals=proposals), reason, ownership=ownership
            )
            return editor.change(request)

        return change_overrides(self.session, self.environment_id, self.source, change, dry_run=dry_run)

    def unset(
        self,
        *keys: Key,
        node: Names | None = None,
        role: Names | None = None,
        all_nodes: bool = False,
        reason: str | None = None,
        dry_run: bool = False,
    ) -> ChangeResult:
        """Remove the rules for the given keys from a scope (a node, a role or all nodes).

        If a key has both a permanent and a temporary rule, both are removed.

        Raises:
            NoSuchRuleError: One of the keys has no rule in any of the given scopes.
        """
        key_paths = [parse_key(key) for key in keys]
        if not key_paths:
            raise SettingsError("no key was given", hint="give at least one key")
        with open_editor(self.session, self.environment_id, dry_run=dry_run, with_readers=True) as editor:
            scopes = resolve_scopes(editor.inventory, node, role, all_nodes=all_nodes)

            def unset_rules(current: RuleSet) -> Sequence[Rule]:
                return commands.unset_rules(current, scopes, commands.resolve_keys(editor, current, scopes, key_paths))

            return editor.change(ChangeRequest("unset", unset_rules, reason))

    def clear(
        self, *, reason: str | None = None, confirmed: RawResult | None = None, dry_run: bool = False
    ) -> RawResult:
        """Remove all rules and raw overrides, in one change that can be undone.

        Args:
            reason: The reason to record in the history.
            confirmed: The result of an earlier dry run. Pass it to ensure that you remove only the overrides that you
                reviewed.
            dry_run: Return the result without changing anything.

        Raises:
            PlanChangedError: The overrides have changed since the ``confirmed`` dry run.
        """
        with open_editor(self.session, self.environment_id, dry_run=dry_run, with_readers=True) as editor:
            return clear_overrides(editor, reason=reason, confirmed=confirmed)

    def export(self, *, name: str | None = None, show_secrets: bool = False) -> ExportResult:
        """Export all rules as the text of an overrides file.

        Raw overrides are not included.

        Args:
            name: The value of the file's ``name`` field. Applying the file labels its rules with this name, and
                ``prune`` removes only rules that have the same label. The default is a random name, so that one
                exported file cannot prune the rules of another.
            show_secrets: Write secrets in clear text. By default, they are replaced with references to environment
                variables.
        """
        with open_view(replace(self.session, show_secrets=show_secrets), self.environment_id) as view:
            return export_overrides_file(view, name)

    def apply(
        self,
        file: str | Path | OverridesFile,
        *,
        node: Names | None = None,
        role: Names | None = None,
        all_nodes: bool = False,
        prune: bool = False,
        force: bool = False,
        reason: str | None = None,
        new_key: bool = False,
        new_node: bool = False,
        change_type: bool = False,
        interpolate: bool = False,
        dry_run: bool = False,
    ) -> ApplyResult:
        """Set the rules that an overrides file declares, and mark them as managed by that file.

        Args:
            file: The file's path, or the result of ``core.overrides.parse.file.parse_file``.
            node, role, all_nodes: The nodes that the rules apply to, if the file is in Fuel's ``openstack-config``
                format.
            prune: Remove the rules that the file manages but no longer declares.
            force: Let the file take over the keys of other owners. If the document that stores the
                rules is damaged, replace that document too.
            reason: The reason to record in the history. The reasons for individual rules are read from the file.
            new_key, new_node, change_type, interpolate, dry_run: See ``set_many``.

        Raises:
            TakeoverError: The file would replace or cover another owner's rule, and ``force`` is false.
            DamagedRulesError: The stored rules document is damaged, and ``force`` is false.
        """
        overrides_file = file if isinstance(file, OverridesFile) else read_overrides_file(Path(file))
        overrides_file.check_environment(self.environment_id)
        options = ApplyOptions(
            node=node,
            role=role,
            all_nodes=all_nodes,
            prune=prune,
            ownership=Ownership.TAKE if force else Ownership.SHARE,
            reason=reason,
            new_key=new_key,
            new_node=new_node,
            change_type=change_type,
            interpolate=interpolate,
            replace_damaged=force,
        )
        change = partial(apply_overrides_file, file=overrides_file, options=options)
        return change_overrides(self.session, self.environment_id, self.source, change, dry_run=dry_run)

    def list(
        self,
        *,
        node: Names | None = None,
        role: Names | None = None,
        expiring: str | timedelta | None = None,
        show_secrets: bool = False,
        include_removed: bool = False,
        refresh: bool = True,
    ) -> Sequence[OverrideStatus]:
        """Return the rules, followed by the raw overrides, each with its state on every node.

        Args:
            node, role: Return only the overrides that apply to these nodes or roles.
            expiring: Return only the rules that expire within this duration or by this date, including expired rules.
            show_secrets: Do not mask secrets.
            include_removed: Also return overrides that were removed or have expired, as ``RemovedOverride`` objects.
                They disappear from the list once their removal has been synced and deployed.
            refresh: Update the states from Nailgun's task history first. If false, the stored states are used.
                The ``deployed`` state requires Nailgun, which shows whether Fuel has deployed the nodes.
        """
        names, roles = parse_names(node, "node"), parse_names(role, "role")
        if refresh:
            refresh_deployments(self.session, self.environment_id)
        session = replace(self.session, show_secrets=show_secrets)
        with open_view(session, self.environment_id) as view:
            expiry_cutoff = None if expiring is None else parse_future_time(expiring, "`expiring`", view.now)
            nodes = view.inventory.select(names, roles) if names or roles else None
            statuses = view.list_overrides(nodes, include_removed=include_removed)
            statuses = add_last_warnings(statuses, self.session.state.get_option_cache_file(self.environment_id))
        if expiry_cutoff is None:
            return statuses
        return [
            status
            for status in statuses
            if isinstance(status.override, Rule) and status.override.is_expired(expiry_cutoff)
        ]


def _compute_expiry(until: str | date | None, duration: str | timedelta | None, now: datetime) -> datetime | None:
    """Compute the expiry time from ``until`` or ``duration``, or return None if both are None.

    Raises ``SettingsError`` if both are given, or if the time is in the past.
    """
    if until is not None and duration is not None:
        raise SettingsError("both an expiry time and a duration were given", hint="give only one of them")
    name, value = ("the expiry", until) if duration is None else ("the time span", duration)
    if value is None:
        return None
    expires_at = parse_future_time(value, name, now)
    if expires_at <= now:
        raise SettingsError(f"the expiry {format_time(expires_at)} is in the past", hint="give a later time")
    return expires_at
