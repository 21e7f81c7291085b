"""A file that contains overrides is never silently forgotten."""

import shutil

import pytest

from configdb_sync.errors import UndeclaredFileError
from tests.support.cloud import DEFAULT_SETTINGS, Cloud

pytestmark = [pytest.mark.slow, pytest.mark.parametrize("server", ["sqlite"])]


def set_hierarchy(cloud: Cloud, *levels: str) -> None:
    text = f":backends: [yaml]\n:hierarchy: [{', '.join(levels)}]\n:yaml:\n  :datadir: /etc/hiera\n"
    (cloud.root / "node-1/etc/hiera.yaml").write_text(text)


def declare(cloud: Cloud, *entries: str, in_fuel: bool = False) -> None:
    if in_fuel:
        cloud.rewrite(1, "astute", **{"configdb-sync": {"metadata": {"data_sources": list(entries)}}})
    else:
        cloud.settings["data_sources"] = [*DEFAULT_SETTINGS["data_sources"], *entries]


def override_site(cloud: Cloud, entry: str = "site", *, in_fuel: bool = False) -> bytes:
    """Sync a temporary override to ``site.yaml``, and return the file's original content."""
    cloud.add_node(1)
    original = cloud.write(1, "site", {"banner": "old"})
    set_hierarchy(cloud, "site", "astute")
    declare(cloud, entry, in_fuel=in_fuel)
    assert cloud.cli("sync", "--from", cloud.root).code == 0
    assert cloud.cli("override", "set", "banner=new", "--all", "--for", "1h", "--sync").code == 0
    return original


@pytest.mark.parametrize(
    ("entry", "new_entries"),
    [
        ("site", []),
        ("local=site", []),
        ("local=site", ["local=other", "astute=other"]),
        ("site", ["site", "-site", "-astute"]),
    ],
    ids=str,
)
def test_file_stays_a_data_source_while_it_has_overrides(
    empty_cloud: Cloud, entry: str, new_entries: list[str]
) -> None:
    cloud = empty_cloud
    original = override_site(cloud, entry)
    cloud.env.overrides.set("workers", 4, all_nodes=True)
    cloud.sync()
    declare(cloud, *new_entries)
    for source in ("astute", "site"):
        cloud.rewrite(1, source)
    assert [cloud.cli("sync", "--stage", stage).code for stage in ("pre", "main", "post")] == [0, 0, 0]
    assert (cloud.read(1, "site"), cloud.read(1)["workers"]) == ({"banner": "new"}, 4)
    cloud.clock.sleep(7200)
    cloud.sync()
    assert cloud.path(1, "site").read_bytes() == original
    cloud.edit(1, "site", "old", "edited")
    assert "not a data source" in cloud.cli("sync", "--verbose").out


@pytest.mark.sample("named-sqlite", "left-hierarchy-sqlite")
@pytest.mark.parametrize("case", ["named", "reformatted", "left-hierarchy"])
def test_file_that_the_plugin_drops_is_reported_until_it_is_declared_again(empty_cloud: Cloud, case: str) -> None:
    cloud, entry, in_fuel = empty_cloud, "local=site" if case == "named" else "site", True
    original = override_site(cloud, entry, in_fuel=in_fuel)
    declare(cloud, in_fuel=in_fuel)
    if case == "reformatted":
        cloud.load_and_dump(1, "site")
    if case == "left-hierarchy":
        set_hierarchy(cloud, "astute")
    cloud.clock.sleep(7200)
    (problem,) = cloud.env.sync().problems
    assert isinstance(problem, UndeclaredFileError)
    assert (problem.file, problem.data_source) == ("site.yaml", entry.partition("=")[0])

    declare(cloud, entry, in_fuel=in_fuel)
    cloud.sync(accept="configdb" if case == "reformatted" else None)
    assert cloud.read(1, "site") == {"banner": "old"}
    assert case == "reformatted" or cloud.path(1, "site").read_bytes() == original
    declare(cloud, in_fuel=in_fuel)
    cloud.sync()


@pytest.mark.sample("fresh=1-sqlite")
@pytest.mark.parametrize("assignment", ["fresh=1", "fresh.nested=1", "rabbit.fresh=1"])
def test_key_that_no_data_source_can_take_is_rejected(empty_cloud: Cloud, assignment: str) -> None:
    """Such a rule was reported as synced, although it changed no file."""
    cloud = empty_cloud
    cloud.add_node(1)
    cloud.write(1, "site", {"banner": "old"})
    set_hierarchy(cloud, "site")
    assert cloud.cli("sync", "--from", cloud.root).code == 0
    result = cloud.cli("override", "set", assignment, "--all", "--new-key")
    assert result.code != 0
    assert "--data-sources" in result.err

    assert cloud.cli("sync", "--data-sources", "site").code == 0
    assert cloud.cli("override", "set", "fresh=1", "--all", "--new-key", "--sync").code == 0
    assert cloud.read(1, "site")["fresh"] == 1


def test_commands_report_the_file_and_stages_pass(empty_cloud: Cloud) -> None:
    cloud = empty_cloud
    override_site(cloud, in_fuel=True)
    declare(cloud, in_fuel=True)
    for command in ("override unset banner --all --sync", "plan", "watch", "sync --stage pre", "sync --stage main"):
        result = cloud.cli(*command.split())
        assert "add 'site' to the data_sources setting" in result.out, command
        assert (result.code == 0) == ("--stage" in command)
    assert "pending" in cloud.cli("override", "list").out
    assert "until you add 'site'" in cloud.cli("deploy", "--dry-run").out

    cloud.path(1, "site").unlink()
    cloud.sync()
    assert cloud.cli("status", "--exit-code").code == 0


def test_copy_that_hiera_does_not_read_is_ignored(empty_cloud: Cloud) -> None:
    cloud = empty_cloud
    override_site(cloud)
    shutil.copy(cloud.path(1, "site"), cloud.path(1, "copy"))
    cloud.sync()
    set_hierarchy(cloud, "site", "copy", "astute")
    assert [problem.file for problem in cloud.env.sync().problems] == ["copy.yaml"]


@pytest.mark.parametrize("configured", [[], ["other"], ["site=site"]], ids=str)
def test_option_is_remembered_until_the_data_source_is_removed(empty_cloud: Cloud, configured: list[str]) -> None:
    cloud = empty_cloud
    cloud.add_node(1)
    cloud.write(1, "site", {"banner": "old"})
    set_hierarchy(cloud, "site", "astute")
    cloud.settings["data_sources"] = configured

    def run(command: str) -> str:
        result = cloud.cli(*command.split())
        assert result.code == 0, (command, result.out, result.err)
        return result.out

    run(f"sync --from {cloud.root} --data-sources site")
    for command in ("override set banner=new --all --sync", "sync --stage main", "watch", "plan --exit-code"):
        run(command)
        assert (cloud.read(1, "site"), cloud.read(1, "override/node")) == ({"banner": "new"}, {}), command
    assert "new" in run("lookup banner --node 1")
    run("override unset banner --all --sync")
    assert cloud.read(1, "site") == {"banner": "old"}

    cloud.settings["data_sources"] = []
    for command in ("sync --data-sources=-site", "sync --data-sources=-site", "sync"):
        assert "not a data source" in run(f"{command} --verbose"), command


@pytest.mark.parametrize(("entry", "configured"), [("-astute", []), ("copy=astute", []), ("other=site", ["site"])])
def test_earlier_option_does_not_break_a_stage(empty_cloud: Cloud, entry: str, configured: list[str]) -> None:
    cloud = empty_cloud
    cloud.add_node(1)
    cloud.settings["data_sources"] = []
    cloud.cli("sync", "--from", cloud.root)
    cloud.cli("override", "set", "workers=4", "--all", "--sync")
    cloud.cli("sync", f"--data-sources={entry}")
    cloud.settings["data_sources"] = configured
    cloud.rewrite(1)
    assert (cloud.cli("sync", "--stage", "main").code, cloud.read(1)["workers"]) == (0, 4)


def test_misplaced_data_source_option_is_not_corrected_to_the_list(empty_cloud: Cloud) -> None:
    result = empty_cloud.cli("override", "unset", "banner", "--all", "--data-source", "site", "--sync")
    assert (result.code, "--data-sources site" in result.err) == (2, False)
