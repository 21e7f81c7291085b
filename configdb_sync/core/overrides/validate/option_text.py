"""Reject a text that oslo.config would not hand to the service as it was typed. This module performs no I/O."""

import re

from configdb_sync.basics.hiera.keys import KeyPath, format_key, get_option_title
from configdb_sync.basics.hiera.option_files import OSLO_CONFIG_TYPES
from configdb_sync.core.overrides.options.service_options import normalize_type
from configdb_sync.core.overrides.validate.secret_values import IsSecret
from configdb_sync.core.overrides.validate.values import InvalidRuleError

_SUBSTITUTION = re.compile(
    r"[$\\]\$|\$(?:(?P<named>[_a-z][.\w]*)|\{(?P<braced>[_a-z][.\w]*)\})", re.ASCII | re.IGNORECASE
)
"""Matches what oslo.config replaces: an escaped dollar sign, or a reference to another option."""

_SERVICE_SETTINGS = frozenset(
    {"aodh", "ceilometer", "cinder", "glance", "heat", "ironic", "keystone", "murano", "neutron_config", "nova"}
    | {"nova_db_password", "quantum_settings", "rabbit", "sahara"}
)
"""The top-level keys whose passwords Fuel's manifests write into the services' files without escaping them."""


def check_option_text(key: KeyPath, text: str, is_secret: IsSecret, *, is_meant: bool) -> None:
    """Raise ``InvalidRuleError`` if a service would read another value. The error never quotes the text."""
    if get_option_title(key[:4]) and "\n" in text.strip() and is_secret(key):
        raise InvalidRuleError(
            f"the secret value of {format_key(key)} contains a line feed (U+000A), but an option has one line",
            hint="keep only the secret's line in the file or variable",
        )
    is_option = get_option_title(key[:4]) and normalize_type(key[1]) in OSLO_CONFIG_TYPES
    if not (is_option or key[0] in _SERVICE_SETTINGS):
        return
    substitutions = list(_SUBSTITUTION.finditer(text))
    is_quoted = text[:1] in {"'", '"'} and text[0] == text[-1]
    if (substitutions or is_quoted) and not is_meant and is_secret(key):
        problem, hint = "is enclosed in quotes, which oslo.config would remove", "remove the quotes"
        if substitutions:
            problem, hint = "contains a $, which oslo.config would replace", "choose a value without $"
        if substitutions and is_option:
            hint += ", or write $$ for each dollar sign and use `interpolate`"
        else:
            hint += ", or use `interpolate` if no OpenStack service reads it"
        raise InvalidRuleError(f"the secret value of {format_key(key)} {problem}", hint=hint)
    # In a secret, the flag may have been given for another reference, and nobody would see the damage.
    if is_option and any(map(_is_accidental, substitutions)) and (not is_meant or is_secret(key)):
        raise InvalidRuleError(
            f"a $ in the value of {format_key(key)} would make oslo.config look for an option that does not exist",
            hint="write $$ for a dollar sign" + ("" if is_meant else ", or use `interpolate` if you mean a reference"),
        )


def _is_accidental(match: re.Match[str]) -> bool:
    """Return whether a ``$`` seems to be meant literally. A reference, such as ``$my_ip``, is a word in lowercase."""
    name = match["named"] or match["braced"]
    is_inside_word = match["named"] and match.string[match.start() - 1 : match.start()].isalnum()
    return bool(name and (is_inside_word or not name.islower()))
