"""The generated environments resemble real ones in size and content."""

from pathlib import Path

import pytest

from benchmarks.trees import Layout, build_astute_yaml, write_environment
from configdb_sync.basics.hiera.documents import HieraReader


def test_astute_yaml_grows_with_the_node_count() -> None:
    small_size, large_size = (len(build_astute_yaml(count, node_id=2, environment_id=5).encode()) for count in (3, 40))
    bytes_per_node = (large_size - small_size) / (40 - 3)
    assert 22_000 < small_size < 30_000
    assert 2_000 < bytes_per_node < 2_500


def test_generation_is_deterministic() -> None:
    content = build_astute_yaml(node_count=3, node_id=2, environment_id=5)
    assert content == build_astute_yaml(node_count=3, node_id=2, environment_id=5)
    assert content != build_astute_yaml(node_count=3, node_id=1, environment_id=5)


@pytest.mark.parametrize("layout", ["fuel9", "fuel10"])
def test_generated_files_parse_without_warnings_and_identify_the_node(tmp_path: Path, layout: Layout) -> None:
    write_environment(tmp_path, node_count=3, environment_id=5, layout=layout)
    reader = HieraReader()
    top_level_values: dict[str, object] = {}
    files = sorted((tmp_path / "node-2/etc/hiera").rglob("*.yaml"))
    assert len(files) >= 12
    for path in files:
        document = reader.read(path.read_bytes())
        assert document.warnings == ()
        if "/" not in str(path.relative_to(tmp_path / "node-2/etc/hiera")):
            top_level_values |= document.values
    assert (top_level_values["uid"], top_level_values["deployment_id"], top_level_values["fqdn"]) == (
        "2",
        5,
        "node-2.domain.tld",
    )
    assert (tmp_path / "node-2/etc/hiera/astute.yaml").is_symlink() == (layout == "fuel9")


def test_nodes_differ_only_in_node_specific_keys(tmp_path: Path) -> None:
    reader = HieraReader()
    first, second = (reader.read(build_astute_yaml(3, node_id, 5).encode()) for node_id in (1, 2))
    differing_keys = {key for key, digest in first.key_digests.items() if second.key_digests[key] != digest}
    assert {"network_scheme", "node_volumes", "uid", "fqdn", "role"} <= differing_keys
    assert "network_metadata" not in differing_keys
    assert len(differing_keys) < 15
