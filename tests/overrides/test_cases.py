"""An override changes only what it names (U32)."""

from __future__ import annotations

from tests.support.cloud import Cloud


def test_rest_of_the_block_follows_fuel(cloud: Cloud) -> None:
    cloud.env.overrides.set("nova.port", 2, node=1)
    cloud.sync()
    cloud.rewrite(1, nova={"db_password": "new", "port": 1, "added": True})
    result = cloud.cli("sync")
    assert result.code == 0, result.err
    assert cloud.read(1)["nova"] == {"db_password": "new", "port": 2, "added": True}
    assert cloud.read(1) == cloud.read_effective(1)
