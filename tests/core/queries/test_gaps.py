"""A lookup gives Hiera's result, or names what it did not evaluate."""

import json
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import pytest
import yaml

from configdb_sync.basics.common.exit_codes import ExitCode
from configdb_sync.basics.hiera.gaps import describe_lookup_options
from configdb_sync.basics.hiera.lookup import Layer, MergeStrategy
from tests.hiera_backend.backend import require_programs, run_hiera3
from tests.support.command_line import CommandLine

EXAMPLE = Path(__file__).resolve().parents[3] / "examples/small-cloud"
FQDN = "node-1.example.com"
ASTUTE = {"uid": "1", "deployment_id": 5, "fqdn": FQDN, "workers": 2, "other": 1, "copy": "%{hiera('workers')}"}
SCOPE = {"facts": {"networking": {"fqdn": FQDN}, "os": {"family": "Debian"}}, "::osfamily": "Debian"}


@dataclass
class Site:
    """Node 1 of environment 5."""

    cli: CommandLine
    root: Path

    @property
    def etc(self) -> Path:
        return self.root / "node-1/etc"

    def deploy(self, levels: list[str], files: dict[str, Any], **config: Any) -> Any:
        """Write the hierarchy and the files, and return the report of a sync."""
        for name, document in {"astute": ASTUTE, **files}.items():
            path = self.etc / f"hiera/{name}.yaml"
            path.parent.mkdir(parents=True, exist_ok=True)
            path.write_text(document if isinstance(document, str) else yaml.safe_dump(document))
        config = {"backends": ["yaml"], "hierarchy": levels, "yaml": {":datadir": "/etc/hiera"}, **config}
        (self.etc / "hiera.yaml").write_text(yaml.safe_dump({f":{key}": value for key, value in config.items()}))
        return self.sync()

    def sync(self, *options: object) -> Any:
        return self.cli("sync", "--env", 5, "--from", self.root, "--format", "json", *options).json

    def look_up(self, key: str, *options: object) -> tuple[Any, str]:
        """Return the value and standard error of a plain lookup."""
        result = self.cli("lookup", key, "--quiet", "--env", 5, "--node", 1, "--format", "json", *options)
        return result.json if result.out else None, result.err

    def ask_hiera(self, key: str, resolution_type: str = "priority") -> Any:
        require_programs("ruby", "hiera")
        config = self.root.with_name("for-ruby.yaml")
        config.write_text((self.etc / "hiera.yaml").read_text().replace("/etc/hiera", str(self.etc / "hiera")))
        (lookups,) = run_hiera3([{"config": str(config), "scope": SCOPE, "keys": [key]}])
        return next(value for _, kind, value in lookups if kind == resolution_type)


@pytest.fixture
def site(cli: CommandLine, tmp_path: Path) -> Site:
    return Site(cli, tmp_path / "trees")


@pytest.mark.slow
def test_file_outside_the_data_sources_is_read_or_named(site: Site) -> None:
    site.deploy(["override/site", "astute", "below"], {"override/site": {"workers": 9}, "below": {"other": 7}})
    assert site.ask_hiera("workers") == 9
    assert site.look_up("workers", "--from", site.root) == (9, "")
    for key in ("workers", "copy"):
        assert "override/site.yaml" in site.look_up(key)[1]
    explanation, _ = site.look_up("workers", "--explain")
    assert ["override/site.yaml" in clause for clause in explanation["unevaluated"]] == [True]
    assert site.look_up("other") == (1, "")
    assert "below.yaml" in site.look_up("other", "--merge", "unique")[1]
    assert "override/site.yaml" in site.cli("find", "workers", "--env", 5).err
    assert "override/site.yaml" in site.cli("diff", "--env", 5, "--key", "workers").err

    site.sync("--data-sources", "override/site")
    assert site.look_up("workers") == (9, "")


@pytest.mark.slow
def test_file_is_no_longer_named_once_it_loses_the_key(site: Site) -> None:
    site.deploy(["override/site", "astute"], {"override/site": {"workers": 9}})
    site.deploy(["override/site", "astute"], {"override/site": {"password": "not-in-configdb"}})
    assert site.look_up("workers") == (2, "")
    assert not any(b"not-in-configdb" in (request.body or b"") for request in site.cli.requests)


@pytest.mark.slow
def test_structured_fqdn_is_resolved(site: Site) -> None:
    site.deploy(["override/node/%{facts.networking.fqdn}", "astute"], {f"override/node/{FQDN}": {"workers": 9}})
    for options in ((), ("--from", site.root)):
        value, warnings = site.look_up("workers", *options)
        assert value == site.ask_hiera("workers") == 9
        assert "Hiera 1" in warnings
        assert site.look_up("other", *options) == (1, "")


@pytest.mark.slow
@pytest.mark.parametrize(
    ("level", "file"),
    [
        ("os/%{::osfamily}", "os/Debian"),
        ("plugins/%{facts.os.family}", "plugins/Debian"),
        ("plugins/x%{hiera('other')}", "plugins/x1"),
        ("class/%{calling_class}", "class/nova"),
    ],
)
def test_unresolved_level_is_named_if_one_of_its_files_has_the_key(site: Site, level: str, file: str) -> None:
    site.deploy([level, "astute"], {file: {"workers": 9}})
    for options in ((), ("--from", site.root)):
        assert (
            f"{level} in hiera.yaml has an unknown variable, so it is unclear whether Puppet reads {file}.yaml"
            in site.look_up("workers", *options)[1]
        )
        assert site.look_up("other", *options) == (1, "")
    assert site.look_up("other", "--explain")[0]["unresolved_levels"] == [level]


@pytest.mark.slow
@pytest.mark.parametrize("name", ["override/site", "override/common"])
def test_invalid_file_is_named(site: Site, name: str) -> None:
    site.deploy([name, "astute"], {name: "a: ["})
    assert f"{name}.yaml was not read" in site.look_up("workers")[1]


@pytest.mark.slow
def test_unreadable_file_and_level_outside_the_directory_are_named(site: Site) -> None:
    (site.etc / "hiera").mkdir(parents=True)
    (site.etc / "hiera/link.yaml").symlink_to("link.yaml")
    site.deploy(["../site", "link", "astute"], {})
    for options in ((), ("--from", site.root)):
        _, warnings = site.look_up("workers", *options)
        assert "../site" in warnings
        assert "link.yaml" in warnings


@pytest.mark.slow
def test_level_of_a_given_hierarchy_is_named_if_no_sync_looked_for_it(site: Site, tmp_path: Path) -> None:
    site.deploy(["astute"], {"site": {"workers": 9}})
    hiera_yaml = tmp_path / "given.yaml"
    hiera_yaml.write_text(":hierarchy: [site, globals, astute]\n:yaml: {':datadir': /etc/hiera}")
    assert site.look_up("workers", "--hiera-yaml", hiera_yaml, "--from", site.root) == (9, "")
    _, warnings = site.look_up("workers", "--hiera-yaml", hiera_yaml)
    assert ("site.yaml" in warnings, "globals" in warnings) == (True, False)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("config", "clause"),
    [
        ({"merge_behavior": "deeper", "deep_merge_options": {":knockout_prefix": "--"}}, "knockout"),
        ({"merge_behavior": "deep"}, "merge_behavior"),
    ],
)
def test_merge_options_are_named_for_deep_merges(site: Site, config: dict[str, Any], clause: str) -> None:
    files = {"globals": {"ntp": {"servers": ["--a"], "port": 1}}, "nodes": {"ntp": {"servers": ["a"], "port": 2}}}
    site.deploy(["globals", "nodes", "astute"], files, **config)
    value, warnings = site.look_up("ntp", "--merge", "deep")
    assert value != site.ask_hiera("ntp", "hash")
    assert clause in warnings
    assert site.look_up("ntp")[1] == ""


@pytest.mark.slow
def test_lookup_options_are_named_for_their_keys(site: Site) -> None:
    site.deploy(["globals", "astute"], {"globals": {"workers": 9, "lookup_options": {"workers": {"merge": "unique"}}}})
    value, warnings = site.look_up("workers")
    assert value == site.ask_hiera("workers") == 9
    assert "lookup_options in globals" in warnings
    assert site.look_up("workers", "--merge", "unique") == ([9, 2], "")
    assert site.look_up("other") == (1, "")


@pytest.mark.parametrize(
    ("name", "is_named"),
    [
        ("^nova::.*$", True),
        ("^novas?::", True),
        ("^x|nova", True),
        ("^(.*)*x$", True),
        ("^heat", False),
        ("nova", False),
    ],
)
def test_patterns_in_lookup_options_are_named_unless_they_cannot_match(name: str, *, is_named: bool) -> None:
    layers = [Layer("globals", {"lookup_options": {name: {"merge": "deep"}}})]
    assert any(describe_lookup_options(layers, ["nova::workers"], MergeStrategy.FIRST)) == is_named


@pytest.mark.slow
def test_unknown_part_of_a_known_variable_is_named(site: Site) -> None:
    site.deploy(["globals", "astute"], {"globals": {"family": "%{facts.os.family}"}})
    assert "facts.os.family" in site.look_up("family")[1]


def test_stock_hierarchy_causes_no_warning(cli: CommandLine) -> None:
    for key in ("debug", "nova"):
        result = cli("lookup", key, "--env", 1, "--node", 1, "--from", EXAMPLE, "--merge", "deep", "--show-secrets")
        assert (result.code, result.err) == (ExitCode.OK, "")


@pytest.mark.slow
def test_rule_below_an_unread_file_is_not_reported_as_working(site: Site) -> None:
    files = {"override/site": {"workers": 9, "nova": {"a": 1}}, "globals": {"nova": {"a": 2}}}
    site.deploy(["override/site", "globals", "astute"], files)
    assert "override/site.yaml" in site.cli("override", "set", "nova.b=1", "--env", 5, "--all").err
    result = site.cli("override", "set", "workers=4", "nova.a=3", "other=5", "--env", 5, "--all")
    for output in (result.out + result.err, json.dumps(site.sync())):
        assert "shadowed by override/site.yaml" in output
        assert "nova.a may be shadowed" in output
        assert "other may be" not in output
    assert site.ask_hiera("workers") == 9
    overrides = site.cli("override", "list", "--env", 5, "--format", "json").json["overrides"]
    assert [override["key"] for override in overrides if "override/site.yaml" in str(override)] == [["workers"]]
    doubtful = [override for override in overrides if override["states"][0]["may_be_shadowed"]]
    assert [(entry["key"], "may be shadowed on 1" in entry["progress"]) for entry in doubtful] == [
        (["nova", "a"], True)
    ]


@pytest.mark.slow
def test_rule_reaches_the_file_of_an_unresolved_level(site: Site) -> None:
    files = {"plugins/Debian": {"nova": {"b": 1}}, "globals": {"nova": {"a": 2}}}
    site.deploy(["plugins/%{::osfamily}", "globals", "astute"], files)
    assert site.cli("override", "set", "nova.a=3", "--env", 5, "--all").code == ExitCode.OK
    site.sync()
    assert site.ask_hiera("nova") == {"a": 3, "b": 1}
