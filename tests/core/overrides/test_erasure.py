"""An old password can be found, erased, and shown to be gone."""

import json
import pickle
import shutil
from collections.abc import Callable, Iterator
from contextlib import closing
from pathlib import Path
from urllib.parse import quote

import pytest

from configdb_sync.api import Secret
from configdb_sync.basics.common.stages import Stage
from tests.support.admin_endpoint import open_admin_endpoint
from tests.support.canaries import iter_cells
from tests.support.cloud import Cloud
from tests.support.command_line import CommandLine
from tests.support.fixtures import copy_environment
from tests.support.leaks import find_secrets

pytestmark = pytest.mark.slow

KEY = "nova.db_password"
OLD, NEW = 'Tq7/"old é+secret', "Vb3-newer-secret"
OLD_PART = "Tq7"
"""The part of ``OLD`` that all of its encodings share."""


@pytest.fixture
def server() -> str:
    return "sqlite"


def find_places(cloud: Cloud, secret: str, *flags: str) -> set[str]:
    result = cloud.cli("find", "*", "--value-file", "-", "--format", "json", *flags, stdin=secret)
    assert (result.code, secret[:3] in result.out + result.err) == (0, False), result.err
    return {row.get("kind") or ".".join(row["key"]) for row in json.loads(result.out)["keys"]}


def iter_stored_bytes(*directories: Path) -> Iterator[bytes]:
    for path in (path for directory in directories for path in directory.rglob("*") if path.is_file()):
        yield path.read_bytes()
        if path.suffix == ".sqlite":
            yield from (content for _, content in iter_cells(path))


def deploy(cloud: Cloud, **values: object) -> None:
    for node_id in (1, 2):
        cloud.rewrite(node_id, **values)
    cloud.sync(stage=Stage.PRE)
    for node_id in (1, 2):
        password = quote(cloud.read(node_id)["nova"]["db_password"], safe="")
        cloud.write(node_id, "globals", {"sql_connection": f"mysql://nova:{password}@db/nova"})
    cloud.sync(stage=Stage.MAIN)
    cloud.sync(stage=Stage.POST)


def set_by_rule(cloud: Cloud, password: str) -> None:
    cloud.env.overrides.set(KEY, Secret(password), all_nodes=True)


def set_by_edit(cloud: Cloud, password: str) -> None:
    for node_id in (1, 2):
        cloud.rewrite(node_id, nova={"db_password": password, "port": 1})
    cloud.sync()


WRITERS: dict[str, Callable[[Cloud, str], object]] = {
    "rule": set_by_rule,
    "mapping": lambda cloud, text: cloud.env.overrides.set("nova", {"db_password": text}, all_nodes=True),
    "raw": lambda cloud, text: cloud.put_overrides(None, "astute", {"nova": {"db_password": text, "port": 1}}),
    "fuel": lambda cloud, text: deploy(cloud, nova={"db_password": text, "port": 1}),
    "edit": set_by_edit,
}


@pytest.mark.sample("rule-sqlite", "fuel-sqlite", "raw-postgresql")
@pytest.mark.parametrize(
    ("writer", "server"), [*((name, "sqlite") for name in WRITERS), ("rule", "tuning-box"), ("raw", "postgresql")]
)
def test_an_old_password_is_found_and_erased(cloud: Cloud, writer: str, server: str, tmp_path: Path) -> None:
    WRITERS[writer](cloud, OLD)
    deploy(cloud)
    assert find_places(cloud, OLD) == {KEY, "sql_connection"}
    WRITERS[writer](cloud, NEW)
    deploy(cloud)
    cloud.env.overrides.set("workers", 4, node=1, reason="unrelated")
    files = [cloud.path(node_id).read_bytes() for node_id in (1, 2)]
    assert (find_places(cloud, OLD), bool(find_places(cloud, OLD, "--stored"))) == (set(), True)
    assert cloud.cli("history", "list", "--key", KEY, "--erase").code == 2
    assert find_places(cloud, OLD, "--stored")

    result = cloud.cli("history", "list", "--key", KEY, "--erase", "--yes")
    assert (result.code, OLD_PART in result.out, NEW in result.out) == (0, False, False), result.out
    assert find_places(cloud, OLD, "--stored") == set()
    if server == "sqlite":
        assert cloud.cli("admin", "dump", tmp_path / "dump").code == 0
        spellings = [json.dumps(OLD)[1:-1], quote(OLD, safe=""), OLD]
        assert not any(find_secrets(content, spellings) for content in iter_stored_bytes(tmp_path))
    assert [cloud.path(node_id).read_bytes() for node_id in (1, 2)] == files
    assert "have been erased" in cloud.cli("history", "undo", "last").err
    unrelated = cloud.env.history.list(key="workers").entries[0]
    assert cloud.cli("history", "undo", unrelated.change.revision).code == 0
    deploy(cloud)
    assert [nova["db_password"] for nova in cloud.read_key("nova")] == [NEW, NEW]


def test_undoing_an_erased_change_is_refused(cloud: Cloud) -> None:
    for password in (OLD, NEW):
        set_by_rule(cloud, password)
    result = cloud.env.history.erase(KEY)
    assert (result.value_count, result.remaining, OLD_PART.encode() in pickle.dumps(result)) == (1, [], False)
    assert "have been erased" in cloud.cli("history", "undo", 2).err
    assert [row.change.action for row in cloud.env.history.list(key=KEY).entries] == ["erase", "set", "set"]


@pytest.mark.parametrize("old", [OLD, "tuesday"])
def test_nothing_is_erased_until_the_nodes_have_the_new_password(cloud: Cloud, old: str) -> None:
    set_by_rule(cloud, old)
    deploy(cloud)
    set_by_rule(cloud, NEW)
    for _ in range(2):
        result = cloud.cli("history", "list", "--key", KEY, "--erase", "--yes")
        assert result.code == 3
        assert f"{KEY} in the sync record of astute at /nodes/1/, /nodes/2/" in result.out
        assert "sql_connection in the values of globals at /nodes/1/, /nodes/2/" in result.out
    deploy(cloud)
    assert cloud.env.history.erase(KEY).remaining == []
    assert find_places(cloud, old, "--stored") == set()
    cloud.env.overrides.unset(KEY, all_nodes=True)
    cloud.sync()
    assert [nova["db_password"] for nova in cloud.read_key("nova")] == ["old", "old"]


@pytest.mark.sample("7341", "Tq7Tq7Tq7")
@pytest.mark.parametrize("old", [7341, "Tq7", "Tq7" * 400, ["Tq7-item"]], ids=lambda value: str(value)[:9])
def test_a_value_that_was_not_masked_leaves_the_history_and_the_reports(cloud: Cloud, old: object) -> None:
    deploy(cloud, pin=old)
    deploy(cloud, pin=0)
    for number in range(35):
        cloud.env.overrides.set("workers", number, node=1)

    def is_shown() -> bool:
        runs = [entry.id for entry in cloud.env.history.list(limit=100).entries if hasattr(entry, "outcome")]
        texts = [cloud.env.history.show(run_id).report for run_id in runs]
        texts += [entry.key_changes for entry in cloud.env.history.list(key="pin").entries]
        return any(part in str(texts) for part in (": 7341", "'7341'", "Tq7"))

    assert is_shown()
    assert cloud.env.history.erase("pin").remaining == []
    assert not is_shown()
    assert cloud.env.history.list(key="pin").entries[1].key_changes[0].after == "0"


def test_a_week_on_a_real_cloud_can_be_audited(cli: CommandLine, tmp_path: Path) -> None:
    root, originals = (copy_environment(37, tmp_path / "cloud" / name) for name in ("nodes", "fuel"))
    first, second = "Tq7-first-password", "Vb3-second-password"
    fuel_password = "1GXPbTgb"

    def run_fuel(password: str) -> None:
        for path in (path for path in originals.rglob("*.yaml") if not path.is_symlink()):
            target = root / path.relative_to(originals)
            if target.exists():
                target.write_text(path.read_text().replace(fuel_password, password))
        for stage in Stage:
            cloud.clock.sleep(1)
            cloud.sync(stage=stage)

    new_node = shutil.move(root / "node-127", tmp_path / "cloud/new")
    with closing(Cloud(root, cli, {}, environment_id=37)) as cloud:
        cloud.sync()
        with open_admin_endpoint(cloud.env.session) as api:
            baseline = {"reason": "baseline", "overrides": [{"all": True, "key": "debug", "value": True}]}
            assert api("PUT", "/environments/37/rules/security", baseline, x_configdb_author="ansible").status == 200
            run_fuel(first)
            shutil.move(new_node, root / "node-127")
            run_fuel(second)
            cloud.remove_node(127)
            rules = cloud.env.overrides
            for number in range(100):
                rules.set("max_overflow", 100 + number, node=121)
            for _ in range(100):
                cloud.sync()
            entries = api.get("/environments/37/history?limit=1000").json["entries"]
            authors = {".".join(row["key"]): (row["kind"], row["author"], row["reason"]) for row in entries}
            assert authors["debug"] == ("apply", "ansible", "baseline")
            assert authors["rabbit.password"] == ("fuel", "alice", "stage pre")
            assert authors["max_overflow"] == ("set", "alice", None)
            rotations = [row for row in entries if row["key"] == ["rabbit", "password"]]
            assert [row["nodes"] for row in rotations] == [["121", "124", "125"]] * 2
            assert rotations[0]["before"] == rotations[1]["after"] != rotations[0]["after"]

            assert find_places(cloud, first, "--stored") == {"earlier values"}
            assert cloud.cli("history", "list", "--key", "rabbit.password", "--erase", "--yes").code == 0
            assert find_places(cloud, first, "--stored") == find_places(cloud, fuel_password, "--stored") == set()
            assert cloud.cli("admin", "dump", tmp_path / "dump").code == 0
            urls = ("/audit", "/environments/37/history", "/environments/37/nodes?key=rabbit")
            contents = [*iter_stored_bytes(cli.state, tmp_path / "dump"), *(api.get(url).body for url in urls)]
            assert [any(text.encode() in content for content in contents) for text in (first, second)] == [False, True]


def test_a_missing_node_does_not_make_an_old_password_current(cloud: Cloud) -> None:
    WRITERS["fuel"](cloud, OLD)
    cloud.remove_node(2)
    cloud.rewrite(1, nova={"db_password": NEW, "port": 1})
    cloud.sync()
    assert f"{KEY} in the missing node's values of astute at /nodes/2/" in cloud.env.history.erase(KEY).remaining


@pytest.mark.parametrize(("key", "old"), [("nova.conf:keystone_authtoken/password", "Tq7-it's é"), ("bind", OLD)])
def test_a_password_in_a_file_that_a_sync_created_is_erased(cloud: Cloud, key: str, old: str, tmp_path: Path) -> None:
    for password in (old, NEW):
        cloud.env.overrides.set(key, Secret(password), all_nodes=True, new_key=True)
        cloud.sync()
    assert "earlier text of a file" in find_places(cloud, old, "--stored")
    assert cloud.env.history.erase(key).remaining == []
    assert not any(b"Tq7-it" in content or b"Tq7/" in content for content in iter_stored_bytes(tmp_path))
    entries = cloud.cli("history", "list", "--key", key, "--format", "json").json["entries"]
    assert [entry["kind"] for entry in entries] == ["erase", "set", "set"]
    cloud.env.overrides.unset(key, all_nodes=True)
    cloud.sync()
    assert cloud.read(2, "override/node") == {}


def test_an_expired_rule_or_a_misspelled_key_is_no_success(cloud: Cloud) -> None:
    cloud.env.overrides.set(KEY, Secret(OLD), all_nodes=True, duration="1h")
    cloud.clock.sleep(7200)
    cloud.sync()
    assert cloud.env.history.erase(KEY).remaining == [f"{KEY} in the expired rule"]
    assert cloud.cli("history", "list", "--key", "nova.db_pasword", "--erase", "--yes").code == 2
    assert cloud.cli("history", "list", "--key", "workers", "--erase", "--yes").code == 0
    assert not cloud.env.history.list(key="workers").entries
