#!/usr/bin/env python3
"""An Ansible inventory of a Fuel environment. Roles become groups, and chosen Hiera keys become host variables.

    export ANSIBLE_INVENTORY_ANY_UNPARSED_IS_FAILED=true
    export CONFIGDB_CREDENTIALS=ansible CONFIGDB_ENV=1 CONFIGDB_KEYS="debug default_log_levels.amqp"
    ansible -i ansible_inventory.py compute -m debug -a var=fuel_default_log_levels_amqp

CONFIGDB_CREDENTIALS is the directory that `configdb-sync admin api --user NAME` creates on the master. Without the
first line, Ansible ignores a failure of this script, and runs the play on no hosts.
"""

from __future__ import annotations

import json
import os
import re
import sys
from collections.abc import Iterable, Iterator
from pathlib import Path
from typing import Any

import requests

ROLES_KEY, ENDPOINTS_KEY = "network_scheme.roles", "network_scheme.endpoints"
RESERVED_GROUPS = frozenset({"all", "ungrouped", "_meta", "fuel"})


def fetch_nodes(directory: Path, environment: str, keys: list[str]) -> Iterator[dict[str, Any]]:
    """Yield every node with the values of ``keys``. Exit if a request fails."""
    credentials = json.loads((directory / "credentials.json").read_text())
    path, parameters = f"/environments/{environment}/nodes", {"key": keys}
    while path:
        response = requests.get(
            credentials["url"] + path,
            params=parameters,
            auth=(credentials["user"], credentials["password"]),
            verify=str(directory / "api.crt"),
            timeout=120,
        )
        if not response.ok:
            sys.exit(f"cannot read the nodes of environment {environment!r} (CONFIGDB_ENV): {response.text}")
        page = response.json()
        for warning in page["warnings"]:
            sys.stderr.write(f"{warning['message']}\n")
        yield from page["nodes"]
        path, parameters = page["nodes_next"], {}


def to_identifiers(names: Iterable[str], prefix: str = "") -> dict[str, str]:
    """Map names to what Ansible accepts, such as ``ceph-osd`` to ``ceph_osd``. Exit if two would become one."""
    names_by_identifier: dict[str, str] = {}
    for name in names:
        identifier = re.sub(r"\W|^(?=\d)", "_", prefix + name, flags=re.ASCII)
        if identifier in RESERVED_GROUPS:
            sys.exit(f"the role {name} would become the reserved group {identifier}; rename it in this script")
        if (other := names_by_identifier.setdefault(identifier, name)) != name:
            fix = "leave one out, or ask for a parent key" if prefix else "rename one of the roles in this script"
            sys.exit(f"{other} and {name} would both be named {identifier}; {fix}")
    return {name: identifier for identifier, name in names_by_identifier.items()}


def list_groups(node: dict[str, Any]) -> list[str]:
    """Return a node's roles. A primary-controller is also a controller."""
    return sorted({*node["roles"], *(role.removeprefix("primary-") for role in node["roles"])})


def find_admin_address(values: dict[str, Any]) -> str | None:
    """Return a node's address in the admin network. Its name may resolve only on the master."""
    bridge = values.get(ROLES_KEY, {}).get("fw-admin")
    addresses = values.get(ENDPOINTS_KEY, {}).get(bridge, {}).get("IP")
    return str(addresses[0]).partition("/")[0] if isinstance(addresses, list) and addresses else None


def mark_unsafe(value: Any) -> Any:
    """Tell Ansible not to evaluate the strings in a value as templates. A password may contain ``{{``."""
    if isinstance(value, dict):
        return {name: mark_unsafe(child) for name, child in value.items()}
    if isinstance(value, list):
        return list(map(mark_unsafe, value))
    return {"__ansible_unsafe": value} if isinstance(value, str) else value


def main() -> None:
    """Print the inventory. It includes all host variables, so Ansible calls the script only once."""
    directory = Path(os.environ.get("CONFIGDB_CREDENTIALS", "ansible"))
    environment, keys = os.environ.get("CONFIGDB_ENV", "1"), os.environ.get("CONFIGDB_KEYS", "").split()
    variable_names = to_identifiers(keys, "fuel_")
    nodes = list(fetch_nodes(directory, environment, [*keys, ROLES_KEY, ENDPOINTS_KEY]))
    if not nodes:
        sys.exit(f"environment {environment} has no nodes; check CONFIGDB_ENV, and sync the environment")
    group_names = to_identifiers(group for node in nodes for group in list_groups(node))
    inventory: dict[str, Any] = {"_meta": {"hostvars": {}}}
    for node in nodes:
        host, values = node["fqdn"] or f"node-{node['node']}", node["values"]
        variables = {name: values[key] for key, name in variable_names.items() if key in values}
        if address := find_admin_address(values):
            variables["ansible_host"] = address
        inventory["_meta"]["hostvars"][host] = mark_unsafe(variables)
        for key in node["errors"].keys() & keys:
            # Unlike a missing variable, this fails the host's task even if the task has a default.
            inventory["_meta"]["hostvars"][host][variable_names[key]] = "{{ 'its value is unknown' | from_json }}"
            sys.stderr.write(f"{host}: {key} is unknown: {node['errors'][key]}\n")
        for group in ("fuel", *map(group_names.get, list_groups(node))):
            inventory.setdefault(str(group), {"hosts": []})["hosts"].append(host)
    json.dump(inventory, sys.stdout)


if __name__ == "__main__":
    main()
