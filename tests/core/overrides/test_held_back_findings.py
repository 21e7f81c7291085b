"""A sync reports a value that a rule hides, without waiting for the watcher."""

from contextlib import closing

import pytest

from configdb_sync.operations.findings.store import FindingStore
from tests.support.cloud import Cloud
from tests.support.statuses import assert_all_views_agree

pytestmark = pytest.mark.parametrize("server", ["sqlite"])

HELD_BACK = [("value-held-back", "2", "servers")]


def list_findings(cloud: Cloud) -> list[tuple[str, str | None, str | None]]:
    with closing(cloud.env.session.open_database()) as database:
        findings = FindingStore(database, cloud.clock).list_open(cloud.environment_id)
    return [(finding.kind.value, finding.node, finding.key) for finding in findings if finding.key]


def hide_changed_list(cloud: Cloud) -> None:
    cloud.rewrite(2, servers=["a"])
    cloud.sync()
    cloud.put_overrides(2, "astute", {"servers": ["mine"]})
    cloud.sync()
    cloud.rewrite(2, servers=["a", "b"])


def test_sync_opens_and_resolves_the_finding(cloud: Cloud) -> None:
    hide_changed_list(cloud)
    cloud.sync()
    assert list_findings(cloud) == HELD_BACK
    cloud.put_overrides(2, "astute", {})
    cloud.sync()
    assert list_findings(cloud) == []


@pytest.mark.slow
def test_finding_stays_open_until_the_node_is_examined_and_fixed(cloud: Cloud) -> None:
    hide_changed_list(cloud)
    for stage in ("pre", "main", "post", None, None, None):
        assert cloud.cli("sync", *(("--stage", stage) if stage else ())).code == 0
        assert list_findings(cloud) == HELD_BACK
    assert "hide values that Fuel has changed" in assert_all_views_agree(cloud.env.session, 5)["astute"][1]
    cloud.put_overrides(2, "astute", {})
    cloud.sync(node="1")
    cloud.path(2).write_text("- broken\n")
    cloud.cli("sync")
    assert list_findings(cloud) == HELD_BACK
