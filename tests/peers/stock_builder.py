"""Installs the unmodified fuel-plugin-builder on Python 2.7, as Fuel's plugin guide does."""

import os
import subprocess
from pathlib import Path

from tests.peers.node_python import ensure_node_python
from tests.peers.virtualenvs import LOCK_DIRECTORY

_USERCUSTOMIZE = """
import functools, tarfile

tarfile.TarFile.gzopen = staticmethod(functools.partial(tarfile.TarFile.gzopen, compresslevel=0))
"""
"""Turns off the compression of the archive that the builder passes to rpmbuild, which only unpacks it again."""


def install_stock_builder(directory: Path) -> dict[str, str]:
    """Install the builder into ``directory``, and return the environment in which the command ``fpb`` runs it."""
    prefix = ensure_node_python()
    environ = {name: value for name, value in os.environ.items() if not name.startswith(("PIP_", "PYTHON"))}
    environ |= {"PYTHONUSERBASE": str(directory), "PATH": f"{directory / 'bin'}{os.pathsep}{os.environ['PATH']}"}
    (pip_wheel,) = prefix.glob("lib/python2.7/ensurepip/_bundled/pip-*.whl")
    options = ["--user", "--ignore-installed", "--no-deps", "--require-hashes"]
    options += ["--no-cache-dir", "--disable-pip-version-check"]
    subprocess.run(
        [prefix / "bin/python2.7", pip_wheel / "pip", "install", *options, "-r", LOCK_DIRECTORY / "stock-builder.txt"],
        # PyYAML's extension is optional, and the result must not depend on whether this machine has a compiler.
        env=environ | {"CC": "false"},
        check=True,
    )
    (directory / "lib/python2.7/site-packages/usercustomize.py").write_text(_USERCUSTOMIZE)
    # The builder insists on this command, which Debian lacks, but runs it only for plugins that support CentOS nodes.
    (directory / "bin/createrepo").symlink_to("/bin/false")
    return environ
