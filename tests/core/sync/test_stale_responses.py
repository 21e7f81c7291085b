"""A stale or wrong response never removes anything, and never turns an override into a node's value."""

import shutil
from collections.abc import Iterable, Iterator
from contextlib import closing, suppress
from pathlib import Path
from typing import Any

import pytest
import requests
from werkzeug.wrappers import Request, Response

from configdb_sync.configdb.client.batch_reader import BatchReader
from configdb_sync.configdb.server.app import create_app
from configdb_sync.errors import ConfigDBSyncError
from configdb_sync.infrastructure.http.transport import HttpRequest, HttpResponse, InProcessTransport
from tests.core.sync.helpers import delete_local_records
from tests.support.cloud import DEFAULT_SETTINGS, Cloud
from tests.support.command_line import CommandLine, Interceptor, snapshot_contents
from tests.support.nailgun import run_wsgi_server

pytestmark = pytest.mark.slow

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


def copy_directory(cloud: Cloud, source: Path, target: Path) -> Path:
    cloud.close()
    shutil.rmtree(target, ignore_errors=True)
    return Path(shutil.copytree(source, target))


def add_overrides(cloud: Cloud, directory: Path) -> list[Path]:
    """Add every kind of override in several syncs. Return a copy of the state after each of them."""
    states: list[Path] = []

    def sync_and_copy() -> None:
        cloud.sync()
        states.append(copy_directory(cloud, cloud.command_line.state, directory / f"sync-{len(states) + 1}"))

    sync_and_copy()
    cloud.env.overrides.set("workers", 4, node=1)
    sync_and_copy()
    cloud.write(1, "plugins/ldap", {"port": 1})
    cloud.rewrite(1, added_by_fuel=True)
    sync_and_copy()
    cloud.env.overrides.set("nova.port", 2, role="compute")
    cloud.put_overrides(1, "plugins/ldap", {"port": 2})
    cloud.put_overrides(None, "globals", {"in_a_new_file": True})
    sync_and_copy()
    return states


def fetch_responses(state: Path, paths: Iterable[str]) -> dict[str, HttpResponse]:
    with closing(create_app(f"sqlite:///{state}/configdb.sqlite")) as application:
        return {path: InProcessTransport(application).send(HttpRequest("GET", path)) for path in paths}


def iter_wrong_responses(
    states: list[Path], paths: list[str], *, is_exhaustive: bool
) -> Iterator[tuple[str, str, HttpResponse]]:
    """Yield the path, a description and the response for each distinct way to get a GET wrong."""
    *old_states, current_state = states
    responses = {f"as after {state.name}": fetch_responses(state, paths) for state in reversed(old_states)}
    if is_exhaustive:
        responses |= {name: dict.fromkeys(paths, response) for name, response in WRONG_RESPONSES.items()}
    for path, right_response in fetch_responses(current_state, paths).items():
        seen_bodies = {right_response.body}
        for name, responses_by_path in responses.items():
            if responses_by_path[path].body not in seen_bodies:
                seen_bodies.add(responses_by_path[path].body)
                yield path, name, responses_by_path[path]


def replace_response(path: str, response: HttpResponse) -> Interceptor:
    return lambda request: response if (request.method, request.path) == ("GET", path) else None


def read_everything(cloud: Cloud) -> dict[str, Any]:
    """Return the node's files, and all values, overrides and rules in ConfigDB."""
    with cloud.env.session.open_client() as client:
        documents = {
            (definition.name, levels): (
                {} if definition.name == "bookkeeping" else client.get_values(5, levels, definition.id),
                {} if definition.name == "bookkeeping" and levels else client.get_overrides(5, levels, definition.id),
            )
            for component in client.list_components()
            for definition in component.definitions
            for levels in ((), (("nodes", "1"),))
        }
    return {"files": snapshot_contents(cloud.root), "documents": documents}


@pytest.mark.parametrize("is_new_master", [False, True])
@pytest.mark.parametrize(
    ("has_etags", "is_exhaustive"),
    [(True, False), *(pytest.param(has_etags, True, marks=pytest.mark.long) for has_etags in (True, False))],
)
def test_no_wrong_response_changes_a_node_or_its_documents(
    cloud: Cloud, tmp_path: Path, has_etags: bool, is_exhaustive: bool, is_new_master: bool
) -> None:
    """Each URL that a sync reads goes wrong in turn, for the whole run."""
    cli = cloud.command_line
    cli.mimics_tuning_box = not has_etags
    states = add_overrides(cloud, tmp_path)
    expected = read_everything(cloud)

    def reset() -> None:
        copy_directory(cloud, states[-1], cli.state)
        if is_new_master:
            delete_local_records(cli)

    reset()
    cli.requests.clear()
    cloud.sync()
    paths = list(dict.fromkeys(request.path for request in cli.requests if request.method == "GET"))
    wrong_responses = list(iter_wrong_responses(states, paths, is_exhaustive=is_exhaustive))
    assert any(path.endswith("/etags") for path, _, _ in wrong_responses) == has_etags
    for path, name, response in wrong_responses:
        reset()
        cli.interceptor = replace_response(path, response)
        with suppress(ConfigDBSyncError):
            cloud.env.sync()
        cli.interceptor = None
        assert read_everything(cloud) == expected, f"{path}, {name}"
        if is_exhaustive:
            cloud.sync()
            assert read_everything(cloud) == expected, f"the run after {path}, {name}"


@pytest.mark.parametrize("is_empty", [False, True])
def test_wrong_ledger_from_tuning_box_fails_the_node_and_adopts_nothing(
    cloud: Cloud, tmp_path: Path, is_empty: bool
) -> None:
    cli = cloud.command_line
    cli.mimics_tuning_box = True
    states = add_overrides(cloud, tmp_path)
    expected = read_everything(cloud)
    with cloud.env.session.open_client() as client:
        definitions = {item.name: item.id for component in client.list_components() for item in component.definitions}
    path = f"/environments/5/nodes/1/resources/{definitions['bookkeeping']}/overrides"
    response = WRONG_RESPONSES["empty"] if is_empty else fetch_responses(states[-2], [path])[path]

    cli.interceptor = replace_response(path, response)
    result = cloud.cli("sync")
    cli.interceptor = None

    assert result.code != 0
    assert "disagree about the overrides at /nodes/1/" in " ".join(f"{result.out} {result.err}".split())
    cloud.sync()
    assert read_everything(cloud) == expected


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


def test_next_sync_repairs_what_a_stale_override_document_hid(cloud: Cloud, monkeypatch: pytest.MonkeyPatch) -> None:
    cloud.sync()
    cloud.env.config.override({"workers": 4}, node=1)
    cloud.sync()
    cloud.env.config.override({"workers": 5}, node=1)
    read = BatchReader.read

    def read_stale(*arguments):
        tagged = read(*arguments)
        return tagged._replace(document={"workers": 4}) if tagged.document == {"workers": 5} else tagged

    with monkeypatch.context() as patch:
        patch.setattr(BatchReader, "read", read_stale)
        cloud.env.sync()
    assert cloud.read(1)["workers"] == 4
    cloud.sync()
    assert cloud.read(1)["workers"] == 5


def test_emptied_configdb_removes_no_override_until_it_is_accepted(cloud: Cloud) -> None:
    cloud.sync()
    cloud.put_overrides(1, "astute", {"workers": 4})
    cloud.sync()
    cloud.env.config.remove_override("workers", node=1)
    for source in ("astute", "bookkeeping"):
        cloud.call_api("PUT", 1, "values", {}, source=source)
    cloud.call_api("PUT", 1, "overrides", {}, source="bookkeeping")
    result = cloud.cli("sync")
    assert (result.code != 0, cloud.read(1)["workers"]) == (True, 4)
    assert "ConfigDB has no data for this node" in result.out
    assert cloud.cli("sync", "--node", 1, "--accept-configdb").code == 0
    assert cloud.path(1).read_bytes() == cloud.read_original(1)


def test_new_master_without_etags_distrusts_empty_values(cloud: Cloud) -> None:
    cloud.command_line.mimics_tuning_box = True
    cloud.sync()
    cloud.put_overrides(1, "astute", {"workers": 4})
    cloud.sync()
    cloud.call_api("PUT", 1, "values", {})
    cloud.close()
    delete_local_records(cloud.command_line)
    files = snapshot_contents(cloud.root)
    assert "base values are lost; the file was not synced" in str(cloud.env.sync())
    assert (snapshot_contents(cloud.root), cloud.call_api("GET", 1, "values")) == (files, {})
