"""Read, validate and apply an overrides file, and resolve its file and variable references."""

from collections.abc import Callable
from contextlib import suppress
from dataclasses import dataclass, field, replace
from datetime import datetime
from pathlib import Path
from typing import IO

from configdb_sync.basics.common.jsonvalues import ABSENT, Json
from configdb_sync.basics.common.masking import is_secret_path
from configdb_sync.basics.common.private_files import read_text_file
from configdb_sync.basics.common.value_input import read_value
from configdb_sync.basics.common.yaml_input import load_spelling
from configdb_sync.basics.hiera.keys import KeyPath, format_key
from configdb_sync.configdb.client import typed
from configdb_sync.core.inventory.keys import parse_key
from configdb_sync.core.inventory.nodes import AmbiguousNodeError, UnknownNodeError
from configdb_sync.core.inventory.selection import Names, parse_names
from configdb_sync.core.overrides.editor import OverrideEditor
from configdb_sync.core.overrides.model.expiry import parse_expiry
from configdb_sync.core.overrides.model.rule_set import NO_RULES, RuleSet
from configdb_sync.core.overrides.model.rules import Rule, RuleID, Scope
from configdb_sync.core.overrides.options.openstack_config import list_superseded_keys
from configdb_sync.core.overrides.options.service_options import restore_spelling
from configdb_sync.core.overrides.parse.commands import resolve_scopes
from configdb_sync.core.overrides.parse.file import (
    Entry,
    OverridesFile,
    Reference,
    add_location_to_errors,
    decode_value,
    parse_file,
)
from configdb_sync.core.overrides.parse.file_edit import FileEdit
from configdb_sync.core.overrides.plan.request import ChangeRequest
from configdb_sync.core.overrides.report.results import ApplyResult
from configdb_sync.core.overrides.validate.ownership import Ownership
from configdb_sync.core.overrides.validate.rules import Proposal
from configdb_sync.core.overrides.validate.values import InvalidRuleError, check_reason, check_target, check_value
from configdb_sync.core.overrides.view import OverrideView
from configdb_sync.errors import SettingsError


@dataclass(frozen=True, kw_only=True)
class ApplyOptions:
    """How to apply an overrides file. See ``Overrides.apply`` for the attributes that are not listed here.

    Attributes:
        replace_damaged: Replace the rules document if it is damaged, which discards the rules of all other owners.
        ownership: What to do about another owner's rule on the same key.
        check: Called with the current rules. It may raise an exception to reject the change.
        resolved_values: A cache of each entry's value by entry index. It is needed because a dry run precedes the real
            change, and a referenced file may be a pipe that can only be read once.
    """

    node: Names | None = None
    role: Names | None = None
    all_nodes: bool = False
    prune: bool = False
    reason: str | None = None
    new_key: bool = False
    new_node: bool = False
    change_type: bool = False
    interpolate: bool = False
    replace_damaged: bool = False
    ownership: Ownership = Ownership.SHARE
    check: Callable[[RuleSet], None] = lambda _rule_set: None
    resolved_values: dict[int, tuple[Json, Json, bool]] = field(default_factory=dict, repr=False)


def read_overrides_file(path: Path, stream: IO[bytes] | None = None) -> OverridesFile:
    """Read and parse an overrides file, or else ``stream``. Raises ``SettingsError``."""
    text = read_text_file(path, "the overrides file", "check the path", stream=stream)
    return parse_file(text, None if stream else path)


def check_overrides_file(file: OverridesFile) -> None:
    """Validate the entries without contacting ConfigDB or reading referenced values. Raises ``SettingsError``."""
    indexes_by_id: dict[tuple[object, ...], int] = {}
    for index, entry in enumerate(file.content.overrides):
        with add_location_to_errors(file.path, index):
            key = parse_key(entry.key)
            expires_at = None if entry.until is None else parse_expiry(entry.until)
            parse_names(entry.role, "role")
            check_reason(entry.reason)
            if entry.remove:
                check_target(key, ABSENT)
            elif not isinstance(value := decode_value(entry.value), Reference):
                value = restore_spelling(key, value, file.spellings.get(index))
                check_value(key, value, sensitive=entry.sensitive)
                check_target(key, value)
            first_index = indexes_by_id.setdefault((entry.role, str(entry.node), key, expires_at), index)
            if first_index != index:
                raise InvalidRuleError(
                    f"it has the same key and scope as entry {first_index + 1}", hint="remove one of the two entries"
                )


def apply_overrides_file(editor: OverrideEditor, file: OverridesFile, options: ApplyOptions) -> ApplyResult:
    """Set the rules of a file in one change; see ``Overrides.apply``."""
    file_edit, expired_keys = _build_file_edit(editor, file, options)
    old_rule_set = NO_RULES

    def apply_to_rules(rule_set: RuleSet) -> list[Rule | Proposal]:
        nonlocal old_rule_set
        old_rule_set = rule_set
        options.check(rule_set)
        return file_edit.apply(rule_set, prune=options.prune)

    request = ChangeRequest(
        "apply",
        apply_to_rules,
        options.reason,
        replace_damaged=options.replace_damaged,
        ownership=options.ownership,
        adopts_all=file.content.complete,
    )
    result = editor.change(request)
    # The stored key of an entry may have another spelling, so compare with the rules that the entries became.
    declared = [Proposal(status.override) for status in result.statuses if isinstance(status.override, Rule)]
    file_edit = replace(file_edit, proposals=[*file_edit.proposals, *declared])
    undeclared_rules = () if options.prune else file_edit.find_undeclared(old_rule_set)
    unmanaged_rules = file_edit.find_unmanaged(old_rule_set)
    if file.is_openstack_config:
        # openstack-config files are cumulative, so a rule that is missing from one file is not a difference.
        undeclared_rules, unmanaged_rules = (), ()
    has_other_rules = any(not rule.is_expired(editor.now) for rule in (*undeclared_rules, *unmanaged_rules))
    is_changed = result.replaced_damaged or (result.change is not None and file_edit.is_difference(result.change))
    raw_rules = [rule for rule in old_rule_set.rules if rule.scope.is_level and file.content.complete]
    return ApplyResult(
        **vars(result),
        taken_over=file_edit.find_taken_over(result.change) if result.change else (),
        undeclared=undeclared_rules,
        expired_keys=expired_keys,
        unmanaged=unmanaged_rules,
        raw=tuple(leaf for rule in raw_rules for leaf in rule.shown),
        left_out=tuple(map(result.masker.mask_path, file.left_out)),
        has_differences=is_changed or (file.content.complete and has_other_rules),
    )


def _build_file_edit(
    editor: OverrideEditor, file: OverridesFile, options: ApplyOptions
) -> tuple[FileEdit, tuple[KeyPath, ...]]:
    """Resolve node names and references. Return the edit, and the keys of the entries that have expired."""
    scopes = _resolve_file_scopes(editor, file, options)
    proposals, expiry_by_rule_id, expired_keys = [], {}, []
    for index, entry in enumerate(file.content.overrides):
        with add_location_to_errors(file.path, index):
            key = parse_key(entry.key)
            expires_at = None if entry.until is None else parse_expiry(entry.until)
            if expires_at and expires_at <= editor.now:
                expired_keys.append(key)
                # The node or secret that an expired entry refers to may no longer exist.
                with suppress(UnknownNodeError, AmbiguousNodeError):
                    expiry_by_rule_id[RuleID(_resolve_scope(editor, entry), key, is_temporary=True)] = expires_at
                continue
            proposals.append(_build_proposal(editor, file, index, options, key=key, expires_at=expires_at))

    superseded_ids = set()
    if scopes:
        # An openstack-config file does not specify nodes, so repeat each entry for every scope from the caller.
        proposals = [replace(item, rule=replace(item.rule, scope=scope)) for scope in scopes for item in proposals]
        superseded_ids = {
            replace(item.rule, key=key).id for item in proposals for key in list_superseded_keys(item.rule.key)
        }
    return FileEdit(file.content.name, proposals, expiry_by_rule_id, editor.now, superseded_ids), tuple(expired_keys)


def _build_proposal(
    editor: OverrideEditor,
    file: OverridesFile,
    index: int,
    options: ApplyOptions,
    *,
    key: KeyPath,
    expires_at: datetime | None,
) -> Proposal:
    """Return the proposed rule for the entry at ``index``. Checks can be disabled by the entry or by ``options``."""
    entry = file.content.overrides[index]
    if index not in options.resolved_values:
        options.resolved_values[index] = _resolve_value(file, index, key)
    value, spelling, sensitive = options.resolved_values[index]
    rule = Rule(
        scope=_resolve_scope(editor, entry),
        key=key,
        value=value,
        remove=entry.remove,
        author=editor.author,
        created_at=editor.now,
        expires_at=expires_at,
        manager=file.content.name,
        sensitive=sensitive,
        data_source=entry.data_source,
        reason=entry.reason,
        replace=entry.replace,
    )
    return Proposal(
        rule,
        spelling,
        new_key=entry.new_key or options.new_key,
        new_node=entry.new_node or options.new_node,
        change_type=entry.change_type or options.change_type,
        interpolate=entry.interpolate or options.interpolate,
    )


def _resolve_file_scopes(view: OverrideView, file: OverridesFile, options: ApplyOptions) -> list[Scope]:
    """Return the scopes that the caller selected for an openstack-config file. Raises ``SettingsError``.

    The list is empty for an overrides file, because its entries specify their scopes.
    """
    has_scope = options.all_nodes or options.node is not None or options.role is not None
    if not file.is_openstack_config:
        if has_scope:
            raise SettingsError(
                "you cannot select nodes, because the entries of an overrides file have their own scopes",
                hint="leave out `node`, `role` and `all_nodes`",
            )
        return []
    if not has_scope:
        raise SettingsError(
            "an openstack-config file does not say which nodes it is for", hint="give `node`, `role` or `all_nodes`"
        )
    if options.prune:
        raise SettingsError(
            "an openstack-config file has no unique name, so `prune` could remove the rules of another file",
            hint="leave out `prune`, and unset the rules that you no longer want",
        )
    return resolve_scopes(view.inventory, options.node, options.role, all_nodes=options.all_nodes)


def _resolve_scope(view: OverrideView, entry: Entry) -> Scope:
    (scope,) = resolve_scopes(view.inventory, entry.node, entry.role, all_nodes=entry.all)
    return scope


def _resolve_value(file: OverridesFile, index: int, key: KeyPath) -> tuple[Json, Json, bool]:
    """Return the checked value of the entry at ``index``, its spelling, and whether it is sensitive."""
    entry, spelling = file.content.overrides[index], file.spellings.get(index)
    value = None if entry.remove else decode_value(entry.value)
    sensitive = entry.sensitive
    if isinstance(value, Reference):
        if not file.is_local:
            raise InvalidRuleError(
                f"the value of {format_key(key)} refers to a file or variable, which the server never reads",
                hint='send the value itself, or write {"literal": ...} for an ordinary mapping',
            )
        directory = file.path.parent if file.path else Path()
        value, spelling = _read_reference(value, directory, private=sensitive or is_secret_path(key))
        sensitive = True
    value = restore_spelling(key, value, spelling)
    check_value(key, value, sensitive=sensitive)
    return value, spelling, sensitive


def _read_reference(reference: Reference, directory: Path, *, private: bool) -> tuple[Json, Json]:
    """Read a value from a referenced file or environment variable. Raises ``SettingsError``.

    Returns:
        The parsed value, and the same value with its scalars exactly as written. The second item is None unless the
            reference has the type ``yaml``.
    """
    typed.check_storable_strings([reference.file, reference.env])
    source = directory / reference.file if reference.file else reference.env
    hint = "relative paths are resolved from the directory of the overrides file"
    text = read_value(source, "the value file", hint, type_name=reference.type, private=private)
    if not text.strip():
        raise InvalidRuleError(f"{reference} is empty", hint="store the override's value there")
    try:
        value = typed.parse_value(text, reference.type, str(reference))
    except SettingsError as error:
        hint = error.hint if reference.type == "yaml" else "correct the value, or the `type` of the reference"
        raise InvalidRuleError(error.message, hint=hint) from None
    return value, load_spelling(text) if reference.type == "yaml" else None
