"""The generated environments resemble real ones in size and content."""

from __future__ import annotations

from pathlib import Path

import pytest

from benchmarks.trees import Layout, build_astute_yaml, write_environment
from configdb_sync.hiera.documents import HieraReader


def test_astute_yaml_grows_with_the_node_count() -> None:
    small_size, large_size = (len(build_astute_yaml(nodes, 2, 5).encode()) for nodes in (3, 40))
    assert 22_000 < small_size < 30_000
    assert 2_000 < (large_size - small_size) / 37 < 2_500


def test_generation_is_deterministic() -> None:
    assert build_astute_yaml(3, 2, 5) == build_astute_yaml(3, 2, 5) != build_astute_yaml(3, 1, 5)


@pytest.mark.parametrize("layout", ["fuel9", "fuel10"])
def test_every_file_is_readable_and_names_its_node(tmp_path: Path, layout: Layout) -> None:
    write_environment(tmp_path, 3, 5, layout=layout)
    reader = HieraReader()
    facts: dict[str, object] = {}
    files = sorted((tmp_path / "node-2/etc/hiera").rglob("*.yaml"))
    assert len(files) >= 12
    for path in files:
        document = reader.read(path.read_bytes())
        assert document.warnings == ()
        if "/" not in str(path.relative_to(tmp_path / "node-2/etc/hiera")):
            facts |= document.values
    assert (facts["uid"], facts["deployment_id"], facts["fqdn"]) == ("2", 5, "node-2.domain.tld")
    assert (tmp_path / "node-2/etc/hiera/astute.yaml").is_symlink() == (layout == "fuel9")


def test_nodes_differ_only_in_node_specific_keys(tmp_path: Path) -> None:
    reader = HieraReader()
    first, second = (reader.read(build_astute_yaml(3, number, 5).encode()) for number in (1, 2))
    differing_keys = {key for key, digest in first.key_digests.items() if second.key_digests[key] != digest}
    assert {"network_scheme", "node_volumes", "uid", "fqdn", "role"} <= differing_keys
    assert "network_metadata" not in differing_keys
    assert len(differing_keys) < 15
