"""Read and validate an operator's policy file, and generate a sample file."""

import contextlib
import io
import logging
import os
import re
import stat
from collections.abc import Iterable, Iterator, Mapping
from pathlib import Path

from oslo_config import cfg
from oslo_policy import generator, policy

from configdb_sync.basics.common.private_files import has_trusted_owner
from configdb_sync.basics.common.yaml_input import InvalidYamlError, load_yaml
from configdb_sync.errors import SettingsError
from configdb_sync.infrastructure.policy.rules import (
    ADMIN_WRITE_RULES,
    CALLER_ATTRIBUTES,
    OWN_TENANT_RULE,
    TENANTLESS_RULES,
    ConfigDBRule,
    DefaultRule,
)

log = logging.getLogger(__name__)

_MAX_FILE_BYTES = 1024 * 1024
_FILE_HINT = f"use a readable file of at most {_MAX_FILE_BYTES} bytes"
_RULE_REFERENCE = re.compile(r"rule:([^\s()]+)")
_CALLER_ATTRIBUTE = re.compile(r"(?:^|\s)\(*([A-Za-z_][\w.]*):")
_REMOTE_CHECK = re.compile(r"\bhttps?:", re.IGNORECASE)
_TARGET_ATTRIBUTE = re.compile(r"%\(([^)]*)\)")
_ATTRIBUTES = ("own", "environment")
_VALID_PLACEHOLDER = re.compile(rf"%\((?:{'|'.join(_ATTRIBUTES)})\)s|%%")
_MAX_DEPTH = 50
"""The maximum number of parentheses or references in a policy rule, because oslo.policy evaluates them recursively."""
_READ_ONLY_REASON = (
    "tenants are read-only in both ConfigDB and the tenant service, because writing an override gives root access"
    f" to the nodes. Remove 'rule:{OWN_TENANT_RULE}', and have an operator make changes for tenants"
)
_PUBLIC_ENDPOINT_ADVICE = (
    f"remove 'rule:{OWN_TENANT_RULE}'. Tenants can read their data on the public endpoint of the tenant service instead"
)


def render_sample(namespace: str) -> str:
    """Return a policy file with all default rules commented out.

    ``namespace`` is the name of an ``oslo.policy.policies`` entry point. The entry point provides the rules, together
    with the API routes that they protect.
    """
    with contextlib.redirect_stdout(io.StringIO()) as sample:
        generator.generate_sample(["--namespace", namespace], cfg.ConfigOpts())
    return sample.getvalue()


def get_file_stamp(file_stat: os.stat_result) -> tuple[int, ...]:
    """Return the file metadata that is compared to detect a change to the policy file."""
    return (file_stat.st_mtime_ns, file_stat.st_size, file_stat.st_ino, file_stat.st_mode, file_stat.st_uid)


def read_policy_file(
    path: Path, defaults: Iterable[DefaultRule], *, strict: bool = False
) -> tuple[dict[str, str], tuple[int, ...]]:
    """Read and validate a YAML policy file.

    Args:
        strict: Whether to reject a policy rule that has no effect, for example because no request uses it. By default,
            this only logs a warning.

    Returns:
        The check strings by rule name, and the file metadata from ``get_file_stamp``.

    Raises:
        SettingsError: oslo.policy would misread a rule or fail to evaluate it, or a rule would give tenants access that
            they must never have.
    """
    with SettingsError.wrap(OSError, f"cannot read the policy file {path}", hint=_FILE_HINT), path.open("rb") as file:
        file_stat = os.fstat(file.fileno())
        _check_file_safety(path, file_stat)
        content = file.read(_MAX_FILE_BYTES + 1)
    if len(content) > _MAX_FILE_BYTES:
        raise SettingsError(f"the policy file {path} is larger than {_MAX_FILE_BYTES} bytes", hint=_FILE_HINT)
    try:
        # With oslo.policy's loader, a second definition of a rule would silently replace the first.
        document = load_yaml(content)
    except InvalidYamlError as error:
        raise SettingsError(f"the policy file {path} has invalid YAML at {error}", hint=error.hint) from None
    default_checks = {rule.name: rule.check for rule in defaults}
    checks = {} if document is None else document
    if problem := next(_iter_problems(checks, default_checks), None):
        raise _build_file_error(path, problem)
    for problem in _iter_ineffective_rules(checks, default_checks):
        if strict:
            raise _build_file_error(path, problem)
        log.warning("the policy file %s: %s", path, problem)
    return checks, get_file_stamp(file_stat)


def _check_file_safety(path: Path, file_stat: os.stat_result) -> None:
    """Raise ``SettingsError`` unless the file is a regular file that no other user can change."""
    if not stat.S_ISREG(file_stat.st_mode):
        raise SettingsError(f"the policy file {path} is not a regular file", hint=_FILE_HINT)
    if file_stat.st_mode & (stat.S_IWGRP | stat.S_IWOTH):
        raise SettingsError(f"the policy file {path} is writable by other users", hint=f"chmod go-w {path}")
    if not has_trusted_owner(file_stat):
        raise SettingsError(
            f"the policy file {path} belongs to user {file_stat.st_uid}",
            hint="make root or the service's user the owner of the file",
        )


def _iter_problems(checks: object, default_checks: Mapping[str, str]) -> Iterator[str]:
    """Yield the reasons to reject a policy file. Use only the first, because each test relies on the previous ones."""
    if not isinstance(checks, dict):
        yield "expected a mapping of rule names to rules"
        return
    for name, check in checks.items():
        if not (isinstance(name, str) and isinstance(check, str)):
            yield f"rule {name!r} is invalid, because rule names and rules must be strings"
        elif problem := _find_rule_problem(name, check, default_checks):
            yield problem
    # Enforcer.check_rules does not look behind "not", where a misspelled reference would allow everyone.
    all_checks = {**default_checks, **checks}
    for name, check in checks.items():
        for reference in _RULE_REFERENCE.findall(check):
            if reference not in all_checks:
                yield f"rule {name!r} refers to {reference!r}, which does not exist"
        references = find_referenced_rules(all_checks, name)
        if name in references:
            yield f"rule {name!r} refers to itself"
        if len(references) > _MAX_DEPTH:
            yield f"rule {name!r} depends on more than {_MAX_DEPTH} other rules"
    yield from _iter_forbidden_rules(all_checks)


def _iter_forbidden_rules(checks_by_rule: Mapping[str, str]) -> Iterator[str]:
    """Yield a problem for each rule that would let a tenant's users write, or use the ConfigDB API."""
    ownership_rules = find_ownership_rules(checks_by_rule)
    write_rules = (ConfigDBRule.CHANGE_DOCUMENT, ConfigDBRule.CHANGE_STRUCTURE, *ADMIN_WRITE_RULES)
    for rule_names, reason in (
        (write_rules, _READ_ONLY_REASON),
        (ConfigDBRule, f"the ConfigDB API cannot limit a request to one tenant; {_PUBLIC_ENDPOINT_ADVICE}"),
    ):
        for name in map(str, rule_names):
            if name in ownership_rules:
                yield f"rule {name!r} depends on {OWN_TENANT_RULE!r}, but {reason}"


def _iter_ineffective_rules(checks: Mapping[str, str], default_checks: Mapping[str, str]) -> Iterator[str]:
    """Yield a problem for each rule in the policy file that is unused or contains a check that has no effect."""
    all_checks = {**default_checks, **checks}
    used_names = set(default_checks).union(*(find_referenced_rules(all_checks, name) for name in default_checks))
    for name, check in checks.items():
        if name not in used_names:
            advice = f"remove it, or refer to it from another rule as 'rule:{name}'"
            yield f"rule {name!r} has no effect, because no request uses it; {advice}"
        for attribute in _CALLER_ATTRIBUTE.findall(check):
            if attribute not in {"rule", "role", "True", "False", *CALLER_ATTRIBUTES}:
                advice = f"test one of: role, {', '.join(CALLER_ATTRIBUTES)}"
                yield f"{attribute!r} has no effect in rule {name!r}, because it is not a caller attribute; {advice}"
    for name in sorted(find_ownership_rules(all_checks).intersection(TENANTLESS_RULES)):
        reason = f"the rule applies to URLs that contain no tenant ID; {_PUBLIC_ENDPOINT_ADVICE}"
        yield f"{OWN_TENANT_RULE!r} has no effect in rule {name!r}, because {reason}"


def find_ownership_rules(checks_by_rule: Mapping[str, str]) -> frozenset[str]:
    """Return the rules that check, directly or indirectly, whether the caller belongs to the requested tenant."""
    direct_rules = {OWN_TENANT_RULE, *(name for name, check in checks_by_rule.items() if "%(own)s" in check)}
    return frozenset(
        name for name in checks_by_rule if direct_rules & {name, *find_referenced_rules(checks_by_rule, name)}
    )


def _find_rule_problem(rule_name: str, check_string: str, default_checks: Mapping[str, str]) -> str | None:
    """Return why an entry of the policy file is invalid, or None if it is valid."""
    if rule_name.startswith("public:") and rule_name not in default_checks:
        public_rules = ", ".join(repr(name) for name in default_checks if name.startswith("public:"))
        return f"unknown rule {rule_name!r}. The public endpoint is read-only; its policy rules are {public_rules}"
    if ":" in rule_name and rule_name not in default_checks:
        return f"unknown rule {rule_name!r}; check the spelling, or if it is a custom rule, name it without a colon"
    if not check_string.strip():
        return f"rule {rule_name!r} is empty; use '@' to allow everyone or '!' to allow no one"
    problem = _find_evaluation_problem(check_string)
    if problem is not None:
        return f"rule {rule_name!r} {problem}"
    # oslo.policy replaces an unparsable check with "!" (deny), and only logs the error instead of raising it.
    logging.getLogger("oslo_policy").setLevel(logging.CRITICAL)
    if str(policy.Rules.from_dict({"rule": check_string})["rule"]).count("!") != check_string.count("!"):
        return f"rule {rule_name!r} cannot be parsed: {check_string[:80]!r}"
    return None


def _find_evaluation_problem(check_string: str) -> str | None:
    """Return why a rule would fail or misbehave when it is evaluated, or None."""
    if _REMOTE_CHECK.search(check_string):
        return "is an HTTP check, which is not supported"
    unknown_attributes = [
        attribute for attribute in _TARGET_ATTRIBUTE.findall(check_string) if attribute not in _ATTRIBUTES
    ]
    if unknown_attributes:
        return f"uses the attribute {unknown_attributes[0]!r}, but only '%(own)s' and '%(environment)s' are available"
    literal_text = _VALID_PLACEHOLDER.sub("", check_string)
    if "%" in literal_text:
        return "has a '%' that is not part of an attribute; write '%%' for a literal percent sign"
    if literal_text.count("(") > _MAX_DEPTH:
        return f"has more than {_MAX_DEPTH} parentheses; split it into several rules"
    return None


def find_referenced_rules(checks_by_rule: Mapping[str, str], rule_name: str) -> set[str]:
    """Return the rules that a rule refers to, directly or indirectly."""
    references, pending_names = set[str](), [rule_name]
    while pending_names:
        for reference in _RULE_REFERENCE.findall(checks_by_rule.get(pending_names.pop(), "")):
            if reference not in references:
                references.add(reference)
                pending_names.append(reference)
    return references


def _build_file_error(path: Path, problem: str) -> SettingsError:
    hint = "run `configdb-sync tenant policy` to see the default rules"
    return SettingsError(f"the policy file {path}: {problem}", hint=hint)
