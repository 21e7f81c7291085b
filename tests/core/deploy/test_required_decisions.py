"""A doubt about a computed file does not stop a rollout, which often settles it."""

import pytest

from tests.core.deploy.conftest import FuelCloud
from tests.core.sync.helpers import delete_local_records

pytestmark = pytest.mark.slow


def test_rollout_replaces_a_value_of_unknown_origin(fuel: FuelCloud) -> None:
    fuel.env.overrides.set("neutron_config.database.passwd", "ours", node=2, data_source="globals")
    fuel.deploy()
    fuel.cloud.load_and_dump(2, "globals")
    fuel.env.overrides.unset("neutron_config.database.passwd", node=2)
    assert fuel.env.sync().problems
    fuel.deploy()
    assert "ours" not in str(fuel.seen["2", "neutron-agent"])
    assert fuel.list_remaining() == []


def test_rollout_takes_back_an_override_that_ended_while_the_state_was_lost(fuel: FuelCloud) -> None:
    fuel.env.overrides.set("workers", 9, node=2)
    fuel.deploy()
    fuel.cloud.close()
    delete_local_records(fuel.cloud.command_line)
    fuel.env.overrides.unset("workers", node=2)
    assert fuel.env.sync().problems
    assert fuel.list_remaining() == ["2"]
    fuel.deploy()
    assert fuel.read_nova(2)["DEFAULT/workers"] == 2
    assert (fuel.env.sync().problems, fuel.list_remaining()) == ((), [])


def test_rollout_continues_while_an_upload_is_withheld(fuel: FuelCloud) -> None:
    fuel.cloud.write(2, "plugins/example", dict.fromkeys("abcde", 1))
    fuel.cloud.sync()
    fuel.cloud.write(2, "plugins/example", {"a": 1, "workers": 3})
    fuel.env.overrides.set("workers", 8, node=2)
    fuel.deploy()
    assert fuel.cloud.read(2, "plugins/example") == {"a": 1, "workers": 8}
