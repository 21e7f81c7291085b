"""Installs the external programs that tests run against, called peers. Standard library only.

Debian packages are not pinned to exact versions. A stable Debian release already keeps the same upstream version of
each package, and an exact version would disappear from the archive with the next bug fix. Peers from PyPI and
conda-forge are pinned in lock files, which ``script/lock`` writes.
"""

from __future__ import annotations

import fcntl
import functools
import os
import re
import shlex
import shutil
import sys
from collections.abc import Collection, Iterable, Sequence
from dataclasses import dataclass
from pathlib import Path

import debian

CACHE = Path(__file__).resolve().parents[2] / ".cache"


@dataclass(frozen=True)
class Program:
    """An executable, its Debian package, and a glob for its directory.

    A program that is not ``relocatable`` only works if root installs it.
    """

    name: str
    package: str
    directory: str = "usr/bin"
    relocatable: bool = True

    def find_directory(self, root: Path) -> Path | None:
        """Return the directory of the program's newest version below a file system root, or None."""
        directories = [path.parent for path in root.glob(f"{self.directory}/{self.name}")]
        return max(directories, key=_parse_version, default=None)

    def is_installed(self) -> bool:
        return shutil.which(self.name) is not None or self.find_directory(Path("/")) is not None


MAWK = Program("mawk", "mawk")
RUBY = Program("ruby", "ruby")
TOOLS = {
    "git": (Program("git", "git"),),
    "hiera": (RUBY, Program("hiera", "hiera")),
    "mawk": (MAWK,),
    "openssl": (Program("openssl", "openssl"),),
    "ruby": (RUBY,),
    "ruby-parse": (RUBY, Program("ruby-parse", "ruby-whitequark-parser")),
    "ss": (Program("ss", "iproute2"),),
}
"""The small tools that any test may request with ``ensure_tool``, mapped to the programs that they require."""

NAMESPACE_PROGRAMS = (
    Program("setpriv", "util-linux", relocatable=False),
    Program("unshare", "util-linux", relocatable=False),
    Program("mount", "mount", relocatable=False),
)
"""The programs that confine a peer to its own user and directories."""

CONTAINER_PROGRAMS = (
    MAWK,
    Program("nsenter", "util-linux", relocatable=False),
    Program("pgrep", "procps"),
    Program("socat", "socat", relocatable=False),
    Program("ss", "iproute2", relocatable=False),
    *NAMESPACE_PROGRAMS,
)
"""The programs needed to isolate a test node's processes and network, and to run health checks on the node."""

PEERS: dict[str, tuple[Program, ...]] = {
    "apache": (
        Program("apache2", "apache2", "usr/sbin", relocatable=False),
        Program("mod_wsgi.so", "libapache2-mod-wsgi-py3", "usr/lib/apache2/modules", relocatable=False),
    ),
    "browser": (Program("chromium", "chromium"), Program("chromedriver", "chromium-driver")),
    "containers": CONTAINER_PROGRAMS,
    "curl": (Program("curl", "curl"),),
    "dnsmasq": (Program("dnsmasq", "dnsmasq-base", "usr/sbin", relocatable=False),),
    "ext4": (Program("mkfs.ext4", "e2fsprogs", "usr/sbin", relocatable=False),),
    "groff": (Program("groff", "groff-base", relocatable=False),),
    "haproxy": (Program("haproxy", "haproxy", "usr/sbin"),),
    "logrotate": (Program("logrotate", "logrotate", "usr/sbin", relocatable=False),),
    # The server's package depends on Galera.
    "mariadb": (
        Program("mariadbd", "mariadb-server", "usr/sbin", relocatable=False),
        Program("mariadb", "mariadb-client", relocatable=False),
    ),
    # MCollective itself is in MCOLLECTIVE_FILES.
    "mcollective": (
        Program("rabbitmq-server", "rabbitmq-server", "usr/sbin", relocatable=False),
        Program("rabbitmqctl", "rabbitmq-server", "usr/sbin", relocatable=False),
        Program("epmd", "erlang-base", relocatable=False),
        *NAMESPACE_PROGRAMS,
    ),
    "nginx": (Program("nginx", "nginx", "usr/sbin"),),
    "pacemaker": (
        Program("corosync", "corosync", "usr/sbin", relocatable=False),
        Program("crm_mon", "pacemaker-cli-utils", "usr/sbin", relocatable=False),
        Program("pacemakerd", "pacemaker", "usr/sbin", relocatable=False),
        *CONTAINER_PROGRAMS,
    ),
    "postgresql": tuple(
        Program(name, "postgresql", "usr/lib/postgresql/*/bin")
        for name in ("initdb", "pg_ctl", "createdb", "dropdb", "pg_basebackup", "psql")
    ),
    "prometheus": (Program("prometheus", "prometheus"), Program("promtool", "prometheus")),
    "puppet": (Program("puppet", "puppet-agent"),),
    "rpm": (
        Program("rpm", "rpm"),
        Program("rpmbuild", "rpm"),
        Program("dpkg-scanpackages", "dpkg-dev"),
        Program("readelf", "binutils"),
    ),
    "systemd": (
        Program("systemd-analyze", "systemd", relocatable=False),
        Program("systemctl", "systemd", relocatable=False),
        Program("ip", "iproute2", "usr/sbin", relocatable=False),
        Program("kill", "procps", relocatable=False),
        Program("nsenter", "util-linux", relocatable=False),
        Program("pivot_root", "util-linux", "usr/sbin", relocatable=False),
        Program("umount", "mount", relocatable=False),
        *NAMESPACE_PROGRAMS,
    ),
    # These come from PyPI or conda-forge, and the first test that uses one downloads it.
    "ansible": (),
    "keystone": (),
    "node-python": (),
    "node-ruby": (),
    "old-ansible": (),
    "schemathesis": (),
    "tuning-box": (),
    # Any other download.
    "package-index": (),
}
"""The Debian programs of each peer. ``tests/peers/selection.py`` explains how a test declares its peers."""

# Debian dropped MCollective after this release. Its packages are pure Ruby and also run on later ones.
MCOLLECTIVE_RELEASE = "bookworm"
MCOLLECTIVE_FILES = {
    "usr/sbin/mcollectived": "mcollective",
    "usr/bin/mco": "mcollective-client",
    "usr/lib/ruby/vendor_ruby/mcollective.rb": "mcollective-common",
    "usr/lib/ruby/vendor_ruby/stomp.rb": "ruby-stomp",
    "usr/lib/ruby/vendor_ruby/systemu.rb": "ruby-systemu",
}
"""The programs and libraries of MCollective, and the package of each."""
UNPACKED_MCOLLECTIVE = CACHE / "mcollective"
MCOLLECTIVE_ROOTS = (Path("/"), UNPACKED_MCOLLECTIVE)

RUBY_DIRECTORIES = (
    "usr/lib/ruby/[0-9]*",
    "usr/lib/*/ruby/[0-9]*",
    "usr/lib/ruby/vendor_ruby",
    "usr/lib/*/ruby/vendor_ruby/[0-9]*",
)
GEM_DIRECTORIES = ("usr/share/rubygems-integration/*", "usr/lib/*/rubygems-integration/*", "usr/lib/ruby/gems/[0-9]*")
PERL_DIRECTORIES = ("usr/share/perl5", "usr/share/perl/[0-9]*", "usr/lib/*/perl/[0-9]*", "usr/lib/*/perl5/[0-9]*")
SEARCH_PATH_VARIABLES = {"LD_LIBRARY_PATH", "RUBYLIB", "GEM_PATH", "PERL5LIB"}


def install(names: Collection[str]) -> None:
    """Install the named peers and tools if they are missing, and add them to ``PATH``."""
    programs_by_name = {**PEERS, **TOOLS}
    directories = install_programs([program for name in names for program in programs_by_name[name]], CACHE)
    if "mcollective" in names:
        _install_mcollective()
    # On Debian, the sbin directories are only on root's PATH.
    os.environ["PATH"] = _join_paths([*directories, os.environ.get("PATH", os.defpath), "/usr/sbin", "/sbin"])


def ensure_tool(name: str) -> str | None:
    """Return the path of a program, or None. If it is one of ``TOOLS`` and missing, try to install it first."""
    if name in TOOLS and shutil.which(name) is None:
        _install_tool(name)
    return shutil.which(name)


@functools.cache  # Try only once. Otherwise, every test on an offline machine would wait for apt to time out.
def _install_tool(name: str) -> None:
    CACHE.mkdir(exist_ok=True)
    # The tests run in several processes, and apt refuses to run twice at once.
    with (CACHE / "tools.lock").open("w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        install([name])


def install_programs(programs: Sequence[Program], cache: Path) -> list[Path]:
    """Install missing programs, or without root unpack them below ``cache``. Return the directories for ``PATH``.

    A program that cannot be installed only causes a warning; the tests that need it are skipped.
    """
    missing_programs = [program for program in programs if not program.is_installed()]
    unpack_root = cache / "peers"
    if missing_programs and os.geteuid() == 0:
        debian.install(_list_packages(missing_programs))
    elif to_unpack := [
        program for program in missing_programs if program.relocatable and not program.find_directory(unpack_root)
    ]:
        debian.unpack(_list_packages(to_unpack), cache, unpack_root)
    directories = []
    for program in programs:
        if shutil.which(program.name):
            continue
        if system_directory := program.find_directory(Path("/")):
            directories.append(system_directory)
        elif program.relocatable and program.find_directory(unpack_root):
            directories.append(_write_wrappers(program, unpack_root, cache / "bin"))
        else:
            print(f"warning: cannot install {program.name}", file=sys.stderr, flush=True)
    return list(dict.fromkeys(directories))


def find_mcollective_root() -> Path | None:
    """Return the file system root that has all of MCollective's programs and libraries, or None."""
    return next((root for root in MCOLLECTIVE_ROOTS if all((root / name).exists() for name in MCOLLECTIVE_FILES)), None)


def _install_mcollective() -> None:
    """Install MCollective from the last Debian release that has it. Does nothing without root or apt."""
    if find_mcollective_root() or os.geteuid() != 0 or not debian.has_apt():
        return
    packages = list(MCOLLECTIVE_FILES.values())
    if debian.read_codename() == MCOLLECTIVE_RELEASE:
        debian.install(packages)
    else:
        debian.unpack_from_release(MCOLLECTIVE_RELEASE, packages, CACHE, UNPACKED_MCOLLECTIVE)


def _list_packages(programs: Sequence[Program]) -> list[str]:
    return sorted({program.package for program in programs})


def _parse_version(directory: Path) -> list[int]:
    return [int(number) for number in re.findall(r"\d+", str(directory))]


def _write_wrappers(program: Program, root: Path, destination: Path) -> Path:
    """Write a script that runs an unpacked program with its unpacked libraries, and return ``destination``.

    If the program is outside ``usr/bin``, the other programs in its directory are wrapped too. For example, wrapping
    ``initdb`` also wraps ``pg_ctl``.
    """
    destination.mkdir(exist_ok=True)
    source = program.find_directory(root)
    assert source is not None
    exports = "".join(_format_export(name, value) for name, value in _build_environ(root).items())
    for executable in [source / program.name] if program.directory == "usr/bin" else source.iterdir():
        # The #! line of a Ruby script may name an interpreter that is not installed.
        command = ["ruby", str(executable)] if _is_ruby_script(executable) else [str(executable)]
        wrapper = destination / executable.name
        wrapper.write_text(f'#!/bin/sh\n{exports}exec {shlex.join(command)} "$@"\n')
        wrapper.chmod(0o755)
    return destination


def _build_environ(root: Path) -> dict[str, str]:
    """Return the variables that point programs unpacked below ``root`` to their libraries and configuration."""
    # Some packages of Debian 12 still have their libraries below /lib.
    library_directories = sorted({path.parent for top in ("lib", "usr/lib") for path in root.glob(f"{top}/**/*.so*")})
    ruby_extensions = [path.parent for path in sorted(root.glob("usr/lib/**/rbconfig.rb"))]
    environ = {
        "LD_LIBRARY_PATH": _join_paths(path for path in library_directories if path.name.endswith("-linux-gnu")),
        "RUBYLIB": _join_paths([*ruby_extensions, *_expand_globs(root, RUBY_DIRECTORIES)]),
        # The trailing colon keeps Ruby's default directories.
        "GEM_PATH": _join_paths(_expand_globs(root, GEM_DIRECTORIES)) + ":",
        "PERL5LIB": _join_paths(_expand_globs(root, PERL_DIRECTORIES)),
        "RPM_CONFIGDIR": str(root / "usr/lib/rpm"),
    }
    if (openssl_config := root / "etc/ssl/openssl.cnf").exists():
        environ["OPENSSL_CONF"] = str(openssl_config)
    return environ


def _format_export(name: str, value: str) -> str:
    """Return a shell line that appends to a search path, or gives any other variable a default."""
    if name in SEARCH_PATH_VARIABLES:
        return f'export {name}="${{{name}:+${{{name}%:}}:}}"{shlex.quote(value)}\n'
    return f'[ -n "${{{name}:-}}" ] || export {name}={shlex.quote(value)}\n'


def _is_ruby_script(path: Path) -> bool:
    with path.open("rb") as file:
        first_line = file.readline(100)
    return first_line.startswith(b"#!") and b"ruby" in first_line


def _expand_globs(root: Path, patterns: Sequence[str]) -> list[Path]:
    return [path for pattern in patterns for path in sorted(root.glob(pattern))]


def _join_paths(paths: Iterable[str | Path]) -> str:
    return os.pathsep.join(map(str, paths))
