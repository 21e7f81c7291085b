"""The HTTP APIs report the same state as the commands for a rule whose file Hiera does not read."""

import pytest
import yaml

from tests.support.admin_endpoint import open_admin_endpoint
from tests.support.cloud import Cloud

pytestmark = pytest.mark.slow


def test_rule_set_and_status_follow_hiera_yaml_at_each_sync(cloud: Cloud) -> None:
    url = "/environments/5/rules/site"
    with open_admin_endpoint(cloud.env.session) as api:
        rule = {"key": "fresh", "value": 6, "all": True, "new_key": True}
        assert api.client.put(url, json={"overrides": [rule]}).status_code == 200
        for datadir, state, count in (
            ("/etc/hiera", "synced", 2),
            ("data", "shadowed", 1),
            ("/etc/hiera", "synced", 2),
        ):
            config = {
                "version": 5,
                "defaults": {"datadir": datadir},
                "hierarchy": [{"name": "a", "path": "astute.yaml"}],
            }
            cloud.path(2).parent.with_suffix(".yaml").write_text(yaml.safe_dump(config))
            cloud.sync()
            assert api.client.get(url).json["state"] == state
            assert api.get("/environments/5/matrix").json["node_state_counts"]["synced"] == count
            details = api.get("/environments").json["environments"][0]["status_details"]
            assert ("node 2: overrides have no effect" in details) == (state == "shadowed")
            assert ("shadowed" in api.client.get("/status/environments/5/overrides").text) == (state == "shadowed")
