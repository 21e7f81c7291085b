"""Nodes with their own processes, network, users, ``/etc`` and state directories, for this machine's programs."""

import os
import shlex
import subprocess
from collections.abc import Callable, Collection, Iterator, Mapping
from collections.abc import Set as AbstractSet
from contextlib import contextmanager, nullcontext
from dataclasses import dataclass
from typing import Any

import psutil
import pytest

from configdb_sync.errors import NodeError
from configdb_sync.fuel.mcollective.outcomes import Outcome, Reply
from configdb_sync.fuel.nodes.health import HealthSample
from configdb_sync.fuel.nodes.services import NodeServices
from tests.fuel.nodes.shell import PATH, emulate_upload, run_command
from tests.peers.node_python import ensure_node_python
from tests.support.rpc import SequentialRpc
from tests.support.tools import require_tool
from tests.support.waiting import wait_until

_UNSHARE = ("unshare", "--net", "--mount", "--uts", "--ipc", "--pid", "--kill-child", "--mount-proc")
_PATH = f"/run/bin:{PATH}"
# The shell stays as process 1 and reaps orphans. When its input ends, the kernel kills all the others.
_INIT = """
mount -t tmpfs -o mode=755 none /run
mkdir /run/bin /run/lock /run/python
mount --bind "$2" /run/python
ln -s /run/python/bin/python2.7 /run/bin
cp -a /etc /run/etc
mount --bind /run/etc /etc
for directory in /dev/shm /var/lib /var/log /etc/apache2/sites-enabled; do
    [ ! -d $directory ] || mount -t tmpfs -o mode=755 none $directory
done
uid=64000
for user in ceilometer cinder glance heat keystone murano neutron nova sahara; do
    uid=$((uid + 1))
    sed -i "/^$user:/d" /etc/passwd /etc/group
    echo "$user:x:$uid:$uid::/:/bin/false" >>/etc/passwd
    echo "$user:x:$uid:" >>/etc/group
done
chmod 1777 /dev/shm
ln -s /usr/bin/mawk /run/bin/awk
hostname "$1"
echo "127.0.0.1 localhost $1" >/run/hosts
mount --bind /run/hosts /etc/hosts
ip link set lo up
echo ready
cat
exit
"""


@dataclass
class Container(SequentialRpc):
    """A node, and the bus that leads to it. As on Ubuntu 14.04, its ``awk`` is mawk, and it has Python 2.7."""

    node_id: str
    pid: int

    @property
    def services(self) -> NodeServices:
        return NodeServices(lambda: nullcontext(self), 120)

    @property
    def enter_command(self) -> list[str]:
        """The start of a command line that runs a program on the node."""
        return ["nsenter", f"--target={self.pid}", "--net", "--mount", "--uts", "--ipc", "--pid"]

    def call_node(self, identity: str, agent: str, action: str, data: Mapping[str, Any]) -> Outcome:
        if agent == "uploadfile":
            # Seen from outside, the link /var/run would lead to this machine's /run.
            path = data["path"].replace("/var/run/", "/run/")
            return emulate_upload(identity, {**data, "path": f"/proc/{self.pid}/root{path}"})
        output = run_command(data["cmd"], _PATH, self.enter_command)
        return Reply(identity, {"stdout": output.stdout, "stderr": output.stderr, "exit_code": output.exit_code})

    def discover(self, *, timeout: float, expected: Collection[str] = ()) -> list[str]:
        return [self.node_id]

    def run(self, script: str) -> str:
        """Run a script that must succeed, and return its output."""
        output = run_command(f"set -e; umask 022\n{script}", _PATH, self.enter_command)
        assert output.exit_code == 0, output.stderr
        return output.stdout.decode().strip()

    def start(self, command: str) -> str:
        """Start a command in the background, and return its process ID."""
        return self.run(f"setsid {command} >>/var/log/console 2>&1 & echo $!")

    def write(self, path: str, text: str) -> None:
        self.run(f"mkdir -p $(dirname {path}); printf %s {shlex.quote(text)} >{path}; chmod 755 {path}")

    def wait_for_command(self, command: str) -> None:
        wait_until(lambda: run_command(command, _PATH, self.enter_command).exit_code == 0)

    def check_health(self) -> HealthSample:
        health = self.services.check_health([self.node_id])[self.node_id]
        assert isinstance(health, HealthSample), health
        return health

    def wait_for_health(self, condition: Callable[[HealthSample], bool]) -> HealthSample:
        """Return the first sample that meets a condition."""
        samples = []

        def is_met() -> bool:
            samples.append(self.check_health())
            return condition(samples[-1])

        try:
            wait_until(is_met)
        except AssertionError as error:
            error.add_note(f"last sample: {samples[-1:]}\n{self.run('tail /var/log/console || true')}")
            raise
        return samples[-1]

    def wait_for_mark(self, item: str) -> str:
        return self.wait_for_health(lambda health: item in health.healthy).healthy[item]

    def restart(self, *programs: str) -> AbstractSet[str] | NodeError:
        return self.services.restart({self.node_id: programs})[self.node_id]


@contextmanager
def run_container(node_id: str) -> Iterator[Container]:
    """Run a node whose host name is not Fuel's default, or skip the test."""
    if os.geteuid() != 0:
        pytest.skip("needs root")
    require_tool("openssl")
    command = [*_UNSHARE, "sh", "-ec", _INIT, "init", f"host{node_id}.test", str(ensure_node_python())]
    # In a session of its own, the node does not get the terminal's Ctrl-C. It ends when this block closes its input.
    with subprocess.Popen(
        command,
        stdin=subprocess.PIPE,
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        text=True,
        umask=0o022,
        start_new_session=True,
    ) as process:
        assert process.stdout is not None
        if (line := process.stdout.readline().strip()) != "ready":
            pytest.skip(f"no mount namespaces here: {line}")
        yield Container(node_id, psutil.Process(process.pid).children()[0].pid)


def connect(containers: list[Container]) -> None:
    """Join nodes in a network, in which each has the address 10.0.0.ID."""
    hub = containers[0]
    hub.run("ip link add name br0 type bridge")
    for node in containers:
        port = f"port{node.node_id}"
        command = f"ip link add name {port} type veth peer name eth0 netns {node.pid}"
        subprocess.run(["nsenter", f"--target={hub.pid}", "--net", *command.split()], check=True)
        hub.run(f"ip link set {port} master br0 up; ip link set br0 up")
        node.run(f"ip address add 10.0.0.{node.node_id}/24 dev eth0; ip link set eth0 up")
