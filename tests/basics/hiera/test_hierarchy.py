"""Parsing ``hiera.yaml`` gives the levels that Hiera reads."""

import random
from pathlib import Path
from typing import Any

import pytest
import yaml

from configdb_sync.basics.hiera.hierarchy import parse
from configdb_sync.errors import DocumentError
from tests.hiera_backend.backend import require_programs, run_ruby
from tests.hiera_backend.real_nodes import resolve_paths

FUEL_HIERA_YAML = """---
:backends:
  - yaml
:hierarchy:
  - plugins/ldap
  - override/node/%{::fqdn}
  - override/class/%{calling_class}
  - override/module/%{calling_module}
  - override/plugins%{disable_globals_yaml}
  - class/%{calling_class}
  - nodes%{disable_globals_yaml}
  - globals%{disable_globals_yaml}
  - astute
:yaml:
  :datadir: /etc/hiera
:merge_behavior: deeper
"""


def test_fuel_hierarchy_skips_levels_with_unknown_variables() -> None:
    hierarchy = parse(FUEL_HIERA_YAML.encode())
    expected = ["plugins/ldap", "override/node/node-1.x", "override/plugins", "nodes", "globals", "astute"]
    assert resolve_paths(hierarchy, {"fqdn": "node-1.x"}) == expected
    assert hierarchy.notes == ()
    paths = resolve_paths(hierarchy, {"fqdn": "n", "calling_class": "nova", "calling_module": "nova"})
    assert paths[2:4] == ["override/class/nova", "override/module/nova"]


@pytest.mark.slow
def test_generated_hierarchies_match_hiera_3(tmp_path: Path) -> None:
    require_programs("ruby", "hiera")
    fragments = ["a", "b/c", "%{fqdn}", "%{::fqdn}", "%{none}", "%{}", "/", "x%{none}", "%{facts.os}", ""]
    scope: dict[str, Any] = {"fqdn": "node-1.x", "facts": {"os": "debian"}}
    # Puppet's scope also resolves "::name", so the oracle's scope gets that key too.
    cases, expected = [], []
    for seed in range(300):
        rng = random.Random(seed)
        levels = ["".join(rng.choices(fragments, k=rng.randrange(1, 4))) for _ in range(rng.randrange(1, 6))]
        config: dict[str, Any] = {":backends": ["yaml"], ":hierarchy": levels, ":yaml": {":datadir": "/etc/hiera"}}
        if rng.random() < 0.1:
            config[":hierarchy"] = levels[0]
        path = tmp_path / f"{seed}.yaml"
        path.write_text(yaml.safe_dump(config))
        cases.append({"config": str(path), "scope": scope | {"::fqdn": "node-1.x"}})
        expected.append(resolve_paths(parse(path.read_bytes()), scope))
    hiera_results = run_ruby(Path(__file__).with_name("hierarchies.rb"), cases)
    assert expected == [list(dict.fromkeys(paths)) for paths in hiera_results]


def test_version_5_keeps_only_entries_that_read_yaml_files_in_etc_hiera() -> None:
    text = """
version: 5
defaults: {datadir: /etc/hiera, data_hash: yaml_data}
hierarchy:
  - {name: node, path: "override/node/%{facts.fqdn}.yaml"}
  - {name: rest, paths: [globals.yaml, astute.yaml]}
  - {name: own, data_hash: "configdb::data", uris: [nodes, "plugins/x"]}
  - {name: other, datadir: /srv, path: x.yaml}
  - {name: secrets, lookup_key: eyaml_lookup_key, path: y.eyaml}
  - {name: many, glob: "z/*.yaml"}
  - {name: mapped, mapped_paths: [roles, role, "role/%{role}.yaml"]}
  - {name: suffix, path: site.yml}
"""
    hierarchy = parse(text.encode())
    expected = ["override/node/n", "globals", "astute", "nodes", "plugins/x"]
    assert resolve_paths(hierarchy, {"facts": {"fqdn": "n"}}) == expected
    assert len(hierarchy.notes) == 5
    assert all(name in " ".join(hierarchy.notes) for name in ("other", "secrets", "many", "mapped", "suffix"))


@pytest.mark.parametrize(
    ("text", "message"),
    [
        ("[]", "mapping"),
        (":hierarchy: {}", "must be a list"),
        (":backends: [json]\n:hierarchy: [a]", "'yaml' is not one of"),
        (":hierarchy: [a]\n:yaml:\n  :datadir: /srv/data", "/srv/data"),
        ("version: 5\nhierarchy: [a]", "entry 1"),
        ("version: 5\nhierarchy: [{name: a, path: a.yaml, datadir: data}]", "no files in /etc/hiera"),
        (":hierarchy: []", "no files in /etc/hiera"),
        ("a: [", "line"),
    ],
)
def test_invalid_hiera_yaml_is_rejected(text: str, message: str) -> None:
    with pytest.raises(DocumentError, match=message):
        parse(text.encode())
