"""The default policy rules of the ConfigDB API and the tenant API.

This module is cheap to import, because it does not load oslo.policy.
"""

import re
from enum import StrEnum
from typing import NamedTuple

from configdb_sync.errors import SettingsError
from configdb_sync.infrastructure.web.access import METRICS_ROLE

NAMESPACE = "configdb_sync"
"""The name of the entry point through which oslo.policy's tools find the rules."""
OPERATOR_RULE = "operator"
OWN_TENANT_RULE = "own_tenant"
SECRETS_RULE = "public:get_secrets"
NODE_ROLE_PREFIX = "configdb-node-"
"""The prefix of the role that lets the Hiera backend read one environment, as in ``configdb-node-1``."""

ADMIN_WRITE_RULES = ("admin:put_tenant", "admin:delete_tenant", "admin:recover_tenant", "admin:override", "admin:move")
"""The policy rules for write operations in the tenant API. They must never be granted to a tenant's users."""
TENANTLESS_RULES = (
    "admin:list_tenants",
    "admin:get_status",
    "admin:get_nodes",
    "admin:get_rules",
    "admin:override",
    "admin:metrics",
)
"""The policy rules for tenant API routes that do not have a tenant ID in the URL."""
CALLER_ATTRIBUTES = ("roles", "user_id", "user_name", "project_id", "tenant_id", "is_operator_project")
"""The caller attributes that a policy check can refer to."""

_ROLE_NAME = re.compile(r"[^\s()%]+")


class ConfigDBRule(StrEnum):
    """The policy rules of the ConfigDB API. They must not depend on a tenant, because that API has no tenants."""

    LIST_COMPONENTS = "configdb:list_components"
    GET_CATALOG = "configdb:get_catalog"
    GET = "configdb:get"
    GET_EFFECTIVE = "configdb:get_effective"
    GET_HISTORY = "configdb:get_history"
    BOOKKEEPING = "configdb:bookkeeping"
    CHANGE_DOCUMENT = "configdb:change_document"
    CHANGE_STRUCTURE = "configdb:change_structure"
    METRICS = "configdb:metrics"


class DefaultRule(NamedTuple):
    """A rule's name, its check in oslo.policy's language, and its description for the sample file."""

    name: str
    check: str
    description: str


_OPERATOR = f"rule:{OPERATOR_RULE}"
_OWN_TENANT = f"rule:{OWN_TENANT_RULE}"
_READER = "rule:reader"
_READER_OR_NODE = "rule:reader or rule:node"

_ROUTE_RULES = (
    ("admin:list_tenants", _OPERATOR, "List the tenants, including deleted tenants that can still be recovered."),
    ("admin:get", _OPERATOR, "Read any tenant, its environments and its data sources."),
    (
        "admin:get_values",
        _OPERATOR,
        "Read the values of a data source, including passwords. Also covers the node details and the search function.",
    ),
    (
        "admin:get_status",
        _OPERATOR,
        "Read the nodes, runs, overrides and findings of any environment, and the status page.",
    ),
    (
        "admin:get_nodes",
        f"rule:{ConfigDBRule.GET_EFFECTIVE}",
        "List an environment's nodes with the values that Puppet reads, including passwords.",
    ),
    ("admin:get_rules", _READER, "Read an environment's rule sets, with the secrets masked."),
    ("admin:put_tenant", _OPERATOR, "Create a tenant, or change its metadata."),
    ("admin:delete_tenant", _OPERATOR, "Mark a tenant for deletion."),
    ("admin:recover_tenant", _OPERATOR, "Recover a tenant that is marked for deletion."),
    (
        "admin:override",
        f"rule:{ConfigDBRule.CHANGE_DOCUMENT}",
        "Replace or delete a rule set. Puppet applies its values as root on the environment's nodes.",
    ),
    ("admin:get_move", _OPERATOR, "Preview a move."),
    ("admin:move", _OPERATOR, "Move a data source, an environment, or everything a tenant owns to another tenant."),
    ("admin:audit", _OPERATOR, "Read the audit trail of one tenant or of all tenants."),
    ("admin:metrics", f"{_OPERATOR} or rule:monitor", "Read the metrics, which contain tenant IDs."),
    ("public:get", _OWN_TENANT, "Read a tenant, its environments and its data sources."),
    ("public:get_values", _OWN_TENANT, "Read the values of a data source or of single keys, with the secrets masked."),
    (
        SECRETS_RULE,
        "!",
        "Read the values of a data source with the secrets unmasked. The secrets include the MCollective credentials,"
        " which give root access to the master and all nodes. Grant this rule only to a tenant that you trust like an"
        " operator. For example, 'tenant_id:blue' matches the token of tenant blue.",
    ),
    (
        ConfigDBRule.LIST_COMPONENTS,
        _READER_OR_NODE,
        "List the components. A caller who is restricted to certain environments sees only the components"
        " of those environments.",
    ),
    (ConfigDBRule.GET_CATALOG, _READER, "List all environments, and read any component or resource definition."),
    (ConfigDBRule.GET, _READER, "Read an environment, its levels, and its values and overrides, including passwords."),
    (ConfigDBRule.GET_EFFECTIVE, _READER_OR_NODE, "Read an environment's digests and effective data, as Puppet does."),
    (ConfigDBRule.GET_HISTORY, _READER, "Read the earlier versions of an environment's documents."),
    (
        ConfigDBRule.BOOKKEEPING,
        _READER,
        "Access the 'bookkeeping' data source, which holds sync metadata and every tenant's override rules. This"
        f" policy rule is checked in addition to the usual one for the request, such as '{ConfigDBRule.GET}'.",
    ),
    (
        ConfigDBRule.CHANGE_DOCUMENT,
        _OPERATOR,
        "Change or revert values and overrides. Puppet applies them as root on the environment's nodes.",
    ),
    (
        ConfigDBRule.CHANGE_STRUCTURE,
        _OPERATOR,
        "Create, change and delete environments, levels, components and resource definitions.",
    ),
    (ConfigDBRule.METRICS, f"{_READER} or rule:monitor", "Read the metrics, which contain tenant IDs."),
)


def build_default_rules(admin_role: str = "admin", read_role: str | None = None) -> list[DefaultRule]:
    """Return the default policy rules.

    A role grants access only if it is assigned on the service's own Keystone project, or on a project listed in
    ``--operator-projects``. Otherwise, the admin of any tenant's project would be treated as an operator.

    Raises ``SettingsError`` if a role's name cannot be written in a rule.
    """
    base_rules = (
        (
            "operator_project",
            "is_operator_project:True",
            "A caller with a Keystone token for the service's own project or for a project in --operator-projects."
            " Tokens from the service's token files also match."
            " Add this rule to every role check, as in 'rule:operator_project"
            " and role:admin'. By itself, 'role:admin' also matches the admin of a tenant's project.",
        ),
        (OPERATOR_RULE, _build_role_check(admin_role), "An operator of all tenants (--admin-role, --write-role)."),
        (
            "reader",
            _OPERATOR if read_role is None else f"{_OPERATOR} or ({_build_role_check(read_role)})",
            "An operator, or a user with the role set by --read-role. Both may read all tenants' data in ConfigDB.",
        ),
        (
            "node",
            f"rule:operator_project and role:{NODE_ROLE_PREFIX}%(environment)s",
            "The account used by the Hiera backend on the nodes of the requested environment.",
        ),
        ("monitor", _build_role_check(METRICS_ROLE), "A monitoring system, such as a client with the metrics token."),
        (
            OWN_TENANT_RULE,
            "True:%(own)s",
            "A caller with the tenant's own token, or with a Keystone token for the tenant's project. The project"
            " is set by the tenant's project_id metadata, and defaults to the tenant ID. Tenants are read-only, and"
            f" cannot use the ConfigDB API, so do not use 'rule:{OWN_TENANT_RULE}' in a rule for a write operation"
            " or in a 'configdb:' rule.",
        ),
    )
    return [DefaultRule(str(name), check, description) for name, check, description in (*base_rules, *_ROUTE_RULES)]


def _build_role_check(role: str) -> str:
    if not _ROLE_NAME.fullmatch(role):
        raise SettingsError(
            f"the role {role!r} cannot be used in a policy", hint="use a role without spaces, parentheses or '%'"
        )
    return f"rule:operator_project and role:{role}"
