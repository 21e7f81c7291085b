"""The status follows the overrides that another machine changes in the same ConfigDB."""

from contextlib import closing
from unittest import mock

import pytest

from configdb_sync.api.wiring import outside_changes
from configdb_sync.api.wiring.override_access import open_editor
from configdb_sync.operations.status.history import StatusHistory
from tests.support.cloud import Cloud
from tests.support.configdb_server import Api
from tests.tenants.support import run_tenant_service

pytestmark = pytest.mark.parametrize("server", ["sqlite"])


def read_status(cloud: Cloud) -> str:
    return str(cloud.cli("tenant", "show", "admin", "--format", "json").json["status"])


def test_tenant_command_notices_a_rule_from_another_machine(cloud: Cloud) -> None:
    cloud.add_master().env.overrides.set("workers", 4, node=2)
    assert read_status(cloud) == "BUILD"


@pytest.mark.slow
def test_tenant_service_notices_every_kind_of_change(cloud: Cloud, server_settings: dict[str, str]) -> None:
    other, file = cloud.add_master(), cloud.root / "overrides.yaml"
    file.write_text("{version: 1, name: tool, overrides: [{key: workers, value: 5, node: 2}]}")
    options = ("--max-age", "0", "--configdb-database", server_settings["configdb_database"])
    with run_tenant_service(cloud.command_line.state, *options) as (admin, _):
        for command, status in (
            ("override set workers=4 --all", "BUILD"),
            ("override unset workers --all", "ACTIVE"),
            (f"override apply {file}", "BUILD"),
            ("history undo last", "ACTIVE"),
            ("config override --set workers=3", "BUILD"),
            ("config rm-override --key workers", "ACTIVE"),
            ("config override --set workers=3 --node 2", "BUILD"),
            ("override clear --yes", "ACTIVE"),
        ):
            result = other.cli(*command.split())
            assert result.code == 0, result.err
            assert admin.get("/v1.0/admin").json["status"] == status, command


def test_nodes_are_not_read_after_a_recorded_write_or_during_a_change(cloud: Cloud, served_api: Api) -> None:
    session = cloud.env.session
    with closing(session.open_database()) as database, session.open_client() as client:
        history = StatusHistory(database, cloud.clock)
        with mock.patch.object(outside_changes, "count_keys") as count_keys:
            served_api.request_ok("PUT", "/environments/5/nodes/2/resources/astute/overrides", {"workers": 3})
            outside_changes.track_outside_changes(session, history, client, 5)
            with open_editor(session, 5):
                cloud.put_overrides(1, "astute", {"workers": 3})
                outside_changes.track_outside_changes(session, history, client, 5)
            assert count_keys.call_count == 0
            for _ in range(2):
                outside_changes.track_outside_changes(session, history, client, 5)
            assert count_keys.call_count == 1
