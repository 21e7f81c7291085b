"""A private RabbitMQ with plain and TLS STOMP listeners, and Fuel's vhost, user and two exchanges."""

import json
import shutil
import subprocess
from dataclasses import dataclass
from pathlib import Path

from tests.lab.certificates import Authority, create_authority
from tests.lab.processes import PATH, Program, is_listening
from tests.support.ports import find_free_port

RABBITMQ_BIN_DIR = Path("/usr/lib/rabbitmq/bin")
ACCOUNT = "rabbitmq"
VHOST = "mcollective"
USER = "mcollective"
START_TIMEOUT_SECONDS = 90
# Fuel's RabbitMQ has no such limit, and the default of RabbitMQ 4 is too low for the tests of oversized replies.
MAX_MESSAGE_BYTES = 128 * 1024 * 1024


@dataclass(frozen=True)
class Broker:
    """A broker whose files are in ``directory``. ``password`` belongs to the user ``mcollective``."""

    directory: Path
    password: str
    stomp_port: int
    tls_port: int
    authority: Authority
    epmd: Program
    server: Program

    def start(self) -> None:
        """Start the broker and wait until it accepts connections. Raises ``RuntimeError`` if its port is in use."""
        if is_listening(self.stomp_port):
            raise RuntimeError(f"port {self.stomp_port} is already in use")
        if not self.epmd.is_running:
            self.epmd.start()
            epmd_port = int(self.server.environ["ERL_EPMD_PORT"])
            self.epmd.wait_until(lambda: is_listening(epmd_port), START_TIMEOUT_SECONDS, "epmd")
        self.server.start()
        self.server.wait_until(
            lambda: is_listening(self.stomp_port) and is_listening(self.tls_port), START_TIMEOUT_SECONDS, "RabbitMQ"
        )

    def control(self, *arguments: str) -> None:
        """Run ``rabbitmqctl`` against this broker."""
        command = [str(RABBITMQ_BIN_DIR / "rabbitmqctl"), *arguments]
        subprocess.run(command, env=self.server.environ, user=ACCOUNT, cwd="/", capture_output=True, check=True)

    def stop(self) -> None:
        """Kill the broker and stop epmd. An orderly shutdown takes seconds, and only saves data that nobody reads."""
        self.server.kill()
        self.epmd.stop()


def create_broker(directory: Path, password: str) -> Broker:
    """Configure a broker in ``directory``, whose parent must be accessible to all users. Does not start it."""
    directory.mkdir(mode=0o700)
    for name in ("data", "log"):
        (directory / name).mkdir(parents=True)
    amqp_port, stomp_port, tls_port, epmd_port, distribution_port = (find_free_port() for _ in range(5))
    authority = create_authority(directory, "ca")
    certificate, key = authority.sign("broker", "DNS:localhost", "IP:127.0.0.1")
    # Older versions reject this option in rabbitmq.conf, but ignore it here.
    (directory / "advanced.config").write_text(f"[{{rabbitmq_stomp, [{{max_frame_size, {MAX_MESSAGE_BYTES}}}]}}].\n")
    (directory / "rabbitmq.conf").write_text(
        f"listeners.tcp.1 = 127.0.0.1:{amqp_port}\n"
        f"stomp.listeners.tcp.1 = 127.0.0.1:{stomp_port}\n"
        f"stomp.listeners.ssl.1 = 127.0.0.1:{tls_port}\n"
        f"ssl_options.cacertfile = {authority.certificate}\n"
        f"ssl_options.certfile = {certificate}\n"
        f"ssl_options.keyfile = {key}\n"
        "ssl_options.verify = verify_none\n"
        "ssl_options.fail_if_no_peer_cert = false\n"
        f"load_definitions = {directory}/definitions.json\n"
        f"max_message_size = {MAX_MESSAGE_BYTES}\n"
        "log.file.level = info\n"
    )
    (directory / "enabled_plugins").write_text("[rabbitmq_stomp].\n")
    (directory / "definitions.json").write_text(json.dumps(_build_definitions(password)))
    for path in (directory, *directory.rglob("*")):
        shutil.chown(path, ACCOUNT, ACCOUNT)
    environ = {
        "PATH": PATH,
        "HOME": str(directory),
        "LANG": "C.UTF-8",
        "ERL_EPMD_PORT": str(epmd_port),
        "ERL_EPMD_ADDRESS": "127.0.0.1",
        "RABBITMQ_NODENAME": "lab@localhost",
        "RABBITMQ_NODE_IP_ADDRESS": "127.0.0.1",
        "RABBITMQ_NODE_PORT": str(amqp_port),
        "RABBITMQ_DIST_PORT": str(distribution_port),
        "RABBITMQ_CONF_ENV_FILE": "/dev/null",
        "RABBITMQ_CONFIG_FILE": str(directory / "rabbitmq.conf"),
        "RABBITMQ_ADVANCED_CONFIG_FILE": str(directory / "advanced.config"),
        "RABBITMQ_ENABLED_PLUGINS_FILE": str(directory / "enabled_plugins"),
        "RABBITMQ_MNESIA_BASE": str(directory / "data"),
        "RABBITMQ_LOG_BASE": str(directory / "log"),
        "RABBITMQ_PID_FILE": str(directory / "pid"),
        "RABBITMQ_SERVER_ADDITIONAL_ERL_ARGS": "-kernel inet_dist_use_interface {127,0,0,1} -start_epmd false",
        # Makes the start script exec the server, so that signals reach the server itself.
        "RUNNING_UNDER_SYSTEMD": "true",
    }
    return Broker(
        directory,
        password,
        stomp_port,
        tls_port,
        authority,
        Program(
            [_find_epmd(), "-port", str(epmd_port), "-address", "127.0.0.1", "-relaxed_command_check"],
            {"PATH": PATH},
            directory / "epmd.log",
            ACCOUNT,
        ),
        Program([str(RABBITMQ_BIN_DIR / "rabbitmq-server")], environ, directory / "console.log", ACCOUNT),
    )


def _build_definitions(password: str) -> object:
    """Return the content of RabbitMQ's ``definitions.json``: Fuel's vhost, user and exchanges."""
    exchange = {"vhost": VHOST, "durable": True, "auto_delete": False, "internal": False, "arguments": {}}
    return {
        "vhosts": [{"name": "/"}, {"name": VHOST}],
        "users": [{"name": USER, "password": password, "tags": "administrator"}],
        "permissions": [{"user": USER, "vhost": VHOST, "configure": ".*", "write": ".*", "read": ".*"}],
        "exchanges": [
            {"name": "mcollective_broadcast", "type": "topic", **exchange},
            {"name": "mcollective_directed", "type": "direct", **exchange},
        ],
    }


def _find_epmd() -> str:
    path = shutil.which("epmd")
    return path or str(max(Path("/usr/lib/erlang").glob("erts-*/bin/epmd")))
