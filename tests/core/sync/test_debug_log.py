"""U36: ``--debug`` says why each file was uploaded, written or left, and whose change it was taken for."""

from __future__ import annotations

import logging
import re
from collections.abc import Callable
from pathlib import Path
from typing import Any

import pytest

from configdb_sync.core.sync import debug_log
from configdb_sync.core.sync.run_options import Stage
from tests.core.overrides.conftest import cloud, empty_cloud, server_settings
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
    assert "astute.yaml: changed, and has no marker; its values are taken for Fuel's" in caplog.text
    assert "overridden keys: 1 taken for Fuel's" in caplog.text
    assert "hand edit" not in caplog.text


def test_end_of_an_override_and_an_unchanged_node(cloud: Cloud, explain: Explain) -> None:
    override_workers(cloud)
    cloud.env.overrides.unset("workers", node=2)
    log = explain()
    assert "astute.yaml: as the last sync left it; no new values" in log
    assert "overridden keys: 1 ours" in log
    assert "own values must be put back" in log
    assert "astute.yaml: no upload, because ConfigDB is up to date; no write" in explain()
    assert re.fullmatch("node 2: skipped: .* unchanged .*", explain())


def test_value_of_unknown_origin(cloud: Cloud, explain: Explain) -> None:
    override_workers(cloud)
    cloud.rewrite(2, workers=40)
    log = explain()
    assert "1 of unknown origin" in log
    assert "only its marker" in log
    cloud.env.overrides.unset("workers", node=2)
    assert "until you accept one: 1" in explain()


def test_files_that_are_left_alone(cloud: Cloud, explain: Explain) -> None:
    cloud.path(2, "globals").write_text("CANARY: [")
    cloud.write(2, "stray", {"a": 1})
    log = explain()
    assert "globals.yaml: stopped by an error" in log
    assert "stray.yaml: left alone" in log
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
    for name in ("sanitize_line", "_describe_author", "_explain_upload", "_explain_write"):
        monkeypatch.delattr(debug_log, name)
    override_workers(cloud)
    assert cloud.read(2)["workers"] == 40
