"""Our lookups return the same values as Puppet and Hiera, for generated and real data."""

import random
from collections.abc import Mapping, Sequence
from itertools import product
from pathlib import Path
from typing import Any

import pytest
import yaml

from configdb_sync.basics.common.jsonvalues import dumps_canonical
from configdb_sync.basics.hiera.documents import HieraReader
from configdb_sync.basics.hiera.hierarchy import Hierarchy
from configdb_sync.basics.hiera.lookup import HieraLookupError, Layer, MergeStrategy, lookup, parse_key
from configdb_sync.basics.hiera.writer import render_new_file
from tests.basics.hiera.interpolation_cases import generate_data
from tests.hiera_backend.backend import require_programs, run_hiera3, run_hiera5
from tests.hiera_backend.real_nodes import RealNode, iter_real_nodes, resolve_paths
from tests.support import fixtures

MERGE_NAMES = [merge.value for merge in MergeStrategy]
STRINGS = ("a", "b", "", "%{fqdn}", "x-%{::fqdn}-%{none}", "%{nested.a.1}", "%{literal('%')}{x}", "%{lookup('t')}")
STRINGS += ("%{nested}", "%{lookup('m')}", "-%{hiera('m.a')}", "%{alias('m')}", "%{hiera('escaped')}")
SCOPE = {"fqdn": "node-1.example.com", "empty": "", "nested": {"a": ["x", "y"]}}
KEYS = ["k", "k.a", "k.a.b", "k.1", "k.a.0", "l", '"l.m"', "missing", "k.b.c", "t"]


def look_up_in_oracle_format(layers: Sequence[Layer], key: str, merge: MergeStrategy) -> dict[str, Any]:
    """Return the result of our lookup in the format of ``hiera5.rb``."""
    try:
        result = lookup(parse_key(key), layers, merge, SCOPE)
    except HieraLookupError:
        return {"raised": True}
    return {"value": result.value} if result.exists else {}


def assert_matches_puppet(layers: Sequence[Layer], keys: Sequence[str], puppet_results: Sequence[Any]) -> None:
    for (merge, key), expected in zip(product(MergeStrategy, keys), puppet_results, strict=True):
        assert dumps_canonical(look_up_in_oracle_format(layers, key, merge)) == dumps_canonical(expected), (merge, key)


def create_puppet_case(work_dir: Path, name: str, documents: Sequence[Mapping[str, Any]]) -> dict[str, Any]:
    """Create a Puppet environment with these documents as its hierarchy."""
    directory = work_dir / "environments" / name
    (directory / "data").mkdir(parents=True)
    paths = [f"{index}.yaml" for index in range(len(documents))]
    for path, document in zip(paths, documents, strict=True):
        (directory / "data" / path).write_bytes(render_new_file(document))
    entry = {"name": "files", "data_hash": "yaml_data", "datadir": "data", "paths": [*paths, "absent.yaml"]}
    (directory / "hiera.yaml").write_text(yaml.safe_dump({"version": 5, "hierarchy": [entry]}))
    return {"environment": name, "facts": SCOPE, "keys": KEYS, "merges": MERGE_NAMES}


def generate_value(rng: random.Random, depth: int = 0) -> Any:
    """Generate a value from a small vocabulary, so that the layers often overlap."""
    kind = rng.randrange(12 if depth < 3 else 8)
    if kind < 8:
        return rng.choice([None, True, False, 0, 1, 1.0, *STRINGS])
    if kind < 10:
        return [generate_value(rng, depth + 1) for _ in range(rng.randrange(4))]
    return {rng.choice("abc"): generate_value(rng, depth + 1) for _ in range(rng.randrange(4))}


def generate_documents(rng: random.Random) -> list[dict[str, Any]]:
    return [
        {key: generate_value(rng) for key in ("k", "l", "l.m") if rng.random() < 0.7}
        | {"t": rng.choice(STRINGS[:4]), "m": {"a": generate_data(rng)}, "escaped": "x%%{::}{fqdn}y"}
        for _ in range(rng.randrange(1, 5))
    ]


@pytest.mark.needs("puppet")
def test_generated_layers_match_puppet(tmp_path: Path) -> None:
    require_programs("ruby", "puppet")
    hierarchies = [generate_documents(random.Random(seed)) for seed in range(80)]
    cases = [create_puppet_case(tmp_path, f"case{seed}", documents) for seed, documents in enumerate(hierarchies)]
    for documents, puppet_results in zip(hierarchies, run_hiera5(tmp_path, cases), strict=True):
        layers = [Layer(str(index), document) for index, document in enumerate(documents)]
        assert_matches_puppet(layers, KEYS, puppet_results)


@pytest.fixture(scope="module")
def real_nodes(tmp_path_factory: pytest.TempPathFactory) -> list[tuple[RealNode, list[Layer]]]:
    """The nodes of the real environments, with their layers in Hiera's order."""
    root = tmp_path_factory.mktemp("real")
    reader = HieraReader()
    nodes = []
    for env_id in (37, 13, 16, 7):
        for node in iter_real_nodes(env_id, fixtures.copy_environment(env_id, root / f"env-{env_id}")):
            paths = resolve_paths(Hierarchy(tuple(node.list_levels("%{::fqdn}"))), {"fqdn": node.facts["fqdn"]})
            files = [node.datadir / f"{path}.yaml" for path in paths]
            layers = [Layer(file.stem, reader.read(file.read_bytes()).values) for file in files if file.is_file()]
            nodes.append((node, layers))
    return nodes


@pytest.mark.needs("puppet")
def test_real_keys_match_puppet(real_nodes: list[tuple[RealNode, list[Layer]]], tmp_path: Path) -> None:
    require_programs("ruby", "puppet")
    cases = [node.create_hiera5_case(tmp_path, MERGE_NAMES) for node, _ in real_nodes]
    results_by_node = run_hiera5(tmp_path, cases)
    for (node, layers), puppet_results in zip(real_nodes, results_by_node, strict=True):
        assert_matches_puppet(layers, node.keys, puppet_results)
    assert sum(map(len, results_by_node)) > 5000


@pytest.mark.needs("real-data")
def test_real_keys_match_hiera_3(real_nodes: list[tuple[RealNode, list[Layer]]], tmp_path: Path) -> None:
    """``hiera_hash`` with Fuel's ``merge_behavior: deeper`` corresponds to the ``deep`` strategy."""
    require_programs("ruby", "hiera")
    cases = [node.create_hiera3_case(tmp_path) for node, _ in real_nodes]
    strategies = {"priority": MergeStrategy.FIRST, "hash": MergeStrategy.DEEP}
    compared_count = 0
    for (node, layers), hiera_results in zip(real_nodes, run_hiera3(cases), strict=True):
        for key, resolution_type, expected in hiera_results:
            if resolution_type in strategies and expected != "raised":
                actual = look_up_in_oracle_format(layers, key, strategies[resolution_type])["value"]
                assert dumps_canonical(actual) == dumps_canonical(expected), (node.uid, resolution_type, key)
                compared_count += 1
    assert compared_count > 2000
