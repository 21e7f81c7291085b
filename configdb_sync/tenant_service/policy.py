"""The tenant service's part of authorization (T12): the routes that each rule guards, and token-based access."""

from __future__ import annotations

from dataclasses import dataclass, field

from oslo_policy.policy import DocumentedRuleDefault, Operation, RuleDefault

from configdb_sync.policy.tenant_rules import (
    METRICS_ROLE,
    build_default_rules,
)
from configdb_sync.tenant_service.routes import ROUTES
from configdb_sync.tenants.paths import ResourcePath
from configdb_sync.tenants.tokens import derive_token
from configdb_sync.web.access import Access, Caller, check_token, has_token
from configdb_sync.web.errors import http_error
from configdb_sync.web.requests import Environ


def _list_guarded_operations(rule_name: str) -> list[Operation]:
    return [
        Operation(path=route.path, method=route.method)
        for route in ROUTES
        if any(
            rules is not None and rule_name in (rules.admin, rules.public) for rules in (route.rules, route.value_rules)
        )
    ]


def list_rules() -> list[RuleDefault]:
    """Return the default rules with the routes that they guard. This is the entry point for oslo.policy's tools."""
    return [
        DocumentedRuleDefault(rule.name, rule.check_str, rule.description or "", operations)
        if (operations := _list_guarded_operations(rule.name))
        else rule
        for rule in build_default_rules()
    ]


@dataclass(frozen=True)
class TenantTokenAccess:
    """Authenticates a tenant's users by the tenant's token."""

    key: bytes = field(repr=False)

    def derive_token(self, tenant_id: str) -> str:
        """Return a tenant's token."""
        return derive_token(self.key, tenant_id)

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
