"""Fuel 9 nodes have Ruby 1.9.3, Puppet 3 and Hiera 1, which the tests cannot install."""

import re
import subprocess
from pathlib import Path

import pytest

from configdb_sync.basics.hiera import dumper
from configdb_sync.fuel.nodes.hiera_backend import build_removal_program
from tests.hiera_backend.backend import LIBRARY, ROOT, SCRIPTS_DIR, TIMEOUT_SECONDS, Driver, run_ruby, write_settings
from tests.hiera_backend.fuel_node import SCRIPT
from tests.hiera_backend.node_ruby import build_node_environ
from tests.hiera_backend.servers import Server
from tests.support.tools import require_tool

# Methods and constants added in Ruby 2.0 to 2.3. Later ones fail in the tests that run on 2.3.
NEWER_NAMES = re.compile(
    r":(__dir__|b|bit_length|bsearch|bsearch_index|caller_locations|cause|chunk_while|clock_gettime|dig|fetch_values"
    r"|grep_v|itself|lazy|negative\?|positive\?|refine|safe_load|scrub!?|singleton_method|slice_after|slice_when"
    r"|to_h|unicode_normalize|using|OpenTimeout|ReadTimeout)[\s)]"
)


@pytest.fixture
def ruby_files(tmp_path: Path) -> list[Path]:
    """All Ruby that runs on nodes: the plugin's files, and the program that ``admin hiera-backend remove`` sends."""
    (tmp_path / "sent.rb").write_bytes(build_removal_program(ROOT))
    return [SCRIPT, tmp_path / "sent.rb", *(ROOT / "deployment_scripts").rglob("*.rb")]


def parse_as_ruby_1_9(*paths: Path) -> tuple[str, str]:
    """Return the syntax trees and the errors. The parser prints both to standard output, and always exits with 0."""
    require_tool("ruby-parse")
    result = subprocess.run(
        ["ruby-parse", "--19", *paths], capture_output=True, text=True, check=True, timeout=TIMEOUT_SECONDS
    )
    return result.stdout, "".join(re.findall(r"^/.*: (?:error|fatal): .*\n", result.stdout, re.MULTILINE))


def test_all_sources_declare_their_encoding(ruby_files: list[Path]) -> None:
    """Ruby 1.9 assumes US-ASCII, in which a Unicode property in a regular expression is a syntax error."""
    assert [path for path in ruby_files if not re.match(rb"(#!.*\n)?# encoding: utf-8\n", path.read_bytes())] == []


@pytest.mark.slow
def test_all_sources_use_only_ruby_1_9_syntax_and_methods(ruby_files: list[Path]) -> None:
    syntax_trees, errors = parse_as_ruby_1_9(*ruby_files)
    assert errors == ""
    assert len(re.findall(r"^\(", syntax_trees, re.MULTILINE)) == len(ruby_files)
    assert NEWER_NAMES.findall(syntax_trees) == []


@pytest.mark.slow
def test_ruby_1_9_check_detects_newer_methods_and_syntax(tmp_path: Path) -> None:
    (tmp_path / "library.rb").write_text("[].to_h\n")
    (tmp_path / "syntax.rb").write_text("def connect(port: 80) end\n")
    syntax_trees, errors = parse_as_ruby_1_9(tmp_path / "library.rb", tmp_path / "syntax.rb")
    assert NEWER_NAMES.findall(syntax_trees) == ["to_h"]
    assert "unexpected token" in errors


@pytest.mark.parametrize("text", ["a: [!ruby/object:Object {}]", "!ruby/class File: 1", "a: !str:File x"])
def test_ruby_objects_in_yaml_are_rejected(ruby: Driver, text: str) -> None:
    assert ruby("parse", yaml=text)["error"] == "UnreadableError"


@pytest.mark.needs("node-ruby")
def test_backend_works_with_hiera_1_inside_puppet_3(server: Server, tmp_path: Path) -> None:
    (tmp_path / "hiera").mkdir()
    (tmp_path / "hiera/class.yaml").write_text("local: yes\nnova: {workers: 1, own: 2}\n")
    file = write_settings(tmp_path, url=server.url, levels="nodes=%{uid}")
    request = {"settings": str(file), "levels": ["class", "globals", "astute"], "datadir": str(tmp_path / "hiera")}
    values = run_ruby(SCRIPTS_DIR / "hiera1.rb", request, "-I", str(LIBRARY), **build_node_environ())
    assert values == {
        "debug": True,
        "all": [[1, 2.5]],
        "nova": {"workers": 1, "own": 2, "password": "CANARY"},
        "first": False,
        "file": True,
        "nothing": None,
    }


def test_keys_that_ruby_1_9_reads_as_integers_are_quoted() -> None:
    assert dumper.dump_block("_1", {"_name": 1}, dumper.YamlStyle()) == '"_1":\n  _name: 1'
