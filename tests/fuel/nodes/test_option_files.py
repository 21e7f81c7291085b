"""The real programs that read, write and restore the services' files. oslo.config judges the results."""

import os
import shlex
import tempfile
from collections.abc import Collection, Mapping, Sequence
from pathlib import Path

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st
from oslo_config import cfg

from configdb_sync.errors import NodeError
from configdb_sync.fuel.nodes.service_files import Daemon, OptionSource, ServiceFile
from tests.fuel.nodes.rooted_shell import NODE, NODE_PYTHON, RootedShell, create_shell, get_message, set_up_puppet
from tests.support.installed_services import InstalledServices
from tests.support.manifests import write_files

TEXT = """\
[DEFAULT]
#debug = false
debug = True
debug_x=1
pci_alias={"name": "a"}
pci_alias = {"name": "b"}
url: http://a/?b=c
it's$*=größe \\n %s &
folded = a
  b
empty =

[Libvirt]
debug=other
[filter:authtoken]
paste.filter_factory = a:b
[DEFAULT]
late=1
"""
TITLES = [
    *(f"DEFAULT/{name}" for name in ("debug", "pci_alias", "url", "it's$*", "folded", "empty", "late", "missing")),
    *("libvirt/debug", "filter:authtoken/paste.filter_factory", "missing/debug"),
]
Writes = Mapping[str, tuple[str, ...] | None]


class Node:
    """The file ``nova.conf`` of a node that lacks Heat."""

    def __init__(self, root: Path, content: bytes) -> None:
        self.shell, self.path = create_shell(root), root / "etc/nova/nova.conf"
        (root / "var/lib").mkdir(parents=True)
        self.path.parent.mkdir(parents=True)
        self.path.write_bytes(content)
        self.path.chmod(0o640)

    def read(self, *titles: str) -> ServiceFile:
        files = self.shell.services.read_files({NODE: {"nova_config": titles, "heat_config": titles}})[NODE]
        assert not isinstance(files, NodeError), files
        assert list(files) == ["nova_config"]
        return files["nova_config"]

    def keep(self, untouched: Collection[str] = (), kept: Collection[str] = ()) -> NodeError | None:
        titles = {"nova_config": untouched, "heat_config": untouched}
        return self.shell.services.back_up_files({NODE: titles}, {NODE: [("nova_config", title) for title in kept]})[
            NODE
        ]

    def write(self, writes: Writes) -> NodeError | None:
        options = {(name, title): texts for name in ("nova_config", "heat_config") for title, texts in writes.items()}
        return self.shell.services.write_options({NODE: options})[NODE]

    def restore(self, titles: Collection[str]) -> NodeError | None:
        return self.shell.services.restore_files({NODE: [("nova_config", title) for title in titles]})[NODE]

    def limit_file_size(self, size: int | None) -> None:
        """Have a write fail after so many bytes, as on a full disk."""
        limit = "" if size is None else f"prlimit --fsize={size}"
        self.shell.install("python2.7", f'exec {limit} {shlex.quote(NODE_PYTHON)} "$@"')


@pytest.fixture
def node(tmp_path: Path) -> Node:
    return Node(tmp_path, TEXT.encode())


def read_as_service(paths: Sequence[Path], titles: Collection[str]) -> dict[str, tuple[str, ...]]:
    """Return every value that oslo.config finds for each option in a daemon's files."""
    config, values = cfg.ConfigOpts(), {}
    config([f"--config-file={path}" for path in paths], default_config_files=[], default_config_dirs=[], use_env=False)
    for title in titles:
        section, name = title.split("/")
        group = None if section == "DEFAULT" else section
        config.register_opt(cfg.MultiStrOpt(name, default=[]), group)
        values[title] = tuple((config[group] if group else config)[name])
    return values


@pytest.mark.parametrize("line_end", ["\n", "\r\n"])
def test_options_are_read_as_the_service_reads_them(node: Node, line_end: str) -> None:
    node.path.write_bytes(TEXT.replace("\n", line_end).encode())
    expected = {title: texts for title, texts in read_as_service([node.path], TITLES).items() if texts}
    source = node.read(*TITLES).own
    assert (source.lines, source.repeated_sections) == (expected, ("DEFAULT",))


@pytest.mark.parametrize(
    ("text", "number"), [("CANARY=1\n", 1), ("[a]\nCANARY\n", 2), ("[a]\nb=1\n\n  CANARY\n", 4), ("[CANARY\n", 1)]
)
def test_file_that_cannot_be_parsed_is_named_by_its_line_and_never_written(node: Node, text: str, number: int) -> None:
    node.path.write_text(text)
    messages = [*node.read().problems, get_message(node.keep()), get_message(node.write({"a/b": ("2",)}))]
    assert [(f"line {number} of {node.path}" in text, "CANARY" in text) for text in messages] == [(True, False)] * 3
    assert node.path.read_text() == text


@pytest.mark.parametrize(
    "reply",
    [
        b"CANARY!\n",
        b"{}\n",
        b'{"result": {"nova_config": {"own": {"path": "a", "lines": "CANARY"}}}}\n',
        b'{"result": {"a": {"own": {"path": "a"}, "daemons": [{"name": "-x", "program": "a", "paths": ["a"]}]}}}\n',
        b'{"result": {"a": {"own": {"path": "a"}, "daemons": [{"name": "a", "program": "a", "paths": ["b"]}]}}}\n',
    ],
)
def test_malformed_reply_is_not_quoted(node: Node, reply: bytes) -> None:
    node.shell.reply_with(reply)
    result = node.shell.services.read_files({NODE: {"nova_config": ["a/b"]}})[NODE]
    assert get_message(result) == "the node's reply is malformed"


def test_write_changes_one_line_of_a_file_that_has_a_section_twice(node: Node) -> None:
    assert node.write({"DEFAULT/debug": ("CANARY",), "DEFAULT/new": ("4",)}) is None
    assert node.path.read_text() == TEXT.replace("debug = True", "debug = CANARY") + "new=4\n"
    assert "CANARY" not in str([data for agent, data in node.shell.requests if agent == "execute_shell_command"])


def test_file_keeps_its_owner_mode_and_link(node: Node, tmp_path: Path, owner: tuple[int, int]) -> None:
    os.chown(node.path, *owner)
    node.path.symlink_to(node.path.rename(tmp_path / "real.conf"))
    assert (node.keep(), node.write({"DEFAULT/debug": ("no",)})) == (None, None)
    status = node.path.stat()
    assert (status.st_uid, status.st_gid, status.st_mode & 0o777, node.path.is_symlink()) == (*owner, 0o640, True)
    assert "debug = no" in node.path.read_text()
    assert [path.stat().st_mode & 0o077 for path in tmp_path.glob("var/lib/**/*")] == [0, 0]


@pytest.mark.parametrize(
    "writes", [{"a/b": ("1\nc=2",)}, {"a/b": ("1\n[c]",)}, {"a/b=c": ("1",)}, {"a/#b": ("1",)}, {"DEFAULT/ b": ("1",)}]
)
def test_option_that_would_be_read_as_something_else_is_refused(node: Node, writes: Writes) -> None:
    assert (isinstance(node.write(writes), NodeError), node.path.read_text()) == (True, TEXT)


def test_writer_that_is_killed_leaves_the_old_file(node: Node) -> None:
    node.shell.install("cp", "kill -9 $PPID")
    assert (isinstance(node.write({"a/b": ("1",)}), NodeError), node.path.read_text()) == (True, TEXT)
    (node.shell.root / "bin/cp").unlink()
    assert (node.write({"a/b": ("1",)}), list(node.path.parent.iterdir())) == (None, [node.path])


def test_edit_during_a_write_is_not_lost(node: Node) -> None:
    node.shell.install("cp", f"echo by=hand >>{node.path}")
    assert "someone else" in get_message(node.write({"a/b": ("1",)}))
    assert node.path.read_text() == TEXT + "by=hand\n"


def test_restore_keeps_what_someone_else_has_changed_and_can_be_repeated(node: Node) -> None:
    writes = {"DEFAULT/debug": ("no",), "DEFAULT/missing": ("1",)}
    assert (node.keep(), node.write(writes)) == (None, None)
    node.path.write_text(node.path.read_text().replace("debug_x=1", "debug_x=2"))
    inodes = set()
    for _ in range(2):
        assert node.restore(writes) is None
        inodes.add(node.path.stat().st_ino)
    assert (node.path.read_text(), len(inodes)) == (TEXT.replace("debug_x=1", "debug_x=2"), 1)


def test_lines_that_version_0_1_1_has_kept_are_restored(node: Node) -> None:
    copies = node.shell.root / "var/lib/configdb-sync-rollback"
    write_files(copies, {str(node.path).replace("/", "_"): "[DEFAULT]\ndebug = old\n[Libvirt]\n[DEFAULT]\n"})
    assert node.restore(["DEFAULT/debug", "DEFAULT/late"]) is None
    assert node.path.read_text() == TEXT.replace("debug = True", "debug = old").replace("late=1\n", "")


def test_nothing_is_removed_without_a_copy(node: Node) -> None:
    node.keep(["DEFAULT/debug"])
    node.shell.services.back_up_files({NODE: {}}, {})
    assert "has no backup of" in get_message(node.restore(TITLES))
    assert "has no backup of" in get_message(node.write({"DEFAULT/debug": None}))
    assert (node.path.read_text(), node.read("DEFAULT/debug").originals) == (TEXT, {})


def test_original_lines_outlast_later_batches(node: Node) -> None:
    first, second = "new/first", "DEFAULT/url"
    assert (node.keep([first]), node.write({first: ("1",)})) == (None, None)
    assert (node.keep([second], [first]), node.write({first: ("2",), second: ("3",)})) == (None, None)
    assert node.read(first, second).originals == {first: (), second: ("http://a/?b=c",)}
    assert (node.keep([], [first, second]), node.write({first: None, second: None})) == (None, None)
    assert node.path.read_text() == TEXT


def test_reduced_copies_have_no_other_option_and_still_revert_theirs(node: Node, tmp_path: Path) -> None:
    titles = ["new/first", "DEFAULT/folded", "libvirt/debug"]
    assert (node.keep(titles), node.write(dict.fromkeys(titles, ("1",)))) == (None, None)
    originals = node.read(*titles).originals
    for _ in range(2):
        assert node.shell.services.reduce_backups([NODE]) == {NODE: None}
    copies = [path.read_text() for path in (tmp_path / "var/lib").rglob("*") if path.is_file()]
    assert (len(copies), "http://a/" in "".join(copies), node.read(*titles).originals) == (3, False, originals)
    assert node.write(dict.fromkeys(titles)) is None
    assert node.path.read_text() == TEXT


def test_section_goes_with_its_last_option_although_the_file_has_changed_since(node: Node) -> None:
    first, second = "new/first", "DEFAULT/debug"
    batches: list[tuple[list[str], list[str], Writes]] = [
        ([first], [], {first: ("1",)}),
        ([second], [first], {second: ("2",)}),
        ([], [first, second], {first: None}),
        ([], [second], {second: None}),
    ]
    for titles, kept, writes in batches:
        assert (node.keep(titles, kept), node.write(writes)) == (None, None)
    assert node.path.read_text() == TEXT


@pytest.mark.parametrize("texts", [(), ("9",)], ids=["removed", "replaced"])
def test_options_that_are_reverted_together_return_to_their_positions(tmp_path: Path, texts: tuple[str, ...]) -> None:
    content = b"[DEFAULT]\nfirst=1\nsecond=2\nother=3\nfirst=4\nsecond=5\nlast=6"
    node, titles = Node(tmp_path, content), ["DEFAULT/first", "DEFAULT/second"]
    assert (node.keep(titles), node.write(dict.fromkeys(titles, texts))) == (None, None)
    assert (node.write(dict.fromkeys(titles)), node.path.read_bytes()) == (None, content)


SECTIONS, NAMES = ["DEFAULT", "libvirt", "new"], ["debug", "debug_x", "a.b", "größe"]
ALL_TITLES = [f"{section}/{name}" for section in SECTIONS for name in NAMES]
VALUES = st.sampled_from(["", "1", "a=b:c", "x # y", "[a]", "größe", "%s \\1 &"])
ASSIGNMENTS = st.builds(
    "{}{}{}{}".format,
    st.sampled_from(NAMES),
    st.sampled_from(["=", " = ", ":", "\t=\t"]),
    VALUES | st.just('"quoted"'),
    st.sampled_from(["", "", " ", "\n  continued", "\n\tdebug=1\n [libvirt]"]),
)
OTHER_LINES = st.sampled_from(["", " ", "#debug=1", "; [libvirt]", "[DEFAULT]", "[libvirt]", "[Libvirt]", "[libvirt] "])
FILES = st.builds(
    lambda lines, end, last: "\n".join(["[DEFAULT]", *lines]).replace("\n", end).encode() + last,
    st.lists(ASSIGNMENTS | OTHER_LINES, max_size=14),
    st.sampled_from(["\n", "\r\n"]),
    st.sampled_from([b"", b"\n", b"\n\n"]),
)
WRITES = st.dictionaries(st.sampled_from(ALL_TITLES), st.lists(VALUES, max_size=2).map(tuple), min_size=1, max_size=3)


@pytest.mark.slow
@pytest.mark.parametrize(
    "examples", [pytest.param(30, id="short"), pytest.param(600, id="long", marks=pytest.mark.long)]
)
def test_no_other_option_ever_changes_and_the_way_back_restores_the_bytes(tmp_path: Path, examples: int) -> None:
    @settings(max_examples=examples, derandomize=examples < 100, database=None)
    @given(st.lists(FILES, min_size=3, max_size=3), WRITES, st.none() | st.integers(0, 150), st.booleans())
    def check(contents: list[bytes], writes: dict[str, tuple[str, ...]], size: int | None, is_unset: bool) -> None:
        node = Node(Path(tempfile.mkdtemp(dir=tmp_path)), contents[1])
        paths = [node.shell.root / "earlier.conf", node.path, node.shell.root / "later.conf"]
        for path, content in zip(paths, contents, strict=True):
            path.write_bytes(content)
        before = read_as_service(paths, ALL_TITLES)
        earlier, later = (read_as_service([path], writes) for path in paths[::2])
        assert node.keep(writes) is None

        node.limit_file_size(size)
        error = node.write(writes)
        node.limit_file_size(None)
        if error:
            assert (size is not None, node.path.read_bytes()) == (True, contents[1])
        else:
            expected = {title: (*earlier[title], *texts, *later[title]) for title, texts in writes.items()}
            assert read_as_service(paths, ALL_TITLES) == before | expected

        assert (node.write(dict.fromkeys(writes)) if is_unset else node.restore(writes)) is None
        assert (node.path.read_bytes(), node.path.stat().st_mode & 0o777) == (contents[1], 0o640)
        assert list(node.path.parent.iterdir()) == [node.path]

    check()


LIST_TYPE = """
Puppet::Type.newtype(:%s) do
  newparam(:name, :namevar => true)
  newproperty(:value, :array_matching => :%s)
end
"""


@pytest.mark.needs("puppet")
def test_puppet_tells_which_types_write_every_item_of_a_list(tmp_path: Path) -> None:
    shell: RootedShell = create_shell(tmp_path)
    set_up_puppet(shell)
    types = {"nova_config": "first", "neutron_config": "all"}
    type_files = {f"{name}.rb": LIST_TYPE % (name, matching) for name, matching in types.items()}
    write_files(shell.root / "etc/puppet/modules/example/lib/puppet/type", type_files)
    assert [shell.services.check_list_support([NODE], name)[NODE] for name in types] == [False, True]
    assert isinstance(shell.services.check_list_support([NODE], "heat_config")[NODE], NodeError)


def test_installed_service_names_the_changed_lines_that_it_cannot_read(tmp_path: Path) -> None:
    nodes = InstalledServices(tmp_path)
    lines = [
        "[DEFAULT]",
        "quota_instances=replaced",
        "cpu_allocation_ratio=hidden",
        "ram_allocation_ratio=1.5 # CANARY",
    ]
    nodes.write(
        1,
        "\n".join(
            [*lines, "quota_instances=$metadata_port", "my_ip=$CANARY", "[Libvirt]", "cpu_mode=CANARY", "unknown=$x"]
        ),
    )
    nodes.write(1, "[DEFAULT]\ncpu_allocation_ratio=4\nmetadata_port=old", "nova/nova-compute.conf")
    paths = ("/etc/nova/nova.conf", "/etc/nova/nova-compute.conf")
    reader = Daemon("nova-compute", "nova-compute", paths, changed_paths=paths[:1])
    file = ServiceFile(OptionSource(paths[0]), (OptionSource(paths[1]),), (reader,))
    rejected = nodes.services.find_rejected_lines({"1": {"nova_config": file}})["1"]
    assert isinstance(rejected, list)
    assert [(line.number, line.title) for line in rejected] == [
        (4, "DEFAULT/ram_allocation_ratio"),
        (6, "DEFAULT/my_ip"),
        (8, "libvirt/cpu_mode"),
    ]
    assert "CANARY" not in repr(rejected)
