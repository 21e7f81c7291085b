"""Show an override from its rule to its rollout plan, on a temporary copy of some node directories."""

from __future__ import annotations

import argparse
import json
import os
import re
import shlex
import shutil
import stat
import subprocess
import sys
import tempfile
import textwrap
from collections.abc import Mapping
from pathlib import Path

from rich.console import Console
from rich.text import Text

from configdb_sync.basics.hiera import hierarchy
from configdb_sync.basics.hiera.data_source_config import DEFAULT_DATA_SOURCES
from configdb_sync.basics.hiera.data_sources import map_data_sources_to_files
from configdb_sync.basics.hiera.documents import HieraReader
from configdb_sync.basics.hiera.layouts import NodeFacts, detect_layout, extract_facts
from configdb_sync.core.inventory.nodes import Node
from configdb_sync.errors import ConfigDBSyncError, NodeError
from configdb_sync.fuel.nodes.directory import DirectoryNodes
from configdb_sync.fuel.nodes.node_files import NodeSnapshot

ROOT = Path(__file__).resolve().parents[2]
EXAMPLE = ROOT / "examples/small-cloud"
EXAMPLE_MANIFESTS = ROOT / "examples/modules"
NODES = "nodes"
HIERA_YAML = "hiera.yaml"
WIDTH = 96
PORT_KEY, TRANSPORT_KEY = "syslog.syslog_port", "syslog.syslog_transport"
TRANSPORT_VALUE = re.compile(rb"""(syslog_transport: ['"]?)(tcp|udp)""")

# Fuel's files contain YAML aliases. The Ruby of its nodes accepts them; Ruby 3.1 and later must be asked to.
ALIASES_FILE = "yaml_aliases.rb"
ALIASES_SOURCE = """\
require 'date'
require 'yaml'

if Psych::VERSION.to_i >= 4
  def YAML.load(text, **options)
    safe_load(text, aliases: true, permitted_classes: [Symbol, Date, Time], **options)
  end
end
"""

INTRODUCTION = """
Fuel installs OpenStack clouds. It writes the settings of each server ("node") to YAML files in /etc/hiera, where
Puppet's tasks read them. configdb-sync stores these settings in ConfigDB, lets you override them, and has Fuel redeploy
the nodes that this affects. This demo needs no Fuel: it works on a copy of {source}.
"""


class DemoError(Exception):
    """The demo cannot continue."""


class Session:
    """Runs and prints commands in a temporary directory."""

    def __init__(self, directory: Path, console: Console, manifests: Path | None) -> None:
        self.nodes = directory / NODES
        self._directory = directory
        self._console = console
        settings = directory / "settings.yaml"
        settings.touch(mode=0o600)
        settings.write_text("{}\n", encoding="utf-8")
        overrides = {
            "CONFIGDB_SYNC_SETTINGS": str(settings),
            "CONFIGDB_SYNC_STATE": str(directory / "state"),
            "PATH": f"{Path(sys.executable).parent}{os.pathsep}{os.environ.get('PATH', os.defpath)}",
        }
        if manifests is not None:
            overrides["CONFIGDB_SYNC_MANIFESTS"] = str(manifests)
        inherited = {
            name: value for name, value in os.environ.items() if not name.startswith(("CONFIGDB_SYNC_", "OS_"))
        }
        self.environ: Mapping[str, str] = inherited | overrides

    def print_paragraph(self, text: str) -> None:
        self._console.print(textwrap.fill(" ".join(text.split()), min(WIDTH, self._console.width)), markup=False)

    def print_heading(self, text: str) -> None:
        self._console.print()
        self._console.rule(Text(text, style="bold"), align="left", style="dim")

    def run_command(self, *arguments: str, summary_only: bool = False, **variables: str) -> None:
        """Print a command and its output, or only the first line of that. Raises ``DemoError`` if it fails."""
        command = f"$ {shlex.join(arguments)}{' | head -1' if summary_only else ''}"
        self._console.print(command, style="bold", markup=False, soft_wrap=True)
        process = subprocess.run(
            arguments,
            cwd=self._directory,
            env={**self.environ, **variables},
            check=False,
            stdout=subprocess.PIPE if summary_only else None,
            text=True,
        )
        if summary_only:
            self._console.out(process.stdout if process.returncode else process.stdout.partition("\n")[0])
        if process.returncode:
            raise DemoError(f"the command failed with exit code {process.returncode}")

    def build_shell_commands(self) -> list[str]:
        """Return the shell commands that put a user into this session's directory and environment."""
        names = sorted(name for name in self.environ if name.startswith("CONFIGDB_SYNC_"))
        exports = [f"{name}={shlex.quote(self.environ[name])}" for name in names]
        path = f"PATH={shlex.quote(str(Path(sys.executable).parent))}:$PATH"
        return [f"cd {shlex.quote(str(self._directory))}", f"export {' '.join([*exports, path])}"]


def read_files(root: Path) -> dict[str, bytes]:
    """Return the content of every file and the target of every link below ``root``, by path."""
    contents = {}
    for path in sorted(root.rglob("*")):
        name = path.relative_to(root).as_posix()
        if path.is_symlink():
            contents[name] = b"link to " + os.fsencode(path.readlink())
        elif path.is_file():
            contents[name] = path.read_bytes()
    return contents


def copy_nodes(source: Path, destination: Path) -> list[str]:
    """Make a writable copy of the node directories, preserving links. Return the node IDs."""
    if not source.is_dir():
        raise DemoError(f"{source} is not a directory")
    directories = sorted(path for path in source.glob("node-*") if (path / "etc/hiera").is_dir())
    if not directories:
        raise DemoError(f"{source} contains no node-<id>/etc/hiera")
    for directory in directories:
        shutil.copytree(directory, destination / directory.name, symlinks=True)
    for path in [destination, *destination.rglob("*")]:
        if not path.is_symlink():
            path.chmod(stat.S_IMODE(path.stat().st_mode) | (0o700 if path.is_dir() else 0o600))
    return sorted(
        (directory.name.removeprefix("node-") for directory in directories), key=lambda text: (len(text), text)
    )


def read_node(session: Session, node_id: str) -> NodeSnapshot:
    """Read a node's files and resolve its links, as a sync does. Raises ``NodeError``."""
    (node,) = DirectoryNodes(session.nodes, env=None).read([node_id])
    if isinstance(node, NodeError):
        raise node
    return node


def read_node_facts(node: NodeSnapshot) -> NodeFacts:
    """Return the facts in a node's base files. Raises ``DemoError`` if they are missing or invalid."""
    try:
        layout = detect_layout(node.files)
        return extract_facts(
            layout, {path: HieraReader().read(node.files[path].content).values for path in layout.base_files}
        )
    except ConfigDBSyncError as error:
        raise DemoError(f"node {node.node_id}: {error}") from error


def show_values(session: Session, node_id: str, *keys: str) -> None:
    """Show the values that Puppet reads on a node, with Hiera itself if it is installed."""
    if not shutil.which("hiera", path=session.environ["PATH"]):
        for key in keys:
            session.run_command("configdb-sync", "lookup", key, "--node", node_id)
        return
    node = read_node(session, node_id)
    facts = read_node_facts(node)
    prepare_hiera(session.nodes.parent, node, facts)
    scope = [f"::fqdn={facts.fqdn}"] if facts.fqdn else []
    for key in keys:
        session.run_command("hiera", "--config", HIERA_YAML, key, *scope, RUBYOPT=f"-r./{ALIASES_FILE}")


def switch_syslog_transport(session: Session, original_files: Mapping[str, bytes]) -> None:
    """Write the nodes' files as Fuel would after that change in its UI: from its own data, without any override."""
    for name, content in original_files.items():
        if not (session.nodes / name).is_symlink():
            (session.nodes / name).write_bytes(
                TRANSPORT_VALUE.sub(lambda match: match[1] + (b"udp" if match[2] == b"tcp" else b"tcp"), content)
            )


def prepare_hiera(directory: Path, node: NodeSnapshot, facts: NodeFacts) -> None:
    """Write what Hiera needs to ``directory``: the node's files and its hierarchy, or Fuel's if it has none."""
    # Hiera gets plain copies. It would follow an absolute link to this machine's /etc, and would not recognize a link
    # that a copy tool has turned into a text file.
    datadir = directory / "hiera"
    for path, file in node.files.items():
        (datadir / path).parent.mkdir(parents=True, exist_ok=True)
        (datadir / path).write_bytes(file.content)
    if node.hiera_yaml is None:
        paths = map_data_sources_to_files(
            DEFAULT_DATA_SOURCES[detect_layout(node.files)], facts.scope, node.files
        ).sources.values()
        levels = tuple(path.removesuffix(".yaml") for path in paths)
    else:
        levels = hierarchy.parse(node.hiera_yaml).levels
    config = f":backends: [yaml]\n:hierarchy: {json.dumps(levels)}\n:yaml:\n  :datadir: {json.dumps(str(datadir))}\n"
    (directory / HIERA_YAML).write_text(config, encoding="utf-8")
    (directory / ALIASES_FILE).write_text(ALIASES_SOURCE, encoding="utf-8")


def run_demo(session: Session, source: Path) -> None:
    """Copy the nodes in ``source``, then run and narrate the steps of the demo. Raises ``DemoError``."""
    facts_by_id = {
        node_id: read_node_facts(read_node(session, node_id)) for node_id in copy_nodes(source, session.nodes)
    }
    roles_by_id = {node_id: Node.from_facts(facts, ()).roles for node_id, facts in facts_by_id.items()}
    node_id = min(roles_by_id, key=lambda candidate: "compute" not in roles_by_id[candidate])
    role = "compute" if "compute" in roles_by_id[node_id] else next(iter(roles_by_id[node_id]), "compute")
    original_files = read_files(session.nodes)
    session.print_paragraph(INTRODUCTION.format(source=source.relative_to(ROOT) if source == EXAMPLE else source))

    session.print_heading("1. Upload the nodes' settings")
    environment = str(facts_by_id[node_id].environment)
    session.run_command("configdb-sync", "sync", "--env", environment, "--from", NODES, summary_only=True)

    session.print_heading(f"2. Override two keys on the {role} nodes for eight hours")
    assignments = ("debug=true", f"{PORT_KEY}=1514")
    session.run_command("configdb-sync", "override", "set", *assignments, "--role", role, "--for", "8h")

    session.print_heading("3. Plan the rollout")
    session.print_paragraph(
        "Fuel would not notice the change. On a master, `deploy` redeploys the affected nodes completely, in batches,"
        " and checks after each batch that their services still run:"
    )
    session.run_command("configdb-sync", "deploy", "--dry-run")

    session.print_heading(f"4. Write the files, and read them as Puppet does on node {node_id}")
    session.run_command("configdb-sync", "sync", summary_only=True)
    show_values(session, node_id, "debug", PORT_KEY, TRANSPORT_KEY)

    session.print_heading("5. Fuel changes a neighboring key")
    session.print_paragraph(
        f"Someone switches {TRANSPORT_KEY} in the Fuel UI, and Fuel rewrites the files without the overrides."
        " After the next sync, the block has both Fuel's change and ours:"
    )
    switch_syslog_transport(session, original_files)
    fuel_files = read_files(session.nodes)
    session.run_command("configdb-sync", "sync", summary_only=True)
    show_values(session, node_id, PORT_KEY, TRANSPORT_KEY)

    session.print_heading("6. Remove the overrides early")
    session.run_command("configdb-sync", "override", "unset", "debug", PORT_KEY, "--role", role, summary_only=True)
    session.run_command("configdb-sync", "sync", summary_only=True)
    if changed_names := {name for name, _ in read_files(session.nodes).items() ^ fuel_files.items()}:
        raise DemoError(f"these files differ from what Fuel wrote: {', '.join(sorted(changed_names))}")
    session.print_paragraph("All files are byte for byte as Fuel last wrote them.")


def main() -> int:
    parser = argparse.ArgumentParser(prog="script/demo", description=__doc__)
    parser.add_argument(
        "directory", nargs="?", type=Path, default=EXAMPLE, help="node trees: DIRECTORY/node-<id>/etc/hiera/..."
    )
    parser.add_argument("--keep", action="store_true", help="keep the copy, so that you can try more commands")
    parser.add_argument("--manifests", type=Path, metavar="DIR", help="your Puppet modules, to show who reads a key")
    arguments = parser.parse_args()
    source = arguments.directory.resolve()
    manifests = arguments.manifests or (EXAMPLE_MANIFESTS if source == EXAMPLE else None)
    console = Console(highlight=False, width=None if sys.stdout.isatty() else WIDTH)
    temporary_dir = Path(tempfile.mkdtemp(prefix="configdb-sync-demo-"))
    try:
        session = Session(temporary_dir, console, manifests and manifests.resolve())
        run_demo(session, source)
        if arguments.keep:
            session.print_paragraph("The copy was kept. To continue with it, run:")
            for line in session.build_shell_commands():
                console.print(f"  {line}", markup=False, soft_wrap=True)
    except (DemoError, ConfigDBSyncError, OSError) as error:
        console.print(f"demo: {error}", style="red", markup=False, soft_wrap=True)
        return 1
    finally:
        if not arguments.keep:
            shutil.rmtree(temporary_dir, ignore_errors=True)
    return 0


if __name__ == "__main__":
    sys.exit(main())
