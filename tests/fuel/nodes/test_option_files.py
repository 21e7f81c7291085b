"""U38: the real scripts that read, write and restore options. oslo.config judges what a service would read."""

from __future__ import annotations

import json
from pathlib import Path

import pytest
from oslo_config import cfg

from configdb_sync.errors import NodeError
from tests.fuel.nodes.rooted_shell import NODE, RootedShell, create_shell, get_message, set_up_puppet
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
NOT_INSTALLED = ("heat_config", "DEFAULT/debug")


@pytest.fixture
def shell(tmp_path: Path) -> RootedShell:
    return create_shell(tmp_path)


@pytest.fixture
def nova_conf(shell: RootedShell) -> Path:
    write_files(shell.root, {"etc/nova/nova.conf": TEXT})
    return shell.root / "etc/nova/nova.conf"


def select(*titles: str) -> dict[str, list[tuple[str, str]]]:
    return {NODE: [*(("nova_config", title) for title in titles), NOT_INSTALLED]}


def read_as_service(path: Path, title: str) -> tuple[str, ...]:
    section, name = title.split("/")
    group = None if section == "DEFAULT" else section
    config = cfg.ConfigOpts()
    config.register_opt(cfg.MultiStrOpt(name, default=[]), group)
    config([], default_config_files=[str(path)])
    return tuple((config[group] if group else config)[name])


@pytest.mark.parametrize("line_end", ["\n", "\r\n"])
def test_options_are_read_as_the_service_reads_them(shell: RootedShell, nova_conf: Path, line_end: str) -> None:
    nova_conf.write_bytes(TEXT.replace("\n", line_end).encode())
    expected = {("nova_config", title): read_as_service(nova_conf, title) for title in TITLES}
    assert shell.services.read_options(select(*TITLES)) == {NODE: expected}


@pytest.mark.parametrize("reply", [b"CANARY!\n", b"Q0FOQVJZ\n"])
def test_malformed_reply_is_not_quoted(shell: RootedShell, reply: bytes) -> None:
    shell.reply_with(reply)
    assert get_message(shell.services.read_options(select("a/b"))[NODE]) == "the node's reply is malformed"


def test_restore_changes_only_its_own_lines_and_can_be_repeated(shell: RootedShell, nova_conf: Path) -> None:
    nova_conf.chmod(0o640)
    options = select(*TITLES)
    assert shell.services.save_options(options) == {NODE: None}
    (saved,) = shell.root.glob("var/lib/*/*")
    assert (saved.stat().st_mode & 0o077, "debug_x" in saved.read_text()) == (0, False)
    edited = TEXT.replace("debug_x=1", "debug_x=2")
    nova_conf.write_text(edited.replace("True", "no").replace('pci_alias={"name": "a"}\n', "") + "missing=1\n")
    inodes = set()
    for _ in range(2):
        assert shell.services.restore_options(options) == {NODE: None}
        inodes.add(nova_conf.stat().st_ino)
    assert (nova_conf.read_text(), nova_conf.stat().st_mode & 0o777, len(inodes)) == (edited, 0o640, 1)
    assert list(nova_conf.parent.iterdir()) == [nova_conf]


def test_restore_brings_back_deleted_lines_through_a_link(shell: RootedShell, nova_conf: Path) -> None:
    nova_conf.symlink_to(nova_conf.rename(shell.root / "real.conf"))
    expected = [read_as_service(nova_conf, title) for title in TITLES]
    shell.services.save_options(select(*TITLES))
    nova_conf.write_text("")
    shell.services.restore_options(select(*TITLES))
    assert ([read_as_service(nova_conf, title) for title in TITLES], nova_conf.is_symlink()) == (expected, True)


def test_restore_without_kept_lines_removes_nothing(shell: RootedShell, nova_conf: Path) -> None:
    shell.services.save_options(select(*TITLES))
    shell.services.save_options({NODE: []})
    assert "were not kept" in get_message(shell.services.restore_options(select(*TITLES))[NODE])
    assert nova_conf.read_text() == TEXT


OPTION_TYPE = """
Puppet::Type.newtype(:%s) do
  newparam(:name, :namevar => true)
  newproperty(:value, :array_matching => :%s) { newvalues(/^[^!]*$/) }
  ensurable do
    newvalue(:present) do
      section, name = resource[:name].split('/', 2)
      File.write(ENV['INI_FILE'], "[#{section}]\\n#{name}=#{resource[:value]}\\n", :mode => 'a')
    end
    define_method(:retrieve) { :absent }
  end
end
"""


@pytest.mark.needs("puppet")
def test_puppet_writes_hieras_values_whatever_else_their_entries_say(shell: RootedShell, nova_conf: Path) -> None:
    ini_file, log = set_up_puppet(shell)
    ini_file.symlink_to(nova_conf)
    types = {"nova_config": "first", "neutron_config": "all"}
    type_files = {f"{name}.rb": OPTION_TYPE % (name, matching) for name, matching in types.items()}
    write_files(shell.root / "etc/puppet/modules/example/lib/puppet/type", type_files)
    entries = {
        "a/notifying": {"value": "CANARY", "notify": "Service[nova-compute]"},
        "a/it's$*": {"value": 4, "ensure": "absent"},
        "a/invalid": {"value": "CANARY!"},
    }
    data = json.dumps({"configuration": {"nova_config": entries}})
    write_files(shell.root / "confdir", {"hiera.yaml": "version: 5", "data/common.yaml": data})

    assert shell.services.write_options(select("a/notifying", "a/it's$*")) == {NODE: None}
    assert [read_as_service(nova_conf, title) for title in entries] == [("CANARY",), ("4",), ()]
    message = get_message(shell.services.write_options(select("a/invalid"))[NODE])
    assert ("rejects" in message, "CANARY" in message, log.exists()) == (True, False, False)
    assert [shell.services.check_list_support([NODE], name)[NODE] for name in types] == [False, True]
    assert isinstance(shell.services.check_list_support([NODE], "heat_config")[NODE], NodeError)
