"""Connections to the brokers of the pool: login, messages, fail-over, and the check of a broker without any node."""

from __future__ import annotations

import logging
import re
import socket
import ssl
import threading
from collections.abc import Iterator
from contextlib import contextmanager

from configdb_sync.common import tls_errors
from configdb_sync.common.clock import Clock, generate_message_id
from configdb_sync.errors import BusError
from configdb_sync.mcollective import transport
from configdb_sync.mcollective.bus_settings import BrokerHost, BusSettings, Destination, ReplyQueue
from configdb_sync.mcollective.envelope import sanitize_line
from configdb_sync.mcollective.transport import BrokerLostError, Inbox, Message, PollingTransport, StompConnection

_log = logging.getLogger(__name__)

_UNREACHABLE_HINT = (
    "check that the broker runs; --mco-connect-limit and --mco-attempts set how long and how often it is tried"
)
_STOMP_VERSION = "1.1"
"""The version that we request; without a request the broker speaks 1.0 (STOMP 1.2, Protocol Negotiation)."""
_INITIAL_BACKOFF_SECONDS = 0.1
_MAX_BACKOFF_SECONDS = 2.0
_MAX_MISSED_HEARTBEATS = 2.5
_POLL_SECONDS = 1.0
_PERMANENT_ERROR_PATTERN = re.compile(r"not_found|access_refused|precondition_failed|not_allowed", flags=re.IGNORECASE)


class BrokerUnreachableError(BusError):
    """No broker of the pool could be connected to within the limits."""


class IncompatibleBrokerError(BrokerUnreachableError):
    """The broker and we don't agree on TLS or on the version of STOMP; trying again would not help."""


class LoginRefusedError(BusError):
    """The broker refused the login or the virtual host; trying again would not help."""


class BrokerConnection:
    """A connection that is logged in."""

    def __init__(self, host: BrokerHost, settings: BusSettings, clock: transport.MonotonicClock, name: str) -> None:
        """Connect and log in within the limit. ``name``: of the queue for replies.

        Raises ``UnreachableError`` and ``LoginRefusedError``, which name the host and the phase.
        """
        self.host = host
        self.reply_queue: ReplyQueue = settings.connector.build_reply_queue(name)
        self._settings = settings
        self._clock = clock
        self._inbox = Inbox()
        self._deadline = clock() + settings.limits.connect_timeout
        self._transport = self._open_transport()
        self._connection = StompConnection(self._transport)
        try:
            self._heartbeat_timeout = self._log_in()
            if self.reply_queue.subscription is not None:
                self.subscribe(self.reply_queue.subscription, "replies")
        except BaseException:
            self._transport.close()
            raise

    def send(self, target: Destination, body: bytes) -> None:
        """Send a message. Raises ``BrokerLostError``."""
        with self._annotate_errors("call"):
            self._connection.send(target.destination, body, headers=dict(target.headers))

    def subscribe(self, destination: str, name: str) -> None:
        """Subscribe to a destination; what comes is received like replies. Raises ``BrokerLostError``."""
        with self._annotate_errors("subscribe"):
            self._connection.subscribe(destination, name)

    def receive(self, seconds: float) -> Message | None:
        """Return the next message, None if none comes within ``seconds``. Raises ``BrokerLostError``."""
        deadline = self._clock() + seconds
        # Nothing was read until now, so the time before doesn't count as the broker's silence.
        listening = self._clock()
        while True:
            message = self._inbox.pop()
            if message is not None:
                return message
            left = deadline - self._clock()
            try:
                with self._annotate_errors("call"):
                    self._transport.poll(min(max(left, 0.0), _POLL_SECONDS))
            except BrokerLostError:
                if self._inbox.size:
                    continue
                raise
            silent = self._clock() - max(self._transport.last_received_at, listening)
            if self._heartbeat_timeout and silent > self._heartbeat_timeout:
                self._transport.close()
                raise self._build_lost_error(f"nothing came from the broker for {silent:.0f} s, no heartbeat either")
            if left <= 0:
                return self._inbox.pop()

    @property
    def is_usable(self) -> bool:
        """Whether the connection is still up, as far as can be told without waiting."""
        try:
            self._transport.poll(0)
        except BrokerLostError:
            return False
        return self._transport.is_connected() and self._inbox.error is None

    def close(self) -> None:
        """Send DISCONNECT if that needs no waiting, and close. May be called again."""
        if self._transport.is_connected():
            self._connection.disconnect()
        self._transport.close()

    def _open_transport(self) -> PollingTransport:
        phase = "connect"
        sock: socket.socket | None = None
        try:
            sock = transport.connect(self.host, self._deadline, self._clock)
            if self.host.tls is not None:
                phase = "handshake"
                sock = transport.start_tls(sock, self.host, self._deadline, self._clock)
        except ssl.SSLError as error:
            what, hint = tls_errors.explain(error, "plugin.rabbitmq.pool.N.ssl.ca in MCollective's client.cfg")
            kind = IncompatibleBrokerError if tls_errors.is_permanent(error) else BrokerUnreachableError
            raise kind(f"the broker {self.host} can't be used: {what}", hint=hint, phase=phase) from error
        except TimeoutError as error:
            raise self._build_unreachable_error(
                phase, f"no answer within {self._settings.limits.connect_timeout:g} s"
            ) from error
        except OSError as error:
            raise self._build_unreachable_error(phase, sanitize_line(str(error.strerror or error))) from error
        finally:
            if sock is not None and phase == "handshake" and not isinstance(sock, ssl.SSLSocket):
                sock.close()
        limits = self._settings.limits
        return PollingTransport(sock, self._settings.vhost, self._inbox, limits, self._clock)

    def _log_in(self) -> float:
        """Log in; return how many seconds of silence mean that the broker is gone, 0 for any."""
        beat = self._settings.heartbeat
        # We promise no heartbeats: nothing would send them while the caller works on an outcome.
        headers = {"heart-beat": f"0,{beat * 1000 - 500}"} if beat else {}
        try:
            self._connection.connect(self.host.user, self.host.password, headers=headers, with_connect_command=True)
            while self._inbox.connected_headers is None and self._inbox.error is None:
                left = self._deadline - self._clock()
                if left <= 0:
                    limit = self._settings.limits.connect_timeout
                    raise self._build_unreachable_error(
                        "handshake", f"it accepted the connection and sent nothing for {limit:g} s"
                    )
                self._transport.poll(min(left, _POLL_SECONDS))
        except BrokerLostError as error:
            if self._inbox.error is None and self._inbox.connected_headers is None:
                raise self._build_unreachable_error("handshake", self._mask_secrets(error.message)) from error
        if self._inbox.connected_headers is None:
            assert self._inbox.error is not None
            user, vhost = self.host.user, self._settings.vhost
            raise LoginRefusedError(
                f"the broker {self.host} refused user {user!r} at vhost {vhost!r}: {self._format_broker_error(self._inbox.error)}",
                hint="check user, password and vhost in MCollective's client.cfg",
                phase="login",
            )
        version = str(self._inbox.connected_headers.get("version", "1.0"))
        if version != _STOMP_VERSION:
            raise IncompatibleBrokerError(
                f"the broker {self.host} speaks STOMP {sanitize_line(version)[:20]}, not {_STOMP_VERSION} as requested",
                hint="use a broker with STOMP 1.1, such as RabbitMQ with its plugin rabbitmq_stomp",
                phase="login",
            )
        return _compute_heartbeat_timeout(self._inbox.connected_headers.get("heart-beat", "0,0"), beat)

    @contextmanager
    def _annotate_errors(self, phase: str) -> Iterator[None]:
        """Add host and phase to errors of the connection; raise one if the broker has sent an error."""
        try:
            yield
            if self._inbox.error is not None:
                self._transport.close()
                raise BrokerLostError("the broker ended the connection")
        except BrokerLostError as error:
            raise self._build_lost_error(error.message, phase) from error

    def _build_lost_error(self, what: str, phase: str = "call") -> BrokerLostError:
        text = None
        if self._inbox.error is not None:
            # The broker gave its reason just before it hung up.
            text = self._format_broker_error(self._inbox.error)
            what = f"the broker ended the connection: {text}"
        return BrokerLostError(
            f"the broker {self.host} was lost: {self._mask_secrets(what)}",
            hint="see the broker's log",
            phase=phase,
            broker_message=text,
            is_permanent=text is not None and _PERMANENT_ERROR_PATTERN.search(text) is not None,
        )

    def _format_broker_error(self, error: str) -> str:
        # Hidden before it is cut, or part of a secret could be left.
        return self._mask_secrets(sanitize_line(self._mask_secrets(error))) or "no reason given"

    def _mask_secrets(self, text: str) -> str:
        for secret in self._settings.secrets:
            text = text.replace(secret, "***")
        return text

    def _build_unreachable_error(self, phase: str, why: str) -> BrokerUnreachableError:
        return BrokerUnreachableError(
            f"the broker {self.host} can't be used: {why}", hint=_UNREACHABLE_HINT, phase=phase
        )


def _compute_heartbeat_timeout(heart_beat: str, asked: int) -> float:
    promised = re.fullmatch(r"\s*([0-9]{1,9})\s*,.*", heart_beat)
    if not asked or promised is None or int(promised[1]) == 0:
        return 0.0
    return _MAX_MISSED_HEARTBEATS * max(asked, int(promised[1]) / 1000)


class BrokerPool:
    """Lends connections, each to one call at a time; may be used from several threads."""

    def __init__(self, settings: BusSettings, clock: Clock) -> None:
        self._settings = settings
        self._clock = clock
        self._lock = threading.Lock()
        self._idle: list[BrokerConnection] = []
        self._preferred_index = 0

    def acquire(self, patience: float = 0.0) -> BrokerConnection:
        """Return a free connection, or a new one. Raises ``BusError``.

        ``patience``: seconds of trying beyond the number of attempts, for a broker that was there a moment ago.
        """
        while True:
            with self._lock:
                link = self._idle.pop() if self._idle else None
            if link is None:
                return self._connect(patience)
            if link.is_usable:
                return link
            link.close()

    def release(self, link: BrokerConnection) -> None:
        """Take a connection back for the next call."""
        with self._lock:
            self._idle.append(link)

    def close(self) -> None:
        """Close the connections that are free."""
        with self._lock:
            links, self._idle = self._idle, []
        for link in links:
            link.close()

    def _connect(self, patience: float) -> BrokerConnection:
        hosts = self._settings.hosts
        failures: dict[str, BusError] = {}
        end = self._clock.monotonic() + patience
        attempts = 0
        left = set(range(len(hosts)))
        while left and (attempts < self._settings.limits.attempts or self._clock.monotonic() < end):
            if attempts:
                self._clock.sleep(min(_INITIAL_BACKOFF_SECONDS * 2 ** min(attempts - 1, 10), _MAX_BACKOFF_SECONDS))
            attempts += 1
            for step in range(len(hosts)):
                place = (self._preferred_index + step) % len(hosts)
                if place not in left:
                    continue
                try:
                    name = generate_message_id()[:12]
                    link = BrokerConnection(hosts[place], self._settings, self._clock.monotonic, name)
                except (BrokerUnreachableError, LoginRefusedError) as error:
                    # A broker that accepted the login before may refuse it while it restarts.
                    if isinstance(error, LoginRefusedError) and self._clock.monotonic() >= end:
                        raise
                    failures[str(hosts[place])] = error
                    if isinstance(error, IncompatibleBrokerError):
                        left.remove(place)
                    _log.debug("%s", error)
                else:
                    _log.debug("connected to broker %s", hosts[place])
                    self._preferred_index = place
                    return link
        if len(hosts) == 1:
            only = failures[str(hosts[0])]
            kind = IncompatibleBrokerError if isinstance(only, IncompatibleBrokerError) else BrokerUnreachableError
            raise kind(_append_attempt_count(only.message, attempts), hint=only.hint, phase=only.phase)
        raise BrokerUnreachableError(
            _append_attempt_count("; ".join(f"{each.message} ({each.phase})" for each in failures.values()), attempts),
            hint=_UNREACHABLE_HINT,
            phase="connect",
        )


def _append_attempt_count(what: str, attempts: int) -> str:
    return f"{what} (tried {attempts} times)" if attempts > 1 else what


def check_broker(host: BrokerHost, settings: BusSettings, clock: Clock, name: str) -> str:
    """Check a broker without any node: log in, and get a message back over the directed and the broadcast exchange.

    Returns the host and whether TLS is used. ``name``: an identity that nobody has. Each step has the time that a
    connection has. Raises ``BusError``.
    """
    link = BrokerConnection(host, settings, clock.monotonic, name)
    try:
        connector = settings.connector
        for kind, target in (
            ("directed", connector.route_to_node(name, link.reply_queue)),
            ("broadcast", connector.route_to_all(name, link.reply_queue)),
        ):
            link.subscribe(target.destination, f"{name}-{kind}")
            # No node is asked, and none could read it.
            body = f"{name} {kind}".encode("ascii")
            link.send(target, body)
            if not _wait_for_echo(link, body, settings.limits.connect_timeout, clock):
                exchange = f"{settings.signer.collective}_{kind}"
                raise BusError(
                    f"the broker {host} took a message for {exchange} and did not deliver it in time",
                    hint=f"see its exchange {exchange}, and the rights of user {host.user!r}",
                    phase="call",
                )
    finally:
        link.close()
    tls = "without TLS" if host.tls is None else "TLS verified" if host.tls.verify else "TLS not verified"
    return f"{host} ({tls})"


def _wait_for_echo(link: BrokerConnection, body: bytes, seconds: float, clock: Clock) -> bool:
    end = clock.monotonic() + seconds
    while (left := end - clock.monotonic()) > 0:
        message = link.receive(left)
        if message is not None and message.body == body:
            return True
    return False
