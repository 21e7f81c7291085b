"""Test doubles for the HTTP and ConfigDB clients."""

from collections.abc import Callable
from dataclasses import dataclass, field
from datetime import UTC, datetime

from configdb_sync.errors import ConfigDBError
from configdb_sync.infrastructure.http.session import Timing
from configdb_sync.infrastructure.http.transport import HttpRequest, HttpResponse

ScriptStep = HttpResponse | ConfigDBError | Callable[[HttpRequest], HttpResponse]

NODE = (("nodes", "46"),)


def fake_timing(waits: list[float] | None = None) -> Timing:
    """Return a ``Timing`` that appends delays to ``waits`` instead of sleeping, and has a fixed jitter of 0.5."""
    delays: list[float] = [] if waits is None else waits
    return Timing(sleep=delays.append, jitter=lambda: 0.5, now=lambda: datetime(2026, 1, 1, tzinfo=UTC))


@dataclass
class FakeTransport:
    """Responds from a script. The last step is repeated for all further requests."""

    script: list[ScriptStep]
    base_url: str = "http://configdb.example"
    requests: list[HttpRequest] = field(default_factory=list)

    def send(self, request: HttpRequest) -> HttpResponse:
        self.requests.append(request)
        step = self.script.pop(0) if len(self.script) > 1 else self.script[0]
        if isinstance(step, ConfigDBError):
            raise step
        return step if isinstance(step, HttpResponse) else step(request)

    def close(self) -> None:
        self.script = []

    @property
    def request_lines(self) -> list[str]:
        return [f"{request.method} {request.path}" for request in self.requests]


def json_response(status: int, body: str, **headers: str) -> HttpResponse:
    """Return a JSON response. Underscores in header names become hyphens."""
    extra_headers = {name.replace("_", "-"): value for name, value in headers.items()}
    return HttpResponse(status, {"content-type": "application/json", **extra_headers}, body.encode())


def html_response(status: int) -> HttpResponse:
    return HttpResponse(status, {"content-type": "text/html"}, b"<html>no</html>")
