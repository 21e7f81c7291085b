"""The scan follows each way in which a task's manifest gets a value, and names what it cannot follow."""

import os
import subprocess
from collections.abc import Callable
from pathlib import Path

import pytest
from hypothesis import given
from hypothesis import strategies as st

from configdb_sync.core.readers.model import LookupType, Reader
from configdb_sync.core.readers.parsing import parse_manifest, parse_ruby
from tests.core.readers.conftest import Scan, list_readers
from tests.hiera_backend.backend import require_programs
from tests.support.manifests import write_files, write_modules

FUNCTION = "Puppet::Parser::Functions.newfunction(:{}, :type => :rvalue) do |args|\n{}\nend\n"
LIBRARY = {
    "m/manifests/init.pp": "class m { $x = hiera('in_init', 1) }\nclass m::extra { $x = hiera('in_init', 1) }",
    "m/manifests/a.pp": "class m::a { $x = hiera('in_a', 1) }",
    "m/manifests/b.pp": "class m::b { $x = hiera('in_b', 1) }",
    "m/manifests/child.pp": "class m::child inherits ::m::a { }",
    "m/manifests/deep/er.pp": "class m::deep::er { include m::deep::er, m::b }",
    "m/manifests/thing.pp": "define m::thing { $x = hiera('in_thing', 1) }",
    "m/manifests/page.pp": 'class m::page { $x = template("${module_name}/page.erb") }',
    "m/templates/page.erb": "# <%= scope.call_function('hiera', ['in_template', 1]) %>",
    "m/lib/puppet/parser/functions/outer.rb": FUNCTION.format(
        "outer", "# function_hiera(['comment'])\nPuppet::Parser::Functions.function(:inner)\nfunction_inner([])"
    ),
    "m/lib/puppet/parser/functions/inner.rb": FUNCTION.format("inner", "call_function('hiera', ['in_ruby', 1])"),
}
CONSTRUCTS = {
    "$x = hiera('k', 1)": "k",
    '$x = hiera ( "k" , 1)': "k",
    "$x = hiera(k, 1)": "k",
    "$x=hiera('k',1)": "k",
    "$y = 1 $x = [$y,hiera('k', hiera('l', 1))]": "k l",
    "$name_of_key = 'k' $x = hiera($name_of_key, 1) $y = hiera(\"${name_of_key}_2\", 1)": "k k_2",
    "$x = \"a ${hiera('k', 1)} b\"": "k",
    '$x = "a ${hiera("k", 1)} b"': "k",
    "# hiera('no')\n/* hiera('no') */ $x = \"hiera('no') # \" $y = hiera('k', 1)": "k",
    r"""$x = "a \" b" $y = 'c\\' $z = hiera('k', 1)""": "k",
    "$h = {'a b' => 1} $x = $h['a b'] $y = hiera('k', 1)": "k",
    """if 'a' =~ /["#]/ { } $x = hiera('k', 1)""": "k",
    "$x = 4 / hiera('k', 2) / 2": "k",
    "include m": "in_init",
    "include ::m::a, 'm::b'": "in_a in_b",
    "include(['m::a', 'm::b',])": "in_a in_b",
    "class local { contain m::a require m::b } include local": "in_a in_b",
    "class { '::m::a': ; 'm::b': }": "in_a in_b",
    "class { ['m::a', 'm::b']: }": "in_a in_b",
    "include m::child": "in_a",
    "include m::deep::er": "in_b",
    "include m::extra": "in_init",
    "class m::a { } include m::a": "",
    "notify { 'x': message => 'include m::a' } if false { Class['m::b'] -> M::Thing['x'] }": "",
    "::m::thing { 'x': }": "in_thing",
    "@m::thing { 'x': } realize(M::Thing['x'])": "in_thing",
    "create_resources('m::thing', {'x' => {}})": "in_thing",
    "create_resources(m::thing, {'x' => {}})": "in_thing",
    "include m::page": "in_template",
    '$x = inline_template(\'<%= scope.call_function("hiera", ["k", 1]) %>\')': "k",
    "$x = outer()": "in_ruby",
}
"""Manifests that current Puppet compiles, and the keys that each looks up."""
OLD_CONSTRUCTS = {
    "if false { $x = hiera('k') }": "k",
    "ensure_resource('m::thing', 'x', {}) ensure_resource('class', 'm::a')": "in_a in_thing",
    "class m::local { include a } include m::local": "in_a",
    "$x = inline_template(\"<% call_function 'hiera', 'k' %><% call_function :hiera, 'l'\n%>\")": "k l",
    "class local { class m { } include m } include local": "",
    "$x = inline_template(\"<%= scope.function_hiera_hash ['k'] %>\")": "k",
}


@pytest.mark.parametrize(("manifest", "keys"), [*CONSTRUCTS.items(), *OLD_CONSTRUCTS.items()])
def test_construct_is_followed(scan: Scan, modules: Path, manifest: str, keys: str) -> None:
    reader_map = scan(write_modules(modules, {"task": manifest}, files=LIBRARY))
    assert reader_map.keys == set(keys.split())
    assert reader_map.unscanned == ()


@pytest.mark.needs("puppet")
def test_puppet_asks_for_the_expected_keys(modules: Path, tmp_path: Path) -> None:
    require_programs("ruby", "puppet")
    write_files(modules, LIBRARY)
    manifests = write_files(tmp_path / "cases", {f"{index:02}.pp": text for index, text in enumerate(CONSTRUCTS)})
    script = Path(__file__).with_name("log_lookups.rb")
    command: list[str | Path] = ["ruby", script, tmp_path, modules, *sorted(manifests.iterdir())]
    output = subprocess.run(command, stdout=subprocess.PIPE, text=True, check=True).stdout
    assert dict(zip(CONSTRUCTS, output.splitlines(), strict=True)) == CONSTRUCTS


def test_lookup_type_belongs_to_the_task_and_the_key(scan: Scan, modules: Path) -> None:
    manifests = {"a": "$x = hiera('k') $y = hiera_array('k')", "b": "$x = hiera_hash('k')", "c": "$x = hiera('kk')"}
    assert scan(write_modules(modules, manifests)).find_readers(("k", "leaf"), ["compute"]) == (
        Reader("a", "k", LookupType.ARRAY),
        Reader("a", "k", LookupType.FIRST),
        Reader("b", "k", LookupType.HASH),
    )


@pytest.mark.parametrize(
    ("key", "tasks"),
    [
        ("m::a::days", ["present"]),
        ("m::a::last", ["present"]),
        ("m::a::default", []),
        ("m::a::sub::days", []),
        ("m::thing::size", []),
        ("nova::debug", ["absent"]),
        ("nova::logging::default_log_levels", ["absent"]),
        ("novaclient::debug", []),
        ("glance::debug", []),
        ("nova", []),
    ],
)
def test_class_parameters_are_read_by_the_tasks_that_reach_the_class(
    scan: Scan, modules: Path, key: str, tasks: list[str]
) -> None:
    files = {
        "m/manifests/a.pp": "class m::a ($days = $default, $map = {'a' => [$default, 2]}, $last) { }",
        "m/manifests/thing.pp": "define m::thing ($size) { }",
    }
    manifests = {"present": "include m::a m::thing { 'x': }", "absent": "class { '::nova': } include glance::api"}
    manifests["stub"] = "class nova { } include nova"
    assert list_readers(scan(write_modules(modules, manifests, files=files)), key) == tasks


@pytest.mark.parametrize(
    ("manifest", "reason"),
    [
        ("\n$x = hiera($key)", "a key is computed in {}/site/task.pp:2"),
        ('$x = hiera("a_${b}")', "a key is computed"),
        ("$k = 'a' $x = hiera($k['b'])", "a key is computed"),
        ("if $c { $k = 'a' } else { $k = 'b' } $x = hiera($k)", "a key is computed"),
        ("class c ($k = 'a') { $x = hiera($k) }", "a key is computed"),
        ("$x = hiera(downcase('K'))", "a key is computed"),
        ("$x = inline_template('<%= scope.function_hiera([@key]) %>')", "a key is computed"),
        ("$x = inline_template('<%= scope.function_hiera([\"a\" + b]) %>')", "a key is computed"),
        ("$x = inline_template('<%= Hiera.new %>')", "Hiera is called directly"),
        ('class { "m::${backend}": }', "a class name is computed"),
        ("hiera_include('classes')", "a class name is computed"),
        ("create_resources('class', $classes)", "a class name is computed"),
        ("create_resources($type, {})", "a resource type is computed"),
        ("$x = template($path)", "a template's name is computed"),
        ("$x = template('m/../../../../etc/passwd')", "was not found"),
        ("$x = template('m/missing.erb')", "cannot read {}/m/templates/missing.erb"),
        ("include nova::compute", "the module nova was not found"),
        ("m::missing { 'x': }", "the definition of m::missing was not found"),
        ("import 'other.pp'", "import is not followed"),
        ("$x = lookup('other')", "lookup is not followed"),
        ("$x = loadyaml('/etc/astute.yaml')", "loadyaml is not followed"),
        ("$x = parseyaml($::astute_settings_yaml)", "astute.yaml is read without Hiera"),
        ("$x = 'open", "does not end"),
        ("include 'a\x1b[2J'", "a\\x1b[2j was not found"),
    ],
)
def test_what_cannot_be_followed_is_named(scan: Scan, modules: Path, manifest: str, reason: str) -> None:
    write_modules(modules, {"task": manifest, "other": ""}, roles={"task": ["compute"]}, files=LIBRARY)
    reader_map = scan(modules)
    (gap,) = reader_map.list_unscanned(["compute"])
    assert gap.task == "task"
    assert reason.format(modules) in gap.reason
    assert reader_map.list_unscanned(["controller"]) == ()


DAMAGES: dict[str, Callable[[Path], object]] = {
    "is not a regular file": os.mkfifo,
    "Too many levels of symbolic links": lambda path: path.symlink_to(path.name),
    "No such file": lambda path: path.symlink_to("missing"),
    "is not a text file": lambda path: path.write_bytes(b"\x7fELF\0"),
    "is larger than": lambda path: path.write_text("#" * (2 << 20)),
}


@pytest.mark.parametrize("name", ["m/manifests/init.pp", "m/tasks.yaml"])
@pytest.mark.parametrize("reason", DAMAGES)
def test_unreadable_file_is_named_and_the_rest_is_scanned(scan: Scan, modules: Path, name: str, reason: str) -> None:
    write_modules(modules, {"task": "m { 'x': } $x = hiera('k')"})
    (modules / "m/manifests").mkdir(parents=True)
    (modules / "m/manifests/loop").symlink_to("..")
    DAMAGES[reason](modules / name)
    reader_map = scan(modules)
    assert list_readers(reader_map, "k") == ["task"]
    (gap,) = reader_map.unscanned
    assert reason in gap.reason
    assert name in gap.reason


def test_directory_that_cannot_be_listed_is_named(scan: Scan, modules: Path) -> None:
    write_modules(modules, {"task": ""})
    (modules / "loop").symlink_to("loop")
    assert f"cannot read {modules}/loop" in str(scan(modules).unscanned[0])


def test_text_need_not_be_utf8(scan: Scan, modules: Path) -> None:
    write_modules(modules, {"task": ""})
    (modules / "site/task.pp").write_bytes(b"# J\xf6rg\n$x = hiera('k')")
    assert list_readers(scan(modules), "k") == ["task"]


@pytest.mark.slow
def test_long_chain_of_classes_is_followed(scan: Scan, modules: Path) -> None:
    files = {f"m/manifests/c{i}.pp": f"class m::c{i} {{ include ::m::c{i + 1} }}" for i in range(1100)}
    files["m/manifests/c1100.pp"] = "class m::c1100 { $x = hiera('k') }"
    assert list_readers(scan(write_modules(modules, {"task": "include m::c0"}, files=files)), "k") == ["task"]


FRAGMENTS = ("class", "define", "include", "hiera", "configuration", "create_resources", "$a", "=", "=>", "::", "a")


@pytest.mark.slow
@given(st.lists(st.sampled_from([*FRAGMENTS, "function_hiera", "<%", "${", *"(){}[],;:'\"/*#\\ \n"]), max_size=20))
def test_any_text_can_be_parsed(fragments: list[str]) -> None:
    for separator in ("", " "):
        parse_manifest(separator.join(fragments))
        parse_ruby(separator.join(fragments))
