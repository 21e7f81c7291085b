"""The faults that generated clouds have revealed. See ``tests/core/sync/test_generated_clouds.py``."""

from typing import Any

import pytest

from configdb_sync.api import REMOVE
from tests.support.cloud import Cloud

pytestmark = pytest.mark.parametrize("server", ["sqlite"])


@pytest.mark.parametrize("source", ["override/module/nova", "class/nova"])
def test_key_from_a_file_for_one_caller_is_overridden_for_all_callers(cloud: Cloud, source: str) -> None:
    cloud.write(2, source, {"local": 1})
    cloud.sync()
    cloud.env.overrides.set("local", 2, all_nodes=True)
    cloud.sync()
    assert cloud.read(1, "override/node") == cloud.read(2, "override/node") == cloud.read(2, source) == {"local": 2}


@pytest.mark.parametrize(("value", "is_affected"), [(2, False), ([2], True), ({"a": 2}, True), (REMOVE, True)])
def test_unsynced_file_with_a_low_priority_affects_merging_lookups(cloud: Cloud, value: Any, is_affected: bool) -> None:
    cloud.path(1).parent.with_suffix(".yaml").write_text(
        ":backends: [yaml]\n:yaml:\n  :datadir: /etc/hiera\n:hierarchy: [astute, defaults]\n"
    )
    cloud.write(1, "defaults", {"nova": {"port": [1]}})
    cloud.sync()
    cloud.env.overrides.set("nova.port", value, node="1", change_type=True, replace=True)
    assert ("may be shadowed: Hiera reads defaults.yaml" in str(cloud.sync())) is is_affected
