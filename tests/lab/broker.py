"""A RabbitMQ of one's own with STOMP, in plain and over TLS, set up as Fuel does: vhost, user, two exchanges."""

from __future__ import annotations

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
# Fuel's RabbitMQ has no such limit; those of RabbitMQ 4 are below what tests of oversize answers send.
MAX_MESSAGE_BYTES = 128 * 1024 * 1024


@dataclass(frozen=True)
class Broker:
    """A broker in ``directory``. ``password``: of the user ``mcollective``."""

    directory: Path
    password: str
    stomp_port: int
    tls_port: int
    authority: Authority
    epmd: Program
    server: Program

    def start(self) -> None:
        """Start it and wait until it takes connections. Raises RuntimeError if something else has its ports."""
        if is_listening(self.stomp_port):
            raise RuntimeError(f"something listens on port {self.stomp_port} already")
        if not self.epmd.is_running:
            self.epmd.start()
            self.epmd.wait_until(lambda: is_listening(int(self.epmd.command[2])), START_TIMEOUT_SECONDS, "epmd")
        self.server.start()
        self.server.wait_until(
            lambda: is_listening(self.stomp_port) and is_listening(self.tls_port), START_TIMEOUT_SECONDS, "RabbitMQ"
        )

    def stop(self) -> None:
        """End all of it."""
        self.server.stop(60)
        self.epmd.stop()

    def run_rabbitmqctl(self, *words: str) -> str:
        """Run ``rabbitmqctl`` and return what it prints."""
        done = subprocess.run(
            [
                "setpriv",
                f"--reuid={ACCOUNT}",
                f"--regid={ACCOUNT}",
                "--init-groups",
                RABBITMQ_BIN_DIR / "rabbitmqctl",
                *words,
            ],
            env=dict(self.server.environ),
            capture_output=True,
            text=True,
            check=True,
            timeout=60,
            cwd="/",
        )
        return done.stdout


def create_broker(directory: Path, password: str) -> Broker:
    """Make a broker in ``directory`` (which all users can enter); it doesn't run yet."""
    for name in ("data", "log"):
        (directory / name).mkdir(parents=True)
    amqp, stomp, tls, epmd, distribution = (find_free_port() for _ in range(5))
    authority = create_authority(directory, "ca")
    certificate, key = authority.sign("broker", "DNS:localhost", "IP:127.0.0.1")
    # Older versions refuse this one's name in rabbitmq.conf, and pass it over here.
    (directory / "advanced.config").write_text(f"[{{rabbitmq_stomp, [{{max_frame_size, {MAX_MESSAGE_BYTES}}}]}}].\n")
    (directory / "rabbitmq.conf").write_text(
        f"listeners.tcp.1 = 127.0.0.1:{amqp}\n"
        f"stomp.listeners.tcp.1 = 127.0.0.1:{stomp}\n"
        f"stomp.listeners.ssl.1 = 127.0.0.1:{tls}\n"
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
        "ERL_EPMD_PORT": str(epmd),
        "ERL_EPMD_ADDRESS": "127.0.0.1",
        "RABBITMQ_NODENAME": "lab@localhost",
        "RABBITMQ_NODE_IP_ADDRESS": "127.0.0.1",
        "RABBITMQ_NODE_PORT": str(amqp),
        "RABBITMQ_DIST_PORT": str(distribution),
        "RABBITMQ_CONF_ENV_FILE": "/dev/null",
        "RABBITMQ_CONFIG_FILE": str(directory / "rabbitmq.conf"),
        "RABBITMQ_ADVANCED_CONFIG_FILE": str(directory / "advanced.config"),
        "RABBITMQ_ENABLED_PLUGINS_FILE": str(directory / "enabled_plugins"),
        "RABBITMQ_MNESIA_BASE": str(directory / "data"),
        "RABBITMQ_LOG_BASE": str(directory / "log"),
        "RABBITMQ_PID_FILE": str(directory / "pid"),
        "RABBITMQ_SERVER_ADDITIONAL_ERL_ARGS": "-kernel inet_dist_use_interface {127,0,0,1} -start_epmd false",
        # The start script then becomes the server, instead of waiting for it: a signal reaches the right one.
        "RUNNING_UNDER_SYSTEMD": "true",
    }
    return Broker(
        directory,
        password,
        stomp,
        tls,
        authority,
        Program(
            [_find_epmd(), "-port", str(epmd), "-address", "127.0.0.1", "-relaxed_command_check"],
            {"PATH": PATH},
            directory / "epmd.log",
            ACCOUNT,
        ),
        Program([str(RABBITMQ_BIN_DIR / "rabbitmq-server")], environ, directory / "console.log", ACCOUNT),
    )


def _build_definitions(password: str) -> object:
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
    found = shutil.which("epmd")
    return found or str(max(Path("/usr/lib/erlang").glob("erts-*/bin/epmd")))
