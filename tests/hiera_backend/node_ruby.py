"""Installs the Ruby version that Fuel nodes have.

Ubuntu 16.04 has Ruby 2.3, which is also the oldest on conda-forge. To test with another version, such as the 1.9.3 of
Ubuntu 14.04, set ``CONFIGDB_SYNC_NODE_RUBY`` to its installation prefix.
"""

import functools
import os
import platform
from pathlib import Path

import pytest

from tests.peers.selection import check_declared
from tests.support.fixtures import ROOT


def build_node_environ() -> dict[str, str]:
    """Return environment variables that select the node's Ruby and the C locale, which MCollective's commands use."""
    check_declared("node-ruby")
    return {"PATH": f"{_install_ruby() / 'bin'}:{os.defpath}", "LC_ALL": "C", "HOME": str(Path.home())}


@functools.cache
def _install_ruby() -> Path:
    if prefix := os.environ.get("CONFIGDB_SYNC_NODE_RUBY"):
        assert Path(prefix, "bin/ruby").exists(), f"CONFIGDB_SYNC_NODE_RUBY: {prefix} has no bin/ruby"
        return Path(prefix).absolute()
    if (platform.system(), platform.machine()) != ("Linux", "x86_64"):
        pytest.skip("the nodes' ruby needs Linux on x86_64")
    with pytest.MonkeyPatch.context() as patch:
        patch.syspath_prepend(ROOT / "script/support")
        import conda_packages

    cache = ROOT / ".cache"
    return conda_packages.install(Path(__file__).with_name("node-ruby.json"), cache / "node-ruby", cache)
