"""Only an editor that holds the environment's lock can write."""

import pytest

from configdb_sync.api.wiring.override_access import open_editor
from configdb_sync.core.overrides.plan.hold_editor import HoldEditor
from configdb_sync.core.overrides.plan.request import ChangeRequest, HoldRequest
from tests.core.overrides.builders import build_rule
from tests.support.cloud import Cloud

pytestmark = pytest.mark.slow


@pytest.mark.parametrize("server", ["sqlite"])
def test_editor_of_a_dry_run_cannot_write(cloud: Cloud) -> None:
    with open_editor(cloud.env.session, cloud.environment_id, dry_run=True) as editor:
        assert editor.change(ChangeRequest("set", lambda _: [build_rule("workers", 9)])).value_changes
        assert not editor.read_rules().rules
        with pytest.raises(RuntimeError):
            editor.change_holds(HoldRequest(HoldEditor.update))
