"""Read-modify-write never loses an acknowledged change, and reports what it really wrote."""

from concurrent.futures import ThreadPoolExecutor
from typing import Any

import pytest

from configdb_sync.configdb.client import changes, edits
from configdb_sync.configdb.client.client import ConfigDBClient
from configdb_sync.configdb.client.connect import open_client
from configdb_sync.configdb.client.model import OVERRIDES, DocumentAddress, DocumentEdit
from configdb_sync.errors import ConcurrentChangeError, ConnectionLostError, SettingsError
from configdb_sync.infrastructure.http.session import RetryPolicy
from tests.configdb.client.support import NODE, FakeTransport, fake_timing, json_response
from tests.support.addresses import resolve_address


def set_override(client: ConfigDBClient, address: DocumentAddress, key: tuple[str, ...], value: int) -> DocumentEdit:
    return changes.update_document(
        client, address, lambda document: edits.set_value(document, key, value), kind=OVERRIDES
    )


@pytest.fixture
def address(embedded: ConfigDBClient) -> DocumentAddress:
    component = embedded.create_component("c", ["globals"])
    environment = embedded.create_environment(5, [component.id], ["cluster", "nodes"])
    definition_id = embedded.get_definitions(environment)["globals"].id
    embedded.put_values(5, (), definition_id, {"block": {"root": 1}, "other": 0})
    return resolve_address(embedded, 5, (("nodes", "46"), ("cluster", "c")), "globals")


def test_levels_are_sorted_outermost_first(embedded: ConfigDBClient, address: DocumentAddress) -> None:
    assert address.levels == (("cluster", "c"), ("nodes", "46"))
    assert address.level_text == "/cluster/c/nodes/46/"
    with pytest.raises(SettingsError, match="no level path nodes"):
        resolve_address(embedded, 5, NODE, "globals")


def test_concurrent_writers_do_not_overwrite_each_other(embedded: ConfigDBClient, address: DocumentAddress) -> None:
    def write(number: int) -> None:
        set_override(embedded, address, ("block", f"k{number}"), number)
        set_override(embedded, address, (f"top{number}",), number)

    with ThreadPoolExecutor(8) as pool:
        list(pool.map(write, range(8)))
    expected: dict[str, Any] = {f"top{number}": number for number in range(8)}
    expected["block"] = {f"k{number}": number for number in range(8)}
    assert changes.read_document(embedded, address, OVERRIDES) == expected


ADDRESS = DocumentAddress(5, NODE, "globals", 1)
OK = json_response(204, "")


def create_scripted_client(*script: Any) -> tuple[FakeTransport, ConfigDBClient]:
    transport = FakeTransport(list(script))
    return transport, open_client(transport, policy=RetryPolicy(attempts=3), timing=fake_timing())


def test_rejected_write_is_retried() -> None:
    transport, client = create_scripted_client(
        json_response(200, "{}", etag='"1"'), json_response(412, "{}"), json_response(200, '{"b": 1}', etag='"2"'), OK
    )
    change = set_override(client, ADDRESS, ("a",), 2)
    assert change.before == {"b": 1}
    assert change.after == {"b": 1, "a": 2}
    assert [request.headers.get("If-Match") for request in transport.requests] == [None, '"1"', None, '"2"']


def test_write_whose_response_was_lost_is_reported_as_successful() -> None:
    """The write succeeds, but its response is lost and the check fails, so the retry gets a 412."""
    _, client = create_scripted_client(
        json_response(200, '{"b": 1}', etag='"1"'),  # the first read
        ConnectionLostError("x"),  # the write
        json_response(400, "{}"),  # the check whether the write was applied
        json_response(412, "{}"),  # the repeated write
        json_response(200, '{"b": 1, "a": 2}', etag='"2"'),  # the second read
    )
    change = set_override(client, ADDRESS, ("a",), 2)
    assert (change.before, change.after) == ({"b": 1}, {"b": 1, "a": 2})


def test_write_gives_up_if_it_keeps_conflicting() -> None:
    transport, client = create_scripted_client(*[json_response(200, "{}", etag='"1"'), json_response(412, "{}")] * 200)
    with pytest.raises(ConcurrentChangeError, match="nothing was written"):
        set_override(client, ADDRESS, ("a",), 2)
    assert len(transport.requests) < 200


@pytest.mark.parametrize(
    ("texts", "levels"),
    [
        ((), ()),
        (("nodes=46",), (("nodes", "46"),)),
        (("cluster=c, nodes=46",), (("cluster", "c"), ("nodes", "46"))),
        (("cluster=c", "nodes=n.domain.tld"), (("cluster", "c"), ("nodes", "n.domain.tld"))),
        (("role=a=b",), (("role", "a=b"),)),
    ],
)
def test_level_assignments_are_parsed_into_a_level_path(
    texts: tuple[str, ...], levels: tuple[tuple[str, str], ...]
) -> None:
    assert changes.parse_levels(texts) == levels


@pytest.mark.parametrize("text", ["", "nodes", "nodes=", "=46", "nodes=1,nodes=2", "nodes=1,"])
def test_invalid_levels_are_rejected(text: str) -> None:
    with pytest.raises(SettingsError, match="level"):
        changes.parse_levels([text])
