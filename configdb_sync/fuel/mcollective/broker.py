"""Broker connections: login, sending and receiving, failover within the pool, and a broker health check."""

import logging
import re
import ssl
import threading
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import replace

from configdb_sync.basics.common import tls_errors
from configdb_sync.basics.common.clock import Clock, generate_message_id
from configdb_sync.errors import BusError
from configdb_sync.fuel.mcollective import transport
from configdb_sync.fuel.mcollective.bus_settings import BrokerHost, BusSettings, Destination
from configdb_sync.fuel.mcollective.envelope import sanitize_line
from configdb_sync.fuel.mcollective.transport import BrokerLostError, Inbox, Message, PollingTransport, StompConnection

_log = logging.getLogger(__name__)

_UNREACHABLE_HINT = (
    "check that the broker is running; --mco-connect-limit and --mco-attempts set the timeout and number of attempts"
)
_STOMP_VERSION = "1.1"
"""The version we request. Without a request, the broker falls back to 1.0 (STOMP 1.2, Protocol Negotiation)."""
_INITIAL_BACKOFF_SECONDS = 0.1
_MAX_BACKOFF_SECONDS = 2.0
_MAX_MISSED_HEARTBEATS = 2.5
_HEARTBEAT_MARGIN_MILLISECONDS = 500
"""Heartbeats are requested this much earlier than the configured interval, to allow for network delay."""
_POLL_SECONDS = 1.0
_PERMANENT_ERROR_PATTERN = re.compile(r"not_found|access_refused|precondition_failed|not_allowed", flags=re.IGNORECASE)


class BrokerUnreachableError(BusError):
    """No broker in the pool accepted a connection within the configured timeout and number of attempts."""


class IncompatibleBrokerError(BrokerUnreachableError):
    """The broker's TLS setup or STOMP version is incompatible with ours, so retrying would not help."""


class LoginRefusedError(BusError):
    """The broker rejected the credentials or the virtual host, so retrying would not help."""


class BrokerBlockedError(BusError):
    """The broker accepts logins but does not deliver messages."""


class BrokerConnection:
    """An authenticated STOMP connection to one broker."""

    def __init__(
        self, host: BrokerHost, settings: BusSettings, clock: transport.MonotonicClock, reply_queue_name: str
    ) -> None:
        """Connect and log in within the connect timeout. ``reply_queue_name`` becomes part of the reply queue's name.

        Raises ``BrokerUnreachableError`` or ``LoginRefusedError``.
        """
        self.host = host
        # RabbitMQ creates this queue when it sees the reply-to header. The client must not subscribe to it.
        self.reply_queue = f"/temp-queue/mcollective_reply_{reply_queue_name}"
        self._settings = settings
        self._clock = clock
        self._inbox = Inbox()
        self._deadline = clock() + settings.limits.connect_timeout
        self._transport = self._open_transport()
        self._connection = StompConnection(self._transport)
        try:
            self._heartbeat_timeout = self._log_in()
        except BaseException:
            self._transport.close()
            raise

    def send(self, target: Destination, body: bytes) -> None:
        """Send a message. Raises ``BrokerLostError``."""
        with self._translate_connection_errors("call"):
            self._connection.send(target.destination, body, headers=dict(target.headers))

    def subscribe(self, destination: str, subscription_id: str) -> None:
        """Subscribe to a destination. Use ``receive`` to read its messages. Raises ``BrokerLostError``."""
        with self._translate_connection_errors("subscribe"):
            self._connection.subscribe(destination, subscription_id)

    def receive(self, timeout: float) -> Message | None:
        """Return the next message, or None if none arrives within ``timeout`` seconds. Raises ``BrokerLostError``."""
        # The socket was not being read before this call, so earlier time does not count against the heartbeat.
        started_at = self._clock()
        while True:
            message = self._inbox.pop()
            if message is not None:
                return message
            remaining = started_at + timeout - self._clock()
            try:
                with self._translate_connection_errors("call"):
                    self._transport.poll(min(max(remaining, 0.0), _POLL_SECONDS))
            except BrokerLostError:
                if self._inbox.size:
                    continue
                raise
            idle_seconds = self._clock() - max(self._transport.last_received_at, started_at)
            if self._heartbeat_timeout and idle_seconds > self._heartbeat_timeout:
                self._transport.close()
                raise self._build_connection_lost_error(f"no data or heartbeat received for {idle_seconds:.0f} s")
            if remaining <= 0:
                return self._inbox.pop()

    @property
    def is_usable(self) -> bool:
        """Whether the connection still appears to be up. Does not block."""
        try:
            self._transport.poll(0)
        except BrokerLostError:
            return False
        return self._transport.is_connected() and self._inbox.error is None

    def close(self) -> None:
        """Send DISCONNECT if that does not block, then close the socket. Safe to call more than once."""
        if self._transport.is_connected():
            self._connection.disconnect()
        self._transport.close()

    def _open_transport(self) -> PollingTransport:
        """Connect to the broker, start TLS if it is configured, and return the transport. Does not log in."""
        phase = "connect"
        try:
            sock = transport.connect(self.host, self._deadline, self._clock)
            if self.host.tls is not None:
                phase = "handshake"
                sock = transport.start_tls(sock, self.host, self._deadline, self._clock)
        except ssl.SSLError as error:
            reason, hint = tls_errors.explain(error, "plugin.rabbitmq.pool.N.ssl.ca in MCollective's client.cfg")
            error_type = IncompatibleBrokerError if tls_errors.is_permanent(error) else BrokerUnreachableError
            raise error_type(f"cannot connect to broker {self.host}: {reason}", hint=hint, phase=phase) from error
        except TimeoutError as error:
            raise self._build_unreachable_error(
                phase, f"no response within {self._settings.limits.connect_timeout:g} s"
            ) from error
        except OSError as error:
            raise self._build_unreachable_error(phase, sanitize_line(str(error.strerror or error))) from error
        limits = self._settings.limits
        return PollingTransport(sock, self._settings.vhost, self._inbox, limits, self._clock)

    def _log_in(self) -> float:
        """Log in and return the heartbeat timeout in seconds, or 0 if heartbeats are disabled."""
        heartbeat_seconds = self._settings.heartbeat
        # Do not offer to send heartbeats: no thread would send them while the caller processes a reply.
        headers = (
            {"heart-beat": f"0,{heartbeat_seconds * 1000 - _HEARTBEAT_MARGIN_MILLISECONDS}"}
            if heartbeat_seconds
            else {}
        )
        try:
            self._connection.connect(self.host.user, self.host.password, headers=headers, with_connect_command=True)
            while self._inbox.connected_headers is None and self._inbox.error is None:
                remaining = self._deadline - self._clock()
                if remaining <= 0:
                    timeout = self._settings.limits.connect_timeout
                    raise self._build_unreachable_error(
                        "handshake", f"the broker accepted the connection but sent nothing for {timeout:g} s"
                    )
                self._transport.poll(min(remaining, _POLL_SECONDS))
        except BrokerLostError as error:
            if self._inbox.error is None and self._inbox.connected_headers is None:
                raise self._build_unreachable_error("handshake", self._mask_secrets(error.message)) from error
        if self._inbox.connected_headers is None:
            assert self._inbox.error is not None
            user, vhost = self.host.user, self._settings.vhost
            reason = self._format_broker_error(self._inbox.error)
            raise LoginRefusedError(
                f"broker {self.host} refused user {user!r} on vhost {vhost!r}: {reason}",
                hint="check the user, password and vhost in MCollective's client.cfg",
                phase="login",
            )
        version = str(self._inbox.connected_headers.get("version", "1.0"))
        if version != _STOMP_VERSION:
            raise IncompatibleBrokerError(
                f"broker {self.host} speaks STOMP {sanitize_line(version)[:20]}, not {_STOMP_VERSION} as requested",
                hint="use a broker with STOMP 1.1 support, such as RabbitMQ with the rabbitmq_stomp plugin",
                phase="login",
            )
        return _compute_heartbeat_timeout(self._inbox.connected_headers.get("heart-beat", "0,0"), heartbeat_seconds)

    @contextmanager
    def _translate_connection_errors(self, phase: str) -> Iterator[None]:
        """Add the host and phase to connection errors, and raise one if the broker sent an ERROR frame."""
        try:
            yield
            if self._inbox.error is not None:
                self._transport.close()
                raise BrokerLostError("the broker closed the connection")
        except BrokerLostError as error:
            raise self._build_connection_lost_error(error.message, phase) from error

    def _build_connection_lost_error(self, reason: str, phase: str = "call") -> BrokerLostError:
        broker_message = ""
        if self._inbox.error is not None:
            # The broker sent its reason just before it closed the connection.
            broker_message = self._format_broker_error(self._inbox.error)
            reason = f"the broker closed the connection: {broker_message}"
        return BrokerLostError(
            f"lost the connection to broker {self.host}: {self._mask_secrets(reason)}",
            hint="see the broker's log",
            phase=phase,
            is_permanent=_PERMANENT_ERROR_PATTERN.search(broker_message) is not None,
        )

    def _format_broker_error(self, broker_message: str) -> str:
        # Mask before truncating, or part of a secret could survive.
        return self._mask_secrets(sanitize_line(self._mask_secrets(broker_message))) or "no reason given"

    def _mask_secrets(self, text: str) -> str:
        for secret in self._settings.secrets:
            text = text.replace(secret, "***")
        return text

    def _build_unreachable_error(self, phase: str, reason: str) -> BrokerUnreachableError:
        return BrokerUnreachableError(
            f"cannot connect to broker {self.host}: {reason}", hint=_UNREACHABLE_HINT, phase=phase
        )


def _compute_heartbeat_timeout(heartbeat_header: str, requested_seconds: int) -> float:
    """Return the seconds of silence after which the broker counts as lost, or 0 if heartbeats are disabled.

    The first number in the broker's ``heart-beat`` header is its sending interval in milliseconds.
    """
    match = re.fullmatch(r"\s*([0-9]{1,9})\s*,.*", heartbeat_header)
    if not requested_seconds or match is None or int(match[1]) == 0:
        return 0.0
    return _MAX_MISSED_HEARTBEATS * max(requested_seconds, int(match[1]) / 1000)


class BrokerPool:
    """A thread-safe pool of connections. Each connection serves one call at a time."""

    def __init__(self, settings: BusSettings, clock: Clock) -> None:
        self._settings = settings
        self._clock = clock
        self._lock = threading.Lock()
        self._idle: list[BrokerConnection] = []
        self._preferred_index = 0

    @contextmanager
    def borrow(self, retry_seconds: float = 0.0) -> Iterator[BrokerConnection]:
        """Lend an idle or new connection to a ``with`` block, and close it if the block fails. Raises ``BusError``.

        If no broker is reachable, this method retries until it has made the configured number of attempts and
        ``retry_seconds`` have passed. Use ``retry_seconds`` to give a broker time to restart.
        """
        connection = self._acquire(retry_seconds)
        try:
            yield connection
        except BaseException:
            connection.close()
            raise
        with self._lock:
            self._idle.append(connection)

    def _acquire(self, retry_seconds: float) -> BrokerConnection:
        while True:
            with self._lock:
                connection = self._idle.pop() if self._idle else None
            if connection is None:
                return self._connect(retry_seconds)
            if connection.is_usable:
                return connection
            connection.close()

    def close(self) -> None:
        """Close all idle connections."""
        with self._lock:
            connections, self._idle = self._idle, []
        for connection in connections:
            connection.close()

    def _connect(self, retry_seconds: float) -> BrokerConnection:
        """Try each host in turn, with backoff between rounds, and return the first connection that succeeds."""
        hosts = self._settings.hosts
        errors_by_host: dict[str, BusError] = {}
        deadline = self._clock.monotonic() + retry_seconds
        attempts = 0
        candidate_indexes = set(range(len(hosts)))
        while candidate_indexes and (attempts < self._settings.limits.attempts or self._clock.monotonic() < deadline):
            if attempts:
                self._clock.sleep(min(_INITIAL_BACKOFF_SECONDS * 2 ** min(attempts - 1, 10), _MAX_BACKOFF_SECONDS))
            attempts += 1
            for offset in range(len(hosts)):
                index = (self._preferred_index + offset) % len(hosts)
                if index not in candidate_indexes:
                    continue
                try:
                    reply_queue_name = generate_message_id()[:12]
                    connection = BrokerConnection(hosts[index], self._settings, self._clock.monotonic, reply_queue_name)
                except (BrokerUnreachableError, LoginRefusedError) as error:
                    # A broker may reject valid credentials while it is restarting.
                    if isinstance(error, LoginRefusedError) and self._clock.monotonic() >= deadline:
                        raise
                    errors_by_host[str(hosts[index])] = error
                    if isinstance(error, IncompatibleBrokerError):
                        candidate_indexes.remove(index)
                    _log.debug("%s", error)
                else:
                    _log.debug("connected to broker %s", hosts[index])
                    self._preferred_index = index
                    return connection
        if len(hosts) == 1:
            failure = errors_by_host[str(hosts[0])]
            error_type = BrokerUnreachableError if candidate_indexes else IncompatibleBrokerError
            raise error_type(_append_attempt_count(failure.message, attempts), hint=failure.hint, phase=failure.phase)
        raise BrokerUnreachableError(
            _append_attempt_count(
                "; ".join(str(replace(failure, hint=None)) for failure in errors_by_host.values()), attempts
            ),
            hint=_UNREACHABLE_HINT,
            phase="connect",
        )


def _append_attempt_count(message: str, attempts: int) -> str:
    return f"{message} (tried {attempts} times)" if attempts > 1 else message


def check_broker(host: BrokerHost, settings: BusSettings, clock: Clock, probe_identity: str) -> str:
    """Check a broker by sending test messages back to this client, without involving any node.

    This tests both of MCollective's exchanges: the one for messages to a single node, and the one for broadcasts. Each
    step may take up to the connect timeout. Two messages are also needed to detect a resource alarm, during which
    RabbitMQ still delivers the first message of each connection.

    ``probe_identity`` is the address of the test messages. It must differ from every node's identity, so that no node
    receives them.

    Returns a string for display, such as ``HOST (TLS verified)``. Raises ``BrokerBlockedError`` if a message is not
    delivered, and ``BusError`` for other failures.
    """
    connection = BrokerConnection(host, settings, clock.monotonic, probe_identity)
    try:
        for exchange_kind, target in (
            ("directed", settings.route_to_node(probe_identity, connection.reply_queue)),
            ("broadcast", settings.route_to_all(probe_identity, connection.reply_queue)),
        ):
            connection.subscribe(target.destination, f"{probe_identity}-{exchange_kind}")
            # Deliberately not a valid request, so that no node would act on it.
            body = f"{probe_identity} {exchange_kind}".encode("ascii")
            connection.send(target, body)
            if not _wait_for_echo(connection, body, settings.limits.connect_timeout, clock):
                # A missing exchange or permission causes an ERROR frame. STOMP has no frame that announces an alarm.
                raise BrokerBlockedError(
                    f"broker {host} accepts logins but has stopped delivering messages, as RabbitMQ does during a disk"
                    " or memory alarm",
                    hint="free disk space or memory on the broker's host; `rabbitmqctl status` there shows the alarm",
                    phase="call",
                )
    finally:
        connection.close()
    if host.tls is None:
        return f"{host} (without TLS)"
    tls_status = "TLS verified" if host.tls.verify else "TLS not verified"
    return f"{host} ({tls_status})"


def _wait_for_echo(connection: BrokerConnection, body: bytes, timeout: float, clock: Clock) -> bool:
    """Return whether a message with this ``body`` arrives within ``timeout`` seconds. Discards other messages."""
    deadline = clock.monotonic() + timeout
    while (remaining := deadline - clock.monotonic()) > 0:
        message = connection.receive(remaining)
        if message is not None and message.body == body:
            return True
    return False
