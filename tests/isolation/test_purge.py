"""A purged tenant's credentials never work again, and a new tenant with its ID inherits nothing."""

import shutil
from contextlib import closing
from dataclasses import replace
from pathlib import Path

import pytest

from configdb_sync.basics.common.clock import SystemClock
from configdb_sync.basics.settings.state_directory import StateDirectory
from configdb_sync.infrastructure.policy.enforcer import Policy
from configdb_sync.infrastructure.policy.rules import build_default_rules
from configdb_sync.tenant_service.app import TenantsApplication
from configdb_sync.tenant_service.policy import TenantTokenAccess
from configdb_sync.tenants.rows import ChangeInfo
from tests.isolation.callers import KnownCallers, build_caller
from tests.isolation.matrix import open_services, send
from tests.support.command_line import CommandLine
from tests.support.service_context import create_context
from tests.tenants.support import Reply, open_state_registry, run_service


def run(state: Path, *arguments: object) -> str:
    result = CommandLine(state)(*arguments)
    assert result.code == 0, result.out + result.err
    return result.out.strip()


def purge(state: Path) -> None:
    run(state, "tenant", "delete", "blue", "--retention", "0")
    run(state, "tenant", "purge")


def get_status(state: Path, token: str) -> int:
    """Return the status of reading the tenant with a token."""
    with closing(open_state_registry(state)) as registry:
        access = TenantTokenAccess(StateDirectory(state).read_tenants_key(), registry)
        policy = Policy(SystemClock(), build_default_rules())
        application = TenantsApplication(create_context(registry), access, policy, public=True)
        return send(application, "GET", "/v1.0/blue", {"HTTP_X_AUTH_TOKEN": token}).status


@pytest.mark.slow
def test_token_ends_with_the_purge_in_a_running_service(state: Path) -> None:
    with run_service(state, "--public", "127.0.0.1:0", "--workers", "1") as service:
        user = service.connect_as_user("blue")
        assert user.get("/v1.0/blue").status == 200
        run(state, "tenant", "delete", "blue")
        assert user.get("/v1.0/blue").status == 410
        run(state, "tenant", "recover", "blue")
        assert user.get("/v1.0/blue").status == 200
        run(state, "tenant", "delete", "blue")
        service.registry.purge(ChangeInfo("test", "here", "req-test", 2**62), "blue")
        assert user.get("/v1.0/blue").status == 401
        unknown_tenant_error = user.get("/v1.0/blue").json["error"]["message"]
        run(state, "tenant", "create", "blue")
        assert user.get("/v1.0/blue").status == 401
        assert user.get("/v1.0/blue").json["error"]["message"] == unknown_tenant_error
        assert service.connect_as_user("blue").get("/v1.0/blue").status == 200


def test_token_is_not_issued_before_the_tenant_exists(state: Path) -> None:
    result = CommandLine(state)("tenant", "token", "missing")
    assert (result.code != 0, result.out) == (True, "")


@pytest.mark.slow
def test_backup_keeps_the_tokens_of_its_tenants_and_no_others(state: Path, tmp_path: Path) -> None:
    old_token = run(state, "tenant", "token", "blue")
    purge(state)
    run(state, "admin", "backup", tmp_path / "without.tgz")
    run(state, "tenant", "create", "blue")
    new_token = run(state, "tenant", "token", "blue")
    run(state, "admin", "backup", tmp_path / "with.tgz")
    run(state, "admin", "restore", tmp_path / "with.tgz", "--replace")
    assert (get_status(state, old_token), get_status(state, new_token)) == (401, 200)
    # The next tenant gets the row number that the previous one had.
    run(state, "admin", "restore", tmp_path / "without.tgz", "--replace")
    run(state, "tenant", "create", "blue")
    assert (get_status(state, old_token), get_status(state, new_token)) == (401, 401)


def test_token_is_invalid_in_a_rebuilt_state_with_the_same_key(state: Path) -> None:
    token = run(state, "tenant", "token", "blue")
    for path in state.glob("*.sqlite*"):
        path.unlink()
    run(state, "tenant", "create", "blue")
    assert get_status(state, token) == 401


def test_keystone_token_from_before_the_purge_is_rejected(state: Path) -> None:
    """The new tenant has the old one's project, as it does by default. Its users must log in again."""
    user = replace(build_caller("tenant-member"), project="blue")
    callers = {"old": replace(user, issued_at=SystemClock().now().timestamp())}
    callers["stranger"] = build_caller("foreign-admin")
    with open_services(state, KnownCallers(callers)) as services:

        def get_statuses() -> list[int]:
            return [send(services.public, "GET", "/v1.0/blue", {"HTTP_X_AUTH_TOKEN": name}).status for name in callers]

        assert get_statuses() == [200, 403]
        purge(state)
        callers["new"] = replace(user, issued_at=SystemClock().now().timestamp())
        assert get_statuses() == [401, 403, 404]
        run(state, "tenant", "create", "blue")
        assert get_statuses() == [401, 403, 200]


@pytest.mark.slow
def test_new_tenant_inherits_no_environment_redirect_or_audit_trail(
    state: Path, template: Path, tmp_path: Path
) -> None:
    run(state, "tenant", "move", "blue", "scarlet", "--env", 1, "-r", "astute")
    purge(state)
    run(state, "tenant", "create", "blue", "--metadata", "project_id=fuel/blue")
    run(
        state,
        "sync",
        "--env",
        1,
        "--from",
        shutil.copytree(template.parent / "blue", tmp_path / "nodes", symlinks=True),
    )
    policy_file = tmp_path / "policy.yaml"
    policy_file.touch(mode=0o600)
    policy_file.write_text(
        "".join(f'"admin:{rule}": "rule:operator or rule:own_tenant"\n' for rule in ("audit", "get"))
    )
    user = replace(build_caller("tenant-member"), issued_at=SystemClock().now().timestamp())
    access = KnownCallers({"user": user, "operator": build_caller("operator")})
    with closing(open_state_registry(state)) as registry:
        policy = Policy(SystemClock(), build_default_rules(), policy_file)
        application = TenantsApplication(create_context(registry), access, policy)

        def get(path: str, token: str = "user") -> Reply:
            return send(application, "GET", f"/v1.0/blue{path}", {"HTTP_X_AUTH_TOKEN": token})

        assert get("/environments").json["resources"] == []
        assert get("/environments/1/resources/astute", "operator").status == 404
        assert [entry["action"] for entry in get("/audit").json["entries"]] == ["create"]
        assert "purge" in [entry["action"] for entry in get("/audit", "operator").json["entries"]]
