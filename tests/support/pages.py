"""Read the status page's HTML, and compare it with the ``status`` command."""

import re
from collections.abc import Callable, Iterator
from contextlib import contextmanager

from markupsafe import Markup

from tests.support.cloud import Cloud
from tests.support.statuses import open_endpoints

NODE_STATES = ("failed", "withheld", "drifted")


def to_text(html: str) -> str:
    """Return the text of some HTML on one line."""
    return Markup(html).striptags()  # only read, never served


def find_texts(pattern: str, html: str) -> list[str]:
    """Return the text of the first group in each match."""
    return [to_text(part) for part in re.findall(pattern, html, re.DOTALL)]


def list_tags(html: str) -> list[str]:
    """Return the labels of the statuses, states and outcomes."""
    return find_texts(r'class="tag [^>]*>(.*?)</', html)


def list_commands(html: str) -> list[str]:
    """Return the commands that the page suggests for a state or a finding."""
    return find_texts(r'<code class="command">(.*?)</code>', html)


@contextmanager
def open_pages(cloud: Cloud) -> Iterator[Callable[..., str]]:
    """Yield a function that returns the main part of a page below ``/status``."""
    with open_endpoints(cloud.env.session) as (admin, _public, _registry):

        def read_page(path: str, status: int = 200) -> str:
            response = admin.get(f"/status{path}")
            assert response.status_code == status, response.text.partition("<main")[2]
            return response.text[response.text.index("<main") : response.text.index("</main>")]

        yield read_page


def assert_page_agrees(cloud: Cloud) -> dict[str, set[str]]:
    """Compare the pages with ``status --format json`` and its notes. Return the labels of each node's files."""
    result = cloud.cli("status", "--format", "json")
    (status,) = result.json["environments"]
    url, nodes, run = f"/environments/{cloud.environment_id}", status["nodes"], status["last_run"]
    with open_pages(cloud) as read_page:
        home, overview, run_page = read_page(""), read_page(url), read_page(f"{url}/runs/{run['id']}")
        rows = re.findall(r'<th scope="row"><a href="[^"]*/nodes/(\d+)">(.*?)</tr>', overview, re.DOTALL)
        runs_page = read_page(f"{url}/runs")
    cells = dict(re.findall(r'<td data-label="([^"]+)"[^>]*>(.*?)</td>', home, re.DOTALL))

    label = status["status"] or "unknown"
    assert list_tags(cells["Status"]) == [label]
    assert f"Status: {label} {' '.join(status['status_details'].split())}" in to_text(overview)
    assert (to_text(cells["Nodes"]), to_text(cells["Findings"])) == (str(nodes["count"]), str(status["finding_count"]))
    for tenant in (*(share["tenant"] for share in status["tenants"]), *status["deleted_tenants"]):
        assert tenant in to_text(cells["Tenants"])

    outcome = "withheld" if run["outcome"] == "OK" and run["problem_count"] else run["outcome"]
    assert [list_tags(html)[0] for html in (cells["Last run"], run_page, runs_page)] == [outcome] * 3
    assert list_tags(run_page)[1:].count("failed") == run["failed_node_count"]

    labels = {
        node: {name for text in find_texts(r'<td class="cell[^>]*>(.*?)</td>', html) for name in text.split(", ")}
        - {"no file"}
        for node, html in rows
    }
    assert len(labels) == nodes["count"]
    for state in (*NODE_STATES, "edited"):
        counts = [int(tag.split()[0]) for tag in list_tags(cells["Node states"]) if tag.endswith(state)]
        assert sum(counts) == len(nodes[state]), state
    for state in NODE_STATES:
        assert [node for node in sorted(labels) if state in labels[node]] == nodes[state], state

    notes = " ".join(result.err.split())
    page_notes = find_texts(r'<li class="note">(.*?)</li>', overview)
    assert all(note in notes.replace("`", "") for note in page_notes), (page_notes, notes)
    for command in re.findall(r"`(configdb-sync .*?)`", notes):
        assert command in to_text(overview)
    # `status` only counts the pending keys.
    assert set(list_commands(overview)) <= {f"configdb-sync sync --env {cloud.environment_id}"}
    return labels
