"""Laboratory nodes. Each is an MCollective daemon in a mount namespace with private directories."""

import shlex
import shutil
from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path

from peers import ensure_tool, find_mcollective_root

from tests.lab.processes import PATH, Program

AGENTS_DIR = Path(__file__).with_name("agents")
# The directories besides /etc that we install into on nodes. The daemon must not depend on them.
PRIVATE_DIRS = ("usr/local", "var/cache")
# Nodes do not need these files from the host's /etc.
_IGNORED_ETC_FILES = shutil.ignore_patterns("shadow*", "gshadow*", "private", "hiera", "fuel", "astute.yaml", ".git")


def build_mcollective_command(program: str) -> list[str]:
    """Return the command that runs one of MCollective's programs, such as ``usr/bin/mco``, installed or unpacked."""
    root, ruby = find_mcollective_root(), find_system_ruby()
    assert root is not None
    assert ruby is not None
    return [ruby, f"-I{root / 'usr/lib/ruby/vendor_ruby'}", f"-r{AGENTS_DIR}/ruby3.rb", str(root / program)]


def find_system_ruby() -> str | None:
    """Return a Ruby that is outside the nodes' private directories, or None."""
    ensure_tool("ruby")
    return shutil.which("ruby", path="/usr/bin:/bin")


@dataclass(frozen=True)
class Node:
    """A node. It has its own /etc, /usr/local and /var/cache below ``root``, and shares the rest with the host."""

    node_id: str
    directory: Path
    process: Program

    @property
    def root(self) -> Path:
        """The parent of the node's private directories."""
        return self.directory / "root"

    @property
    def etc(self) -> Path:
        """The node's /etc."""
        return self.root / "etc"

    @property
    def hiera(self) -> Path:
        """The node's /etc/hiera."""
        return self.etc / "hiera"

    @property
    def fuel(self) -> Path:
        """The node's /etc/fuel."""
        return self.etc / "fuel"

    def clear(self) -> None:
        """Remove the node's settings, leaving /etc/hiera, /etc/fuel and the private directories empty."""
        for name in ("astute.yaml", "hiera.yaml", "puppet/hiera.yaml"):
            (self.etc / name).unlink(missing_ok=True)
        shutil.rmtree(self.etc / "configdb-sync", ignore_errors=True)
        for directory in (self.hiera, self.fuel, *(self.root / name for name in PRIVATE_DIRS)):
            directory.mkdir(parents=True, exist_ok=True)
            for path in directory.iterdir():
                shutil.rmtree(path) if path.is_dir() and not path.is_symlink() else path.unlink()

    @property
    def log(self) -> str:
        """The daemon's log."""
        return "".join(path.read_text(errors="replace") for path in sorted(self.directory.glob("mcollective.log*")))


def configure_daemon(directory: Path, node_id: str, bus_config: Sequence[str], log_level: str) -> list[str]:
    """Write the configuration of a node's MCollective daemon to ``directory``, and return the command that runs it.

    ``bus_config`` holds the lines that all members of the bus share.
    """
    agents_dir = directory.parent / "plugins/mcollective/agent"
    if not agents_dir.exists():
        agents_dir.mkdir(parents=True)
        agent_files = [path for path in AGENTS_DIR.glob("*.rb") if path.name != "ruby3.rb"]
        for path in (*AGENTS_DIR.glob("*.ddl"), *agent_files):
            shutil.copy(path, agents_dir)
    # Whoever can read the key of the bus can run commands as root.
    directory.mkdir(mode=0o700, parents=True)
    config_lines = [
        *bus_config,
        f"libdir = {agents_dir.parents[1]}",
        f"identity = {node_id}",
        f"loglevel = {log_level}",
        f"logfile = {directory}/mcollective.log",
        "daemonize = 0",
    ]
    if log_level == "debug":
        # Unlike the daemon's log, the audit log is never rotated, so it has every request.
        config_lines += [
            "rpcaudit = 1",
            "rpcauditprovider = Logfile",
            f"plugin.rpcaudit.logfile = {directory}/audit.log",
        ]
    (directory / "server.cfg").write_text("\n".join(config_lines) + "\n")
    return [*build_mcollective_command("usr/sbin/mcollectived"), "--config", f"{directory}/server.cfg"]


def create_node(directory: Path, node_id: str, bus_config: Sequence[str], log_level: str) -> Node:
    """Configure a node in ``directory`` without starting it. The arguments are those of ``configure_daemon``."""
    daemon_command = shlex.join(["exec", *configure_daemon(directory, node_id, bus_config, log_level)])
    etc = directory / "root/etc"
    shutil.copytree("/etc", etc, symlinks=True, ignore=_IGNORED_ETC_FILES, ignore_dangling_symlinks=True)
    mount_commands = [f"mount --bind '{directory}/root/{name}' /{name}" for name in ("etc", *PRIVATE_DIRS)]
    command = ["unshare", "-m", "--propagation", "private", "sh", "-ec", "\n".join([*mount_commands, daemon_command])]
    environ = {"PATH": PATH, "HOME": "/root", "LANG": "C"}
    node = Node(node_id, directory, Program(command, environ, directory / "console.log"))
    node.clear()
    return node
