"""A Fuel node's files in a directory, on which the tests run the ``hiera_backend`` script."""

import contextlib
import subprocess
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from tests.hiera_backend import fake_keystone
from tests.hiera_backend.backend import ROOT, TIMEOUT_SECONDS, require_programs
from tests.hiera_backend.fake_keystone import PASSWORD, FakeKeystone
from tests.hiera_backend.node_ruby import build_node_environ
from tests.hiera_backend.servers import Server
from tests.support.command_line import snapshot_contents
from tests.support.deployment_data import serialize_environment, serialize_plugin, write_yaml
from tests.support.trees import GLOBALS

SCRIPT = ROOT / "deployment_scripts/hiera_backend"
SITE_RUBY = "usr/local/lib/site_ruby/2.3.0"
LINKS = {
    "etc/astute.yaml": "fuel/cluster/{}/astute.yaml",
    "etc/hiera/astute.yaml": "../astute.yaml",
    "etc/puppet/hiera.yaml": "../hiera.yaml",
}
FUEL_DIRECTORIES = ("etc/fuel/", "etc/hiera/")
# In the style of Puppet 3, trailing spaces included. test_recorded_nodes.py uses complete files.
FUEL_HIERA_YAML = """\
---\x20
  !ruby/sym logger: noop
  !ruby/sym backends:\x20
    - yaml
  !ruby/sym yaml:\x20
    !ruby/sym datadir: /etc/hiera
  !ruby/sym hierarchy:\x20
    - "plugins/ldap%{disable_globals_yaml}"
    - "override/node/%{::fqdn}%{disable_globals_yaml}"
    - astute
  !ruby/sym merge_behavior: deeper
"""


@dataclass
class FuelNode:
    """A node's root directory with Fuel 9's files. ``puppet`` is the version that a stub of Puppet reports."""

    root: Path
    server: Server
    keystone: FakeKeystone
    puppet: str = "3.8.7"
    environment: int = 5

    @property
    def settings(self) -> Path:
        return self.root / "etc/configdb-sync/hiera.yaml"

    @property
    def hiera_yaml(self) -> str:
        return (self.root / "etc/hiera.yaml").read_text()

    def configure(self, **changes: Any) -> None:
        """Write the plugin's settings to the node's ``astute.yaml``, as Fuel does."""
        values = {
            "hiera_backend": True,
            "configdb": "url",
            "configdb_url": self.server.url,
            "auth_url": self.keystone.url,
            "username": "uploader",
            "password": "CANARY-uploader",
            "hiera_username": "reader",
            "hiera_password": PASSWORD,
        }
        metadata = changes.pop("metadata", {})
        data = serialize_environment(self.environment) | {"configdb-sync": serialize_plugin(values | changes, metadata)}
        data |= {"uid": "1", "fqdn": "node-1.example.com", "master_ip": "127.0.0.1", "debug": True}
        write_yaml(self.root / f"etc/fuel/cluster/{self.environment}/astute.yaml", data)

    def run(self, *arguments: str) -> subprocess.CompletedProcess[str]:
        """Run the ``hiera_backend`` script on the node."""
        puppet_stub_dir = self.root.parent / "puppet-stub/puppet"
        puppet_stub_dir.mkdir(parents=True, exist_ok=True)
        (puppet_stub_dir / "version.rb").write_text(f"module Puppet; def self.version; '{self.puppet}'; end; end\n")
        (puppet_stub_dir.parent / "ubuntu.rb").write_text(f"RbConfig::CONFIG['sitelibdir'] = '/{SITE_RUBY}'\n")
        environ = build_node_environ() | {"RUBYLIB": str(puppet_stub_dir.parent), "RUBYOPT": "-rrbconfig -rubuntu"}
        command = [str(SCRIPT), *arguments, "--root", str(self.root)]
        process = subprocess.run(
            command, env=environ, capture_output=True, text=True, check=False, timeout=TIMEOUT_SECONDS
        )
        assert "CANARY" not in process.stdout + process.stderr
        assert process.stderr == ""
        return process

    def run_and_get_status(self, *arguments: str, code: int = 0) -> str:
        """Run the script, check its exit code, and return its last line."""
        process = self.run(*arguments)
        assert process.returncode == code, process.stdout
        return process.stdout.splitlines()[-1]

    def create_files(self) -> None:
        """Create Fuel's files and symlinks."""
        cluster = self.root / f"etc/fuel/cluster/{self.environment}"
        for directory in (cluster, self.root / "etc/hiera", self.root / "etc/puppet"):
            directory.mkdir(parents=True, exist_ok=True)
        (self.root / "etc/hiera/globals.yaml").write_text(GLOBALS)
        for link, target in LINKS.items():
            path = self.root / link
            path.unlink(missing_ok=True)
            path.symlink_to(target.format(self.environment))
        (self.root / "etc/hiera.yaml").write_text(FUEL_HIERA_YAML)
        (self.root / "etc/hiera.yaml").chmod(0o640)
        self.configure()


@contextlib.contextmanager
def create_fuel_nodes(server: Server, *roots: Path) -> Iterator[list[FuelNode]]:
    """Create nodes of environment 5 in the given directories, with a shared fake Keystone."""
    require_programs("ruby")
    with fake_keystone.run_fake_keystone() as keystone:
        keystone.endpoint = server.url
        server.is_authorized = keystone.has_valid_token
        nodes = [FuelNode(root, server, keystone) for root in roots]
        for node in nodes:
            node.create_files()
        yield nodes


def find_secret_files(root: Path) -> list[str]:
    """Return the files that contain a secret, except those that Fuel wrote."""
    paths = [path for path in root.rglob("*") if path.is_file() and not path.is_symlink()]
    secret_paths = [str(path.relative_to(root)) for path in paths if b"CANARY" in path.read_bytes()]
    return [name for name in secret_paths if not name.startswith(FUEL_DIRECTORIES)]


def find_changed_paths(root: Path, old_snapshot: dict[str, tuple[object, ...]]) -> list[str]:
    """Return the paths that differ from a snapshot, ignoring directories that contain no files."""
    new_snapshot = snapshot_contents(root)
    changed_paths = [
        path
        for path in new_snapshot
        if old_snapshot.get(path) != new_snapshot[path] and not _is_empty_tree(root / path)
    ]
    return changed_paths + [path for path in old_snapshot if path not in new_snapshot]


def _is_empty_tree(path: Path) -> bool:
    return path.is_dir() and all(child.is_dir() for child in path.rglob("*"))
