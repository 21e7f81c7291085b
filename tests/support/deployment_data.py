"""The deployment data that Nailgun generates for an environment with this plugin enabled.

``tests/fuel/plugin/test_recorded_master.py`` compares this double with the output of real Nailguns.
"""

import copy
import functools
from collections.abc import Iterable, Mapping
from pathlib import Path
from typing import Any

import yaml

from tests.support.fixtures import ROOT, require_data

RECORDINGS = {"9.0.1": "astute.yaml", "9.2": "astute.yaml", "newton": "cluster.yaml"}
"""The name of the master's deployment data file, for each recorded release."""


def read_recording(release: str) -> str:
    """Return the master's file as a real Nailgun generated it for environment 1. Skips without the fixtures."""
    return (require_data() / f"recorded/master/{release}-{RECORDINGS[release]}").read_text()


@functools.cache
def _load_form_fields() -> Any:
    return yaml.safe_load((ROOT / "environment_config.yaml").read_text())["attributes"]


def serialize_plugin(values: Mapping[str, Any], metadata: Mapping[str, Any] | None = None) -> dict[str, Any]:
    """Return the plugin's section, given the ``values`` set in the UI and edits to the plugin's ``metadata``."""
    fields = copy.deepcopy(_load_form_fields())
    declared_metadata = fields.pop("metadata") | dict(metadata or {})
    assert values.keys() <= fields.keys(), "the Fuel UI has no such field"
    # As in Nailgun, the plugin's own metadata takes precedence over the state of its switch in the UI.
    merged_metadata = {"class": "plugin", "toggleable": True, "enabled": True} | declared_metadata
    merged_metadata |= {"plugin_id": 1, "plugin_version": "0.1.0", "hot_pluggable": True}
    return {name: field["value"] for name, field in fields.items()} | dict(values) | {"metadata": merged_metadata}


def serialize_environment(env: int, node_ids: Iterable[str] = ("1", "2", "3")) -> dict[str, Any]:
    """Return the keys of the master's deployment data that the plugin reads, without the plugin's section."""
    return {
        "deployment_id": env,
        "nodes": [{"uid": uid, "fqdn": f"node-{uid}.example.com", "role": "compute"} for uid in node_ids],
        "plugins": [{"name": "configdb-sync"}],
    }


def write_yaml(path: Path, data: Mapping[str, Any], quote: str | None = None) -> None:
    """Write a YAML file, creating its directory."""
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_text(yaml.safe_dump(dict(data), default_style=quote))


def write_master_config(root: Path, address: str = "10.20.0.2") -> None:
    """Write the master's own ``/etc/fuel/astute.yaml`` below ``root``, with the keys that the plugin reads."""
    config = {"ADMIN_NETWORK": {"ipaddress": address}, "HOSTNAME": "fuel", "DNS_DOMAIN": "domain.tld"}
    # Fuel's set-up menu quotes every key.
    write_yaml(root / "etc/fuel/astute.yaml", config, quote='"')


def write_client_config(root: Path, username: str | None, password: str | None) -> None:
    """Write the settings of root's ``fuel`` client below ``root``, as a master's manifests do."""
    config = {"SERVER_ADDRESS": "10.20.0.2", "SERVER_PORT": "8000", "KEYSTONE_PORT": "5000"}
    login = {"OS_USERNAME": username, "OS_PASSWORD": password, "OS_TENANT_NAME": "admin"}
    write_yaml(root / "root/.config/fuel/fuel_client.yaml", config | login)
