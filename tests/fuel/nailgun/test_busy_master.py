"""What a stage must learn from Nailgun does not depend on a further login, which may time out."""

from pathlib import Path

import pytest
from werkzeug import Request, Response

from configdb_sync.api.wiring.session import open_session
from configdb_sync.api.wiring.tracking import open_tracker
from configdb_sync.core.overrides.tracking.states import DeploymentState
from tests.fuel.nailgun.conftest import create_small_nailgun
from tests.support.command_line import CommandLine
from tests.support.nailgun import serve_with_login
from tests.support.trees import create_node_trees


@pytest.mark.slow
def test_stage_that_has_listed_the_nodes_needs_no_login_for_keys_and_secret_fields(
    cli: CommandLine, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    nailgun = create_small_nailgun()
    respond = nailgun.keystone.respond

    def fail_after_listing(request: Request, path: str) -> Response:
        has_listed_nodes = any(url.startswith("/api/nodes?") for url, _ in nailgun.requests)
        return Response(status=503) if has_listed_nodes else respond(request, path)

    monkeypatch.setattr(nailgun.keystone, "respond", fail_after_listing)
    sync = ("sync", "--env", 5, "--from", create_node_trees(tmp_path / "trees", "1", "2", "3"))
    assert cli(*sync).code == cli("override", "set", "debug=true", "--all").code == 0
    with serve_with_login(nailgun) as url:
        assert cli(*sync, "--stage", "pre", "--nailgun", url).code == 0
    assert any(path.endswith("/nodes/1/attributes") and token for path, token in nailgun.requests)
    with open_tracker(open_session({"state": str(cli.state)}), 5) as tracker:
        assert {entry.state for keys in tracker.list_keys().values() for entry in keys} == {DeploymentState.WAITING}
