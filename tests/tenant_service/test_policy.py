"""The policy: its defaults, the operator's file, and the validation of that file."""

import os
import re
import subprocess
import sys
from collections import defaultdict
from pathlib import Path

import pytest

from configdb_sync.configdb.server import routes as configdb_routes
from configdb_sync.errors import SettingsError
from configdb_sync.infrastructure.policy.enforcer import RELOAD_SECONDS, Policy
from configdb_sync.infrastructure.policy.rules import (
    ADMIN_WRITE_RULES,
    NAMESPACE,
    TENANTLESS_RULES,
    ConfigDBRule,
    build_default_rules,
)
from configdb_sync.infrastructure.web.access import METRICS_CALLER, Caller
from configdb_sync.tenant_service.policy import list_rules
from configdb_sync.tenant_service.routes import ROUTES
from tests.support.clocks import ManualClock
from tests.tenants.support import run_cli_command

OPERATOR = Caller("ann", roles=frozenset({"Admin"}), is_operator_project=True)
USER = Caller("bob", project="p", roles=frozenset({"member"}))
NOBODY = Caller("eve")
TENANTS_PAGE = Path(__file__).parents[2] / "docs/how-to/tenants.md"


def write_policy(tmp_path: Path, text: str, mode: int = 0o600) -> Path:
    path = tmp_path / "policy.yaml"
    path.write_text(text)
    path.chmod(mode)
    return path


def create_policy(path: Path | None = None, clock: ManualClock | None = None, role: str = "admin") -> Policy:
    return Policy(clock or ManualClock(), build_default_rules(role), path)


def list_rule_names(prefix: str = "") -> list[str]:
    return [rule.name for rule in build_default_rules() if rule.name.startswith(prefix)]


def test_only_operators_may_use_the_admin_endpoint() -> None:
    policy = create_policy()
    for rule in list_rule_names("admin:"):
        assert policy.is_allowed(rule, OPERATOR, is_owner=False), "roles are case-insensitive"
        for caller in (USER, NOBODY):
            assert not policy.is_allowed(rule, caller, is_owner=False)
            assert not policy.is_allowed(rule, caller, is_owner=True)


def test_public_endpoint_requires_ownership_even_for_operators() -> None:
    policy = create_policy()
    for rule in ("public:get", "public:get_values"):
        assert policy.needs_ownership(rule)
        for caller in (OPERATOR, USER, NOBODY):
            assert policy.is_allowed(rule, caller, is_owner=True)
            assert not policy.is_allowed(rule, caller, is_owner=False)


def test_admin_role_can_be_changed() -> None:
    policy = create_policy(role="cloud-admin")
    assert policy.is_allowed(
        "admin:move", Caller("x", roles=frozenset({"cloud-admin"}), is_operator_project=True), is_owner=False
    )
    assert not policy.is_allowed("admin:move", OPERATOR, is_owner=False)


def test_metrics_role_may_only_read_metrics() -> None:
    policy = create_policy()
    allowed_rules = [rule for rule in list_rule_names() if ":" in rule and policy.is_allowed(rule, METRICS_CALLER)]
    assert allowed_rules == ["admin:metrics", "configdb:metrics"]


@pytest.mark.parametrize("role", ["", "x or @", "(x", "100%"])
def test_role_that_would_change_the_meaning_of_a_rule_is_rejected(role: str) -> None:
    with pytest.raises(SettingsError, match="cannot be used"):
        build_default_rules(read_role=role)


@pytest.mark.parametrize("rule", ConfigDBRule)
def test_configdb_rule_cannot_be_opened_to_a_tenant(tmp_path: Path, rule: str) -> None:
    """The ConfigDB API cannot scope a request to a tenant, so the service must not start."""
    for check in ("rule:own_tenant", "rule:public:get", "True:%(own)s"):
        with pytest.raises(SettingsError, match=f"rule '{rule}' depends on 'own_tenant'"):
            create_policy(write_policy(tmp_path, f'"x": "@"\n"{rule}": "rule:operator or {check}"\n'))


def test_lists_of_rules_agree_with_the_routes() -> None:
    routes_by_rule = defaultdict(list)
    for route in ROUTES:
        for rules in filter(None, (route.rules, route.value_rules)):
            routes_by_rule[rules.admin].append(route)
    assert set(ADMIN_WRITE_RULES) == {
        rule for rule, routes in routes_by_rule.items() if any(route.method != "GET" for route in routes)
    }
    assert set(TENANTLESS_RULES) == {
        rule for rule, routes in routes_by_rule.items() if not any("{tenantId}" in route.path for route in routes)
    }


@pytest.mark.parametrize("rule", [*ADMIN_WRITE_RULES, ConfigDBRule.CHANGE_DOCUMENT, ConfigDBRule.CHANGE_STRUCTURE])
def test_neither_service_lets_a_tenant_write_or_points_to_the_other(tmp_path: Path, rule: str) -> None:
    path = write_policy(tmp_path, f'"mine": "rule:own_tenant"\n"{rule}": "rule:operator or rule:mine"\n')
    with pytest.raises(SettingsError, match=r"tenants are read-only in both ConfigDB and the tenant service") as raised:
        create_policy(path)
    assert "API" not in raised.value.message
    assert run_cli_command("tenant", "policy", path).code == 2


@pytest.mark.parametrize(
    "text",
    [
        '"override": "rule:own_tenant"',
        '"default": "!"',
        '"auditor": "rule:helper"\n"helper": "role:auditor"',
        '"admin:get": "rule:operator or tenant:blue"',
        '"admin:get": "(not (domain_id:default))"',
        *(
            f'"{rule}": "rule:operator or rule:own_tenant"'
            for rule in TENANTLESS_RULES
            if rule not in ADMIN_WRITE_RULES
        ),
    ],
)
def test_rule_without_effect_is_refused_by_the_command_and_logged_by_a_service(
    tmp_path: Path, text: str, caplog: pytest.LogCaptureFixture
) -> None:
    """A service must still start after an upgrade, because such a rule does no harm."""
    path = write_policy(tmp_path, text)
    create_policy(path)
    assert "has no effect" in caplog.text
    result = run_cli_command("tenant", "policy", path)
    assert (result.code, "has no effect" in " ".join(result.err.split())) == (2, True)


@pytest.mark.parametrize(
    "check",
    [
        "roles:admin",
        "user_id:1",
        "user_name:ann",
        "project_id:p",
        "is_operator_project:True",
        "5:%(environment)s",
        "'5':%(environment)s",
        "role:team:admin",
        "(rule:public:get or True:%(own)s)",
    ],
)
def test_check_that_can_have_an_effect_is_valid(tmp_path: Path, check: str) -> None:
    path = write_policy(tmp_path, f'"helper": "{check}"\n"admin:get": "rule:helper"\n')
    caller = Caller("ann", roles=frozenset({"admin", "team:admin"}), is_operator_project=True, user_id="1", project="p")
    assert create_policy(path).is_allowed("admin:get", caller, is_owner=True, environment=5)
    assert run_cli_command("tenant", "policy", path).code == 0


def test_file_overrides_the_defaults(tmp_path: Path) -> None:
    text = '"auditor": "role:auditor"\n"admin:audit": "rule:operator or rule:auditor"\n"admin:delete_tenant": "!"\n'
    policy = create_policy(write_policy(tmp_path, text))
    auditor = Caller("al", roles=frozenset({"auditor"}))
    assert policy.is_allowed("admin:audit", auditor, is_owner=False)
    assert not policy.is_allowed("admin:list_tenants", auditor, is_owner=False)
    assert not policy.is_allowed("admin:delete_tenant", OPERATOR, is_owner=False)
    assert policy.is_allowed("admin:put_tenant", OPERATOR, is_owner=False)
    assert not policy.needs_ownership("admin:audit")


def test_indirect_reference_to_own_tenant_needs_ownership(tmp_path: Path) -> None:
    policy = create_policy(
        write_policy(tmp_path, '"mine": "rule:own_tenant"\n"admin:get": "rule:operator or rule:mine"\n')
    )
    assert policy.needs_ownership("admin:get")
    assert policy.is_allowed("admin:get", USER, is_owner=True)
    assert not policy.is_allowed("admin:get", USER, is_owner=False)


@pytest.mark.parametrize(
    ("text", "problem"),
    [
        ("a: b: c\n", "invalid YAML"),
        ('"x": "@"\n\ty: "@"\n', "invalid YAML"),
        ("- role:admin\n", "expected a mapping"),
        ('"x": "@"\n"admin:mov": "@"\n', "unknown rule 'admin:mov'"),
        ('"public:override": "rule:own_tenant"\n', "The public endpoint is read-only"),
        ('"admin:move": ""\n', "is empty"),
        ('\n\n"admin:move":\n', "must be strings"),
        ('"admin:move": []\n', "must be strings"),
        ('"admin:move": "role:admin or"\n', "cannot be parsed"),
        ('"admin:move": "role:admin or nonsense"\n', "cannot be parsed"),
        ('"admin:move": "(role:admin"\n', "cannot be parsed"),
        ('"x": "@"\n"admin:move": "rule:nobody"\n', "'nobody'"),
        ('"admin:move": "not rule:nobody"\n', "'nobody'"),
        ("[]\n", "expected a mapping"),
        ('"operator": "rule:admin:move"\n', "refers to itself"),
        ('"x": "rule:y"\n"y": "rule:x"\n', "refers to itself"),
        ('"x": "@"\n"x": "!"\n', "line 2"),
        ('"x": "@"\n"admin:get": "https://elsewhere/"\n', "HTTP check"),
        ('"admin:get": "project_id:%(tenant_id)s"\n', "'tenant_id'"),
        ('"x": "@"\n"reader": "rule:own_tenant"\n', "depends on 'own_tenant'"),
        ('"admin:get": "role:100%"\n', "has a '%'"),
        ('"admin:get": "role:%d"\n', "has a '%'"),
        ('"admin:get": "role:%(own)d"\n', "has a '%'"),
        ("[" * 1000, "nested too deeply"),
        (f'"admin:get": "{"(role:a or " * 3000}role:x{")" * 3000}"\n', "more than 50 parentheses"),
        ("".join(f'r{index}: "rule:r{index + 1}"\n' for index in range(60)) + 'r60: "@"\n', "more than 50 other"),
    ],
    ids=lambda value: ascii(value)[:30],
)
def test_invalid_file_is_rejected(tmp_path: Path, text: str, problem: str) -> None:
    path = write_policy(tmp_path, text)
    with pytest.raises(SettingsError) as raised:
        create_policy(path)
    assert str(path) in raised.value.message
    assert problem in raised.value.message


def test_command_rejects_an_invalid_file(tmp_path: Path) -> None:
    result = run_cli_command("tenant", "policy", write_policy(tmp_path, '"x": "@"\n"x": "!"\n'))
    assert result.code == 2
    assert "line 2" in result.err


@pytest.mark.parametrize("mode", [0o602, 0o620, 0o666])
def test_file_writable_by_others_is_rejected(tmp_path: Path, mode: int) -> None:
    with pytest.raises(SettingsError, match="writable by other users"):
        create_policy(write_policy(tmp_path, "{}", mode))


@pytest.mark.parametrize("name", ["missing.yaml", "."])
def test_unreadable_file_is_rejected(tmp_path: Path, name: str) -> None:
    with pytest.raises(SettingsError, match="cannot read"):
        create_policy(tmp_path / name)


@pytest.mark.needs("root")
def test_file_of_another_user_is_rejected(tmp_path: Path) -> None:
    path = write_policy(tmp_path, "{}")
    os.chown(path, 12345, 12345)
    with pytest.raises(SettingsError, match="belongs to user 12345"):
        create_policy(path)


def test_changed_file_is_reloaded_unless_it_is_invalid(tmp_path: Path) -> None:
    clock, path = ManualClock(), write_policy(tmp_path, '"admin:get": "@"\n')
    policy = create_policy(path, clock)
    assert policy.is_allowed("admin:get", USER, is_owner=False)
    write_policy(tmp_path, '"admin:get": "!" \n')
    clock.advance(RELOAD_SECONDS / 2)
    assert policy.is_allowed("admin:get", USER, is_owner=False), "the file is not checked again so soon"
    clock.advance(RELOAD_SECONDS)
    assert not policy.is_allowed("admin:get", OPERATOR, is_owner=False)
    write_policy(tmp_path, '"admin:get": "role:x or"\n')
    clock.advance(RELOAD_SECONDS)
    assert not policy.is_allowed("admin:get", OPERATOR, is_owner=False), "the previous rules still apply"
    write_policy(tmp_path, "{}", 0o666)
    clock.advance(RELOAD_SECONDS)
    assert not policy.is_allowed("admin:get", OPERATOR, is_owner=False)
    write_policy(tmp_path, "{}")
    clock.advance(RELOAD_SECONDS)
    assert policy.is_allowed("admin:get", OPERATOR, is_owner=False)


def test_decision_cache_is_bounded(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("configdb_sync.infrastructure.policy.enforcer._MAX_CACHED_DECISIONS", 10)
    policy = create_policy()
    for number in range(100):
        assert not policy.is_allowed("admin:get", Caller(f"user {number}"), is_owner=False)
    assert len(policy._rules.decisions) <= 10


def test_default_rules_list_exactly_the_routes_that_they_guard() -> None:
    documented_operations = {
        (rule.name, operation["method"], operation["path"])
        for rule in list_rules()
        for operation in getattr(rule, "operations", ())
    }
    assert documented_operations == {
        (route.select_rule(parameter_names, public=public), route.method, route.path)
        for route in ROUTES
        for parameter_names in ((), ("level",))
        for public in (False, True)
        if route.rules is not None and (route.is_public or not public)
    } | {
        (route.select_rule(parameter_names), method, route.pattern)
        for route in configdb_routes.ROUTES
        for parameter_names in ((), ("version",), ("effective",))
        for method in route.methods
        if route.rule is not None
    } | {
        ("public:get_secrets", "GET", f"/v1.0/{{tenantId}}/environments/{{environment}}/{path}")
        for path in ("nodes", "resources/{dataSource}")
    }


@pytest.mark.slow
def test_sample_matches_oslo_policys_generator_and_is_valid(tmp_path: Path) -> None:
    command = [str(Path(sys.executable).with_name("oslopolicy-sample-generator")), "--namespace", NAMESPACE]
    sample = subprocess.run(command, capture_output=True, text=True, check=True, timeout=60).stdout
    result = run_cli_command("tenant", "policy")
    assert (result.code, result.out) == (0, sample)
    path = write_policy(tmp_path, sample.replace('#"', '"'))
    assert f"{len(list_rule_names())} rules" in run_cli_command("tenant", "policy", path).out


def test_documented_examples_are_valid(tmp_path: Path) -> None:
    examples = re.findall(r"```yaml\n(?!services:)(.*?)```", TENANTS_PAGE.read_text(encoding="utf-8"), re.DOTALL)
    assert {run_cli_command("tenant", "policy", write_policy(tmp_path, example)).code for example in examples} == {0}
