"""``--debug`` says why each file was uploaded, written or left, and whose change it was taken for."""

import logging
import re
from collections.abc import Callable
from pathlib import Path
from typing import Any

import pytest

from configdb_sync.basics.common.stages import Stage
from configdb_sync.core.sync import node_log
from configdb_sync.core.sync.report import debug_log
from tests.core.overrides.conftest import cloud, empty_cloud, server_settings
from tests.core.sync.helpers import delete_local_records
from tests.support.cloud import Cloud

__all__ = ["cloud", "empty_cloud", "server_settings"]

pytestmark = [pytest.mark.slow, pytest.mark.parametrize("server", ["sqlite"])]

LOGGER = "configdb_sync.core.sync"
Explain = Callable[..., str]


@pytest.fixture
def explain(cloud: Cloud, caplog: pytest.LogCaptureFixture) -> Explain:
    """A function that syncs, and returns the log about node 2."""

    def sync(**options: Any) -> str:
        caplog.clear()
        with caplog.at_level(logging.DEBUG, LOGGER):
            cloud.env.sync(**options)
        return "\n".join(message for message in caplog.messages if message.startswith("node 2: "))

    return sync


def override_workers(cloud: Cloud) -> None:
    cloud.env.overrides.set("workers", 40, node=2)
    cloud.sync()


def test_hand_edit_is_logged_as_the_guide_shows(cloud: Cloud, caplog: pytest.LogCaptureFixture) -> None:
    override_workers(cloud)
    cloud.edit(2, "astute", "workers: 40", "workers: 77\nextra: 1")
    cloud.cli("sync", "--debug")
    guide = (Path(__file__).parents[3] / "docs/how-to/troubleshooting.md").read_text()
    lines = [message for message in caplog.messages if message.startswith("node 2: astute.yaml")]
    assert lines
    assert lines == re.findall(r"(?m)^node 2: astute.yaml.*", guide)


def test_write_of_a_deployment_is_taken_for_fuels(cloud: Cloud, caplog: pytest.LogCaptureFixture) -> None:
    override_workers(cloud)
    cloud.rewrite(2, workers=77)
    with caplog.at_level(logging.DEBUG, LOGGER):
        cloud.sync(stage=Stage.PRE)
    assert "astute.yaml: changed, and has no override marker; its values are attributed to Fuel" in caplog.text
    assert "overridden keys: 1 attributed to Fuel" in caplog.text
    assert "manual edit" not in caplog.text


def test_end_of_an_override_and_an_unchanged_node(cloud: Cloud, explain: Explain) -> None:
    override_workers(cloud)
    cloud.env.overrides.unset("workers", node=2)
    log = explain()
    assert "astute.yaml: unchanged since the last sync; no new base values" in log
    assert "overridden keys: 1 written by configdb-sync" in log
    assert "base values must be restored" in log
    assert "no upload, because ConfigDB is up to date; no write" in log
    assert re.fullmatch("node 2: skipped: .* unchanged .*", explain())


def test_value_of_unknown_origin(cloud: Cloud, explain: Explain) -> None:
    override_workers(cloud)
    cloud.rewrite(2, workers=40)
    log = explain()
    assert "1 of unknown origin" in log
    assert "marker is out of date" in log
    cloud.env.overrides.unset("workers", node=2)
    assert "until you choose between the node and ConfigDB: 1" in explain()


def test_files_that_are_left_alone(cloud: Cloud, explain: Explain) -> None:
    cloud.path(2, "globals").write_text("CANARY: [")
    cloud.write(2, "stray", {"a": 1})
    log = explain()
    assert "globals.yaml: stopped by an error" in log
    assert "stray.yaml: ignored" in log
    assert "CANARY" not in log


def test_log_has_neither_keys_nor_values(cloud: Cloud, explain: Explain) -> None:
    cloud.rewrite(2, CANARY={"CANARY_key": "CANARY_own"})
    log = explain()
    cloud.env.overrides.set("CANARY.CANARY_key", "CANARY_ours", node=2)
    log += explain()
    cloud.edit(2, "astute", "CANARY_ours", "CANARY_edit")
    log += explain()
    assert "discarded" in log
    assert "CANARY" not in log


def test_log_sends_no_request(cloud: Cloud, caplog: pytest.LogCaptureFixture) -> None:
    override_workers(cloud)
    cloud.edit(2, "astute", "workers: 40", "workers: 77")
    cloud.env.plan()
    counts = []
    for logger in ("configdb_sync.infrastructure.http", "configdb_sync"):
        caplog.clear()
        with caplog.at_level(logging.DEBUG, logger):
            cloud.env.plan()
        counts.append(sum(message.startswith("GET ") for message in caplog.messages))
    assert counts[0] == counts[1] > 0


def test_nothing_is_explained_while_the_log_is_off(cloud: Cloud, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.delattr(node_log, "sanitize_line")
    for name in ("_describe_author", "_explain_upload", "_explain_write"):
        monkeypatch.delattr(debug_log, name)
    override_workers(cloud)
    assert cloud.read(2)["workers"] == 40


def test_first_sync_of_a_node(cloud: Cloud, caplog: pytest.LogCaptureFixture) -> None:
    cloud.add_node(3)
    with caplog.at_level(logging.DEBUG, LOGGER):
        cloud.sync(node=3)
    assert "astute.yaml: has no sync record; its values are attributed to Fuel" in caplog.text
    assert "the node's first sync" in caplog.text
    assert "astute.yaml: upload, because ConfigDB has no values yet" in caplog.text


def test_edit_that_is_kept_and_then_undone(cloud: Cloud, explain: Explain) -> None:
    cloud.edit(2, "astute", "workers: 2", "workers: 77")
    assert "astute.yaml: no upload, because this sync ignores the changes made on the node" in explain(
        node_changes="keep"
    )
    assert "any manual edits will be undone" in explain(node_changes="undo")
    assert cloud.read(2)["workers"] == 2


def test_kept_edit_of_which_a_rule_needs_a_part(cloud: Cloud, explain: Explain) -> None:
    cloud.env.overrides.set("extra.ours", 1, node=2, new_key=True)
    cloud.edit(2, "astute", "workers: 2", "workers: 77\nextra: {own: 1}")
    assert "astute.yaml: partial upload" in explain(node_changes="keep")
    stored = cloud.call_api("GET", 2, "values")
    assert (stored["workers"], stored["extra"]) == (2, {"own": 1})


def test_values_that_another_tool_has_replaced(cloud: Cloud, explain: Explain) -> None:
    cloud.call_api("PUT", 2, "values", cloud.read(2) | {"workers": 77})
    assert "astute.yaml: upload, because someone else has changed the values in ConfigDB" in explain()


def test_file_that_exists_only_for_an_override(cloud: Cloud, explain: Explain) -> None:
    cloud.put_overrides(2, "globals", {"added": 1})
    cloud.sync()
    cloud.path(2, "globals").unlink()
    assert "globals.yaml: missing" in explain()
    cloud.put_overrides(2, "globals", {})
    assert "remove, because the file was created for overrides that are no longer active" in explain()
    assert not cloud.path(2, "globals").exists()


def test_marker_whose_records_are_lost(cloud: Cloud, explain: Explain) -> None:
    override_workers(cloud)
    cloud.call_api("PUT", 2, "values", {}, source="bookkeeping")
    cloud.close()
    delete_local_records(cloud.command_line)
    assert "its override marker lists overrides that are missing from the sync records" in explain()


def test_edit_that_a_stage_finds_to_agree_with_fuel(cloud: Cloud, explain: Explain) -> None:
    cloud.write(2, "globals", {"workers": 1})
    cloud.sync()
    cloud.edit(2, "globals", "workers: 1", "workers: 2")
    assert "attributed to Fuel, because they match Fuel's data" in explain(stage=Stage.PRE)


def test_hand_edit_does_not_settle_a_value_of_unknown_origin(cloud: Cloud, explain: Explain) -> None:
    override_workers(cloud)
    cloud.rewrite(2, workers=40)
    cloud.sync()
    cloud.edit(2, "astute", "workers: 40", "workers: 77")
    assert "1 discarded as a manual edit" in explain()
    cloud.env.overrides.unset("workers", node=2)
    assert "until you choose between the node and ConfigDB: 1" in explain()
    assert cloud.read(2)["workers"] == 40
