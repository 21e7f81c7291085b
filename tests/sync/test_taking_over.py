"""U31: a ConfigDB that fuel-plugin-lcm filled is taken over: overrides in the documents of directories move to the data
sources of the files, nothing is lost, replaced or doubled, and what isn't in doubt isn't called ambiguous."""

from __future__ import annotations

import itertools
import signal
from collections.abc import Callable
from pathlib import Path
from typing import Any

import pytest
import yaml

from configdb_sync.common.exit_codes import ExitCode
from configdb_sync.common.failpoints import TAKEOVER_NAMES, VARIABLE
from configdb_sync.hiera.keys import format_key
from tests.support import lcm, processes
from tests.support.product import Product, snapshot_contents
from tests.support.takeover import DIRECTORIES, DIRECTORY_ENTRIES, FILES, FQDN, LcmCloud, build_levels, create_lcm_cloud

SERVERS = ("embedded", "as tuning-box master")


@pytest.fixture(params=[SERVERS[0], pytest.param(SERVERS[1], marks=pytest.mark.long)])
def cloud(request: pytest.FixtureRequest, product: Product, tmp_path: Path) -> LcmCloud:
    product.mimics_tuning_box = request.param == SERVERS[1]
    return create_lcm_cloud(product, tmp_path).upload()


both_servers = pytest.mark.parametrize("cloud", SERVERS, indirect=True)
"""For what depends on the server most; the other tests meet the second one in the long run alone."""


def test_without_overrides_every_file_is_uploaded_by_itself_and_nothing_else_happens(cloud: LcmCloud) -> None:
    before = snapshot_contents(cloud.trees)
    directories = {name: cloud.get_values(name) for name in DIRECTORIES}
    found = cloud.sync()
    assert (found.code, found.err) == (ExitCode.OK, "")
    assert snapshot_contents(cloud.trees) == before
    for name, values in FILES.items():
        source = {f"override/node/{FQDN}": "override/node", f"override/configuration/{FQDN}": f"{name[:22]}/node"}
        assert cloud.get_values(source.get(name, name)) == values
    # The node's own file has this name too; all others are as the older plugin left them.
    assert {name: cloud.get_values(name) for name in DIRECTORIES if name != "override/node"} == {
        name: values for name, values in directories.items() if name != "override/node"
    }
    cloud.assert_idle()


@pytest.mark.parametrize(
    ("directory", "stem", "data_source"),
    [row if row in DIRECTORY_ENTRIES[1:3] else pytest.param(*row, marks=pytest.mark.long) for row in DIRECTORY_ENTRIES],
)
def test_an_override_of_a_file_in_a_directories_document_reaches_the_file(
    cloud: LcmCloud, directory: str, stem: str, data_source: str
) -> None:
    own = FILES[f"{directory}/{stem}"]
    key = next(iter(own))
    content = own | {key: "overridden"}
    cloud.put_overrides(directory, {stem: content})
    before, paths = snapshot_contents(cloud.trees), cloud.list_paths()
    plan = cloud.plan()
    assert plan.code == ExitCode.OK
    assert f"{format_key((directory, stem))} at /nodes/1/ -> {data_source}" in plan.out
    assert "taking over from fuel-plugin-lcm" in plan.out
    assert cloud.get_overrides(directory) == {stem: content}
    assert cloud.sync().code == ExitCode.OK
    assert cloud.get_overrides(data_source) == content
    assert data_source == directory or cloud.get_overrides(directory) == {}
    assert cloud.get_values(data_source) == own
    assert cloud.read_file(f"{directory}/{stem}") == content
    assert cloud.list_paths() == paths
    cloud.assert_idle()
    assert (
        cloud.product(
            "config", "rm-override", "--env", cloud.env, "-r", data_source, "--level", "nodes=1", "--all-keys"
        ).code
        == ExitCode.OK
    )
    assert cloud.sync().code == ExitCode.OK
    assert snapshot_contents(cloud.trees) == before


@both_servers
def test_all_at_once_and_a_flat_file_too(cloud: LcmCloud) -> None:
    own = snapshot_contents(cloud.trees)
    documents: dict[str, dict[str, Any]] = {}
    for directory, stem, _ in DIRECTORY_ENTRIES:
        documents.setdefault(directory, {})[stem] = {"added": stem}
    for directory, document in documents.items():
        cloud.put_overrides(directory, document)
    cloud.put_overrides("globals", {"use_syslog": False})
    cloud.put_overrides("plugins", {"backup": {"backup": {"on": False}}}, node=None)
    found = cloud.sync_json()
    assert found["exit"] == ExitCode.OK
    assert len(found["nodes"][0]["moves"]) == len(DIRECTORY_ENTRIES) + 1
    for directory, stem, data_source in DIRECTORY_ENTRIES:
        assert cloud.get_overrides(data_source) == {"added": stem}
        assert cloud.read_file(f"{directory}/{stem}") == {**FILES[f"{directory}/{stem}"], "added": stem}
    assert cloud.read_file("globals")["use_syslog"] is False
    assert cloud.get_overrides("plugins/backup", None) == {"backup": {"on": False}}
    assert cloud.get_overrides("plugins", None) == {}
    cloud.assert_idle()
    for _, _, data_source in DIRECTORY_ENTRIES:
        cloud.put_overrides(data_source, {})
    cloud.put_overrides("globals", {})
    cloud.put_overrides("plugins/backup", {}, node=None)
    assert cloud.sync().code == ExitCode.OK
    assert snapshot_contents(cloud.trees) == own


def test_the_real_environment(
    environment: Callable[[int], Path], product: Product, legacy_url: str, tmp_path: Path
) -> None:
    """On PyPI's tuning-box, which can't add ``plugins/ldap``: that file alone fails (U6), its override stays."""
    for url in (None, legacy_url):
        trees = environment(16) if url is None else environment_again(tmp_path)
        cloud = LcmCloud(product, trees, 16, url).upload()
        before, paths = snapshot_contents(trees), cloud.list_paths()
        node = "46"
        ldap = {"ldap": {"enabled": False, "url": "ldap://ldap.example.com", "page_size": 0}}
        cluster = {"configuration": {"nova_config": {"DEFAULT/debug": {"value": False}}}}
        cloud.put_overrides("plugins", {"ldap": ldap}, node)
        cloud.put_overrides("override/configuration", {"cluster": cluster}, node)
        cloud.put_overrides("override", {"common": {"added": 1}}, node)
        cloud.put_overrides("override/node", {FQDN: {"debug": False, "nova": {"debug": True}}}, node)
        cloud.put_overrides("astute", {"debug": True}, node)
        directories = {name: cloud.get_values(name, node) for name in ("plugins", "override/configuration", "override")}
        first = cloud.sync_json()
        problems = [problem for one in first["nodes"] for problem in one["problems"]]
        assert {name: cloud.get_values(name, node) for name in directories} == directories
        assert cloud.read_file("override/configuration/cluster", node) == cluster
        assert cloud.read_file(f"override/node/{FQDN}", node) == {"debug": False, "nova": {"debug": True}}
        assert cloud.read_file("override/common", node) == {"added": 1}
        assert cloud.list_paths() == paths | {"node-46/etc/hiera/override/common.yaml"}
        if url is None:
            assert problems == []
            assert cloud.read_file("plugins/ldap", node) == ldap
            assert cloud.get_overrides("plugins", node) == {}
            cloud.assert_idle()
        else:
            assert {problem["data_source"] for problem in problems} == {"plugins/ldap"}
            assert "cannot change existing" in problems[0]["what"]
            assert cloud.get_overrides("plugins", node) == {"ldap": ldap}
            assert cloud.read_file("plugins/ldap", node)["ldap"]["enabled"] is True
            second = cloud.sync_json()
            assert (second["uploads"], second["writes"]) == (0, 0)
            assert [one["moves"] for one in second["nodes"]] == [[], [], []]
        assert snapshot_contents(trees)["node-47"] == before["node-47"]


def environment_again(directory: Path) -> Path:
    from tests.support import fixtures

    return fixtures.copy_environment(16, directory / "again")


def test_on_pypis_tuning_box(product: Product, tmp_path: Path, legacy_url: str) -> None:
    cloud = create_lcm_cloud(product, tmp_path, 117, legacy_url).upload()
    rows = [row for row in DIRECTORY_ENTRIES if row[2] in lcm.DATA_SOURCES]
    assert len(rows) == 3
    for directory, stem, _ in rows:
        cloud.put_overrides(directory, {stem: {"added": stem}})
    cloud.put_overrides("override", {"common": {"common": 2}}, node=None)
    found = cloud.sync_json()
    kinds = {(problem["data_source"], problem["kind"]) for problem in found["nodes"][0]["problems"]}
    assert {name for name, _ in kinds} == {
        *("plugins/ldap", "plugins/backup", "class/one", "override/class/two", "override/configuration/node")
    }
    assert {kind for _, kind in kinds} == {"Unsupported"}
    for directory, stem, data_source in rows:
        assert cloud.get_overrides(data_source) == {"added": stem}
        assert cloud.read_file(f"{directory}/{stem}") == {**FILES[f"{directory}/{stem}"], "added": stem}
    assert cloud.get_overrides("override/common", None) == {"common": 2}
    assert cloud.get_overrides("override", None) == {}
    assert cloud.get_overrides("override/configuration") == {}
    second = cloud.sync_json()
    assert (second["uploads"], second["writes"]) == (0, 0)
    shown = product(
        "history", "list", "--env", 117, "-r", "override/plugins", "--level", "nodes=1", *cloud.server_options
    )
    assert "moved from override.plugins" in shown.out


def test_what_its_download_wrote_is_settled(cloud: LcmCloud) -> None:
    """The older plugin writes effective data into files: there an override stands for the whole file."""
    content = {"ldap": {"url": "ldap://over"}}
    cloud.put_overrides("plugins", {"ldap": content})
    path = cloud.trees / "node-1/etc/hiera/plugins/ldap.yaml"
    path.write_text(yaml.safe_dump(content))
    found = cloud.plan()
    assert found.code == ExitCode.OK
    assert "it leaves out 'more', which the file then has again" in found.out
    assert cloud.sync().code == ExitCode.OK
    assert cloud.get_values("plugins/ldap") == FILES["plugins/ldap"]
    assert cloud.read_file("plugins/ldap") == {**content, "more": 1}
    cloud.assert_idle()


def test_what_differs_from_everything_stays_ambiguous_and_what_configdb_never_had_is_the_nodes(cloud: LcmCloud) -> None:
    hiera = cloud.trees / "node-1/etc/hiera"
    (hiera / "plugins/ldap.yaml").write_text("ldap: {url: changed, page: 0}\nmore: 1\n")
    (hiera / "plugins/fresh.yaml").write_text("fresh: 1\n")
    (hiera / "old_admin_user.yaml").write_text("old: 1\n")
    found = cloud.sync()
    assert found.code == ExitCode.PARTIAL
    problems = [line for line in found.out.splitlines() if line.startswith("  node 1, ")]
    assert len(problems) == 1
    assert "file plugins/ldap.yaml: the file and ConfigDB disagree on 'ldap'" in problems[0]
    assert cloud.get_values("plugins/fresh") == {"fresh": 1}
    assert cloud.get_values("old_admin_user") == {"old": 1}
    assert cloud.get_values("plugins/ldap") == FILES["plugins/ldap"]
    assert cloud.sync("--accept-node").code == ExitCode.OK
    assert cloud.get_values("plugins/ldap")["ldap"] == {"url": "changed", "page": 0}
    cloud.assert_idle()


def test_a_symbol_in_rubys_own_json_is_no_ambiguity(product: Product, tmp_path: Path) -> None:
    cloud = create_lcm_cloud(product, tmp_path)
    path = cloud.trees / "node-1/etc/hiera/plugins/ldap.yaml"
    path.write_text("mode: :deeper\n:top:\n- 1\n- :x\n")
    cloud.upload()
    with cloud.open_client() as client:
        number = cloud.get_definition_id(client, "plugins")
        found = client.get_values(5, build_levels("1"), number)
        client.put_values(5, build_levels("1"), number, found | {"ldap": {"mode": "deeper", "top": [1, "x"]}})
    before = snapshot_contents(cloud.trees)
    assert cloud.sync().code == ExitCode.OK
    assert cloud.get_values("plugins/ldap") == {"mode": ":deeper", ":top": [1, ":x"]}
    assert snapshot_contents(cloud.trees) == before
    cloud.assert_idle()


@both_servers
def test_two_overrides_that_contradict_each_other_are_named_and_left(cloud: LcmCloud) -> None:
    own = snapshot_contents(cloud.trees)
    assert cloud.sync().code == ExitCode.OK
    cloud.put_overrides("plugins/ldap", {"ldap": "one", "more": 2})
    cloud.put_overrides("plugins", {"ldap": {"ldap": "other", "more": 2}, "backup": {"backup": 0}})
    for _ in range(2):
        found = cloud.sync_json()
        assert found["exit"] == ExitCode.PARTIAL
        [problem] = found["nodes"][0]["problems"]
        assert (problem["kind"], problem["data_source"]) == ("Ambiguous", "plugins/ldap")
        assert (
            "ldap: overridden at /nodes/1/, and otherwise in the document of the directory plugins" in problem["what"]
        )
        assert "other" not in problem["what"].replace("otherwise", "")
    assert cloud.get_overrides("plugins") == {"ldap": {"ldap": "other", "more": 2}}
    assert cloud.get_overrides("plugins/ldap") == {"ldap": "one", "more": 2}
    assert cloud.read_file("plugins/ldap") == FILES["plugins/ldap"]
    assert cloud.read_file("plugins/backup") == {"backup": 0}
    gone = ("config", "rm-override", "--env", 5, "--level", "nodes=1", "-r")
    assert cloud.product(*gone, "plugins/ldap", "--key", "ldap").code == ExitCode.OK
    assert cloud.sync().code == ExitCode.OK
    assert cloud.read_file("plugins/ldap") == {"ldap": "other", "more": 2}
    cloud.assert_idle()
    for name in ("plugins/ldap", "plugins/backup"):
        assert cloud.product(*gone, name, "--all-keys").code == ExitCode.OK
    assert cloud.sync().code == ExitCode.OK
    assert snapshot_contents(cloud.trees) == own


def test_overrides_of_one_nodes_file_over_the_nodes_go_to_that_node(product: Product, tmp_path: Path) -> None:
    cloud = create_lcm_cloud(product, tmp_path, 5, None, "1", "2")
    for node in ("1", "2"):
        (cloud.trees / f"node-{node}/etc/hiera/override/node/node-{node}.example.com.yaml").unlink()
    (cloud.trees / "node-2/etc/hiera/override/configuration/node-2.example.com.yaml").unlink()
    cloud.upload()
    cloud.put_overrides(
        "override/node", {FQDN: {"one": 1}, "node-2.example.com": {"two": 2}, "node-9.x": {"n": 9}}, None
    )
    hidden = {FQDN: {"hidden": 1}, "node-2.example.com": {"seen": 2}}
    cloud.put_overrides("override/configuration", hidden, None)
    found = cloud.sync()
    assert found.code == ExitCode.OK, found.out
    assert 'override/node."node-9.x" at / stays, and reaches no node' in found.out
    assert cloud.read_file(f"override/node/{FQDN}") == {"one": 1}
    assert cloud.read_file("override/node/node-2.example.com", "2") == {"two": 2}
    assert cloud.read_file("override/configuration/node-2.example.com", "2") == {"seen": 2}
    assert cloud.get_overrides("override/node", None) == {"node-9.x": {"n": 9}}
    # The node's own values in the older plugin's document hide it there: it has no effect, and gets none.
    assert cloud.get_overrides("override/configuration", None) == {FQDN: {"hidden": 1}}
    assert f'override/configuration."{FQDN}" at / stays, and reaches no node: the override at' in found.out
    cloud.assert_idle()


def test_overrides_over_the_nodes_stay_at_their_level(product: Product, tmp_path: Path) -> None:
    cloud = create_lcm_cloud(product, tmp_path, 5, None, "1", "2")
    role = (("role", "compute"),)
    with cloud.open_client() as client:
        lcm.upload_trees(client, 5, cloud.trees, role)
        plugins = cloud.get_definition_id(client, "plugins")
        client.put_overrides(5, (), plugins, {"ldap": {"everywhere": 1}, "fresh": {"made": 1}})
        client.put_overrides(5, role, plugins, {"ldap": {"of the role": 1}})
        client.put_overrides(5, (*role, ("nodes", "1")), plugins, {"ldap": {"of the node": 1}})
    levels = ("--levels", "role=%{role},nodes=%{uid}")
    assert cloud.sync(*levels).code == ExitCode.OK
    with cloud.open_client() as client:
        for name, content in (("plugins/ldap", {"everywhere": 1}), ("plugins/fresh", {"made": 1})):
            assert client.get_overrides(5, (), cloud.get_definition_id(client, name)) == content
        number = cloud.get_definition_id(client, "plugins/ldap")
        assert client.get_overrides(5, role, number) == {"of the role": 1}
        assert client.get_overrides(5, (*role, ("nodes", "1")), number) == {"of the node": 1}
        for place in ((), role, (*role, ("nodes", "1"))):
            assert client.get_overrides(5, place, plugins) == {}
    both = {**FILES["plugins/ldap"], "everywhere": 1, "of the role": 1}
    assert cloud.read_file("plugins/ldap", "2") == both
    assert cloud.read_file("plugins/ldap", "1") == {**both, "of the node": 1}
    assert cloud.read_file("plugins/fresh", "1") == cloud.read_file("plugins/fresh", "2") == {"made": 1}
    product.pop_writes()
    assert cloud.sync(*levels).code == ExitCode.OK
    assert product.pop_writes() == []


def test_what_is_no_files_content_stays_and_is_named(cloud: LcmCloud) -> None:
    odd = {"ldap": {}, "backup": "text", "a/b": {"x": 1}, "": {"x": 1}, "new": None}
    cloud.put_overrides("plugins", odd)
    cloud.put_overrides("override/configuration", {"nobodys": {"x": 1}})
    paths = cloud.list_paths()
    found = cloud.sync_json()
    assert found["exit"] == ExitCode.OK
    held = {(one["directory"], one["key"]): one["why"] for one in found["nodes"][0]["held"]}
    assert {key for directory, key in held if directory == "plugins"} == set(odd)
    assert "no data source is the file override/configuration/nobodys.yaml" in held.values()
    assert cloud.get_overrides("plugins") == odd
    assert cloud.get_overrides("override/configuration") == {"nobodys": {"x": 1}}
    assert cloud.list_paths() == paths
    cloud.assert_idle()


def test_the_single_files_own_overrides_are_no_directories(product: Product, tmp_path: Path) -> None:
    """``override/node`` is a directory's name and each node's file; in an environment of ours it is that file alone."""
    cloud = create_lcm_cloud(product, tmp_path)
    assert cloud.sync().code == ExitCode.OK
    cloud.put_overrides("override/node", {"nova": {"debug": False}})
    cloud.put_overrides("override/configuration", {"cluster": {"x": 1}})
    found = cloud.sync_json()
    assert found["exit"] == ExitCode.OK
    assert not any(node["moves"] or node["held"] for node in found["nodes"])
    assert cloud.read_file(f"override/node/{FQDN}") == {"debug": True, "nova": {"debug": False}}
    assert cloud.read_file("override/configuration") == {"cluster": {"x": 1}}
    assert cloud.get_overrides("override/configuration") == {"cluster": {"x": 1}}


def test_after_the_takeover_an_override_of_the_nodes_own_file_works(cloud: LcmCloud) -> None:
    assert cloud.sync().code == ExitCode.OK
    where = ("--env", 5, "-r", "override/node", "--level", "nodes=1")
    assert (
        cloud.product("config", "override", *where, "--key", "nova.debug", "--type", "bool", "--value", "false").code
        == 0
    )
    assert cloud.sync().code == ExitCode.OK
    assert cloud.read_file(f"override/node/{FQDN}") == {"debug": True, "nova": {"debug": False}}
    cloud.assert_idle()


def test_after_the_takeover_what_the_older_plugin_uploaded_says_nothing_of_a_file(cloud: LcmCloud) -> None:
    assert cloud.sync().code == ExitCode.OK
    paths = [cloud.trees / f"node-1/etc/hiera/{name}.yaml" for name in ("plugins/ldap", f"override/node/{FQDN}")]
    for path in paths:
        path.unlink()
    assert cloud.sync().code == ExitCode.OK
    assert cloud.get_values("plugins/ldap") == cloud.get_values("override/node") == {}
    for path in paths:
        path.write_text("quite: another\n")
    assert cloud.sync().code == ExitCode.OK
    assert cloud.get_values("plugins/ldap") == cloud.get_values("override/node") == {"quite": "another"}
    cloud.assert_idle()


def test_a_file_that_failed_in_the_first_run_is_judged_by_the_directories_document(cloud: LcmCloud) -> None:
    cloud.put_overrides("plugins", {"ldap": {"more": 2}})
    path = cloud.trees / "node-1/etc/hiera/plugins/ldap.yaml"
    path.write_text("broken: [\n")
    assert cloud.sync().code == ExitCode.PARTIAL
    assert cloud.get_overrides("plugins") == {"ldap": {"more": 2}}
    path.write_text("more: 2\n")
    assert cloud.sync().code == ExitCode.OK
    assert cloud.get_values("plugins/ldap") == FILES["plugins/ldap"]
    assert cloud.read_file("plugins/ldap") == {**FILES["plugins/ldap"], "more": 2}
    cloud.assert_idle()


def test_only_the_plan_that_was_looked_at_is_carried_out(cloud: LcmCloud) -> None:
    cloud.put_overrides("plugins", {"ldap": {"more": 7}})
    cloud.put_overrides("plugins", {"backup": {"backup": 7}}, node=None)
    digest = cloud.plan("--format", "json").json["digest"]
    assert cloud.plan("--exit-code").code == ExitCode.DRIFT
    cloud.put_overrides("plugins", {"ldap": {"more": 8}})
    assert cloud.sync("--digest", digest).code == ExitCode.CHANGED
    assert cloud.get_overrides("plugins") == {"ldap": {"more": 8}}
    digest = cloud.plan("--format", "json").json["digest"]
    done = cloud.sync_json("--digest", digest)
    assert (done["exit"], done["digest"]) == (ExitCode.OK, digest)
    assert cloud.read_file("plugins/ldap")["more"] == 8
    cloud.assert_idle()


def test_the_history_says_where_an_override_was_and_who_had_set_it(product: Product, tmp_path: Path) -> None:
    cloud = create_lcm_cloud(product, tmp_path).upload()
    cloud.put_overrides("plugins", {"ldap": {"more": 7}}, author="Zoë", comment="ticket 7")
    assert cloud.sync().code == ExitCode.OK
    where = ("--env", 5, "--level", "nodes=1")
    shown = product("history", "list", *where, "-r", "plugins/ldap", "-c", "comment").out
    assert "moved from plugins.ldap, set by Zoë on" in shown
    assert "ticket 7" in shown
    assert "moved to plugins/ldap" in product("history", "list", *where, "-r", "plugins").out
    assert "moved from plugins.ldap" in " ".join(product("override", "list", "--env", 5).out.split())


def test_each_form_of_a_plan_tells_of_it(cloud: LcmCloud) -> None:
    cloud.put_overrides("plugins", {"ldap": {"ldap": {"password": "CANARY"}}, "odd": 1})
    for form in ("text", "json", "markdown"):
        for found in (cloud.plan("--format", form), cloud.sync("--format", form)):
            assert "CANARY" not in found.out
            assert "plugins/ldap" in found.out
            assert "fuel-plugin-lcm" in found.out
            assert "isn't a mapping" in found.out
        cloud.put_overrides("plugins/ldap", {})
        cloud.put_overrides("plugins", {"ldap": {"ldap": {"password": "CANARY"}}, "odd": 1})
        for name in ("configdb-sync.sqlite",):
            for path in cloud.product.state.glob(f"{name}*"):
                path.unlink()
        with cloud.open_client() as client:
            number = cloud.get_definition_id(client, "records")
            client.put_values(5, build_levels("1"), number, {})


BRIEFLY = [("override-copied", "embedded"), ("override-replaced", "embedded"), ("override-copied", "tuning-box 0.1.0")]
KILLS = [
    kill if kill in BRIEFLY else pytest.param(*kill, marks=pytest.mark.long)
    for kill in itertools.product(sorted(TAKEOVER_NAMES), ("embedded", "tuning-box 0.1.0"))
]


@pytest.mark.parametrize(("point", "server"), KILLS)
def test_killed_while_it_moves_no_override_is_lost_or_doubled(
    product: Product, tmp_path: Path, request: pytest.FixtureRequest, point: str, server: str
) -> None:
    url = None if server == "embedded" else request.getfixturevalue("legacy_url")
    env = 5 if url is None else 200 + sorted(TAKEOVER_NAMES).index(point)
    cloud = create_lcm_cloud(product, tmp_path, env, url).upload()
    rows = [row for row in DIRECTORY_ENTRIES if url is None or row[2] in lcm.DATA_SOURCES]
    contents_of = {(directory, stem): {"added": stem} for directory, stem, _ in rows}
    documents: dict[str, dict[str, Any]] = {}
    for (directory, stem), content in contents_of.items():
        documents.setdefault(directory, {})[stem] = content
    for directory, document in documents.items():
        cloud.put_overrides(directory, document)
    for _ in range(2):
        done = processes.run(
            product.state, "sync", "--env", env, "--from", cloud.trees, *cloud.server_options, **{VARIABLE: point}
        )
        if done.returncode != -signal.SIGKILL:
            break
        for directory, stem, data_source in rows:
            old, new = cloud.get_overrides(directory).get(stem), {}
            with cloud.open_client() as client:
                environment = client.get_environment(env)
                assert environment is not None
                known = client.get_definitions(environment)
                if data_source in known:
                    new = client.get_overrides(env, build_levels("1"), known[data_source].id)
            assert old == {"added": stem} or new.get("added") == stem
    else:
        assert point != "override-replaced"
    cloud.sync("--wait", 0)
    for directory, stem, data_source in rows:
        assert cloud.get_overrides(data_source) == {"added": stem}
        assert directory == data_source or cloud.get_overrides(directory) == {}
        assert cloud.read_file(f"{directory}/{stem}") == {**FILES[f"{directory}/{stem}"], "added": stem}
        assert cloud.get_values(data_source) == FILES[f"{directory}/{stem}"]
    if url is None:
        cloud.assert_idle()
