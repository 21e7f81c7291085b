"""A real shell for the scripts of ``nodes.services``, whose fixed paths lead into a test's directory."""

import os
import shlex
import shutil
import sys
from collections.abc import Mapping
from contextlib import nullcontext
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from configdb_sync.errors import NodeError
from configdb_sync.fuel.mcollective.outcomes import Outcome, Reply
from configdb_sync.fuel.nodes.services import NodeServices
from tests.fuel.nodes.process_table import ACCOUNTS_MODULE, ProcessTable
from tests.fuel.nodes.shell import PATH, ShellRpc
from tests.hiera_backend.backend import require_programs
from tests.support.manifests import write_files
from tests.support.tools import require_tool

NODE = "46"
NODE_PYTHON = os.environ.get("TEST_NOVA_PYTHON") or sys.executable
"""It must have oslo.config. Set the variable to a Python 2.7 with Mitaka's Nova to test what Fuel 9 has."""
FIXED_PATHS = (
    "/run/systemd/system",
    "/etc/puppet/modules",
    "/var/log/puppet.log",
    "/etc/init/",
    "/etc/nova/",
    "/etc/cinder/",
    "/etc/wsrepclustercheckrc",
    "/etc/heat/",
    "/etc/keystone/",
    "/etc/neutron/",
    "/etc/apache2",
    "/var/lib/",
    "/var/run/",
    "/proc/",
)
NODE_TOOLS = {"awk": "mawk"}
"""The programs that every node has but this machine's system directories may lack, and the tool for each.

Ubuntu's awk is mawk. Installing Pacemaker for other tests makes gawk this machine's default.
"""

INI_TYPE = """
Puppet::Type.newtype(:example_config) do
  newparam(:name, :namevar => true)
  ensurable do
    defaultto :present
    newvalue(:present) { raise 'not implemented' }
    newvalue(:absent) { File.write(ENV['INI_FILE'], resource.partition_lines[1].join) }
    def retrieve
      resource.partition_lines[0].empty? ? :absent : :present
    end
  end

  newproperty(:value) do
    munge { |value| value.to_s }
    def retrieve
      resource.partition_lines[0].join.split(' = ').last.to_s.strip
    end
  end

  # Returns the option's lines, and the others.
  def partition_lines
    section = nil
    File.readlines(ENV['INI_FILE'], :encoding => 'UTF-8').partition do |line|
      section = line[/^\\[(.*)\\]$/, 1] || section
      "#{section}/#{line.split(' = ').first}" == self[:name]
    end
  end
end
"""


@dataclass
class RootedShell(ShellRpc):
    """Runs the scripts with their fixed paths moved below ``root``, so that they do not depend on this machine."""

    root: Path = Path()

    def call_node(self, identity: str, agent: str, action: str, data: Mapping[str, Any]) -> Outcome:
        if "cmd" not in data:
            return super().call_node(identity, agent, action, data)
        # The path of an inbox comes from an earlier reply, so it has been moved already.
        command = data["cmd"].replace(f"{self.root}/var/run/", "/var/run/")
        for path in FIXED_PATHS:
            command = command.replace(path, f"{self.root}{path}")
        return super().call_node(identity, agent, action, {**data, "cmd": command})

    @property
    def services(self) -> NodeServices:
        return NodeServices(lambda: nullcontext(self), 120)

    @property
    def processes(self) -> ProcessTable:
        return ProcessTable(self.root / "proc")

    def install_upstart(self, pids: Mapping[str, int]) -> None:
        """Have Upstart list running jobs, given the main process of each."""
        listing = shlex.quote("".join(f"{job} start/running, process {pid}\n" for job, pid in pids.items()))
        self.install("initctl", f"case $1 in version) echo upstart ;; list) printf %s {listing} ;; esac")

    def configure_pacemaker(self, agents: Mapping[str, str]) -> None:
        """Write Pacemaker's configuration, given the agent of each primitive."""
        lines = [f'<primitive class="ocf" id="{name}" provider="fuel" type="{agents[name]}"/>' for name in agents]
        write_files(self.root, {"var/lib/pacemaker/cib/cib.xml": "\n".join(lines)})

    def install(self, program: str, script: str) -> None:
        install_program(self.root / "bin", program, script)

    def reply_with(self, stdout: bytes) -> None:
        self.intercept = lambda node_id, *_: Reply(node_id, {"stdout": stdout, "stderr": b"", "exit_code": 0})


def install_program(directory: Path, program: str, script: str) -> None:
    write_files(directory, {program: f"#!/bin/sh\n{script}\n"})
    (directory / program).chmod(0o755)


def get_message(result: object) -> str:
    assert isinstance(result, NodeError)
    assert result.node == NODE
    return result.message


def create_shell(tmp_path: Path) -> RootedShell:
    shell = RootedShell(path=f"{tmp_path}/bin:{PATH}", root=tmp_path)
    (tmp_path / "var/run").mkdir(parents=True, exist_ok=True)
    shell.processes.add(1, "root", "/sbin/init", parent=0)
    write_files(tmp_path, {"site/sitecustomize.py": ACCOUNTS_MODULE})
    shell.install("python2.7", f'PYTHONPATH={tmp_path}/site exec {shlex.quote(NODE_PYTHON)} "$@"')
    for name, tool in NODE_TOOLS.items():
        shell.install(name, f'exec {shlex.quote(require_tool(tool))} "$@"')
    return shell


def set_up_puppet(shell: RootedShell) -> tuple[Path, Path]:
    """Give the real Puppet the type ``example_config``. Return the paths of that type's file and of the log."""
    require_programs("ruby", "puppet")
    ini_file, log = shell.root / "example.conf", shell.root / "var/log/puppet.log"
    log.parent.mkdir(parents=True)
    write_files(shell.root / "etc/puppet/modules", {"example/lib/puppet/type/example_config.rb": INI_TYPE})
    directory_options = ("confdir", "vardir", "publicdir", "logdir", "rundir")
    directories = " ".join(f"--{name} {shell.root}/{name}" for name in directory_options)
    shell.install("puppet", f'exec {shutil.which("puppet")} "$@" {directories}')
    shell.environ = {**os.environ, "PATH": f"{shell.root}/bin:{os.environ['PATH']}", "INI_FILE": str(ini_file)}
    return ini_file, log
