"""The pages say what ``status`` says, in every state of a run, a node and a file.

``tests/core/deploy/test_finding_hints.py`` makes the same comparison for every kind of finding.
"""

import re
import shlex
from collections.abc import Iterator
from contextlib import closing
from pathlib import Path
from unittest import mock

import pytest

from configdb_sync.basics.common import failpoints
from configdb_sync.basics.common.exit_codes import ExitCode
from configdb_sync.operations.status.file_states import FILE_STATES
from tests.support import processes
from tests.support.cloud import DEFAULT_SETTINGS, Cloud
from tests.support.command_line import CommandLine
from tests.support.nailgun import create_nailgun, serve_in_process
from tests.support.pages import assert_page_agrees, find_texts, list_commands, list_tags, open_pages, to_text

pytestmark = pytest.mark.slow
SOURCE = "plugins/backup"
URL = "/environments/5"


@pytest.fixture
def cloud(cli: CommandLine, tmp_path: Path) -> Iterator[Cloud]:
    with closing(Cloud(tmp_path / "nodes", cli, dict(DEFAULT_SETTINGS))) as cloud:
        cloud.add_node(1, "primary-controller")
        cloud.add_node(2)
        cloud.write(2, SOURCE, dict.fromkeys("abcde", 1))
        cloud.sync()
        yield cloud


def read_outcome(cloud: Cloud) -> str:
    return str(cloud.cli("status", "--format", "json").json["environments"][0]["last_run"]["outcome"])


def test_page_agrees_with_the_command_in_every_state_of_a_file(cloud: Cloud) -> None:
    seen_labels = set()

    def check(outcome: str, *labels: str) -> None:
        assert (assert_page_agrees(cloud)["2"], read_outcome(cloud)) == (set(labels), outcome)
        seen_labels.update(labels)

    check("OK", "current")
    cloud.edit(2, SOURCE, "a: 1", "a: 2")
    cloud.cli("watch")
    check("OK", "drifted", "current")
    cloud.write(2, SOURCE, {"a": 2})
    cloud.cli("sync")
    check("OK", "withheld", "current")
    cloud.path(2, SOURCE).write_text("a: [")
    cloud.cli("sync")
    check("PARTIAL", "failed", "withheld", "current")
    cloud.write(2, SOURCE, dict.fromkeys("abcde", 1))
    cloud.sync()
    cloud.env.overrides.set("workers", 9, node=2)
    check("OK", "pending", "current")

    def check_while_running(name: str) -> None:
        if name == "before-write":
            check("RUNNING", "syncing")

    with mock.patch.object(failpoints, "hit", check_while_running):
        cloud.sync()
    check("OK", "deployment unknown", "current")
    cloud.env.overrides.unset("workers", node=2)
    cloud.sync()
    cloud.remove_node(2)
    cloud.sync()
    check("OK", "unknown")
    assert seen_labels == {*FILE_STATES, "deployment unknown"} - {"synced"}


@pytest.mark.parametrize("outcome", ["DIED", "INTERRUPTED", "PARTIAL"])
def test_page_agrees_with_the_command_after_a_run_that_synced_nothing(cloud: Cloud, outcome: str) -> None:
    cloud.edit(2, SOURCE, "a: 1", "a: 2")
    if outcome == "DIED":
        processes.wait_for_child(processes.fork(cloud.sync, "before-upload"))
    elif outcome == "INTERRUPTED":
        with mock.patch.object(failpoints, "hit", side_effect=KeyboardInterrupt), pytest.raises(KeyboardInterrupt):
            cloud.sync()
    else:
        for node_id in (1, 2):
            cloud.path(node_id).write_text("a: [")
        cloud.cli("sync")
    assert_page_agrees(cloud)
    assert read_outcome(cloud) == outcome


@pytest.mark.parametrize("kind", ["withheld", "unknown-origin"])
def test_withheld_file_is_named_on_every_page_with_a_step_that_works(cloud: Cloud, kind: str) -> None:
    if kind == "withheld":
        cloud.write(2, SOURCE, {"a": 1})
    else:
        cloud.env.overrides.set("a", 7, node=2)
        cloud.sync()
        cloud.load_and_dump(2, SOURCE)
        cloud.env.overrides.unset("a", node=2)
    report = cloud.env.sync()
    assert report.exit_code == (ExitCode.UNSAFE if kind == "withheld" else ExitCode.PARTIAL)
    with open_pages(cloud) as read_page:
        assert list_tags(read_page(f"{URL}/runs/{report.run_id}")) == ["withheld", "withheld", "done"]
        node_page, file_page = read_page(f"{URL}/nodes/2"), read_page(f"{URL}/resources/{SOURCE}?level=nodes=2")
        assert kind not in read_page(f"{URL}/resources/{SOURCE}?level=nodes=1")
    assert "withheld" in list_tags(node_page)
    for page in (node_page, file_page):
        assert ("drifted" in page, "node restore" in to_text(page)) == (False, False)
    (advice,) = find_texts(r'<div class="note">(.*?)</div>', file_page)
    for command in re.findall(r"`configdb-sync (.*?)`", advice)[: 2 if kind == "withheld" else 1]:
        assert cloud.cli(*shlex.split(command)).code == 0, command
    assert assert_page_agrees(cloud)["2"] == {"current"}


def test_page_does_not_offer_to_restore_a_new_file(cloud: Cloud) -> None:
    cloud.write(1, SOURCE, {"a": 1})
    cloud.cli("watch")
    with open_pages(cloud) as read_page:
        assert list_commands(read_page(f"{URL}/nodes/1")) == ["configdb-sync sync --env 5 --node 1"]


def test_environment_of_a_deleted_tenant_is_listed_with_what_will_happen(cloud: Cloud) -> None:
    cloud.cli("tenant", "create", "acme")
    assert cloud.cli("tenant", "move", "admin", "acme", "--env", 5).code == 0
    assert cloud.cli("tenant", "delete", "acme").code == 0
    with open_pages(cloud) as read_page:
        assert "acme (deleted)" in to_text(read_page(""))
        assert "configdb-sync tenant recover acme" in to_text(read_page(URL))
        assert "Environment 5" in to_text(read_page("/tenants?recoverable=true"))
        for name in ("history", "runs", "findings", "overrides", "nodes/2"):
            read_page(f"{URL}/{name}")
    assert_page_agrees(cloud)


def test_override_history_omits_the_keys_that_were_only_copied(cloud: Cloud) -> None:
    cloud.env.overrides.set("nova.port", 2, node=2)
    cloud.env.overrides.set("workers", 3, node=1)
    cloud.env.overrides.set("a", 3, node=2)
    cloud.sync()
    with open_pages(cloud) as read_page:
        page = read_page(f"{URL}/resources/astute?level=nodes=2&show=history")
    assert find_texts(r'<th scope="row">(.*?)</th>', page) == ["nova.port"]
    assert find_texts(r"<(?:del|ins)\b[^>]*>(.*?)</bdi>", page) == ["1", "2"]


def test_tenants_and_the_audit_trail_are_readable(cloud: Cloud) -> None:
    cloud.cli("tenant", "create", "acme")
    assert cloud.cli("tenant", "move", "admin", "acme", "--env", 5, "--data-source", SOURCE).code == 0
    with open_pages(cloud) as read_page:
        acme, admin = find_texts(r'data-label="Owns">(.*?)</td>', read_page("/tenants"))
        audit = to_text(read_page("/audit"))
    assert acme == f"Environment 5: {SOURCE}"
    assert admin.startswith("Environment 5: ")
    assert "and any new ones" in admin
    assert "received environment 5, plugins/backup" in audit
    assert "from: admin" in audit
    assert not set('{}[]"') & set(audit)


def test_mistyped_field_shows_the_form_again(cloud: Cloud) -> None:
    with open_pages(cloud) as read_page:
        for path, status, typed_values in (
            ("/lookup?key=workers&node=nod-2", 404, {"workers", "nod-2"}),
            ("/lookup?key=a..b&node=2", 400, {"a..b", "2"}),
            ("/overrides?text=a+b&expiring=soon", 400, {"a b", "soon"}),
            ("/history?key=a..b", 400, {"a..b"}),
            ("/resources/astute?level=2", 400, {"2"}),
            ("/resources/astute?level=nodes=nod-2&show=history&kind=values", 404, {"nodes=nod-2", "history", "values"}),
            ("?node=2&state=broken", 400, {"2"}),
        ):
            page = read_page(URL + path, status)
            assert set(re.findall(r'<input [^>]*value="([^"]+)"', page)) == typed_values, path
            (message,) = find_texts(r'role="alert">(.*?)</p>', page)
            assert "regex" not in message
        assert "<form" not in read_page(f"{URL}/resources/never", 404)


def test_withheld_file_with_an_override_is_not_sent_to_a_sync(cloud: Cloud) -> None:
    cloud.env.overrides.set("a", 7, node=2)
    cloud.write(2, SOURCE, {"a": 1})
    cloud.cli("watch")
    with open_pages(cloud) as read_page:
        file_page, findings = read_page(f"{URL}/resources/{SOURCE}?level=nodes=2"), read_page(f"{URL}/findings")
        node_page = read_page(f"{URL}/nodes/2")
    for page in (file_page, findings, node_page):
        assert "withheld" in page
        assert "configdb-sync sync --env 5 --node 2" not in list_commands(page)


def test_node_that_could_not_be_checked_says_so_next_to_its_other_states(cloud: Cloud) -> None:
    cloud.env.overrides.set("workers", 9, node=2)
    nailgun = create_nailgun("9.2", 5, {1: ["primary-controller"], 2: ["compute"]})
    with serve_in_process(nailgun) as url:
        cloud.settings["nailgun"] = url
        cloud.sync()
        nailgun.get_node("2")["online"] = False
        cloud.cli("watch")
        with open_pages(cloud) as read_page:
            files = find_texts(r'"State">(.*?)</td>', read_page(f"{URL}/nodes/2").partition("<h2>Files")[2])
    assert any("not deployed yet" in states for states in files)
    assert all("could not be checked" in states for states in files), files
