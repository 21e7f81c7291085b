"""The kinds of caller, and the Keystone accounts that they stand for."""

from collections.abc import Mapping
from dataclasses import dataclass

from configdb_sync.infrastructure.web.access import Caller
from configdb_sync.infrastructure.web.errors import http_error
from configdb_sync.infrastructure.web.requests import Environ

READ_ROLE = "isolation-reader"
NODE_ROLE = "configdb-node-1"
ALL_ROLES = ("admin", READ_ROLE, NODE_ROLE, "metrics_reader", "member")


@dataclass(frozen=True)
class Account:
    """A user with ``roles`` on a scope, and the ``kind`` of access that this must give.

    ``scope`` is ``domain/project``, ``domain``, ``system`` or ``unscoped``. The services' login is in the domain
    ``fuel``, as on a master.
    """

    kind: str
    scope: str
    roles: tuple[str, ...] = ALL_ROLES


ACCOUNTS = {
    "operator": Account("operator", "fuel/admin", ("admin",)),
    "service": Account("operator", "fuel/services", ("admin",)),
    "reader": Account("reader", "fuel/services", (READ_ROLE,)),
    "node": Account("node", "fuel/services", (NODE_ROLE,)),
    "monitor": Account("monitor", "fuel/services", ("metrics_reader",)),
    "tenant-member": Account("blue", "fuel/blue", ("member",)),
    "tenant-admin": Account("blue", "fuel/blue"),
    "operators-member": Account("stranger", "fuel/admin", ("member",)),
    "foreign-admin": Account("stranger", "customer/admin"),
    "foreign-service": Account("stranger", "customer/services"),
    "foreign-namesake": Account("stranger", "customer/blue"),
    "domain-admin": Account("stranger", "fuel"),
    "system-admin": Account("stranger", "system"),
    "unscoped": Account("stranger", "unscoped", ()),
}
"""By user name. The project ``fuel/blue`` belongs to the tenant ``blue``."""


def build_caller(name: str) -> Caller:
    """Return the caller that an account must become. Names stand in for IDs."""
    account = ACCOUNTS[name]
    return Caller(
        name,
        roles=frozenset(account.roles),
        is_operator_project=account.scope in {"fuel/admin", "fuel/services"},
        user_id=name,
        project=account.scope if "/" in account.scope else None,
    )


@dataclass(frozen=True)
class KnownCallers:
    """Authenticates callers by their tokens, in place of Keystone."""

    callers_by_token: Mapping[str, Caller]

    def authenticate(self, environ: Environ, resource: object = None) -> Caller:
        caller = self.callers_by_token.get(environ.get("HTTP_X_AUTH_TOKEN", ""))
        if caller is None:
            raise http_error(401, "the token is invalid")
        return caller
