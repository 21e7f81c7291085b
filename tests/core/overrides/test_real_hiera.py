"""Hiera itself returns a rule's value in every kind of lookup, on files that Fuel wrote."""

import copy
import shutil
from pathlib import Path
from typing import Any

import pytest

from configdb_sync.api import REMOVE
from tests.hiera_backend.backend import require_programs, run_hiera3
from tests.hiera_backend.real_nodes import RealNode, iter_real_nodes
from tests.support import fixtures
from tests.support.cloud import Cloud
from tests.support.command_line import snapshot_contents

AUTOMATIC_PLACEMENT = {
    "debug": "changed",  # a scalar in `globals` and in a base file
    "rabbit.password": "new-secret",  # a leaf of a block that differs between the two
    "rabbit.added": 1,
    "roles": ["changed"],  # a list in both, which an array lookup unites
    "external_ntp.ntp_list": ["192.0.2.1"],
    "network_scheme.endpoints.br-fw-admin.vendor_specific.provider_gateway": "192.0.2.2",
    "syslog.metadata": {"label": "changed"},  # a mapping in both, which a hash lookup merges
    "syslog.syslog_transport": REMOVE,
    "added.nested.list": ["a"],
}
OTHER_NAMES = {"node.node_roles": AUTOMATIC_PLACEMENT["roles"]}
# The block `nova` in `globals` contains Symbols, which its copy must keep.
IN_OVERRIDE_NODE = {"syslog.syslog_port": "1514", "nova.state_path": "/changed", "use_syslog": False}


def look_up_all_keys_with_hiera(nodes: list[RealNode], directory: Path) -> list[dict[str, Any]]:
    """Return Hiera's results for each node, by kind of lookup and top-level key."""
    cases = []
    for node in nodes:
        config = directory / f"hiera-{node.uid}.yaml"
        config.write_text(node.datadir.with_suffix(".yaml").read_text().replace("/etc/hiera", str(node.datadir)))
        scope = dict.fromkeys(("fqdn", "::fqdn"), node.facts["fqdn"])
        cases.append({"config": str(config), "scope": scope, "keys": [*node.keys, "added"]})
    return [
        {
            kind: {key: value for key, result_kind, value in results if result_kind == kind}
            for kind in ("priority", "hash", "array")
        }
        for results in run_hiera3(cases)
    ]


def predict_lookup_results(results: dict[str, Any], rules: dict[str, Any]) -> dict[str, Any]:
    """Return a node's lookup results with exactly the keys of the rules changed."""
    expected = copy.deepcopy(results)
    del expected["priority"]["added"]
    for key, value in rules.items():
        *parents, name = key.split(".")
        for kind in ("priority", "hash") if parents else ("priority",):
            mapping = expected[kind]
            for parent in parents:
                mapping = mapping.setdefault(parent, {})
            if value is REMOVE:
                del mapping[name]
            else:
                mapping[name] = value
        if not parents and isinstance(value, (list, str)):
            expected["array"][name] = value if isinstance(value, list) else [value]
    return expected


@pytest.mark.needs("real-data")
@pytest.mark.parametrize("server", ["sqlite"])
@pytest.mark.parametrize("release", ["fuel-9.2", "newton"])
def test_lookups_change_only_in_the_overridden_keys(empty_cloud: Cloud, release: str, tmp_path: Path) -> None:
    require_programs("ruby", "hiera")
    cloud, rules = empty_cloud, AUTOMATIC_PLACEMENT | IN_OVERRIDE_NODE
    cloud.environment_id = 1
    del cloud.settings["data_sources"]
    fixtures.copy_nodes(f"recorded/{release}", cloud.root)
    _, *other_directories = sorted(cloud.root.iterdir())
    for directory in other_directories:  # One node is enough, because all have the same structure.
        shutil.rmtree(directory)
    nodes = list(iter_real_nodes(1, cloud.root))
    assert len(nodes) == 1
    for node in nodes:
        # A sync creates missing directories and leaves them in place.
        (node.datadir / "override/node").mkdir(parents=True)
    original_files, original_results = snapshot_contents(cloud.root), look_up_all_keys_with_hiera(nodes, tmp_path)
    cloud.sync()

    cloud.env.overrides.set_many(AUTOMATIC_PLACEMENT, all_nodes=True, new_key=True, change_type=True, replace=True)
    cloud.env.overrides.set_many(IN_OVERRIDE_NODE, all_nodes=True, data_source="override/node", replace=True)
    cloud.sync()
    for before, after in zip(original_results, look_up_all_keys_with_hiera(nodes, tmp_path), strict=True):
        for kind, expected in predict_lookup_results(before, rules | OTHER_NAMES).items():
            assert after[kind] == expected, kind
    assert {str(state) for status in cloud.env.overrides.list() for state in status.nodes.values()} == {"synced"}

    cloud.env.overrides.unset(*rules, all_nodes=True)
    cloud.sync()
    assert snapshot_contents(cloud.root) == original_files
