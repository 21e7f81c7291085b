"""The wide benchmark has every command and every route."""

from collections.abc import Iterable, Iterator

from benchmarks import wide_cases
from benchmarks.wide_cases import Case
from configdb_sync.configdb.server import routes as configdb_routes
from configdb_sync.infrastructure.web.requests import parse_target
from configdb_sync.tenant_service.routes import ROUTER, ROUTES
from tests.cli.support import LEAF_COMMANDS


def iter_requests(cases: Iterable[Case]) -> Iterator[list[str]]:
    return (case.text.format(run="req-1", component=1, definition=1).split() for case in cases)


def test_every_command_is_timed_or_has_a_reason() -> None:
    cases = (*wide_cases.SET_UP, *wide_cases.COMMANDS, *wide_cases.LAST_COMMANDS)
    timed = {path for path in LEAF_COMMANDS for case in cases if tuple(case.text.split()[: len(path)]) == path}
    excused = {path for path in LEAF_COMMANDS if " ".join(path).startswith(tuple(wide_cases.NOT_TIMED))}
    assert LEAF_COMMANDS.keys() - timed == excused


def test_every_route_of_the_tenant_service_is_timed() -> None:
    timed = {
        (method, route.path)
        for method, url in iter_requests(wide_cases.TENANT_REQUESTS)
        for route in ROUTER.match(parse_target(url).segments).routes
    }
    assert {(route.method, route.path) for route in ROUTES} - timed == set()


def test_every_route_of_configdb_is_timed() -> None:
    requests = iter_requests(wide_cases.CONFIGDB_REQUESTS)
    timed = {configdb_routes.match_route(method, url.partition("?")[0])[0] for method, url in requests}
    assert set(configdb_routes.ROUTES) - timed == set()
