"""A Nailgun that hangs costs a stage one timeout, however many clients the stage creates."""

import threading
from collections.abc import Iterator
from contextlib import closing, contextmanager
from pathlib import Path

import pytest
from werkzeug import Request, Response

from configdb_sync.basics.common.stages import Stage
from configdb_sync.errors import NailgunUnavailableError
from configdb_sync.fuel.nailgun import connect
from configdb_sync.infrastructure.http.connections import HttpTransport
from configdb_sync.infrastructure.http.session import NO_RETRIES
from configdb_sync.infrastructure.http.transport import HttpRequest, HttpResponse, TransferLimits
from tests.fuel.nailgun.conftest import create_small_nailgun
from tests.support.cloud import DEFAULT_SETTINGS, Cloud
from tests.support.command_line import CommandLine
from tests.support.nailgun import serve_nailgun, serve_with_login

SHORT_LIMITS = TransferLimits(read=0.05)


@pytest.fixture
def sent_paths(monkeypatch: pytest.MonkeyPatch) -> list[str]:
    """The requests that go out. They are counted here, because a slow server may not have seen them yet."""
    paths, send = [], HttpTransport.send

    def record_and_send(transport: HttpTransport, request: HttpRequest) -> HttpResponse:
        paths.append(request.path)
        return send(transport, request)

    monkeypatch.setattr(HttpTransport, "send", record_and_send)
    return paths


@contextmanager
def serve_hanging_nailgun() -> Iterator[str]:
    """Yield the URL of a Nailgun that accepts requests, and does not answer until the end of the block."""
    nailgun, is_released = create_small_nailgun(), threading.Event()

    def hang(_request: Request) -> Response:
        is_released.wait()
        return Response(status=500)

    nailgun.handlers["/version"] = hang
    with serve_with_login(nailgun) as url:
        try:
            yield url
        finally:
            is_released.set()


@pytest.mark.slow
@pytest.mark.parametrize("stage", Stage)
def test_each_stage_waits_once_and_still_writes_the_overrides(
    stage: Stage, cli: CommandLine, tmp_path: Path, sent_paths: list[str], monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(connect, "DEFAULT_LIMITS", SHORT_LIMITS)
    with closing(Cloud(tmp_path / "trees", cli, dict(DEFAULT_SETTINGS))) as cloud:
        cloud.add_node(1)
        cloud.sync()
        cloud.env.overrides.set("workers", 5, node=1)
        with serve_hanging_nailgun() as cloud.settings["nailgun"]:
            result = cloud.cli("sync", "--env", 5, "--from", cloud.root, "--stage", stage.value)
            assert (result.code, len(sent_paths), cloud.read(1)["workers"]) == (0, 1, 5)
            env = cloud.env
            for request_count in (2, 3):
                assert (env.sync(stage=stage).exit_code, len(sent_paths)) == (0, request_count)


@pytest.mark.parametrize(("is_full_timeout", "request_count"), [(True, 1), (False, 2)])
def test_only_the_full_timeout_stops_the_other_clients(
    is_full_timeout: bool, request_count: int, sent_paths: list[str], monkeypatch: pytest.MonkeyPatch
) -> None:
    if is_full_timeout:
        monkeypatch.setattr(connect, "DEFAULT_LIMITS", SHORT_LIMITS)
    with serve_hanging_nailgun() as url:
        fail_with_two_clients(url, SHORT_LIMITS)
    assert len(sent_paths) == request_count


@pytest.mark.parametrize(("status", "request_count"), [(504, 1), (502, 2)])
def test_web_servers_timeout_counts_but_a_restart_does_not(status: int, request_count: int) -> None:
    nailgun = create_small_nailgun()
    nailgun.handlers["/version"] = lambda _: Response(status=status)
    with serve_nailgun(nailgun) as url:
        fail_with_two_clients(url, connect.DEFAULT_LIMITS)
    assert len(nailgun.requests) == request_count


def fail_with_two_clients(url: str, limits: TransferLimits) -> None:
    has_timed_out = threading.Event()
    for _ in range(2):
        client = connect.connect(url, environ={}, limits=limits, policy=NO_RETRIES, has_timed_out=has_timed_out)
        with client, pytest.raises(NailgunUnavailableError):
            client.get_version()
