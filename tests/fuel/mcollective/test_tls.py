"""TLS connections to the broker on real sockets: verification and timeouts."""

import contextlib
import socket
import ssl
import threading
import warnings
from collections.abc import Callable, Iterator
from dataclasses import replace
from pathlib import Path

import pytest

from configdb_sync.fuel.mcollective.broker import BrokerUnreachableError, IncompatibleBrokerError
from configdb_sync.fuel.mcollective.bus_settings import BrokerTLS, BusSettings
from configdb_sync.fuel.mcollective.client import BusRpc
from tests.fuel.mcollective.fake import PASSWORD, TIMEOUT_SECONDS, Peer, build_settings, run_broker
from tests.lab.certificates import Authority, create_authority


@pytest.fixture(scope="module")
def authority(tmp_path_factory: pytest.TempPathFactory) -> Authority:
    return create_authority(tmp_path_factory.mktemp("ca"), "ca")


def build_tls_settings(authority: Authority, port: int, timeout: float = 30, attempts: int = 3) -> BusSettings:
    settings = build_settings(port)
    host = replace(settings.hosts[0], tls=BrokerTLS(ca=(str(authority.certificate),)))
    return replace(settings, hosts=(host,), limits=replace(settings.limits, connect_timeout=timeout, attempts=attempts))


@contextlib.contextmanager
def run_tls_server(
    key_pair: tuple[Path, Path], received: list[bytes], configure: Callable[[ssl.SSLContext], None] | None = None
) -> Iterator[int]:
    """Accept one TLS connection and append its data to ``received``. Later connections are never accepted."""
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(*key_pair)
    if configure is not None:
        configure(context)

    def serve(listener: socket.socket) -> None:
        sock, _ = listener.accept()
        sock.settimeout(TIMEOUT_SECONDS)
        with sock, contextlib.suppress(OSError), context.wrap_socket(sock, server_side=True) as tls_socket:
            received.append(tls_socket.recv(1 << 16))

    with socket.create_server(("127.0.0.1", 0)) as listener:
        thread = threading.Thread(target=serve, args=(listener,))
        thread.start()
        yield listener.getsockname()[1]
        thread.join(TIMEOUT_SECONDS)


def test_tls_handshake_times_out(authority: Authority) -> None:
    """A broker that accepts the connection and stays silent must not hang the run."""

    def stay_silent(peer: Peer) -> None:
        while peer.sock.recv(1 << 16):
            pass

    with run_broker(stay_silent) as broker, pytest.raises(BrokerUnreachableError, match=r"within 0\.3 s") as error:
        BusRpc(build_tls_settings(authority, broker.port, timeout=0.3, attempts=1)).discover(timeout=1)
    assert error.value.phase == "handshake"


def test_certificate_for_another_host_is_rejected(authority: Authority) -> None:
    received: list[bytes] = []
    with (
        run_tls_server(authority.sign("other", "DNS:other.example.com"), received) as port,
        pytest.raises(IncompatibleBrokerError, match=r"cannot be verified .*mismatch") as error,
    ):
        BusRpc(build_tls_settings(authority, port)).discover(timeout=1)
    assert error.value.phase == "handshake"
    assert PASSWORD.encode() not in b"".join(received)


def test_unknown_ca_error_names_the_setting(authority: Authority, tmp_path: Path) -> None:
    received: list[bytes] = []
    other_authority = create_authority(tmp_path, "stranger")
    with (
        run_tls_server(other_authority.sign("broker", "IP:127.0.0.1"), received) as port,
        pytest.raises(IncompatibleBrokerError, match=r"specify the CA .*pool\.N\.ssl\.ca") as error,
    ):
        BusRpc(build_tls_settings(authority, port)).discover(timeout=1)
    assert "tried" not in error.value.message
    assert PASSWORD.encode() not in b"".join(received)


def test_old_tls_version_is_rejected(authority: Authority) -> None:
    def use_old_tls(context: ssl.SSLContext) -> None:
        context.set_ciphers("DEFAULT:@SECLEVEL=0")
        with warnings.catch_warnings():
            warnings.simplefilter("ignore", DeprecationWarning)
            context.minimum_version = context.maximum_version = ssl.TLSVersion.TLSv1_1

    with (
        run_tls_server(authority.sign("broker", "IP:127.0.0.1"), [], use_old_tls) as port,
        pytest.raises(IncompatibleBrokerError, match=r"TLS handshake failed .*protocol") as error,
    ):
        BusRpc(build_tls_settings(authority, port)).discover(timeout=1)
    assert "tried" not in error.value.message


def test_missing_client_certificate_is_reported(authority: Authority) -> None:
    def require_client_certificate(context: ssl.SSLContext) -> None:
        context.verify_mode = ssl.CERT_REQUIRED
        context.load_verify_locations(authority.certificate)
        # With TLS 1.3, the server reports this only after the handshake.
        context.maximum_version = ssl.TLSVersion.TLSv1_2

    with (
        run_tls_server(authority.sign("broker", "IP:127.0.0.1"), [], require_client_certificate) as port,
        pytest.raises(IncompatibleBrokerError, match="certificate"),
    ):
        BusRpc(build_tls_settings(authority, port)).discover(timeout=1)


def test_port_without_tls_is_not_retried(authority: Authority) -> None:
    def reply_without_tls(peer: Peer) -> None:
        peer.sock.recv(1 << 16)
        peer.send("ERROR", {"message": "Invalid command"})

    with run_broker(reply_without_tls) as broker:
        settings = build_tls_settings(authority, broker.port)
        with pytest.raises(IncompatibleBrokerError, match=r"TLS handshake failed .*check the port") as error:
            BusRpc(settings).discover(timeout=1)
        assert "tried" not in error.value.message


def test_incompatible_broker_does_not_stop_retries_of_the_others(authority: Authority) -> None:
    """The first broker has the wrong certificate and is tried once. The second is tried three times."""
    with run_tls_server(authority.sign("other", "DNS:other.example.com"), []) as port:
        settings = build_tls_settings(authority, port)
        with socket.socket() as unused_socket:
            unused_socket.bind(("127.0.0.1", 0))
            unreachable_host = replace(settings.hosts[0], port=unused_socket.getsockname()[1])
            with pytest.raises(BrokerUnreachableError, match=r"cannot be verified.*refused.*tried 3 times"):
                BusRpc(replace(settings, hosts=(settings.hosts[0], unreachable_host))).discover(timeout=1)
