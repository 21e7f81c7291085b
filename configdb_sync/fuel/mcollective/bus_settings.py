"""Message bus settings, read from MCollective's ``client.cfg``.

The file consists of ``key = value`` lines. The options of an MCollective plugin may also be in ``plugin.d/NAME.cfg``,
relative to the directory of ``client.cfg``. These environment variables override both files: ``MCOLLECTIVE_PSK``,
``STOMP_USER``, ``STOMP_PASSWORD``, and ``MCOLLECTIVE_RABBITMQ_POOL<N>_SSL_CERT`` and ``_SSL_KEY``.
"""

import re
from collections.abc import Mapping
from dataclasses import dataclass, field
from pathlib import Path

from configdb_sync.basics.common.paths import is_dir
from configdb_sync.errors import BusError, SettingsError
from configdb_sync.fuel.mcollective.envelope import FUEL_TTL_SECONDS, IDENTITY_PATTERN, Signer

_EXPIRATION_MARGIN_SECONDS = 10
"""The broker keeps a message this much longer than its ttl, as with MCollective's own client."""
_MAX_EXPIRATION_MILLISECONDS = (1 << 32) - 1
_MAX_TTL_SECONDS = _MAX_EXPIRATION_MILLISECONDS // 1000 - _EXPIRATION_MARGIN_SECONDS
_MIN_HEARTBEAT_SECONDS = 30


@dataclass(frozen=True)
class Destination:
    """A STOMP destination and the headers to send with a message to it."""

    destination: str
    headers: Mapping[str, str]


@dataclass(frozen=True)
class BrokerTLS:
    """The TLS settings for one broker.

    Attributes:
        ca: The CA files to trust. If empty, the system's CA store is used.
        cert: The path of the client certificate.
        key: The path of the client certificate's private key.
        verify: If false, any broker certificate is accepted, and ``BusSettings.warnings`` contains a warning.
    """

    ca: tuple[str, ...] = ()
    cert: str | None = None
    key: str | None = None
    ciphers: str | None = None
    verify: bool = True


@dataclass(frozen=True)
class BrokerHost:
    """One broker in the pool."""

    name: str
    port: int
    user: str
    password: str = field(repr=False)
    tls: BrokerTLS | None = None

    def __str__(self) -> str:
        return f"{self.name}:{self.port}"


@dataclass(frozen=True)
class BusLimits:
    """Timeouts, retry counts and size limits of the bus."""

    connect_timeout: float = 10.0
    """Seconds for one attempt to connect and log in to one host."""
    attempts: int = 3
    """Connection attempts per host."""
    reconnects: int = 3
    """The maximum number of consecutive reconnects during which a call makes no progress."""
    send_timeout: float = 30.0
    """Seconds that sending a message may go without progress."""
    window: int = 200
    """Maximum number of nodes that process a request at the same time."""
    request_bytes: int = 4_000_000
    """Maximum size of an outgoing message. RabbitMQ 3.12.2 and later close the connection at 4 MiB."""
    frame_bytes: int = 16 << 20
    """Maximum size of an incoming message."""


@dataclass(frozen=True)
class BusSettings:
    """The settings of a bus client. ``heartbeat`` is the broker's heartbeat interval in seconds, or 0 for none."""

    hosts: tuple[BrokerHost, ...]
    signer: Signer
    vhost: str = "mcollective"
    heartbeat: int = 30
    base64: bool = False
    multiplex: bool = False
    limits: BusLimits = BusLimits()
    warnings: tuple[str, ...] = ()

    @property
    def secrets(self) -> tuple[str, ...]:
        """The strings to mask in all output, longest first."""
        secrets = {self.signer.psk.decode("utf-8", "replace"), *(host.password for host in self.hosts)}
        return tuple(sorted((secret for secret in secrets if secret), key=len, reverse=True))

    def route_to_node(self, identity: str, reply_queue: str) -> Destination:
        """Return the destination of one node. Raises ``BusError`` if ``identity`` is invalid."""
        if not IDENTITY_PATTERN.fullmatch(identity):
            raise BusError(f"{identity[:80]!r} is not a valid MCollective identity", hint=_IDENTITY_HINT)
        return self._route(f"directed/{identity}", reply_queue)

    def route_to_all(self, agent: str, reply_queue: str) -> Destination:
        """Return the destination that broadcasts to ``agent`` on all nodes."""
        return self._route("broadcast" if self.multiplex else f"broadcast/{agent}", reply_queue)

    def _route(self, path: str, reply_queue: str) -> Destination:
        """Address a message as MCollective's ``rabbitmq`` connector does."""
        expiration = min((self.signer.ttl + _EXPIRATION_MARGIN_SECONDS) * 1000, _MAX_EXPIRATION_MILLISECONDS)
        headers = {"reply-to": reply_queue, "expiration": str(expiration), "mc_sender": self.signer.identity}
        return Destination(f"/exchange/{self.signer.collective}_{path}", headers)


_OPTION_PATTERN = re.compile(r"(.+?)\s*=\s*(.+)", re.ASCII)
_TRUE_VALUES, _FALSE_VALUES = frozenset({"1", "y", "yes", "true", "t"}), frozenset({"0", "n", "no", "false", "f"})
_MAX_POOL_SIZE = 64
_IDENTITY_HINT = "use only letters, digits, dots, underscores and hyphens"


@dataclass(frozen=True)
class _ClientConfig:
    """The options from all files, without their ``plugin.`` prefix, and the environment that overrides them."""

    file: Path
    values: Mapping[str, str] = field(repr=False)
    environ: Mapping[str, str] = field(repr=False)

    def get_string(self, name: str, default: str | None = None, env_var: str | None = None) -> str:
        value = self.get(name, env_var) or default
        if value is None:
            option = _format_option_name(name)
            alternative = f" or set {env_var}" if env_var else ""
            raise SettingsError(f"{self.file} has no {option} option", hint=f"add the option to the file{alternative}")
        return value

    def get(self, name: str, env_var: str | None = None) -> str | None:
        env_value = self.environ.get(env_var) if env_var else None
        return env_value or self.values.get(name)

    def get_int(self, name: str, default: int, minimum: int, maximum: int) -> int:
        value = self.values.get(name)
        if value is None:
            return default
        if not (value.isascii() and value.isdigit() and len(value) < 12 and minimum <= int(value) <= maximum):
            raise SettingsError(
                f"{self.file}: {_format_option_name(name)} is {value[:40]!r}",
                hint=f"set the option to an integer from {minimum} to {maximum}",
            )
        return int(value)

    def get_bool(self, name: str) -> bool:
        value = self.values.get(name, "0").lower()
        if value not in _TRUE_VALUES | _FALSE_VALUES:
            raise SettingsError(
                f"{self.file}: {_format_option_name(name)} is {value[:40]!r}", hint="set the option to 1 or 0"
            )
        return value in _TRUE_VALUES


def read_config(file: Path, environ: Mapping[str, str], *, identity: str, uid: int, limits: BusLimits) -> BusSettings:
    """Read the bus settings from a ``client.cfg``.

    ``identity`` is used if the file does not set an identity. ``uid`` identifies the caller to the nodes.

    Raises:
        SettingsError: The file is unreadable or invalid. The message never contains a secret.
    """
    options = _ClientConfig(file, _read_all_options(file), environ)
    for name, required_value in (("connector", "rabbitmq"), ("securityprovider", "psk")):
        value = options.get_string(name, "activemq" if name == "connector" else "psk").lower()
        if value != required_value:
            raise SettingsError(
                f"{file}: the option '{name}' is {value[:40]!r}", hint=f"set it to '{required_value}', as Fuel does"
            )
    if options.get_bool("rabbitmq.use_reply_exchange"):
        raise SettingsError(
            f"{file}: plugin.rabbitmq.use_reply_exchange is set", hint="remove the option; Fuel has no reply exchange"
        )
    options.get_string("rabbitmq.pool.size")  # raises if this required option is missing
    pool_size = options.get_int("rabbitmq.pool.size", default=1, minimum=1, maximum=_MAX_POOL_SIZE)
    hosts = tuple(_parse_host(options, index) for index in range(1, pool_size + 1))
    heartbeat_seconds = options.get_int("rabbitmq.heartbeat_interval", default=0, minimum=0, maximum=24 * 60 * 60)
    return BusSettings(
        hosts=hosts,
        signer=_parse_signer(options, identity, uid),
        vhost=options.get_string("rabbitmq.vhost", "/"),
        heartbeat=max(heartbeat_seconds, _MIN_HEARTBEAT_SECONDS) if heartbeat_seconds else 0,
        base64=options.get_bool("rabbitmq.base64"),
        multiplex=options.get_bool("rabbitmq.agents_multiplex"),
        limits=limits,
        warnings=tuple(
            f"{host}: TLS without verification ({file}: plugin.rabbitmq.pool.{index}.ssl.fallback)"
            for index, host in enumerate(hosts, 1)
            if host.tls is not None and not host.tls.verify
        ),
    )


def _parse_signer(options: _ClientConfig, identity: str, uid: int) -> Signer:
    identity = options.get_string("identity", identity)
    if not IDENTITY_PATTERN.fullmatch(identity):
        raise SettingsError(f"{options.file}: the option 'identity' is {identity[:40]!r}", hint=_IDENTITY_HINT)
    caller_type = options.get_string("psk.callertype", "uid")
    caller = f"identity={identity}" if caller_type == "identity" else f"uid={uid}"
    return Signer(
        identity=identity,
        psk=options.get_string("psk", env_var="MCOLLECTIVE_PSK").encode("utf-8", "surrogateescape"),
        caller=caller,
        collective=options.get_string(
            "main_collective", options.get_string("collectives", "mcollective").split(",")[0].strip()
        ),
        ttl=options.get_int("ttl", default=FUEL_TTL_SECONDS, minimum=1, maximum=_MAX_TTL_SECONDS),
    )


def _parse_host(options: _ClientConfig, index: int) -> BrokerHost:
    option_prefix = f"rabbitmq.pool.{index}"
    return BrokerHost(
        name=options.get_string(f"{option_prefix}.host"),
        port=options.get_int(f"{option_prefix}.port", default=61613, minimum=1, maximum=65535),
        user=options.get_string(f"{option_prefix}.user", env_var="STOMP_USER"),
        password=options.get_string(f"{option_prefix}.password", env_var="STOMP_PASSWORD"),
        tls=_parse_tls(options, index) if options.get_bool(f"{option_prefix}.ssl") else None,
    )


def _parse_tls(options: _ClientConfig, index: int) -> BrokerTLS:
    option_prefix, variable_prefix = f"rabbitmq.pool.{index}.ssl", f"MCOLLECTIVE_RABBITMQ_POOL{index}_SSL"
    ca_files = tuple(path.strip() for path in options.get_string(f"{option_prefix}.ca", "").split(",") if path.strip())
    return BrokerTLS(
        ca=ca_files,
        cert=options.get(f"{option_prefix}.cert", f"{variable_prefix}_CERT"),
        key=options.get(f"{option_prefix}.key", f"{variable_prefix}_KEY"),
        ciphers=options.get(f"{option_prefix}.ciphers"),
        # Ruby's client skips verification if any file is missing. We skip it only if no CA is configured.
        verify=bool(ca_files) or not options.get_bool(f"{option_prefix}.fallback"),
    )


def _read_all_options(file: Path) -> dict[str, str]:
    """Return the options from ``file`` and its ``plugin.d`` directory, without their ``plugin.`` prefix."""
    options = {name.removeprefix("plugin."): value for name, value in _read_option_file(file)}
    plugin_dir = file.parent / "plugin.d"
    for plugin_file in sorted(plugin_dir.glob("*.cfg")) if is_dir(plugin_dir) else ():
        options |= {f"{plugin_file.stem}.{name}": value for name, value in _read_option_file(plugin_file)}
    return options


def _read_option_file(file: Path) -> list[tuple[str, str]]:
    """Return the (name, value) pairs in a configuration file, in order. Raises ``SettingsError``."""
    with SettingsError.wrap(
        OSError, f"cannot read the MCollective configuration {file}", hint="set the path with --mco-config"
    ):
        content = file.read_bytes()
    # The pre-shared key may contain arbitrary bytes, which must survive decoding.
    # Strip the lines as bytes: for Ruby, U+2028 or a no-break space is part of a value.
    lines = (line.strip().decode("utf-8", "surrogateescape") for line in content.split(b"\n"))
    matches = (_OPTION_PATTERN.fullmatch(line) for line in lines if not line.startswith("#"))
    return [(match[1], match[2]) for match in matches if match]


def _format_option_name(name: str) -> str:
    """Return an option's name as it is written in ``client.cfg``, where most options have a ``plugin.`` prefix."""
    return name if name in {"connector", "identity", "ttl", "main_collective"} else f"plugin.{name}"
