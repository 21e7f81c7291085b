"""The floor of a sync sends the recorded requests, and fails if the server treats them differently."""

import json
from pathlib import Path

import pytest
from werkzeug.wrappers import Request, Response

from benchmarks import bare_client
from benchmarks.bare_client import RecordedRequest
from tests.support.nailgun import run_wsgi_server

UPLOAD = RecordedRequest("PUT", "/environments/5/nodes/1/values", {"If-Match": '"1"'}, '{"rack": "стойка"}', 204)


def replay_upload(directory: Path, status: int) -> list[RecordedRequest]:
    """Replay ``UPLOAD`` to a server that responds with ``status``, and return what that server received."""
    received_requests = []

    @Request.application
    def application(request: Request) -> Response:
        headers, body = {"If-Match": request.headers["If-Match"]}, request.get_data(as_text=True)
        received_requests.append(RecordedRequest(request.method, request.path, headers, body, status))
        return Response(status=status)

    request_log, token_file = directory / "requests", directory / "token"
    request_log.write_text(json.dumps(UPLOAD) + "\n")
    token_file.write_text("token\n")
    with run_wsgi_server(application, None) as port:
        bare_client.main(str(request_log), f"http://127.0.0.1:{port}", str(token_file), "1")
    return received_requests


def test_request_is_sent_with_its_recorded_headers_and_body(tmp_path: Path) -> None:
    assert replay_upload(tmp_path, UPLOAD.status) == [UPLOAD]


def test_status_other_than_the_recorded_one_raises(tmp_path: Path) -> None:
    with pytest.raises(RuntimeError, match="412"):
        replay_upload(tmp_path, 412)
