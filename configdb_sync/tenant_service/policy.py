"""List the routes that each policy rule protects, and authenticate users by tenant token."""

from collections.abc import Iterator
from dataclasses import dataclass, field

from oslo_policy.policy import DocumentedRuleDefault, Operation, RuleDefault

from configdb_sync.basics.common.grouping import group_pairs
from configdb_sync.configdb.server import routes as configdb_routes
from configdb_sync.infrastructure.policy.rules import SECRETS_RULE, build_default_rules
from configdb_sync.infrastructure.web.access import Caller, check_token
from configdb_sync.infrastructure.web.errors import http_error
from configdb_sync.infrastructure.web.requests import Environ
from configdb_sync.tenant_service.routes import ROUTES
from configdb_sync.tenants.errors import InvalidNameError
from configdb_sync.tenants.paths import ResourcePath, validate_tenant_id
from configdb_sync.tenants.registry import Registry
from configdb_sync.tenants.tokens import derive_token


def _iter_guarded_operations() -> Iterator[tuple[str | None, Operation]]:
    """Yield (policy rule name, operation) pairs for all routes of the tenant API and the ConfigDB API."""
    for route in ROUTES:
        for rules in filter(None, (route.rules, route.value_rules)):
            for rule in (rules.admin, rules.public):
                yield rule, Operation(path=route.path, method=route.method)
        if route.value_rules is not None:
            yield SECRETS_RULE, Operation(path=route.path, method=route.method)
    for configdb_route in configdb_routes.ROUTES:
        for rule in (configdb_route.rule, *configdb_route.query_rules.values()):
            for method in configdb_route.methods:
                yield rule, Operation(path=configdb_route.pattern, method=method)


def list_rules() -> list[RuleDefault]:
    """Return the default rules with the routes that they guard. This is the entry point for oslo.policy's tools."""
    operations_by_rule = group_pairs(_iter_guarded_operations())
    return [
        DocumentedRuleDefault(rule.name, rule.check, rule.description, operations_by_rule[rule.name])
        if rule.name in operations_by_rule
        else RuleDefault(rule.name, rule.check, rule.description)
        for rule in build_default_rules()
    ]


@dataclass(frozen=True)
class TenantTokenAccess:
    """Authenticates users by their tenant's token. Tokens are not cached, so revocation takes effect immediately."""

    key: bytes = field(repr=False)
    registry: Registry

    def _read_token(self, tenant_id: str) -> str:
        """Return a tenant's token. If the tenant does not exist, return a dummy token that is never issued."""
        try:
            tenant = self.registry.find_tenant(validate_tenant_id(tenant_id))
        except InvalidNameError:
            tenant = None
        return derive_token(self.key, tenant)

    def authenticate(self, environ: Environ, resource: ResourcePath | None = None) -> Caller:
        """Return the caller if the token belongs to the tenant in the URL. Otherwise, raise ``HTTPError`` 401."""
        if resource is None:
            challenge = ("WWW-Authenticate", 'Bearer realm="tenants"')
            raise http_error(401, "a tenant's token is only valid for that tenant's URLs", challenge)
        check_token(environ, self._read_token(resource.tenant))
        return Caller("token", tenant=resource.tenant)
