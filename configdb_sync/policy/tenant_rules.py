"""The default rules of the tenant service."""

from __future__ import annotations

from oslo_policy.policy import RuleDefault

NAMESPACE = "configdb_sync.tenants"
"""The name of the entry point through which oslo.policy's tools find the rules."""
OPERATOR_RULE = "operator"
OWN_TENANT_RULE = "own_tenant"
METRICS_ROLE = "metrics_reader"
"""A role that may only read the metrics. Callers with the metrics token have it."""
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
        rules.append(RuleDefault(name, check, description))
    return rules
