"""The original values that ``node forget --delete`` keeps are hidden, reported truthfully, and can be erased."""

import shutil
from contextlib import closing

import pytest

from configdb_sync.core.overrides.validate.values import Secret
from configdb_sync.errors import SettingsError
from configdb_sync.infrastructure.store.records import load_environment_records
from tests.support.cloud import ENVIRONMENT_ID, Cloud
from tests.support.statuses import get_as_tenant

pytestmark = pytest.mark.slow


@pytest.fixture
def server() -> str:
    return "sqlite"


@pytest.fixture(params=["uid", "fqdn"])
def cloud(request: pytest.FixtureRequest, empty_cloud: Cloud) -> Cloud:
    """Node 2 was forgotten while a rule replaced its password. Its files are in the directory ``gone``."""
    cloud = empty_cloud
    cloud.settings["levels"] = f"nodes=%{{{request.param}}}"
    cloud.add_node(1)
    cloud.add_node(2, nova={"db_password": "CANARY"})
    cloud.sync()
    cloud.env.overrides.set("nova.db_password", Secret("new"), all_nodes=True)
    cloud.sync()
    shutil.move(cloud.root / "node-2", cloud.root.with_name("gone"))
    assert "--erase" in cloud.cli("node", "forget", "2", "--delete").out
    return cloud


def get_level(cloud: Cloud) -> str:
    return "nodes=2" if "uid" in cloud.settings["levels"] else "nodes=node-2.example.com"


def test_forgotten_node_is_not_shown(cloud: Cloud) -> None:
    cloud.sync()
    level = get_level(cloud)
    for kind in (None, "values"):
        with pytest.raises(SettingsError, match="forgotten"):
            cloud.env.config.get("astute", level=level, kind=kind)
    session = cloud.env.session
    assert get_as_tenant(session, "admin", f"/environments/5/resources/astute?level={level}").status_code == 404
    assert [node["id"] for node in get_as_tenant(session, "admin", "/environments/5/nodes").json["nodes"]] == ["1"]


@pytest.mark.parametrize("names", [(), ("2",)])
def test_repeating_names_what_is_kept_until_it_is_erased(cloud: Cloud, names: tuple[str, ...]) -> None:
    def find_leftovers() -> tuple[bool, bool]:
        """Return whether the node has sync records, and whether ConfigDB has its password."""
        with closing(cloud.env.session.open_database()) as database:
            records = load_environment_records(database, ENVIRONMENT_ID)
        dump = cloud.root.with_name("dump")
        shutil.rmtree(dump, ignore_errors=True)
        assert cloud.cli("admin", "dump", dump).code == 0
        return "2" in records, any("CANARY" in path.read_text() for path in dump.rglob("*") if path.is_file())

    result = cloud.cli("node", "forget", *names, "--delete")
    assert (result.code, "original values" in result.out, "--erase" in result.out) == (0, True, True)
    assert cloud.cli("node", "forget", *names, "--erase").code == 0
    assert find_leftovers() == (True, True)
    assert cloud.cli("node", "forget", *names, "--delete", "--erase").code == 0
    assert find_leftovers() == (False, False)
    assert not cloud.env.find_stored("*", value="CANARY", exact=True).matches
    assert "original values" not in cloud.cli("node", "forget").out


@pytest.mark.parametrize("case", ["kept", "erased and reinstalled", "erased and accepted"])
def test_node_that_returns_is_deployed_and_shown_again(cloud: Cloud, case: str) -> None:
    if case != "kept":
        assert cloud.cli("node", "forget", "--delete", "--erase").code == 0
    if case == "erased and reinstalled":
        cloud.add_node(2, nova={"db_password": "fresh"})
    else:
        shutil.move(cloud.root.with_name("gone"), cloud.root / "node-2")
    if case == "erased and accepted":
        assert "--accept-node" in str(cloud.cli("sync"))
        assert cloud.cli("sync", "--accept-node").code == 0
    for stage in ("pre", "main", "post"):
        assert cloud.cli("sync", "--stage", stage).code == 0
    assert cloud.read(2)["nova"] == cloud.env.config.get("astute", "nova", level=get_level(cloud))
    assert cloud.read(2)["nova"] == {"db_password": "new"}
