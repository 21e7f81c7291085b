"""A peer is installed unless all its programs are there, and programs unpacked without root find their libraries."""

import importlib
import os
import subprocess
from pathlib import Path
from typing import Any

import pytest
from peers import MCOLLECTIVE_FILES, PEERS

SUPPORT = Path(__file__).resolve().parents[2] / "script/support"
NAMES = ("LD_LIBRARY_PATH", "RUBYLIB", "GEM_PATH", "PERL5LIB", "RPM_CONFIGDIR", "OPENSSL_CONF")
UNPACKED_FILES = {
    "lib/x86_64-linux-gnu/libproc2.so.0": "",
    "usr/lib/x86_64-linux-gnu/libruby.so.3": "",
    "usr/lib/x86_64-linux-gnu/ruby/3.3.0/rbconfig.rb": "",
    "usr/lib/ruby/3.3.0/set.rb": "",
    "usr/lib/ruby/vendor_ruby/hiera.rb": "",
    "usr/lib/ruby/gems/3.3.0/gems/racc/racc.rb": "",
    "usr/share/rubygems-integration/all/specifications/x": "",
    "usr/share/perl5/Dpkg.pm": "",
    "usr/share/perl/5.40/File/Find.pm": "",
    "etc/ssl/openssl.cnf": "",
    "usr/bin/show-environ": "#!/bin/sh\n" + "".join(f'echo "{name}=${name}"\n' for name in NAMES),
}


@pytest.fixture
def peers(monkeypatch: pytest.MonkeyPatch) -> Any:
    monkeypatch.syspath_prepend(str(SUPPORT))
    monkeypatch.setattr(os, "geteuid", lambda: 1000)
    return importlib.import_module("peers")


@pytest.fixture
def cache(tmp_path: Path) -> Path:
    """A cache in which a program has been unpacked already."""
    cache = tmp_path / "it's a cache"
    for name, text in UNPACKED_FILES.items():
        path = cache / "peers" / name
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(text)
        path.chmod(0o755)
    return cache


def read_wrapper_environ(peers: Any, cache: Path, **environ: str) -> dict[str, str]:
    """Install the wrapper of ``show-environ``, run it with ``environ``, and return the variables that it sees."""
    (directory,) = peers.install_programs([peers.Program("show-environ", "package")], cache)
    process = subprocess.run([directory / "show-environ"], env=environ, capture_output=True, text=True, check=True)
    return dict(line.split("=", 1) for line in process.stdout.splitlines())


def test_wrapper_points_to_the_unpacked_libraries(peers: Any, cache: Path) -> None:
    root = cache / "peers"
    variables = read_wrapper_environ(peers, cache)
    assert variables["LD_LIBRARY_PATH"] == f"{root}/lib/x86_64-linux-gnu:{root}/usr/lib/x86_64-linux-gnu"
    assert variables["RUBYLIB"].split(":")[0] == f"{root}/usr/lib/x86_64-linux-gnu/ruby/3.3.0"
    assert {f"{root}/usr/lib/ruby/3.3.0", f"{root}/usr/lib/ruby/vendor_ruby"} <= set(variables["RUBYLIB"].split(":"))
    assert variables["GEM_PATH"] == f"{root}/usr/share/rubygems-integration/all:{root}/usr/lib/ruby/gems/3.3.0:"
    assert variables["PERL5LIB"] == f"{root}/usr/share/perl5:{root}/usr/share/perl/5.40"
    assert variables["OPENSSL_CONF"] == f"{root}/etc/ssl/openssl.cnf"
    assert variables["RPM_CONFIGDIR"] == f"{root}/usr/lib/rpm"


def test_variables_set_by_the_caller_take_precedence(peers: Any, cache: Path) -> None:
    defaults = read_wrapper_environ(peers, cache)
    overrides = {name: f"/own/{name}" for name in NAMES} | {"GEM_PATH": "/own/GEM_PATH:"}
    variables = read_wrapper_environ(peers, cache, **overrides)
    for name in ("LD_LIBRARY_PATH", "RUBYLIB", "GEM_PATH", "PERL5LIB"):
        assert variables[name] == f"/own/{name}:{defaults[name]}"
    for name in ("RPM_CONFIGDIR", "OPENSSL_CONF"):
        assert variables[name] == overrides[name]


@pytest.fixture
def requested_packages(peers: Any, monkeypatch: pytest.MonkeyPatch) -> list[str]:
    """The packages that root asks apt for, on the release that has MCollective."""
    packages: list[str] = []
    monkeypatch.setenv("PATH", os.environ["PATH"])  # Installing extends it.
    monkeypatch.setattr(os, "geteuid", lambda: 0)
    monkeypatch.setattr(peers.debian, "has_apt", lambda: True)
    monkeypatch.setattr(peers.debian, "read_codename", lambda: peers.MCOLLECTIVE_RELEASE)
    monkeypatch.setattr(peers.debian, "install", packages.extend)
    return packages


def test_peer_is_installed_if_any_of_its_programs_is_missing(
    peers: Any, requested_packages: list[str], monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(peers, "find_mcollective_root", lambda: Path("/"))
    for name, programs in PEERS.items():
        for missing in programs:
            monkeypatch.setattr(peers.Program, "is_installed", lambda program, missing=missing: program != missing)
            requested_packages.clear()
            peers.install([name])
            assert requested_packages == [missing.package], missing


@pytest.mark.parametrize(
    ("arguments", "packages"),
    [
        (["tests/basics/common"], []),
        (["--integration"], ["git", "hiera", "iproute2", "mawk", "openssl", "ruby", "ruby-whitequark-parser"]),
    ],
)
def test_only_a_whole_suite_installs_the_tools_in_advance(
    peers: Any,
    requested_packages: list[str],
    monkeypatch: pytest.MonkeyPatch,
    arguments: list[str],
    packages: list[str],
) -> None:
    run_tests = importlib.import_module("run_tests")
    monkeypatch.delenv("PYTHONDONTWRITEBYTECODE", raising=False)
    monkeypatch.setattr(peers.Program, "is_installed", lambda _: False)
    monkeypatch.setattr(run_tests, "PYTEST", ("true",))
    assert run_tests.main(arguments) == 0
    assert requested_packages == packages


def test_missing_tool_is_installed_when_a_test_asks_for_it(
    peers: Any, requested_packages: list[str], monkeypatch: pytest.MonkeyPatch, tmp_path: Path
) -> None:
    monkeypatch.setattr(peers, "CACHE", tmp_path)
    monkeypatch.setitem(peers.TOOLS, "absent-tool", (peers.Program("absent-tool", "its-package"),))
    assert [peers.ensure_tool("absent-tool") for _ in range(2)] == [None, None]
    assert requested_packages == ["its-package"]


@pytest.mark.parametrize("missing_file", [*MCOLLECTIVE_FILES, None])
def test_mcollective_is_installed_if_any_of_its_files_is_missing(
    peers: Any, requested_packages: list[str], monkeypatch: pytest.MonkeyPatch, tmp_path: Path, missing_file: str | None
) -> None:
    for name in MCOLLECTIVE_FILES.keys() - {missing_file}:
        (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / name).touch()
    monkeypatch.setattr(peers, "MCOLLECTIVE_ROOTS", (tmp_path,))
    monkeypatch.setattr(peers.Program, "is_installed", lambda _: True)
    peers.install(["mcollective"])
    assert requested_packages == ([] if missing_file is None else list(MCOLLECTIVE_FILES.values()))
