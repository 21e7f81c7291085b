"""Authorization with oslo.policy (T12): the default rules, the operator's policy file, and token-based access.

The file is checked for changes every few seconds. An invalid file is logged and ignored.
``oslopolicy-sample-generator --namespace configdb_sync.tenants`` finds the rules through an entry point.
"""

from __future__ import annotations

import contextlib
import io
import logging
import os
import re
import stat
import threading
from collections.abc import Mapping
from dataclasses import dataclass, field
from pathlib import Path

import yaml
from cachetools import LRUCache
from oslo_config import cfg
from oslo_policy import generator, policy
from oslo_policy.policy import DocumentedRuleDefault, Operation, RuleDefault

from configdb_sync.common.clock import Clock
from configdb_sync.common.private_files import has_trusted_owner
from configdb_sync.errors import SettingsError
from configdb_sync.tenant_service.routes import ROUTES
from configdb_sync.tenants.paths import ResourcePath
from configdb_sync.tenants.tokens import derive_token
from configdb_sync.web.access import Access, Caller, check_token, has_token
from configdb_sync.web.errors import http_error
from configdb_sync.web.requests import Environ

log = logging.getLogger(__name__)

NAMESPACE = "configdb_sync.tenants"
OPERATOR_RULE = "operator"
OWN_TENANT_RULE = "own_tenant"
METRICS_ROLE = "metrics_reader"
"""A role that may only read the metrics. Callers with the metrics token have it."""
RELOAD_SECONDS = 10.0

_MAX_CACHED_DECISIONS = 10_000
_MAX_FILE_BYTES = 1024 * 1024
_FILE_HINT = f"use a readable file of at most {_MAX_FILE_BYTES} bytes"
_RULE_REFERENCE = re.compile(r"rule:([^\s()]+)")
_REMOTE_CHECK = re.compile(r"\bhttps?:", re.IGNORECASE)
_TARGET_ATTRIBUTE = re.compile(r"%\(([^)]*)\)")
_VALID_PLACEHOLDER = re.compile(r"%\(own\)s|%%")
_MAX_DEPTH = 50
"""The limit on a rule's parentheses and references, each of which is a level of recursion in oslo.policy."""

_DESCRIPTIONS = {
    "admin:list_tenants": "List the tenants, including those that can be recovered.",
    "admin:get": "Read any tenant, its environments and its data sources.",
    "admin:get_values": "Read the values of a data source, including passwords (the level and show parameters).",
    "admin:get_status": "Read the nodes, runs, overrides and findings of any environment, and the status page.",
    "admin:put_tenant": "Create a tenant, or change its metadata.",
    "admin:delete_tenant": "Mark a tenant for deletion.",
    "admin:recover_tenant": "Recover a tenant that is marked for deletion.",
    "admin:override": "Override the values of a data source.",
    "admin:get_move": "Preview a move.",
    "admin:move": "Move a data source, an environment, or everything a tenant owns.",
    "admin:audit": "Read the audit trail of one tenant or of all.",
    "admin:metrics": "Read the metrics, which contain tenant IDs.",
    "public:get": "Read a tenant, its environments and its data sources; with --public-page, also nodes and runs.",
    "public:get_values": "Read the values of a data source, including passwords (the level and show parameters).",
}


def build_default_rules(admin_role: str = "admin") -> list[RuleDefault]:
    """Return the default rules, in which users with ``admin_role`` are operators."""
    rules = [
        RuleDefault(OPERATOR_RULE, f"role:{admin_role}", description="Who may use the admin endpoint (--admin-role)."),
        RuleDefault(
            OWN_TENANT_RULE,
            "True:%(own)s",
            description="A user of the tenant: the token is the tenant's token, or its project matches the tenant's"
            " project_id metadata, which defaults to the tenant ID.",
        ),
    ]
    for name, description in _DESCRIPTIONS.items():
        check = f"rule:{OWN_TENANT_RULE}" if name.startswith("public:") else f"rule:{OPERATOR_RULE}"
        if name == "admin:metrics":
            check += f" or role:{METRICS_ROLE}"
        rules.append(DocumentedRuleDefault(name, check, description, _list_operations(name)))
    return rules


def _list_operations(rule: str) -> list[Operation]:
    return [
        Operation(path=route.path, method=route.method)
        for route in ROUTES
        if any(rules is not None and rule in (rules.admin, rules.public) for rules in (route.rules, route.value_rules))
    ]


def list_rules() -> list[RuleDefault]:
    """Return the default rules. This is the entry point for oslo.policy's tools."""
    return build_default_rules()


def render_sample() -> str:
    """Return a policy file with all default rules commented out."""
    with contextlib.redirect_stdout(io.StringIO()) as sample:
        generator.generate_sample(["--namespace", NAMESPACE], cfg.ConfigOpts())
    return sample.getvalue()


def validate_policy_file(path: Path) -> dict[str, str]:
    """Return the rules of a policy file. Raises ``SettingsError`` if the service would reject it."""
    return _read_policy_file(path, {rule.name: rule.check_str for rule in build_default_rules()})[0]


@dataclass(frozen=True)
class _LoadedPolicy:
    """One version of the rules. A decision takes oslo.policy 0.1 ms, so decisions are cached with it."""

    enforcer: policy.Enforcer
    ownership_rules: frozenset[str]
    file_stamp: tuple[int, ...] | None
    decisions: LRUCache[tuple[str, Caller, bool], bool]


class Policy:
    """The default rules, overridden by the file at ``path``. Thread-safe.

    Raises ``SettingsError`` if the file is invalid.
    """

    def __init__(self, clock: Clock, path: Path | None = None, admin_role: str = "admin") -> None:
        self._clock = clock
        self._path = path
        self._admin_role = admin_role
        self._lock = threading.Lock()
        self._decisions_lock = threading.Lock()
        self._rules = self._load()
        self._checked_at = clock.monotonic()

    def needs_ownership(self, rule: str) -> bool:
        """Return whether a rule depends on the caller being a user of the tenant."""
        return rule in self._get_rules().ownership_rules

    def is_allowed(self, rule: str, caller: Caller, *, is_owner: bool) -> bool:
        """Return whether a rule allows a request. ``is_owner`` means that the caller is a user of the tenant."""
        rules, key = self._get_rules(), (rule, caller, is_owner)
        with self._decisions_lock:
            decision = rules.decisions.get(key)
            if decision is None:
                credentials = {"roles": sorted(caller.roles), "user_name": caller.name}
                if caller.project is not None:
                    credentials["project_id"] = caller.project
                decision = rules.decisions[key] = rules.enforcer.authorize(rule, {"own": str(is_owner)}, credentials)
            return decision

    def _get_rules(self) -> _LoadedPolicy:
        if self._path is None or self._clock.monotonic() - self._checked_at < RELOAD_SECONDS:
            return self._rules
        with self._lock:
            if self._clock.monotonic() - self._checked_at < RELOAD_SECONDS:
                return self._rules
            self._checked_at = self._clock.monotonic()
            try:
                if _get_file_stamp(self._path.stat()) != self._rules.file_stamp:
                    self._rules = self._load()
                    log.warning("reloaded the changed policy file %s", self._path)
            except (SettingsError, OSError) as error:
                log.error("keeping the previous policy: %s", error)
            return self._rules

    def _load(self) -> _LoadedPolicy:
        defaults = build_default_rules(self._admin_role)
        checks = {rule.name: rule.check_str for rule in defaults}
        stamp = None
        if self._path is not None:
            file_checks, stamp = _read_policy_file(self._path, checks)
            checks |= file_checks
        configuration = cfg.ConfigOpts()
        configuration([], project="configdb-sync-tenants", default_config_files=[], default_config_dirs=[])
        enforcer = policy.Enforcer(configuration)
        enforcer.register_defaults(defaults)
        enforcer.set_rules(policy.Rules.from_dict(checks), overwrite=True, use_conf=False)
        ownership_rules = frozenset(name for name in checks if _depends_on_ownership(checks, name))
        return _LoadedPolicy(enforcer, ownership_rules, stamp, LRUCache(_MAX_CACHED_DECISIONS))


def _depends_on_ownership(checks: Mapping[str, str], name: str) -> bool:
    return any(
        rule == OWN_TENANT_RULE or "own" in checks.get(rule, "") for rule in {name, *_find_references(checks, name)}
    )


def _get_file_stamp(file_stat: os.stat_result) -> tuple[int, ...]:
    """Return a value that changes whenever the file does."""
    return (file_stat.st_mtime_ns, file_stat.st_size, file_stat.st_ino, file_stat.st_mode, file_stat.st_uid)


def _read_policy_file(path: Path, defaults: Mapping[str, str]) -> tuple[dict[str, str], tuple[int, ...]]:
    """Return the rules of a YAML policy file, and the file's stamp.

    Raises ``SettingsError``, with a line number, for anything that oslo.policy would misread or fail on later.
    """
    try:
        with path.open("rb") as file:
            file_stat = os.fstat(file.fileno())
            _check_owner(path, file_stat)
            content = file.read(_MAX_FILE_BYTES + 1)
    except OSError as error:
        raise SettingsError(f"cannot read the policy file {path}: {error.strerror}", hint=_FILE_HINT) from None
    if len(content) > _MAX_FILE_BYTES:
        raise SettingsError(f"the policy file {path} is larger than {_MAX_FILE_BYTES} bytes", hint=_FILE_HINT)
    try:
        node = yaml.compose(content, Loader=yaml.SafeLoader)
    except RecursionError:
        raise _build_file_error(path, 1, "the YAML is nested too deeply") from None
    except yaml.YAMLError as error:
        mark = getattr(error, "problem_mark", None)
        raise _build_file_error(path, 1 if mark is None else mark.line + 1, "invalid YAML") from None
    return _parse_rules(path, node, defaults), _get_file_stamp(file_stat)


def _check_owner(path: Path, file_stat: os.stat_result) -> None:
    if not stat.S_ISREG(file_stat.st_mode):
        raise SettingsError(f"the policy file {path} is not a regular file", hint=_FILE_HINT)
    if file_stat.st_mode & (stat.S_IWGRP | stat.S_IWOTH):
        raise SettingsError(f"the policy file {path} is writable by other users", hint=f"chmod go-w {path}")
    if not has_trusted_owner(file_stat):
        raise SettingsError(
            f"the policy file {path} belongs to user {file_stat.st_uid}",
            hint="change its owner to root or to the service's user",
        )


def _parse_rules(path: Path, node: yaml.Node | None, defaults: Mapping[str, str]) -> dict[str, str]:
    if node is None:
        return {}
    if not isinstance(node, yaml.MappingNode):
        raise _build_file_error(path, node.start_mark.line + 1, "expected a mapping of rule names to rules")
    checks: dict[str, str] = {}
    line_numbers: dict[str, int] = {}
    for key, value in node.value:
        line = key.start_mark.line + 1
        if key.tag != "tag:yaml.org,2002:str" or value.tag != "tag:yaml.org,2002:str":
            raise _build_file_error(path, line, "rule names and rules must be strings")
        name, check = str(key.value), str(value.value)
        if name in checks:
            raise _build_file_error(path, line, f"rule {name!r} is already defined on line {line_numbers[name]}")
        problem = _find_rule_problem(name, check, defaults)
        if problem is not None:
            raise _build_file_error(path, line, problem)
        checks[name], line_numbers[name] = check, line
    all_checks = {**defaults, **checks}
    for name, check in checks.items():
        for reference in _RULE_REFERENCE.findall(check):
            if reference not in all_checks:
                raise _build_file_error(
                    path, line_numbers[name], f"rule {name!r} refers to {reference!r}, which does not exist"
                )
        references = _find_references(all_checks, name)
        if name in references:
            raise _build_file_error(path, line_numbers[name], f"rule {name!r} refers to itself")
        if len(references) > _MAX_DEPTH:
            raise _build_file_error(
                path, line_numbers[name], f"rule {name!r} depends on more than {_MAX_DEPTH} other rules"
            )
    return checks


def _find_rule_problem(name: str, check: str, defaults: Mapping[str, str]) -> str | None:
    if ":" in name and name not in defaults:
        return f"unknown rule {name!r}; the names of custom rules must not contain a colon"
    if not check.strip():
        return f"rule {name!r} is empty; use @ to allow everyone or ! to allow no one"
    problem = _find_evaluation_problem(check)
    if problem is not None:
        return f"rule {name!r} {problem}"
    # oslo.policy turns what it cannot parse into "!" (deny), and only reports that in its log.
    logging.getLogger("oslo_policy").setLevel(logging.CRITICAL)
    if str(policy.Rules.from_dict({"rule": check})["rule"]).count("!") != check.count("!"):
        return f"rule {name!r} cannot be parsed: {check[:80]!r}"
    return None


def _find_evaluation_problem(check: str) -> str | None:
    """Return why a rule would fail or misbehave when it is evaluated, or None."""
    if _REMOTE_CHECK.search(check):
        return "is an HTTP check, which is not supported"
    unknown_attributes = [attribute for attribute in _TARGET_ATTRIBUTE.findall(check) if attribute != "own"]
    if unknown_attributes:
        return f"uses the attribute {unknown_attributes[0]!r}, but only %(own)s is available"
    literal_text = _VALID_PLACEHOLDER.sub("", check)
    if "%" in literal_text:
        return "has a % that is neither %(own)s nor %%"
    if literal_text.count("(") > _MAX_DEPTH:
        return f"has more than {_MAX_DEPTH} parentheses; split it into several rules"
    return None


def _find_references(checks: Mapping[str, str], name: str) -> set[str]:
    """Return the rules that a rule refers to, directly or indirectly."""
    references, pending_names = set[str](), [name]
    while pending_names:
        for reference in _RULE_REFERENCE.findall(checks.get(pending_names.pop(), "")):
            if reference not in references:
                references.add(reference)
                pending_names.append(reference)
    return references


def _build_file_error(path: Path, line: int, problem: str) -> SettingsError:
    return SettingsError(
        f"the policy file {path}, line {line}: {problem}",
        hint="run `configdb-sync tenant policy` to see the default rules",
    )


@dataclass(frozen=True)
class TenantTokenAccess:
    """Authenticates a tenant's users by the tenant's token."""

    key: bytes = field(repr=False)

    def derive_token(self, tenant: str) -> str:
        """Return a tenant's token."""
        return derive_token(self.key, tenant)

    def authenticate(self, environ: Environ, resource: ResourcePath | None = None) -> Caller:
        """Return a user of the tenant in the URL. Raises ``HTTPError`` 401."""
        if resource is None:
            challenge = ("WWW-Authenticate", 'Bearer realm="tenants"')
            raise http_error(401, "a tenant's token is only valid for that tenant's URLs", challenge)
        check_token(environ, self.derive_token(resource.tenant))
        return Caller("token", admin=False, tenant=resource.tenant)


@dataclass(frozen=True)
class MetricsAccess:
    """Accepts the metrics token, which only allows reading the metrics, and passes other requests to ``fallback``."""

    fallback: Access
    token: str = field(repr=False)

    def authenticate(self, environ: Environ, resource: ResourcePath | None = None) -> Caller:
        """Return the caller. Raises ``HTTPError``."""
        if resource is None and has_token(environ, self.token):
            return Caller("metrics", admin=False, roles=frozenset({METRICS_ROLE}))
        return self.fallback.authenticate(environ, resource)
