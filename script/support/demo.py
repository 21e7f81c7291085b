"""Show a plan, a sync, an override and its removal on a temporary copy of some node directories."""

from __future__ import annotations

import argparse
import difflib
import hashlib
import json
import os
import shlex
import shutil
import stat
import subprocess
import sys
import tempfile
import textwrap
from collections.abc import Iterator, Mapping
from dataclasses import dataclass
from pathlib import Path
from typing import Any, NamedTuple

from rich.console import Console
from rich.text import Text

from configdb_sync.errors import ConfigDBSyncError, NodeError
from configdb_sync.hiera import hierarchy
from configdb_sync.hiera.data_source_config import DEFAULT_DATA_SOURCES
from configdb_sync.hiera.data_sources import map_data_sources_to_files
from configdb_sync.hiera.documents import HieraReader
from configdb_sync.hiera.layouts import NodeFacts, detect_layout, extract_facts
from configdb_sync.nodes.directory import DirectoryNodes
from configdb_sync.nodes.node_files import NodeSnapshot

ROOT = Path(__file__).resolve().parents[2]
EXAMPLE = ROOT / "examples/small-cloud"
NODES = "nodes"
HIERA_YAML = "hiera.yaml"
WIDTH = 96
# The demo overrides one of these keys if the node has it.
PREFERRED_KEYS = ("debug", "verbose")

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
Fuel installs OpenStack clouds. It computes the settings of every server of a cloud, called a "node", and writes them
to YAML files in /etc/hiera on that node, where Puppet reads them. ConfigDB is a service that stores these settings and
lets people override them. configdb-sync uploads the nodes' settings to ConfigDB and writes the overrides to the nodes.

This demo works on a copy of {source}, which holds one directory for each node ({count}).
ConfigDB runs inside the command, with its data in the same temporary directory.
"""


class DemoError(Exception):
    """The demo cannot continue."""


@dataclass(frozen=True)
class DemoOverride:
    """The boolean setting to override on a node, and its new value."""

    environment: str
    node_id: str
    key: str
    value: bool

    @property
    def value_json(self) -> str:
        return json.dumps(self.value)


class BooleanSetting(NamedTuple):
    key: str
    data_source: str
    value: bool


class Session:
    """Runs and prints commands in a temporary directory."""

    def __init__(self, directory: Path, console: Console) -> None:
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
        inherited = {
            name: value for name, value in os.environ.items() if not name.startswith(("CONFIGDB_SYNC_", "OS_"))
        }
        self.environ: Mapping[str, str] = inherited | overrides

    def print_paragraphs(self, text: str) -> None:
        width = min(WIDTH, self._console.width)
        for paragraph in text.strip("\n").split("\n\n"):
            self._console.print(textwrap.fill(" ".join(paragraph.split()), width), highlight=False, markup=False)
            self._console.print()

    def print_heading(self, text: str) -> None:
        self._console.rule(Text(text, style="bold"), align="left", style="dim")

    def run_command(self, *arguments: str) -> None:
        """Print a command and run it. Raises ``DemoError`` if it fails."""
        self._console.print(f"$ {shlex.join(arguments)}", style="bold", highlight=False, markup=False, soft_wrap=True)
        sys.stdout.flush()
        process = subprocess.run(arguments, cwd=self._directory, env=self.environ, check=False)
        if process.returncode:
            raise DemoError(f"the command failed with exit code {process.returncode}")
        self._console.print()

    def run_for_json(self, *arguments: str) -> Any:
        """Run a command silently and return its parsed JSON output."""
        process = subprocess.run(
            arguments, cwd=self._directory, env=self.environ, check=False, stdout=subprocess.PIPE, text=True
        )
        if process.returncode:
            raise DemoError(f"{shlex.join(arguments)} failed with exit code {process.returncode}")
        return json.loads(process.stdout)

    def build_shell_commands(self) -> list[str]:
        """Return the shell commands that put a user into this session's directory and environment."""
        names = sorted(name for name in self.environ if name.startswith("CONFIGDB_SYNC_"))
        exports = [f"{name}={shlex.quote(self.environ[name])}" for name in names]
        path = f"PATH={shlex.quote(str(Path(sys.executable).parent))}:$PATH"
        return [f"cd {shlex.quote(str(self._directory))}", f"export {' '.join([*exports, path])}"]

    def print_changes(self, old_files: Mapping[str, bytes]) -> None:
        """Show the changed lines of the nodes' files since ``old_files``."""
        new_files = read_files(self.nodes)
        changed_paths = [
            path for path in sorted(old_files.keys() | new_files.keys()) if old_files.get(path) != new_files.get(path)
        ]
        for path in changed_paths:
            self._console.print(f"{NODES}/{path}", style="bold", highlight=False, markup=False, soft_wrap=True)
            for line in diff_lines(old_files.get(path, b""), new_files.get(path, b"")):
                style = "green" if line.startswith("+") else "red"
                self._console.print(f"  {line}", style=style, highlight=False, markup=False, soft_wrap=True)
        self._console.print(
            f"({len(new_files) - len(changed_paths)} other files and links are unchanged.)\n", highlight=False
        )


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


def compute_checksum(files: Mapping[str, bytes]) -> str:
    hasher = hashlib.sha256()
    for name, content in files.items():
        hasher.update(f"{name} {hashlib.sha256(content).hexdigest()}\n".encode())
    return hasher.hexdigest()


def diff_lines(old_content: bytes, new_content: bytes) -> Iterator[str]:
    old_lines, new_lines = (text.decode(errors="replace").splitlines() for text in (old_content, new_content))
    for line in difflib.unified_diff(old_lines, new_lines, lineterm="", n=0):
        if line[:1] in {"+", "-"} and not line.startswith(("+++", "---")):
            yield f"{line[0]} {line[1:]}"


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


def choose_override(session: Session, environment: str, node_ids: list[str]) -> DemoOverride:
    """Choose a node in the middle of the list, and one of its boolean settings."""
    node_id = node_ids[len(node_ids) // 2]
    files = read_node(session, node_id).files
    # Hiera reads globals first, so its keys hide those in the base files.
    paths = [path for path in ("globals.yaml", *detect_layout(files).base_files) if path in files]
    candidates = [
        BooleanSetting(key, path.removesuffix(".yaml"), value)
        for path in paths
        for key, value in HieraReader().read(files[path].content).values.items()
        if isinstance(value, bool)
    ]
    candidates.sort(key=lambda candidate: candidate.key not in PREFERRED_KEYS)
    for key, data_source, value in candidates:
        if _find_data_source(session, environment, node_id, key) == data_source:
            return DemoOverride(environment, node_id, key, not value)
    raise DemoError(f"node {node_id} has no boolean setting for the demo to override")


def _find_data_source(session: Session, environment: str, node_id: str, key: str) -> str:
    """Return the name of the data source in which ``lookup`` finds a key for a node."""
    scope = ("--env", environment, "--node", node_id)
    explanation = session.run_for_json("configdb-sync", "lookup", key, *scope, "--explain", "--format", "json")
    return str(explanation["data_source"])


def show_lookup(session: Session, override: DemoOverride) -> None:
    """Show the value that Puppet reads, using ``lookup`` and, if it is installed, Hiera."""
    session.run_command(
        "configdb-sync", "lookup", override.key, "--env", override.environment, "--node", override.node_id, "--explain"
    )
    if shutil.which("hiera", path=session.environ["PATH"]):
        session.print_paragraphs("Hiera itself reads the same value from the node's files:")
        node = read_node(session, override.node_id)
        facts = read_node_facts(node)
        prepare_hiera(session.nodes.parent, node, facts)
        scope = [f"::fqdn={facts.fqdn}"] if facts.fqdn else []
        session.run_command("env", f"RUBYOPT=-r./{ALIASES_FILE}", "hiera", "--config", HIERA_YAML, override.key, *scope)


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
    """Copy the nodes in ``source``, then run and narrate the five steps of the demo. Raises ``DemoError``."""
    node_ids = copy_nodes(source, session.nodes)
    environment = str(read_node_facts(read_node(session, node_ids[0])).environment)
    options = ("--env", environment, "--from", NODES)
    original_files = read_files(session.nodes)
    source_name = source.relative_to(ROOT) if source.is_relative_to(ROOT) else source
    session.print_paragraphs(
        INTRODUCTION.format(source=source_name, count=f"{len(node_ids)} nodes" if len(node_ids) > 1 else "1 node")
    )

    session.print_heading("1. The plan")
    session.print_paragraphs(
        "A plan changes nothing. ConfigDB is still empty, so every file would be uploaded: each becomes a document, "
        'stored under its node and the name of the file (its "data source").'
    )
    session.run_command("configdb-sync", "plan", *options)

    session.print_heading("2. The first run")
    session.print_paragraphs("This uploads every file. No file on a node changes, because nothing is overridden yet.")
    session.run_command("configdb-sync", "sync", *options)

    override = choose_override(session, environment, node_ids)
    scope = ("--env", environment, "--node", override.node_id)
    session.print_heading("3. An override")
    session.print_paragraphs(
        f"Now `{override.key}` is set to {override.value_json} for node {override.node_id} only. "
        "ConfigDB keeps the value that the node uploaded, and stores the override beside it as a rule."
    )
    session.print_paragraphs("Before that, Puppet reads:")
    show_lookup(session, override)
    session.run_command("configdb-sync", "override", "set", f"{override.key}={override.value_json}", *scope)

    session.print_heading("4. The second run writes it to the node")
    session.print_paragraphs("It writes only the files that hold the setting, and changes only this setting in them.")
    session.run_command("configdb-sync", "sync", *options)
    session.print_paragraphs("These lines changed in the files:")
    session.print_changes(original_files)
    session.print_paragraphs("Now Puppet reads the override:")
    show_lookup(session, override)

    session.print_heading("5. The override is removed")
    session.run_command("configdb-sync", "override", "unset", override.key, *scope)
    session.print_paragraphs("The third run restores the node's own value:")
    session.run_command("configdb-sync", "sync", *options)

    final_files = read_files(session.nodes)
    session.print_paragraphs(
        f"Checksum of the {len(original_files)} files and links at the start: {compute_checksum(original_files)[:16]}, "
        f"and of the {len(final_files)} now: {compute_checksum(final_files)[:16]}."
    )
    if final_files != original_files:
        session.print_changes(original_files)
        raise DemoError("the files differ from what they were at the start")
    session.print_paragraphs("All files are byte for byte the same as at the start.")


def main() -> int:
    parser = argparse.ArgumentParser(prog="script/demo", description=__doc__)
    parser.add_argument(
        "directory", nargs="?", type=Path, default=EXAMPLE, help="node trees: DIRECTORY/node-<id>/etc/hiera/..."
    )
    parser.add_argument("--keep", action="store_true", help="keep the copy, so that you can try more commands")
    arguments = parser.parse_args()
    console = Console(highlight=False, width=None if sys.stdout.isatty() else WIDTH)
    temporary_dir = Path(tempfile.mkdtemp(prefix="configdb-sync-demo-"))
    try:
        session = Session(temporary_dir, console)
        run_demo(session, arguments.directory.resolve())
        if arguments.keep:
            session.print_paragraphs("The copy was kept. To continue with it, run:")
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
