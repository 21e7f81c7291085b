"""Reject the mistakes that masking would hide, and keep Puppet from logging a secret. This module performs no I/O."""

import unicodedata
from collections.abc import Callable, Collection, Iterator
from dataclasses import replace

from configdb_sync.basics.common.jsonvalues import ABSENT, Json, iter_scalars
from configdb_sync.basics.common.masking import is_secret_path
from configdb_sync.basics.hiera.keys import KeyPath, format_key
from configdb_sync.basics.hiera.option_files import HAS_SECRET_PARAMETER
from configdb_sync.configdb.client import edits
from configdb_sync.core.inventory.keys import replace_value
from configdb_sync.core.overrides.model.rules import ALL_NODES, Rule
from configdb_sync.core.overrides.options.service_options import normalize_type
from configdb_sync.core.overrides.validate.values import InvalidRuleError, TypeMismatchError

type IsSecret = Callable[[KeyPath], bool]

_CONTROL_NAMES = {"\n": "line feed", "\r": "carriage return", "\t": "tab"}


def is_multiline_password(key: KeyPath, value: Json) -> bool:
    """Return whether a value has several lines under a secret's name, and is not a PEM block such as a private key."""
    return isinstance(value, str) and "\n" in value.strip() and "-----BEGIN " not in value and is_secret_path(key)


def check_visible(key: KeyPath, text: str, is_secret: IsSecret, *, may_have_lines: bool = False) -> None:
    """Raise ``InvalidRuleError`` if a secret has a character that an editor or a shell may have added unnoticed.

    A text of several lines is accepted as it is, unless it ``is_multiline_password`` and ``may_have_lines`` is false.
    """
    if (text.isprintable() and text == text.strip()) or not is_secret(key):
        return
    if "\n" in text.strip():
        if may_have_lines or not is_multiline_password(key, text):
            return
        raise InvalidRuleError(
            f"the secret value of {format_key(key)} has several lines, so it contains a line feed (U+000A)",
            hint="keep only the secret's line in the file or variable, or use `change_type` if you mean all lines",
        )
    places = (("starts with", text[0]), ("ends with", text[-1]), *(("contains", character) for character in text))
    place, character = next(
        (place, character)
        for place, character in places
        if not character.isprintable() or (character == " " and place != "contains")
    )
    name = _CONTROL_NAMES.get(character) or unicodedata.name(character, "control character").lower()
    blank_line = ", such as a file's blank line" if character == "\n" else ""
    raise InvalidRuleError(
        f"the secret value of {format_key(key)} {place} an invisible character: {name} (U+{ord(character):04X})"
        + blank_line,
        hint="remove that character from the value, or from the file or variable that provides it",
    )


def check_not_erased(rule: Rule, replaced_values: Collection[Json], is_secret: IsSecret) -> None:
    """Raise ``TypeMismatchError`` if a rule sets a secret to null or to nothing, as an undefined variable would."""
    for key, leaf in () if rule.remove else iter_scalars(rule.value, rule.key):
        if leaf is not None and leaf != "":
            continue
        path = key[len(rule.key) :]
        old_values = [edits.get_value(old, path) for old in replaced_values if edits.has_key(old, path)]
        lost_keys = {lost for old in old_values for lost, item in iter_scalars(old, key) if item and item is not True}
        if any(map(is_secret, lost_keys)) if old_values else is_secret_path(key):
            raise TypeMismatchError(
                f"{format_key(key)} holds a secret, but the new value is {'null' if leaf is None else 'empty'}",
                hint="check the variable that provides the value, or use `change_type`",
            )


def iter_secret_parameters(rule: Rule, is_secret: IsSecret) -> Iterator[tuple[KeyPath, KeyPath]]:
    """Yield the key of each secret option that a rule sets, with that of the Puppet parameter that hides its value."""
    for key in rule.option_parameters:
        if key[-1] == "value" and is_secret(key):
            yield key, (*key[:-1], "secret")


def has_secret_parameter(key: KeyPath) -> bool | None:
    """Return whether the resource type of an option's key has the parameter ``secret``, or None if that is unknown."""
    return HAS_SECRET_PARAMETER.get(normalize_type(key[1]))


def check_not_logged(rule: Rule, rules: Collection[Rule], is_secret: IsSecret) -> None:
    """Raise ``InvalidRuleError`` if Puppet would log a secret option, unless one of ``rules`` accepts that."""
    for key, value in rule.option_parameters.items():
        if key[-1] == "secret" and value and has_secret_parameter(key) is False:
            raise InvalidRuleError(
                f"{key[1]} has no parameter secret, so Puppet would fail on {format_key(key)}", hint="leave it out"
            )
    for key, parameter in iter_secret_parameters(rule, is_secret):
        related_rules = (other for other in (rule, *rules) if other.scope in {rule.scope, ALL_NODES})
        is_hidden = has_secret_parameter(key)
        if not is_hidden and not any(parameter in other.option_parameters for other in related_rules):
            hint = f"to accept that, set {format_key(parameter)}=false in the same change"
            if is_hidden is None:
                hint += f"; if {key[1]} has that parameter, set it to true"
            raise InvalidRuleError(f"Puppet would log the secret value of {format_key(key)} on the nodes", hint=hint)


def omit_consent(rule: Rule) -> Rule | None:
    """Return a rule without a ``secret: false`` that only accepts logging. Puppet may reject the parameter."""
    for key, value in rule.option_parameters.items():
        if key[-1] == "secret" and value is False and not has_secret_parameter(key):
            if key == rule.key:
                return None
            rule = replace(rule, value=replace_value(rule.value, key[len(rule.key) :], ABSENT))
    return rule
