#!/usr/bin/env python3
"""An Ansible inventory of a Fuel environment. Roles become groups, and chosen Hiera keys become host variables.

    export CONFIGDB_CREDENTIALS=ansible CONFIGDB_ENV=1 CONFIGDB_KEYS="debug rabbit.user"
    ansible -i ansible_inventory.py compute -m debug -a var=fuel_rabbit_user

CONFIGDB_CREDENTIALS is the directory that `configdb-sync admin api --user NAME` creates on the master.
"""

from __future__ import annotations

import json
import os
import re
import sys
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import requests


def fetch_nodes(directory: Path, environment: str, keys: list[str]) -> Iterator[dict[str, Any]]:
    """Yield every node with the values of ``keys``. Exit if a request fails or a value is unknown."""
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
            sys.exit(response.text)
        page = response.json()
        for warning in page["warnings"]:
            sys.stderr.write(f"{warning['message']}\n")
        for node in page["nodes"]:
            if node["errors"]:
                sys.exit(f"node {node['node']}: {node['errors']}")
            yield node
        path, parameters = page["nodes_next"], {}


def to_identifier(name: str) -> str:
    """Return a name that Ansible accepts for a group or variable, such as ``ceph_osd`` for ``ceph-osd``."""
    return re.sub(r"\W", "_", name, flags=re.ASCII)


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
    inventory: dict[str, Any] = {"_meta": {"hostvars": {}}}
    for node in fetch_nodes(directory, environment, keys):
        host = node["fqdn"] or f"node-{node['node']}"
        variables = {f"fuel_{to_identifier(key)}": mark_unsafe(value) for key, value in node["values"].items()}
        inventory["_meta"]["hostvars"][host] = variables
        # A primary-controller is also a controller.
        for group in sorted({"fuel", *node["roles"], *(role.removeprefix("primary-") for role in node["roles"])}):
            inventory.setdefault(to_identifier(group), {"hosts": []})["hosts"].append(host)
    json.dump(inventory, sys.stdout)


if __name__ == "__main__":
    main()
