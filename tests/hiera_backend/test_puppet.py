"""The backend works in ``puppet apply``, with version 3 and 5 of hiera.yaml, and in the ``hiera`` command."""

import json
import os
import subprocess
from pathlib import Path
from typing import Any

import pytest
import yaml

from tests.hiera_backend.backend import LIBRARY, MODULES, TIMEOUT_SECONDS, require_programs, write_settings
from tests.hiera_backend.servers import Server

MANIFEST = """\
$nova = hiera_hash('nova')
$deep = lookup('nova', Hash, 'deep')
$site = lookup('site', Hash, 'deep')
file { '%s':
  content => "${lookup('debug')} ${nova['workers']} ${deep['workers']} ${lookup('rates')} ${site['list']} ${site['a']}",
}
"""
EXPECTED_OUTPUT = "false 4 4 [1, 2.5] [a] 2"
CHANGES_APPLIED = 2
"""The exit code of ``puppet apply --detailed-exitcodes`` after a successful change."""
LEVELS = ["override/node/%{facts.fqdn}", "override/common", "globals", "astute"]


@pytest.fixture
def datadir(server: Server, tmp_path: Path) -> Path:
    """A node's data directory, whose ``globals.yaml`` has a list that an override in ConfigDB shortens."""
    directory = tmp_path / "hiera"
    directory.mkdir()
    site = {"list": ["a", "b"], "a": 1}
    server.put("globals", {"rates": [1, 2.5], "site": site})
    server.put("globals", {"site": {"list": ["a"], "a": 1}}, "overrides")
    server.put("override/node", {"site": {"a": 2}})
    (directory / "globals.yaml").write_text(yaml.safe_dump({"rates": [1, 2.5], "site": site}))
    return directory


def apply_manifest(directory: Path, hiera_yaml: dict[str, Any], manifest: str) -> subprocess.CompletedProcess[str]:
    """Apply a manifest with this hiera.yaml."""
    (directory / "hiera.yaml").write_text(yaml.safe_dump(hiera_yaml))
    (directory / "site.pp").write_text(manifest)
    # Keep Puppet out of the home and system directories.
    directory_options = ("confdir", "vardir", "publicdir", "logdir", "rundir")
    command = [
        "puppet",
        "apply",
        *(word for name in directory_options for word in (f"--{name}", str(directory / name))),
    ]
    command += [
        "--hiera_config",
        str(directory / "hiera.yaml"),
        "--modulepath",
        str(MODULES),
        "--detailed-exitcodes",
        "--strict",
        "warning",
    ]
    environ = {**os.environ, "RUBYLIB": f"{LIBRARY}:{os.environ.get('RUBYLIB', '')}", "FACTER_fqdn": "node-1"}
    environ["FACTER_node_id"] = "1"
    return subprocess.run(
        [*command, str(directory / "site.pp")],
        env=environ,
        capture_output=True,
        text=True,
        check=False,
        timeout=TIMEOUT_SECONDS,
    )


def build_version5_config(settings_file: Path, **options: str) -> dict[str, Any]:
    entry = {"name": "ConfigDB", "data_hash": "configdb::data", "uris": LEVELS}
    return {"version": 5, "hierarchy": [{**entry, "options": {"config": str(settings_file), **options}}]}


def build_version3_config(settings_file: Path, datadir: Path) -> dict[str, Any]:
    """Return a configuration like Fuel's without ``:yaml:``, which Puppet 4.9 rejects for an unlisted backend."""
    levels = [level.replace("facts.", "::") for level in LEVELS]
    options = {":configdb": {":config": str(settings_file), ":datadir": str(datadir)}, ":merge_behavior": "deeper"}
    return {":backends": ["configdb"], ":hierarchy": levels, **options}


@pytest.mark.needs("puppet")
def test_puppet_apply_reads_from_configdb_with_hiera_5(server: Server, datadir: Path, tmp_path: Path) -> None:
    require_programs("puppet")
    settings_file = write_settings(tmp_path, url=server.url, levels="nodes=another")
    options = {"levels": "nodes=%{facts.node_id}", "datadir": str(datadir)}
    process = apply_manifest(tmp_path, build_version5_config(settings_file, **options), MANIFEST % (tmp_path / "out"))
    assert process.returncode == CHANGES_APPLIED, process.stdout + process.stderr
    assert (tmp_path / "out").read_text() == EXPECTED_OUTPUT


@pytest.mark.needs("puppet")
def test_puppet_apply_reads_from_configdb_with_hiera_3(server: Server, datadir: Path, tmp_path: Path) -> None:
    require_programs("puppet", "hiera")
    settings_file = write_settings(tmp_path, url=server.url)
    process = apply_manifest(tmp_path, build_version3_config(settings_file, datadir), MANIFEST % (tmp_path / "out"))
    assert process.returncode == CHANGES_APPLIED, process.stdout + process.stderr
    assert (tmp_path / "out").read_text() == EXPECTED_OUTPUT


@pytest.mark.needs("puppet")
def test_puppet_apply_fails_if_a_lookup_fails(server: Server, tmp_path: Path) -> None:
    require_programs("puppet")
    settings_file = write_settings(tmp_path, url=server.url, when_unavailable="error")
    server.is_unavailable = True
    process = apply_manifest(tmp_path, build_version5_config(settings_file), "notice(lookup('debug'))")
    assert process.returncode == 1
    assert "configdb: ConfigDB returned HTTP 503" in process.stderr


def run_hiera(directory: Path, *arguments: str) -> subprocess.CompletedProcess[str]:
    environ = {**os.environ, "RUBYLIB": f"{LIBRARY}:{os.environ.get('RUBYLIB', '')}"}
    command = ["hiera", "-f", "json", "-c", str(directory / "hiera3.yaml"), *arguments, "::fqdn=node-1"]
    return subprocess.run(command, env=environ, capture_output=True, text=True, check=False, timeout=TIMEOUT_SECONDS)


@pytest.mark.slow
def test_hiera_command_reads_from_configdb_and_falls_back_to_the_cache(
    server: Server, datadir: Path, tmp_path: Path
) -> None:
    require_programs("hiera")
    settings_file = write_settings(tmp_path, url=server.url)
    (tmp_path / "hiera3.yaml").write_text(yaml.safe_dump(build_version3_config(settings_file, datadir)))
    assert json.loads(run_hiera(tmp_path, "nova").stdout)["workers"] == 4
    # The node level is merged with the overridden globals. The file's longer list must not reappear.
    assert json.loads(run_hiera(tmp_path, "-h", "site").stdout) == {"a": 2, "list": ["a"]}
    assert json.loads(run_hiera(tmp_path, "-a", "rates").stdout) == [1, 2.5]
    assert run_hiera(tmp_path, "nothing").stdout.strip() in {"nil", "null"}
    server.is_unavailable = True
    (tmp_path / "hiera3.yaml").write_text(
        yaml.safe_dump(build_version3_config(write_settings(tmp_path, url=server.url, ttl=0), datadir))
    )
    process = run_hiera(tmp_path, "-d", "-h", "site")
    assert json.loads(process.stdout[process.stdout.index("{") :]) == {"a": 2, "list": ["a"]}
    assert "using cached data" in process.stdout + process.stderr
