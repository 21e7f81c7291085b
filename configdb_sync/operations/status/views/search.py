"""The search for an environment's nodes and keys."""

from collections.abc import Iterable

from configdb_sync.basics.common.hints import add_environment
from configdb_sync.basics.common.jsonvalues import Json
from configdb_sync.core.queries.results import SearchResult
from configdb_sync.core.queries.search import KeyMatch, parse_pattern
from configdb_sync.errors import NotFoundError, SettingsError
from configdb_sync.operations.status.lists import any_field_contains, build_next_page_url, format_marker, paginate
from configdb_sync.operations.status.parameters import FindQuery
from configdb_sync.operations.status.reader import StatusReader
from configdb_sync.operations.status.views.nodes import NodeItem, build_node_item
from configdb_sync.tenants.representations import Body, Count

_MAX_FOUND_NODES = 100


class KeyMatchItem(Body, kw_only=True):
    """A search match: a key, its effective value with secrets masked, and the nodes that have this value."""

    data_source: str
    key: list[str]
    value: Json
    nodes: list[str]


class SearchView(Body, kw_only=True):
    """Search results: the first few matching nodes, and one page of matching keys.

    ``node_count`` and ``key_count`` are totals, which include the matches that are not listed.
    """

    environment: Count
    node_count: Count
    nodes: list[NodeItem]
    key_count: Count
    keys: list[KeyMatchItem]
    keys_next: str | None
    notes: list[str]


def search_environment(reader: StatusReader, environment_id: int, query: FindQuery) -> SearchView:
    """Search an environment for nodes by name or role, and for keys by name or value."""
    _, matrix, _ = reader.read_matrix(environment_id)
    nodes: list[NodeItem] = []
    if query.text and not query.value:
        known_nodes = reader.load_nodes(environment_id)
        nodes = _filter_nodes(
            (build_node_item(row, known_nodes.get(row.node)) for row in matrix.rows),
            query.text,
        )
    result: SearchResult[KeyMatch] = SearchResult(())
    # Skip the key search if the query is a host name, because the search reads every node's documents.
    is_host_name = any(query.text in {node.fqdn, (node.fqdn or "").partition(".")[0]} for node in nodes)
    if (query.text or query.value) and not is_host_name:
        try:
            result = reader.documents.find(environment_id, parse_pattern(query.text or "*", query.value))
        except NotFoundError:
            pass
        except SettingsError as error:
            result = SearchResult((), (f"The keys were not searched: {error.message}.",))
    matches = [
        KeyMatchItem(data_source=match.data_source, key=list(match.path), value=match.value, nodes=list(match.nodes))
        for match in result.matches
    ]
    page = paginate(
        matches,
        query.marker,
        reader.limits.select_page_size(query.limit),
        lambda match: format_marker([match.data_source, match.key, match.nodes[0]]),
    )
    return SearchView(
        environment=environment_id,
        node_count=len(nodes),
        nodes=nodes[:_MAX_FOUND_NODES],
        key_count=len(matches),
        keys=list(page.items),
        keys_next=build_next_page_url(environment_id, "search", query, page.marker),
        notes=[add_environment(note, environment_id) for note in result.notes],
    )


def _filter_nodes(nodes: Iterable[NodeItem], text: str) -> list[NodeItem]:
    """Return the nodes whose ID, names or roles contain ``text``, ignoring case."""
    return [node for node in nodes if any_field_contains([node.node, node.fqdn, node.name, *node.roles], text)]
