"""R8, U18: a stale or wrong response never removes anything, and never turns an override into a node's value."""

from __future__ import annotations

import shutil
from collections.abc import Callable, Iterator
from contextlib import closing, suppress
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

import pytest
import requests
from werkzeug.wrappers import Request, Response

from configdb_sync.configdb_server.app import create_app
from configdb_sync.errors import ConfigDBSyncError
from configdb_sync.http.transport import HttpRequest, HttpResponse, InProcessTransport
from tests.support.cloud import DEFAULT_SETTINGS, Cloud
from tests.support.command_line import CommandLine, Interceptor, snapshot_contents
from tests.support.nailgun import run_wsgi_server
from tests.sync.helpers import delete_local_records

JSON = {"content-type": "application/json"}
WRONG_RESPONSES = {
    "empty": HttpResponse(200, JSON, b"{}"),
    "not found": HttpResponse(404, JSON, b'{"message": "no route"}'),
    "not modified": HttpResponse(304),
}


@pytest.fixture
def cloud(cli: CommandLine, tmp_path: Path) -> Iterator[Cloud]:
    with closing(Cloud(tmp_path / "nodes", cli, dict(DEFAULT_SETTINGS))) as cloud:
        cloud.add_node(1)
        yield cloud


@dataclass
class History:
    """A cloud with every kind of override, and copies of its ConfigDB from before each was added."""

    cloud: Cloud
    directory: Path
    old_databases: list[Path] = field(default_factory=list)

    def build(self) -> None:
        cloud = self.cloud
        steps: list[Callable[[], object]] = [
            lambda: cloud.env.overrides.set("workers", 4, node=1),
            lambda: (cloud.write(1, "plugins/ldap", {"port": 1}), cloud.rewrite(1, added_by_fuel=True)),
            lambda: (
                cloud.env.overrides.set("nova.port", 2, role="compute"),
                cloud.put_overrides(1, "plugins/ldap", {"port": 2}),
                cloud.put_overrides(None, "globals", {"in_a_new_file": True}),
            ),
        ]
        cloud.sync()
        for step in steps:
            self.old_databases.append(self._copy_state(f"old-{len(self.old_databases)}") / "configdb.sqlite")
            step()
            cloud.sync()

    def _copy_state(self, name: str) -> Path:
        self.cloud.close()
        return Path(shutil.copytree(self.cloud.command_line.state, self.directory / name))

    def save(self) -> Callable[[], None]:
        """Return a function that resets the state and the node to what they are now."""
        self.cloud.close()
        paths = (self.cloud.command_line.state, self.cloud.root)
        copies = {path: shutil.copytree(path, self.directory / f"saved-{path.name}") for path in paths}

        def reset() -> None:
            self.cloud.close()
            for path, copy in copies.items():
                shutil.rmtree(path)
                shutil.copytree(copy, path)

        return reset

    def list_wrong_responses(self, path: str) -> dict[str, HttpResponse]:
        """Return the responses to a GET that differ from the right one, by a name for messages."""
        current_database = self.cloud.command_line.state / "configdb.sqlite"
        responses = {}
        seen_bodies = {fetch(current_database, path).body}
        old_responses = {f"stale since step {step}": fetch(old, path) for step, old in enumerate(self.old_databases)}
        for name, response in (old_responses | WRONG_RESPONSES).items():
            if response.body not in seen_bodies:
                seen_bodies.add(response.body)
                responses[name] = response
        return responses


def fetch(database: Path, path: str) -> HttpResponse:
    with closing(create_app(f"sqlite:///{database}")) as application:
        return InProcessTransport(application).send(HttpRequest("GET", path))


def replace_response(path: str, response: HttpResponse) -> Interceptor:
    return lambda request: response if (request.method, request.path) == ("GET", path) else None


def read_everything(cloud: Cloud) -> dict[str, Any]:
    """Return the node's files, and all values, overrides and rules in ConfigDB."""
    with cloud.env.session.open_client() as client:
        documents = {
            (definition.name, levels): (
                {} if definition.name == "records" else client.get_values(5, levels, definition.id),
                {} if definition.name == "records" and levels else client.get_overrides(5, levels, definition.id),
            )
            for component in client.list_components()
            for definition in component.definitions
            for levels in ((), (("nodes", "1"),))
        }
    return {"files": snapshot_contents(cloud.root), "documents": documents}


@pytest.mark.parametrize(
    ("has_etags", "is_new_master"),
    [
        (True, True),
        pytest.param(True, False, marks=pytest.mark.long),
        pytest.param(False, False, marks=pytest.mark.long),
        pytest.param(False, True, marks=pytest.mark.long),
    ],
)
def test_no_wrong_response_changes_a_node_or_its_documents(
    cloud: Cloud, tmp_path: Path, has_etags: bool, is_new_master: bool
) -> None:
    cli, history = cloud.command_line, History(cloud, tmp_path)
    cli.mimics_tuning_box = not has_etags
    history.build()
    expected = read_everything(cloud)
    if is_new_master:
        cloud.close()
        delete_local_records(cli)
    reset = history.save()
    cli.requests.clear()
    cloud.sync()
    paths = list(dict.fromkeys(request.path for request in cli.requests if request.method == "GET"))
    assert len(paths) > 8

    harmful_responses = []
    for path in paths:
        reset()
        for name, response in history.list_wrong_responses(path).items():
            reset()
            cli.interceptor = replace_response(path, response)
            with suppress(ConfigDBSyncError):
                cloud.env.sync()
            cli.interceptor = None
            if read_everything(cloud) != expected:
                harmful_responses.append(f"{path}: {name}")
            elif cloud.env.sync().exit_code or read_everything(cloud) != expected:
                harmful_responses.append(f"{path}: {name}, in the next run")
    assert not harmful_responses, "\n".join(harmful_responses)


def build_caching_proxy(upstream: Any) -> Any:
    """Return a WSGI application that caches every GET by its URL for ever, whatever the headers say."""
    cache: dict[str, Response] = {}

    def application(environ: Any, start_response: Any) -> Any:
        request = Request(environ)
        if request.method != "GET":
            return upstream(environ, start_response)
        if request.full_path not in cache:
            cache[request.full_path] = Response.from_app(upstream, environ, buffered=True)
        return cache[request.full_path](environ, start_response)

    return application


def test_sync_works_through_a_proxy_that_caches_everything(cloud: Cloud, tmp_path: Path) -> None:
    with (
        closing(create_app(f"sqlite:///{tmp_path}/remote.sqlite")) as application,
        run_wsgi_server(build_caching_proxy(application), None) as port,
    ):
        cloud.settings["configdb"] = url = f"http://127.0.0.1:{port}"
        cloud.sync()
        cloud.sync()
        cloud.env.overrides.set("workers", 4, node=1)
        for _ in range(2):
            cloud.sync()
            assert cloud.read(1)["workers"] == 4
        cloud.env.overrides.unset("workers", node=1)
        cloud.sync()
        assert cloud.path(1).read_bytes() == cloud.read_original(1)
        for path in ("/components", "/environments/5/nodes/1/etags", "/environments/6", "/unknown"):
            assert requests.get(url + path, timeout=20).headers["Cache-Control"] == "no-store"
