"""Commands that several tests run on a ``Cloud``."""

from contextlib import closing
from typing import Any

import pytest

from configdb_sync.basics.common.clock import SystemClock
from tests.support.cloud import Cloud
from tests.tenants.support import CHANGE_INFO


def delete_and_purge_tenant(cloud: Cloud, tenant: str) -> None:
    with closing(cloud.env.session.open_registry()) as registry:
        registry.mark_deleted(CHANGE_INFO, tenant, 0)
    result = cloud.cli("tenant", "purge", "--clock-is-right")
    assert result.code == 0, result.out + result.err


def run_watch(cloud: Cloud, *arguments: str) -> Any:
    """Run ``watch`` at the cloud's time, by default on its directory, and return the environment's JSON report."""
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(SystemClock, "now", lambda _: cloud.clock.now())
        return cloud.cli("watch", "-f", "json", *(arguments or ("--from", cloud.root))).json["environments"][0]
