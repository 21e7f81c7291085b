"""Nodes on which the real scripts ask real oslo.config about the options of two small services.

To ask Mitaka's Nova instead of the small one, set ``TEST_NOVA_PYTHON`` to a Python 2.7 that has it.
"""

import os
import re
import shlex
import subprocess
import sys
from collections.abc import Mapping
from contextlib import nullcontext
from pathlib import Path
from typing import Any

from configdb_sync.fuel.mcollective.outcomes import NoReply, Outcome, Reply
from configdb_sync.fuel.nodes.services import NodeServices
from tests.fuel.nodes.shell import PATH, ShellRpc
from tests.support.manifests import write_files

_NOVA_PYTHON = os.environ.get("TEST_NOVA_PYTHON")
_NOVA = """
print("Imports may be noisy.")
OPTIONS = {
    "DEFAULT": [
        cfg.FloatOpt("cpu_allocation_ratio", default=0.0),
        cfg.FloatOpt("ram_allocation_ratio", default=0.0),
        cfg.IntOpt("quota_instances", default=10, help="Number of instances allowed per project"),
        cfg.StrOpt("my_ip", default="192.0.2.1"),
        cfg.PortOpt("metadata_port", default=8775),
        cfg.MultiStrOpt("pci_alias", default=[]),
    ],
    "libvirt": [cfg.StrOpt("cpu_mode", choices=["host-model", "host-passthrough"])],
    "vnc": [cfg.StrOpt("novncproxy_base_url", deprecated_group="DEFAULT")],
    "neutron": [cfg.StrOpt("password", secret=True)],
}
"""
_CINDER = """
cfg.CONF.register_opt(cfg.IntOpt("unlisted"))
OPTIONS = {None: [cfg.ListOpt("enabled_backends"), cfg.IntOpt("volume_clear_size"), cfg.IntOpt("dial", secret=True)]}
OPTIONS[None] += map(cfg.StrOpt, ["reserved_percentage", "volume_clear", "zoning_mode", "quota_volumes", "offload"])
OPTIONS["database"] = [cfg.StrOpt("reserved_percentage")]
"""
_CINDER_MODULES = {
    "cinder/volume/drivers/lvm.py": "Opt('reserved_percentage'), Opt(\n'volume_clear'), configuration.volume_clear",
    "cinder/volume/manager.py": "Opt('zoning_mode'), Opt('offload'), CONF.offload",
    "cinder/utils.py": "CONF.volume_clear, CONF.quota_volumes",
    "cinder/tests/test_lvm.py": "CONF.reserved_percentage",
}
_READ_OPTION = """
import sys
from oslo_config import cfg
import nova.opts
if hasattr(nova.opts, "OPTIONS"):
    for group, options in nova.opts.list_opts():
        cfg.CONF.register_opts(options, None if group == "DEFAULT" else group)
else:
    import nova.compute.opts, nova.virt.opts
    cfg.CONF.register_opt(cfg.StrOpt("password"), "neutron")
cfg.CONF(["--config-file", sys.argv[1]])
section, name = sys.argv[2].split("/")
try:
    print(cfg.CONF[name] if section == "DEFAULT" else cfg.CONF[section][name])
except cfg.Error:
    print("an exception")
"""


class InstalledServices(ShellRpc):
    """A bus on which each node has its own ``/etc``. ``asked_ids`` are the nodes that have imported a service."""

    def __init__(self, root: Path) -> None:
        super().__init__(f"{root}/bin:{PATH}", {"PYTHONPATH": f"{root}/site"})
        self.root = root
        self.silent_ids: set[str] = set()
        self.contacted_ids: set[str] = set()
        self.asked_ids: list[str] = []
        self.services = NodeServices(lambda: nullcontext(self), 60)
        write_files(root, {"bin/python2.7": f'#!/bin/sh\nexec {shlex.quote(_NOVA_PYTHON or sys.executable)} "$@"\n'})
        (root / "bin/python2.7").chmod(0o755)
        (root / "tmp").mkdir()
        self._install("cinder", _CINDER, "cinder.drivers = cinder.missing:list_opts")
        write_files(root / "site", _CINDER_MODULES)
        if not _NOVA_PYTHON:
            self._install("nova", _NOVA)

    def _install(self, project: str, source: str, other_entry_point: str = "") -> None:
        entry_points = f"[oslo.config.opts]\n{project} = {project}.opts:list_opts\n{other_entry_point}\n"
        files = {
            f"{project}/__init__.py": "",
            f"{project}/opts.py": f"from oslo_config import cfg\n{source}\nlist_opts = OPTIONS.items\n",
            f"{project}-1.dist-info/METADATA": f"Name: {project}\nVersion: 1\n",
            f"{project}-1.dist-info/entry_points.txt": entry_points,
        }
        write_files(self.root / "site", files)

    def write(self, node_id: int | str, text: str, name: str = "nova/nova.conf") -> None:
        """Write a file below a node's ``/etc``."""
        write_files(self.root, {f"{node_id}/etc/{name}": text})

    def read_as_nova(self, text: str, title: str) -> str:
        """Return what oslo.config reads for an option from a file with this text."""
        self.write("judge", text)
        command = [f"{self.root}/bin/python2.7", "-Bc", _READ_OPTION, f"{self.root}/judge/etc/nova/nova.conf", title]
        return subprocess.check_output(command, env=self.environ, text=True).splitlines()[-1]

    def call_node(self, identity: str, agent: str, action: str, data: Mapping[str, Any]) -> Outcome:
        self.contacted_ids.add(identity)
        if identity in self.silent_ids:
            return NoReply(identity, "the node is down")
        if "cmd" not in data:
            return super().call_node(identity, agent, action, data)
        root = f"{self.root}/{identity}"
        if shlex.split(data["cmd"])[7:10:2] == ["python", "describe"]:  # timeout -k 5 60 sh -c TEXT NAME INBOX ACTION
            self.asked_ids.append(identity)
        command = re.sub(r'"(/etc/|/var/)', rf'"{root}\1', data["cmd"])
        command = command.replace(" /var/run/", f" {self.root}/tmp/")
        # The services of this machine must not pass for the node's.
        command = command.replace("/run/systemd/", f"{root}/run/systemd/")
        outcome = super().call_node(identity, agent, action, {"cmd": command})
        assert isinstance(outcome, Reply)
        return Reply(identity, {**outcome.data, "stdout": outcome.data["stdout"].replace(root.encode(), b"")})
