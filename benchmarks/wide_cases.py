"""Everything that a user can call, in an order in which each case finds what it needs.

``tests/benchmarks/test_wide_cases.py`` fails if a command or a route is neither here nor in ``NOT_TIMED``.
"""

from dataclasses import dataclass, field
from typing import Any

from benchmarks.trees import ENVIRONMENT_ID, choose_roles


@dataclass(frozen=True)
class Case:
    """A command line, a Python statement, or a request such as ``GET /healthz``.

    Attributes:
        note: Tells the cases with the same text apart.
        outcome: The exit code, or the HTTP status if it is an error.
        goal: The limit for the ratio to the baseline.
        is_constant: Whether the cost must not depend on the number of nodes.
    """

    text: str
    note: str = ""
    body: Any = field(default=None, compare=False)
    outcome: int = 0
    goal: float | None = None
    is_constant: bool = False

    def __str__(self) -> str:
        return f"{self.text} ({self.note})" if self.note else self.text


NOT_TIMED = {
    "deploy": "It waits for restarts and health checks.",
    "admin finish-nodes": "It waits for restarts and health checks.",
    "admin api": "It waits for systemd.",
    "admin status-page": "It waits for systemd.",
    "admin services": "It waits for systemd.",
    "admin keystone register": "It waits for Keystone.",
    "admin hiera-backend remove": "It waits for MCollective.",
    "serve": "Its routes are timed.",
    "tenant check": "It waits for a proxy.",
}


def build_options(count: int, value: int = 10) -> list[dict[str, Any]]:
    """Return entries that set service options on all nodes."""
    keys = (f"nova.conf:DEFAULT/quota_{number}" for number in range(count))
    return [{"key": key, "value": value, "all": True, "new_key": True} for key in keys]


def build_rule_sets(node_count: int) -> dict[str, list[dict[str, Any]]]:
    """Return the entries of three tools: 300 rules for all nodes, for roles and for single nodes."""
    roles = sorted({choose_roles(node_id)[0] for node_id in range(1, node_count + 1)})
    return {
        "security": build_options(60),
        "tuning": [
            {"key": f"tuning.limit_{number}", "value": number, "role": roles[number % len(roles)], "new_key": True}
            for number in range(140)
        ],
        "inventory": [
            {"key": f"asset_{number}", "value": f"A-{number}", "node": 1 + number * 7 % node_count, "new_key": True}
            for number in range(100)
        ],
    }


SET_UP = (
    Case("plan --from nodes", "first"),
    Case("sync --from nodes", "first", goal=0.6),
    Case("override apply security.json"),
    Case("override apply tuning.json"),
    Case("override apply inventory.json"),
    Case("sync", "300 new rules"),
)

PYTHON = (
    Case("for number in range(40): env.overrides.set('priority', 1000 + number, node=1 + number % 3)"),
    Case("env.sync(node=[1, 2, 3])"),
    Case("env.lookup('nova.db_password', role='controller')"),
    Case("env.overrides.list()"),
    Case("env.nodes.list()"),
    Case("env.history.list(key='priority')"),
)

COMMANDS = (
    Case("sync", "after a narrowed one"),
    Case("sync", "idle", goal=0.75),
    Case("override set last_controller=node-2 --all", goal=0.5),
    Case("plan", "one line on each node", goal=0.5),
    Case("sync", "one line on each node", goal=0.5),
    Case("plan", "idle"),
    Case("watch"),
    Case("status"),
    Case("status --html page.html", goal=0.2),
    Case("doctor"),
    Case("lookup debug --role controller"),
    Case("lookup debug --node 2 --explain"),
    Case("find *_password", goal=0.5),
    Case("find * --value 10.30.0.3 --stored"),
    Case("diff"),
    Case("diff --node 1,2"),
    Case("override list"),
    Case("override list --node 2"),
    Case("override set swift_zone=9 --node 2", is_constant=True),
    Case("override unset swift_zone --node 2", is_constant=True),
    Case("override export --name cloud --output cloud.yaml"),
    Case("override apply tuning.json", "unchanged"),
    Case("override clear --dry-run"),
    Case("history list"),
    Case("history list --key priority"),
    Case("history show last"),
    Case("history undo last"),
    Case("node list"),
    Case("node show 2"),
    Case("node restore 2 --dry-run"),
    Case("node replace 2 9000 --new-node --dry-run"),
    Case("node forget"),
    Case("config get --level nodes=2 --data-source globals --key ratio"),
    Case("config set --data-source globals --key shared --type int --value 1 --new-key"),
    Case("config del --data-source globals --key shared"),
    Case("config override --node 2 --data-source globals --set max_retries=4"),
    Case("config rm-override --node 2 --data-source globals --key max_retries"),
    Case("approve 0123456789ab"),
    Case("tenant create acme"),
    Case("tenant set acme --metadata tier=gold"),
    Case("tenant move admin acme --env 5"),
    Case("tenant adopt acme --env 5"),
    Case("tenant list"),
    Case("tenant show acme"),
    Case("tenant token acme"),
    Case("tenant delete acme"),
    Case("tenant recover acme"),
    Case("tenant audit acme"),
    Case("tenant purge"),
    Case("tenant repair"),
    Case("tenant policy"),
    Case("admin backup backup.tgz"),
    Case("admin dump dump"),
    Case("admin load dump --replace"),
    Case("sync", "before the requests"),
)


def _build_text_rule(text: str) -> dict[str, Any]:
    """Return a rule set whose value, unlike a number or an IP address, is compared with all nodes' secrets."""
    return {"overrides": [{"key": "database_vip", "value": text, "node": 2}]}


_ENVIRONMENT = f"/environments/{ENVIRONMENT_ID}"
_OWNED = f"/v1.0/acme{_ENVIRONMENT}"
_FOR_ALL = {"overrides": [{"key": "database_vip", "value": "10.30.0.4", "all": True}]}
_FOR_ONE = {"overrides": [{"key": "database_vip", "value": "10.30.0.5", "node": 2}]}
_VIEWS = (
    *("nodes/2", "search?text=password", "history?key=priority", "runs", "runs/{run}", "overrides", "findings"),
    *("lookup?node=2&key=nova", "resources/astute?level=nodes=2"),
)
_SMALL_WRITES = (
    Case(f"DELETE {_ENVIRONMENT}/rules/one", is_constant=True),
    Case(f"PUT {_ENVIRONMENT}/rules/all", "repeated", _FOR_ALL, is_constant=True),
    Case(f"PUT {_ENVIRONMENT}/rules/one", "a rule for one node", _FOR_ONE, is_constant=True),
    Case(f"PUT {_ENVIRONMENT}/rules/one", "text", _build_text_rule("vip-2.example.org"), is_constant=True),
)
"""These are too short to time only once, so they form a cycle."""

TENANT_REQUESTS = (
    *(Case(f"GET {path}") for path in ("/", "/v1.0/", "/healthz", "/metrics", "/openapi.json", "/application.wadl")),
    *(Case(f"GET {path}") for path in ("/v1.0", "/v1.0/acme", "/v1.0/acme/environments", "/v1.0/acme/resources")),
    *(Case(f"GET {_OWNED}{path}") for path in ("", "/resources", "/nodes", "/resources/astute?level=nodes=2")),
    *(Case(f"GET {path}") for path in ("/audit", "/v1.0/acme/audit", "/environments", f"{_ENVIRONMENT}/matrix")),
    Case(f"GET {_ENVIRONMENT}/nodes", goal=0.5),
    Case(f"GET {_ENVIRONMENT}/nodes?key=debug&key=access.user&key=nova.db_password", goal=0.5),
    Case(f"GET {_ENVIRONMENT}/rules"),
    Case(f"GET {_ENVIRONMENT}/rules/security"),
    Case(f"GET {_ENVIRONMENT}/rules/missing", outcome=404, is_constant=True),
    *(Case(f"GET {prefix}{_ENVIRONMENT}/{view}") for view in _VIEWS for prefix in ("", "/status")),
    *(Case(f"GET /status{path}") for path in ("", "/", "/tenants", "/audit", "/sign-in", _ENVIRONMENT)),
    Case(f"PUT {_ENVIRONMENT}/rules/all", "a rule for all nodes", _FOR_ALL, goal=0.5),
    Case(f"PUT {_ENVIRONMENT}/rules/one", "text, the first since a sync", _build_text_rule("vip-1.example.org")),
    *_SMALL_WRITES * 5,
    Case(f"DELETE {_ENVIRONMENT}/rules/all", goal=0.5),
    Case("POST /status/sign-in", "without a form", outcome=415),
    Case("POST /status/sign-out", "without a session"),
    Case("PUT /v1.0/blue", body={}),
    Case(f"GET {_OWNED}/resources/globals/action/move?dest=blue"),
    Case(f"POST {_OWNED}/resources/globals/action/move?dest=blue"),
    Case(f"GET {_OWNED}/action/move?dest=blue"),
    Case(f"POST {_OWNED}/action/move?dest=blue"),
    Case("GET /v1.0/blue/action/move?dest=acme"),
    Case("POST /v1.0/blue/action/move?dest=acme"),
    Case("DELETE /v1.0/blue"),
    Case("POST /v1.0/blue/action/recover"),
)

_NODE = f"{_ENVIRONMENT}/nodes/2"
_OVERRIDES = f"{_NODE}/resources/globals/overrides"
_OTHER = "/environments/900"
_OTHER_VALUES = f"{_OTHER}/resources/{{definition}}/values"

CONFIGDB_REQUESTS = (
    *(Case(f"GET {path}", "ConfigDB") for path in ("/", "/healthz", "/metrics", "/environments")),
    *(Case(f"GET {path}") for path in ("/components", "/resource_definitions", _ENVIRONMENT, f"{_NODE}/etags")),
    *(Case(f"GET {_ENVIRONMENT}/{path}") for path in ("hierarchy_levels", "hierarchy_levels/nodes")),
    *(Case(f"GET {_ENVIRONMENT}/{path}", "ConfigDB") for path in ("overrides", "revision", "etags")),
    Case(f"GET {_ENVIRONMENT}/documents?select=%7B%22levels%22:[[%22nodes%22,%222%22]],%22kinds%22:[%22values%22]%7D"),
    *(Case(f"GET {_NODE}/resources/astute/{path}") for path in ("values", "values?effective", "values/history")),
    Case(f"PUT {_OVERRIDES}", body={"max_retries": 5}, is_constant=True),
    Case(f"GET {_OVERRIDES}"),
    Case(f"PUT {_OVERRIDES}/keys/set", body=[["max_retries", 6]], is_constant=True),
    Case(f"PUT {_OVERRIDES}/keys/get", body=[["max_retries"]]),
    Case("POST /components", body={"name": "other", "resource_definitions": []}),
    Case("GET /components/{component}"),
    Case("PATCH /components/{component}", body={"name": "renamed"}),
    Case("POST /resource_definitions", body={"name": "file", "component_id": "{component}", "content": {"a": 1}}),
    Case("GET /resource_definitions/{definition}"),
    Case("PATCH /resource_definitions/{definition}", body={"name": "settings"}),
    Case("PUT /resource_definitions/{definition}/keys/get", body=[["a"]]),
    Case("PUT /resource_definitions/{definition}/keys/set", body=[["a", 2]]),
    Case("POST /environments", body={"id": 900, "components": ["{component}"], "hierarchy_levels": ["hosts"]}),
    Case(f"PATCH {_OTHER}", body={"hierarchy_levels": ["hosts", "disks"]}),
    Case(f"PATCH {_OTHER}/hierarchy_levels/disks", body={"name": "volumes"}),
    Case(f"PUT {_OTHER_VALUES}", "new", {"a": 1}),
    Case(f"PUT {_OTHER_VALUES}", "changed", {"a": 2}),
    Case(f"POST {_OTHER_VALUES}/history/1/revert"),
    Case(f"DELETE {_OTHER_VALUES}/history/1"),
    Case(f"DELETE {_OTHER}"),
    Case("DELETE /components/{component}/empty", outcome=409),
    Case("DELETE /resource_definitions/{definition}"),
    Case("DELETE /components/{component}"),
)

LAST_COMMANDS = (
    Case("tenant usage usage.log"),
    Case("admin restore backup.tgz --replace"),
    Case("admin encryption create-key keys"),
    Case("admin encryption convert --key-file keys"),
    Case("admin encryption add-key --key-file keys"),
    Case("admin encryption list-keys --key-file keys"),
    Case("admin encryption drop-key 00000000 --key-file keys", outcome=2),
)
