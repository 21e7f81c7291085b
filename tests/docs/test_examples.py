"""The example cloud, and the keys that documents and help use as examples, are those of real Fuel nodes."""

import json
import re
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

from configdb_sync.basics.hiera.documents import HieraReader
from tests.support.fixtures import require_data

ROOT = Path(__file__).resolve().parents[2]
CLOUD = ROOT / "examples/small-cloud"
# Each node of the example, and the recorded 9.2 node that has its role.
COUNTERPARTS = {"node-1": "node-8", "node-2": "node-7", "node-3": "node-7"}
ASTUTE, GLOBALS = "etc/astute.yaml", "etc/hiera/globals.yaml"
USER_TEXTS = ("*.md", "docs/**/*.md", "examples/*.yaml", "configdb_sync/**/*.py", "configdb_sync/**/*.html")
# Lookups were recorded on a compute node. These keys are read by the task openstack-controller instead.
CONTROLLER_KEYS = {"max_pool_size"}
# The recording omits class parameters. This one belongs to OpenStack's module, and `top-role-compute` does not pass it.
CLASS_PARAMETERS = {"nova::logging::default_log_levels"}
# The guides present these as the keys of a plugin and of a site without Fuel.
FOREIGN_KEYS = {"ldap.url", "ntp_server"}

KEY = r"(?!\S+\.(?:conf|ini):)([a-z]\w*(?:(?:\.|::)\w+)*)"
"""A key other than a service option, which no recorded node needs to have."""
OVERRIDE_PATTERNS = (
    rf"--set {KEY}=",
    rf"override (?:set|unset) (?:--from-file )?{KEY}(?:=| --)",
    rf"^ *- key: {KEY}$",
    rf'\[{{"key": "{KEY}"',
    rf'overrides\.(?:set|unset)\("{KEY}"',
    rf'"{KEY}": (?:REMOVE|Secret)',
)
KEY_PATTERNS = (
    rf"configdb-sync (?!.*-r \{{?(?i:bookkeeping)).* (?:--key|-k) {KEY}",
    *OVERRIDE_PATTERNS,
    rf"(?:configdb-sync (?:lookup|find)|\$ hiera) {KEY}",
    rf"^  key: {KEY}$",
    rf'env\.lookup\("{KEY}"',
    rf"&key={KEY}",
    r"(?<![\w./])((?:nova|rabbit|cinder|glance|public_ssl)(?:\.\w+)+)(?<!\.conf)\b",
)


def load_hiera_file(path: Path) -> dict[str, Any]:
    return dict(HieraReader().read(path.read_bytes()).values)


def load_recorded_file(node: str, path: str) -> dict[str, Any]:
    """Load a file of the recorded Fuel node that has the same role as the example's ``node``."""
    return load_hiera_file(require_data() / "recorded/fuel-9.2" / COUNTERPARTS[node] / path)


def load_keys_read_on_compute_node() -> set[str]:
    """Return the top-level keys that Puppet's tasks read on a compute node. The task ``globals`` only copies keys."""
    tasks = json.loads((require_data() / "recorded/lookups-9.2-node-7.json").read_bytes())
    return {key for task, lookups in tasks.items() if task != "globals" for key, _ in lookups}


def collect_key_types(value: Any, path: str = "") -> set[tuple[str, type]]:
    """Return the path and type of everything in ``value``, without list indexes and node numbers."""
    key_types: set[tuple[str, type]] = {(path.removeprefix("."), type(value))}
    if isinstance(value, dict):
        for key, child in value.items():
            key_types |= collect_key_types(child, path + "." + re.sub(r"^node-\d+$", "node-N", key))
    elif isinstance(value, list):
        for child in value:
            key_types |= collect_key_types(child, f"{path}[]")
    return key_types


def read_lines(*globs: str) -> Iterator[tuple[str, str]]:
    """Yield the location and text of each line in the project's files that match the patterns."""
    for path in sorted({path for pattern in globs for path in ROOT.glob(pattern)}):
        for number, line in enumerate(path.read_text(encoding="utf-8").splitlines(), 1):
            yield f"{path.relative_to(ROOT)}:{number}", line


@pytest.mark.needs("real-data")
@pytest.mark.parametrize("path", [ASTUTE, GLOBALS])
@pytest.mark.parametrize("node", COUNTERPARTS)
def test_every_example_key_exists_on_a_real_node_with_the_same_type(node: str, path: str) -> None:
    recorded = load_recorded_file(node, path)
    if path == ASTUTE:
        # The recorded nodes have no plugin; the recorded master has.
        recorded["plugins"] = load_hiera_file(require_data() / "recorded/master/9.2-astute.yaml")["plugins"]
    assert collect_key_types(load_hiera_file(CLOUD / node / path)) - collect_key_types(recorded) == set()


@pytest.mark.needs("real-data")
@pytest.mark.parametrize("node", COUNTERPARTS)
def test_example_globals_copies_the_same_astute_keys_as_a_real_node(node: str) -> None:
    astute, globals_values = load_hiera_file(CLOUD / node / ASTUTE), load_hiera_file(CLOUD / node / GLOBALS)
    repeated_keys = load_recorded_file(node, ASTUTE).keys() & load_recorded_file(node, GLOBALS).keys()
    repeated_keys &= astute.keys() | globals_values.keys()
    assert astute.keys() & globals_values.keys() == repeated_keys >= {"debug", "nova", "rabbit", "roles"}
    for key in repeated_keys:
        assert globals_values[key] == (
            globals_values[key] | astute[key] if isinstance(astute[key], dict) else astute[key]
        )


@pytest.mark.needs("real-data")
@pytest.mark.parametrize("node", COUNTERPARTS)
def test_hierarchy_lists_the_plugin_files_before_the_fuel_9_2_levels(node: str) -> None:
    expected = load_recorded_file(node, "etc/hiera.yaml")
    plugins = [
        f"plugins/{plugin['name']}%{{disable_globals_yaml}}"
        for plugin in load_hiera_file(CLOUD / node / ASTUTE)["plugins"]
    ]
    expected[":hierarchy"] = [*plugins, *expected[":hierarchy"]]
    assert load_hiera_file(CLOUD / node / "etc/hiera.yaml") == expected


@pytest.mark.needs("real-data")
@pytest.mark.parametrize("node", COUNTERPARTS)
def test_roles_and_metadata_of_a_node_agree_across_all_example_files(node: str) -> None:
    recorded = load_recorded_file(node, ASTUTE)
    globals_values = load_hiera_file(CLOUD / node / GLOBALS)
    assert globals_values["roles"] == globals_values["node"]["node_roles"] == sorted(recorded["roles"])
    assert globals_values["node"].keys() == recorded["network_metadata"]["nodes"][COUNTERPARTS[node]].keys()
    fields = next(entry.keys() for entry in recorded["nodes"] if entry["name"] == COUNTERPARTS[node])
    for directory in CLOUD.iterdir():
        astute = load_hiera_file(directory / ASTUTE)
        assert astute["network_metadata"]["nodes"][node] == globals_values["node"]
        entries = [(entry["role"], entry.keys()) for entry in astute["nodes"] if entry["name"] == node]
        assert entries == [(role, fields) for role in globals_values["roles"]]


@pytest.mark.needs("real-data")
def test_puppet_reads_the_keys_of_the_override_files() -> None:
    keys = {key for path in CLOUD.glob("*/etc/hiera/override/**/*.yaml") for key in load_hiera_file(path)}
    assert keys
    assert keys <= load_keys_read_on_compute_node()


@pytest.mark.needs("real-data")
def test_example_keys_in_docs_and_help_are_real_keys_that_puppet_reads() -> None:
    existing_keys = {
        key for path in (ASTUTE, GLOBALS) for key, _ in collect_key_types(load_recorded_file("node-2", path))
    }
    compute_keys = load_keys_read_on_compute_node() | CLASS_PARAMETERS
    used_keys, problems = set(), []
    for location, line in read_lines(*USER_TEXTS):
        if location.startswith("configdb_sync/core/deploy/prepare/traffic_hazards.py"):
            continue  # Its keys are no examples, and include some that only a manifest's default defines.
        for key in (key for pattern in KEY_PATTERNS for key in re.findall(pattern, line)):
            used_keys.add(key)
            is_controller = re.search(r"(--node |nodes=)1 |--role controller", line)
            read_keys = compute_keys | CONTROLLER_KEYS if is_controller else compute_keys
            if key not in FOREIGN_KEYS and (key not in existing_keys or key.partition(".")[0] not in read_keys):
                problems.append(f"{location}: {key}")
    assert not problems, "\n".join(problems)
    assert used_keys >= {"debug", "rabbit.password", "nova.state_path", "kombu_compression", *CONTROLLER_KEYS}


@pytest.mark.slow
def test_no_key_from_before_fuel_9_is_used() -> None:
    """Fuel 9.0 dropped the suffix ``_hash`` from the blocks in ``globals``, except for Aodh's."""
    blocks = (
        "access|ceilometer|cinder|glance|heat|keystone|murano|mysql|nova|rabbit|sahara|storage|swift|syslog|vcenter"
    )
    obsolete = re.compile(rf"(?:{blocks})_hash\b")
    lines = read_lines(*USER_TEXTS, "examples/**/*.yaml", "tests/**/*.py", "tests/**/*.rb", "benchmarks/*.py")
    assert [location for location, line in lines if "_hash" in line and obsolete.search(line)] == []


def test_readme_names_an_existing_directory_and_script_for_each_part() -> None:
    """The site's build checks the links in that table."""
    section = (ROOT / "README.md").read_text(encoding="utf-8").split("\n## The parts\n")[1].partition("\n## ")[0]
    _header, _rule, *rows = (line for line in section.splitlines() if line.startswith("|"))
    assert len(rows) == 7
    for row in rows:
        directories, scripts = re.findall(r"`([\w/]+/)`", row), re.findall(r"`(script/\w+)", row)
        assert directories, row
        assert scripts, row
        assert [path for path in directories + scripts if not (ROOT / path).exists()] == []
