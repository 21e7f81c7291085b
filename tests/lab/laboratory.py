"""Starts and stops a broker together with its nodes."""

import contextlib
import os
import secrets
import shutil
import subprocess
import tempfile
import time
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, replace
from pathlib import Path

from peers import ensure_tool, find_mcollective_root

from configdb_sync.errors import BusError
from configdb_sync.fuel.mcollective.bus_settings import BrokerHost, BrokerTLS, BusLimits, BusSettings
from configdb_sync.fuel.mcollective.client import BusRpc
from configdb_sync.fuel.mcollective.envelope import Signer
from tests.lab import broker as brokers
from tests.lab.broker import Broker, create_broker
from tests.lab.nodes import Node, create_node, find_system_ruby

NODE_IDS = ("1", "2", "3", "4")
SILENCE_SECONDS = 20
"""The timeout of a call that waits for a silent node. The other nodes must reply within it, also on a busy machine."""
START_TIMEOUT_SECONDS = 60


@dataclass(frozen=True)
class Laboratory:
    """A running broker and its nodes."""

    directory: Path
    psk: str
    broker: Broker
    nodes: dict[str, Node]
    bus_config: Sequence[str]
    """The lines of MCollective's configuration that the client and the daemons share."""

    @property
    def config(self) -> Path:
        """The path of a ``client.cfg`` for this bus."""
        return self.directory / "client.cfg"

    def build_settings(self, *, tls: bool = False, **changes: object) -> BusSettings:
        """Return client settings for this bus, with ``changes`` applied."""
        tls_settings = BrokerTLS(ca=(str(self.broker.authority.certificate),)) if tls else None
        port = self.broker.tls_port if tls else self.broker.stomp_port
        settings = BusSettings(
            hosts=(BrokerHost("127.0.0.1", port, brokers.USER, self.broker.password, tls_settings),),
            signer=Signer("master", self.psk.encode()),
            limits=BusLimits(connect_timeout=5, attempts=2),
        )
        return replace(settings, **changes)

    def reset(self) -> None:
        """Restart any stopped processes and empty the nodes' directories."""
        needs_restart = not self.broker.server.is_running
        if needs_restart:
            self.broker.start()
        for node in self.nodes.values():
            # A node can take 30 seconds to reconnect by itself.
            if needs_restart:
                node.process.stop()
            node.clear()
            if not node.process.is_running:
                node.process.start()
        self.wait_for_nodes()

    def wait_for_nodes(self, node_ids: Sequence[str] | None = None) -> None:
        """Wait until the given nodes, or all nodes, reply to a ping."""
        expected_ids = list(self.nodes) if node_ids is None else list(node_ids)
        with BusRpc(self.build_settings()) as rpc:
            for _ in range(START_TIMEOUT_SECONDS * 2):
                try:
                    if set(expected_ids) <= set(rpc.discover(timeout=0.5, expected=expected_ids)):
                        return
                except BusError:
                    # The broker rejects logins for a while after it starts listening.
                    time.sleep(0.5)
        raise RuntimeError(f"some of the nodes {', '.join(expected_ids)} did not start")


def find_missing_prerequisite() -> str | None:
    """Return why the laboratory cannot run on this machine, or None if it can."""
    if os.geteuid() != 0:
        return "the MCollective laboratory needs root"
    if not (brokers.RABBITMQ_BIN_DIR / "rabbitmq-server").exists():
        return "RabbitMQ is not installed here"
    if find_mcollective_root() is None:
        return "MCollective is not installed here"
    if find_system_ruby() is None:
        return "ruby is not installed here"
    for program in ("openssl", "setpriv", "unshare"):
        if ensure_tool(program) is None:
            return f"{program} is not installed here"
    probe = subprocess.run(
        ["unshare", "-m", "--propagation", "private", "mount", "-t", "tmpfs", "none", "/mnt"],
        capture_output=True,
        text=True,
        check=False,
    )
    return f"no mount namespaces here: {probe.stderr.strip()[-200:]}" if probe.returncode else None


@contextlib.contextmanager
def run_laboratory(node_ids: Sequence[str] = NODE_IDS, *, log_level: str = "info") -> Iterator[Laboratory]:
    """Run a laboratory with the given nodes, and delete it on exit."""
    directory = Path(tempfile.mkdtemp(prefix="lab-", dir="/tmp"))
    with contextlib.ExitStack() as stack:
        stack.callback(shutil.rmtree, directory, ignore_errors=True)
        directory.chmod(0o755)
        password, psk = f"pw-{secrets.token_hex(8)}", f"psk-{secrets.token_hex(8)}"
        broker = create_broker(directory / "broker", password)
        stack.callback(broker.stop)
        broker.start()
        (directory / "facts.yaml").write_text("--- {}\n")
        bus_config = _build_bus_config(broker, directory, psk)
        client_config = [
            *bus_config,
            "identity = master",
            f"logfile = {directory}/client.log",
            "loglevel = warn",
            "libdir = /usr/share/mcollective",
        ]
        (directory / "client.cfg").touch(mode=0o600)
        (directory / "client.cfg").write_text("\n".join(client_config))
        nodes = {
            node_id: create_node(directory / f"nodes/{node_id}", node_id, bus_config, log_level) for node_id in node_ids
        }
        laboratory = Laboratory(directory, psk, broker, nodes, bus_config)
        for node in nodes.values():
            stack.callback(node.process.stop)
            node.process.start()
        laboratory.wait_for_nodes()
        yield laboratory


def _build_bus_config(broker: Broker, directory: Path, psk: str) -> list[str]:
    return [
        "main_collective = mcollective",
        "collectives = mcollective",
        "securityprovider = psk",
        f"plugin.psk = {psk}",
        "connector = rabbitmq",
        "direct_addressing = 1",
        "ttl = 4294957",
        "factsource = yaml",
        f"plugin.yaml = {directory}/facts.yaml",
        f"plugin.rabbitmq.vhost = {brokers.VHOST}",
        "plugin.rabbitmq.pool.size = 1",
        "plugin.rabbitmq.pool.1.host = 127.0.0.1",
        f"plugin.rabbitmq.pool.1.port = {broker.stomp_port}",
        f"plugin.rabbitmq.pool.1.user = {brokers.USER}",
        f"plugin.rabbitmq.pool.1.password = {broker.password}",
        "plugin.rabbitmq.heartbeat_interval = 30",
    ]
