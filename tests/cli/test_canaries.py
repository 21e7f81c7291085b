"""No command, page or result object shows a secret, whatever its form, unless asked to."""

import html
import re
import shlex
import tempfile
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import click
import pytest
from werkzeug import Response

from configdb_sync.api import Secret
from configdb_sync.basics.common.exit_codes import ExitCode
from configdb_sync.basics.common.masking import contains_mask
from tests.cli.support import LEAF_COMMANDS, get_formats
from tests.fuel.nailgun.conftest import create_small_nailgun
from tests.support.canaries import CANARY, build_secret_settings
from tests.support.cloud import DEFAULT_SETTINGS, Cloud
from tests.support.command_line import Result, create_command_line
from tests.support.manifests import write_modules
from tests.support.nailgun import Nailgun, serve_with_login
from tests.tenants.support import run_tenant_service

ASTUTE = "-r astute --level nodes=1"
GLOBALS = "-r globals --level nodes=1"
INVOCATIONS = {
    "plan": [""],
    "sync": ["--node 3"],
    "deploy": ["--dry-run --manifests {directory}/modules"],
    "status": ["", "--html {directory}/output"],
    "watch": ["--last"],
    "doctor": [""],
    "lookup": [
        "interpolated --node 1",
        "interpolated --node 1 --explain --merge deep",
        "interpolated.twice.0 --node 1 --from {directory}/trees",
        "copies --node 1 --explain",
        "pairs.1.Value --node 1",
        "my_plugin.login_phrase --node 1",
        "motd --node 1",
    ],
    "find": ["p*", "*", "* --stored"],
    "diff": ["--key copies.whole", "--details", f"{ASTUTE} --values", ASTUTE, f"{GLOBALS} --values"],
    "override set": [
        "db=null --all --dry-run --change-type",
        "pair.value=x copies.whole=x tokens=null --all --dry-run --change-type",
    ],
    "override unset": ["motd --all --dry-run"],
    "override clear": ["--dry-run"],
    "override list": ["", "--details"],
    "override export": [""],
    "override apply": ["{directory}/overrides.yaml --dry-run --force"],
    "history list": ["", ASTUTE],
    "history show": ["{run_id}", "1", "2", "3"],
    "history undo": ["last --dry-run"],
    "node list": [""],
    "node show": ["1"],
    "node restore": ["--dry-run"],
    "node replace": ["1 2 --dry-run"],
    "node forget": [""],
    "config get": [
        ASTUTE,
        f"{GLOBALS} -s",
        f"{ASTUTE} -k pair.value",
        "-r bookkeeping",
        "-r bookkeeping --level nodes=1",
    ],
    "config set": ["-r astute -k tokens -t null --dry-run"],
    "config del": ["-r astute --all-keys --dry-run"],
    "config override": ["--node 1 --set copies=null --dry-run"],
    "config rm-override": ["--node 1 -k texts --dry-run"],
    "tenant list": [""],
    "tenant show": ["admin", "admin --env 5", "admin --env 5 -r astute"],
    "tenant audit": [""],
    "admin backup": ["{new_directory}/backup"],
    "admin dump": ["{new_directory}/dump"],
}
"""The arguments with which each command is run: the first in each format, the others too in the long tests."""
PARTLY_REFUSED = "node restore"
"""Node 2 has new secrets, which a restore names and leaves alone because they may be Fuel's."""
COMMANDS_WITHOUT_VALUES = re.compile(
    r"approve|serve (configdb|tenants)"
    r"|tenant (create|set|delete|recover|move|adopt|purge|repair|token|check|usage|policy)"
    r"|admin (restore|load|api|status-page|finish-nodes|keystone register|hiera-backend remove)"
    r"|admin services (apply|install|status)"
    r"|admin encryption (create-key|add-key|list-keys|convert|drop-key)"
)
"""The commands that never display a cloud's settings. The pages of ``serve tenants`` have their own test."""
REPEATED_PAGES = re.compile(r"nodes(%3D|/)[23]|level=(&|$)|\?state=|admin/environments/5/runs/")
"""Links to pages that show the same as others: other levels and nodes, filters, and a tenant's view of a run."""
COMMANDS = {" ".join(path): command for path, command in LEAF_COMMANDS.items()}
PLUGIN_SECTION = {
    "metadata": {
        "class": "plugin",
        "enabled": True,
        "chosen_id": 1,
        "versions": [{"metadata": {"plugin_id": 1}, "login_phrase": {"type": "password", "value": ""}}],
    }
}


def assert_no_canary(text: str, origin: object) -> None:
    excerpts = [text[max(0, match.start() - 80) : match.end() + 20] for match in re.finditer(CANARY, text.upper())]
    assert not excerpts, (origin, excerpts[:3])


def write_node(cloud: Cloud, node_id: int, generation: int) -> None:
    settings = build_secret_settings(generation)
    typed_settings = {
        "my_plugin": {"login_phrase": f"{generation} {CANARY} phrase", "color": "blue"},
        "nodes": [{"uid": "1", "bmc": {"pin": f"{generation} {CANARY} pin"}}],
        "network_scheme": {
            "interfaces": {"eth0": {"vendor_specific": {"port_code": f"{generation} {CANARY} port"}}},
            "transformations": [
                {"interface_properties": {"vendor_specific": {"lag_code": f"{generation} {CANARY} lag"}}}
            ],
        },
    }
    cloud.add_node(node_id, motd="hello", **settings, **typed_settings)
    cloud.write(
        node_id, "globals", {"note": settings["db"]["password"], "copies": {"more": f"{generation} {CANARY} phrase"}}
    )


def create_nailgun() -> Nailgun:
    nailgun = create_small_nailgun()
    nailgun.attributes = {"editable": {"my_plugin": PLUGIN_SECTION}}
    nailgun.node_attributes = {"bmc": {"metadata": {"class": "plugin"}, "pin": {"type": "password", "value": ""}}}
    nailgun.is_9_0 = False
    nailgun.nic_attributes = {"my_plugin": {"port_code": {"type": "password", "value": ""}}}
    nailgun.bond_attributes = {"my_plugin": {"lag_code": {"type": "password", "value": ""}}}
    return nailgun


@dataclass(frozen=True)
class Site:
    """A cloud whose secrets have been synced, overridden and changed. Nailgun was asked only in the first sync."""

    cloud: Cloud
    directory: Path
    run_id: str

    def run(self, command: str) -> Result:
        """Run a command and check its exit code. The output includes the file ``{directory}/output``."""
        fields = {"directory": self.directory, "new_directory": tempfile.mkdtemp(dir=self.directory)}
        result = self.cloud.cli(*shlex.split(command.format(run_id=self.run_id, **fields)))
        expected_codes = {ExitCode.PARTIAL} if command.startswith(PARTLY_REFUSED) else {ExitCode.OK, ExitCode.DRIFT}
        assert result.code in expected_codes, (command, result.out, result.err)
        if "{directory}/output" in command:
            return Result(result.code, result.out + (self.directory / "output").read_text(), result.err)
        return result


@pytest.fixture(scope="module")
def site(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Site]:
    directory = tmp_path_factory.mktemp("canaries")
    (directory / "overrides.yaml").write_text("{version: 1, name: a, overrides: [{all: true, key: motd, value: x}]}")
    write_modules(directory / "modules", {"reader": "hiera('motd') hiera('my_plugin') hiera('texts')"})
    with pytest.MonkeyPatch.context() as patch:
        cloud = Cloud(directory / "trees", create_command_line(directory / "state", patch), dict(DEFAULT_SETTINGS))
        for node_id in (1, 2, 3):
            write_node(cloud, node_id, node_id)
        with serve_with_login(create_nailgun()) as url:
            cloud.settings["nailgun"] = url
            assert_no_canary(str(cloud.sync()), "the first sync")
            del cloud.settings["nailgun"]
        cloud.env.overrides.set("motd", Secret(f"{CANARY} motd"), all_nodes=True)
        cloud.env.overrides.set("my_plugin.login_phrase", f"{CANARY} rule", node=1)
        cloud.env.config.override({"texts": build_secret_settings(4)["texts"]}, node=1)
        write_node(cloud, 1, 5)
        report = cloud.sync()
        assert_no_canary(f"{report}{report!r}", "the second sync")
        write_node(cloud, 2, 6)
        write_node(cloud, 3, 7)
        assert cloud.cli("watch").code == ExitCode.DRIFT
        yield Site(cloud, directory, report.run_id)
        cloud.close()


def test_every_command_is_run_or_known_to_show_no_values() -> None:
    assert {name for name in COMMANDS if not COMMANDS_WITHOUT_VALUES.fullmatch(name)} == INVOCATIONS.keys()


def list_format_options(command: click.Command, arguments: str) -> list[str]:
    """Return the options for all formats that a command has with these arguments."""
    formats = () if "{directory}/output" in arguments else get_formats(command)
    has_markdown = command.name in {"plan", "sync"} or "{run_id}" in arguments
    return [f"-f {name}" for name in formats if name != "markdown" or has_markdown] or [""]


@pytest.mark.slow
@pytest.mark.parametrize(
    "is_exhaustive", [False, pytest.param(True, marks=pytest.mark.long)], ids=["sample", "exhaustive"]
)
@pytest.mark.parametrize("name", INVOCATIONS)
def test_command_shows_no_secret(site: Site, name: str, *, is_exhaustive: bool) -> None:
    for index, arguments in enumerate(INVOCATIONS[name]):
        format_options = list_format_options(COMMANDS[name], arguments)
        for format_option in format_options if index == 0 or is_exhaustive else format_options[:1]:
            result = site.run(f"{name} {arguments} {format_option}")
            assert_no_canary(result.out + result.err, (arguments, format_option))


@pytest.mark.parametrize(
    "name",
    [name for name, command in COMMANDS.items() if any("--show-secrets" in option.opts for option in command.params)],
)
def test_masked_output_names_the_option_that_shows_the_secrets(site: Site, name: str) -> None:
    command = f"{name} {INVOCATIONS[name][0]}"
    assert "--show-secrets" in site.run(command).err
    prints_bare_value = name in {"lookup", "config get"}
    assert ("--show-secrets" in site.run(f"{command} --quiet").err) == prints_bare_value
    result = site.run(f"{command} --show-secrets")
    assert CANARY in result.out.upper()
    assert not contains_mask(result.out)
    assert "--show-secrets" not in result.err


@pytest.mark.slow
def test_ordinary_values_are_shown_without_a_note(site: Site) -> None:
    for key, text in {"db.user": "nova", "my_plugin.color": "blue", "pairs.0.value": "on"}.items():
        assert site.run(f"lookup {key} --node 1") == Result(0, f"{text}\n", "")
    assert re.fullmatch(r"say <masked \w+>!\n", site.run("lookup interpolated.lookup --node 1").out)


def test_globs_match_no_secret_value(site: Site) -> None:
    for options in ("", "--stored"):
        assert site.run(f"find * --value *{CANARY}* -f json {options}").json["keys"] == []


def test_hints_suggest_no_secret_key(site: Site) -> None:
    for command in (f"config get {ASTUTE} -k tokens.x", f"config get {ASTUTE} -k pools.x"):
        assert_no_canary(site.cloud.cli(*command.split()).err, command)


@pytest.mark.parametrize("command", ["config set", "config override"])
@pytest.mark.parametrize(("key", "value_type"), [("", "json"), ("-k tokens", "yaml"), ("-k db.password", "str")])
def test_masked_output_cannot_be_written_back(site: Site, command: str, key: str, value_type: str) -> None:
    text = site.run(f"config get {ASTUTE} {key} -f {'text' if value_type == 'str' else value_type}").out
    site.cloud.command_line.pop_writes()
    result = site.cloud.cli(*f"{command} {ASTUTE} {key} -t {value_type} --value-file -".split(), stdin=text)
    assert (result.code, site.cloud.command_line.pop_writes()) == (ExitCode.USAGE, [])
    assert "--show-secrets" in result.err


@pytest.mark.slow
def test_results_have_the_real_value_but_do_not_print_it(site: Site) -> None:
    env = site.cloud.env
    lookup = env.lookup("interpolated.hiera", node=1, explain=True)
    assert lookup.value == env.config.get("astute", "db.pw", level="nodes=1") == CANARY.lower()
    results: list[Any] = [
        *(lookup, env.find("*"), env.find_stored("*"), env.compare(), env.plan(), env.nodes.show(1)),
        *(env.overrides.list(), env.overrides.export(show_secrets=True), env.history.list(), env.history.show(3)),
        env.overrides.set("db.password", f"{CANARY} new", all_nodes=True, dry_run=True),
        env.config.override({"tokens": None}, node=1, change_type=True, dry_run=True),
    ]
    for result in results:
        assert_no_canary(f"{result}{result!r}", type(result))


@pytest.mark.slow
def test_pages_and_their_api_show_no_secret(site: Site) -> None:
    """Follow the links, so that a new page is covered too."""
    lookups = (f"/status/environments/5/lookup?node=1&key={key}" for key in ("interpolated", "my_plugin", "copies"))
    pending_urls, bodies_by_url = {"/status", "/status/environments/5/search?text=*&limit=1000", *lookups}, {}
    with run_tenant_service(site.cloud.command_line.state) as (api, _):
        while pending_urls:
            url = pending_urls.pop()
            reply = api("GET", url)
            assert reply.status == 200, url
            body = bodies_by_url[url] = reply.body.decode()
            assert_no_canary(body, url)
            if "/environments/5/" in url and not url.endswith("/lookup"):
                api_url = url.removeprefix("/status")
                reply = api("GET", api_url)
                assert reply.status == 200, api_url
                assert_no_canary(reply.body.decode(), api_url)
            links = {html.unescape(link) for link in re.findall(r'href="(/status[^"#]*)', body)}
            pending_urls |= {link for link in links if not REPEATED_PAGES.search(link)} - bodies_by_url.keys()
    urls_with_masks = " ".join(url for url, body in bodies_by_url.items() if "&lt;masked" in body)
    for page in (
        "/lookup",
        "/search",
        "/nodes/1",
        "/overrides",
        "/findings",
        "/resources/astute",
        "/resources/globals",
        "show=history",
    ):
        assert page in urls_with_masks


@pytest.mark.slow
@pytest.mark.parametrize("response", [Response("oops", 500), Response("[]", content_type="application/json")])
def test_sync_uses_the_stored_field_types_if_nailgun_has_none(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, response: Response
) -> None:
    cloud = Cloud(tmp_path / "trees", create_command_line(tmp_path / "state", monkeypatch), dict(DEFAULT_SETTINGS))
    nailgun = create_nailgun()
    del nailgun.nodes[1:]
    cloud.add_node(1, my_plugin={"login_phrase": "first"})
    cloud.sync()
    with serve_with_login(nailgun) as url:
        cloud.settings["nailgun"] = url
        assert cloud.sync().totals["uploads"] == 0, "the types are stored even if no node has changed"
        nailgun.handlers["/clusters/5/attributes"] = lambda _: response
        cloud.rewrite(1, my_plugin={"login_phrase": CANARY})
        result = cloud.cli("sync")
    cloud.close()
    assert result.code == ExitCode.OK
    assert "login_phrase" in result.out
    assert_no_canary(result.out + result.err, "sync")


@pytest.mark.slow
def test_nothing_is_shown_if_the_rules_are_unreadable(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """Any value might come from a sensitive rule. ``--show-secrets`` still works, for the repair."""
    cloud = Cloud(tmp_path / "trees", create_command_line(tmp_path / "state", monkeypatch), dict(DEFAULT_SETTINGS))
    cloud.add_node(1, motd=CANARY)
    cloud.sync()
    cloud.put_overrides(None, "bookkeeping", {"version": 1, "rules": "damaged"})
    for command in ("lookup motd --node 1", f"config get {ASTUTE} -k motd"):
        result = cloud.cli(*command.split())
        assert_no_canary(result.out + result.err, command)
        assert "damaged" in result.err
        assert cloud.cli(*command.split(), "--show-secrets").out == f"{CANARY}\n"
    cloud.close()


@pytest.mark.slow
def test_copies_of_a_changed_password_stay_masked(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """The password is in one file. Its copies in another change in the same sync or in the next."""
    cloud = Cloud(tmp_path / "trees", create_command_line(tmp_path / "state", monkeypatch), dict(DEFAULT_SETTINGS))
    old, new = f"{CANARY}1", f"{CANARY}2"
    other_settings = {f"option_{number}": number for number in range(6)}
    for node_id in (1, 2):
        cloud.add_node(node_id, db_password=old)
    cloud.write(1, "globals", {"removed": old, "reshaped": old, "users": {old: "nova"}, **other_settings})
    cloud.write(2, "globals", {"arguments": ["login", old], "logins": [{"with": old}], "line": f"login {old}"})
    cloud.sync()
    for node_id in (1, 2):
        cloud.rewrite(node_id, db_password=new)
    cloud.write(1, "globals", {"reshaped": {"a": 1}, "users": {new: "nova"}, **other_settings})
    outputs = [cloud.cli("watch").out, cloud.cli("sync").out]
    cloud.write(2, "globals", {"arguments": ["login", new], "logins": [{"with": new}], "line": f"login {new}"})
    outputs.append(cloud.cli("sync").out)
    cloud.close()
    for output, key in zip(outputs, ("users", "removed", "arguments"), strict=True):
        assert key in output
        assert_no_canary(output, key)


@pytest.mark.slow
def test_short_sensitive_value_masks_no_other_key(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    cloud = Cloud(tmp_path / "trees", create_command_line(tmp_path / "state", monkeypatch), dict(DEFAULT_SETTINGS))
    cloud.add_node(1, motd="hello", user="admin")
    cloud.sync()
    cloud.env.overrides.set("motd", Secret("admin"), all_nodes=True)
    assert contains_mask(cloud.env.lookup("motd", node=1).display_value)
    assert cloud.env.lookup("user", node=1).display_value == "admin"
    cloud.close()
