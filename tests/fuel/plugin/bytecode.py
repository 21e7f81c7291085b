"""Bytecode for the installed plugin, compiled once for all tests.

The RPM contains no bytecode, and every installation empties the launcher's cache. Compiling the plugin, its libraries
and the standard library again would take several seconds each time.
"""

import shutil
import subprocess
from dataclasses import dataclass
from pathlib import Path

from tests.fuel.plugin.jail import Jail

_CACHE = "var/cache/configdb-sync"
_MARKER = "filled-by-the-tests"
# Each of these commands loads many modules. Whether it succeeds does not matter.
_COMMANDS = """
configdb-sync --help
configdb-sync doctor --state /tmp/state
configdb-sync sync --env 1 --from /tmp/nodes --state /tmp/state
rm -rf /tmp/state
"""


@dataclass(frozen=True)
class SharedBytecode:
    """A copy of the launcher's cache in ``directory``, which is created on first use."""

    directory: Path

    def fill_cache(self, jail: Jail) -> None:
        """Fill the cache of an installed plugin, unless it has been filled since it was last deleted."""
        cache = jail.root / _CACHE
        if (cache / _MARKER).exists():
            return
        shutil.rmtree(cache, ignore_errors=True)
        if self.directory.exists():
            cache.parent.mkdir(exist_ok=True)
            subprocess.run(["cp", "--archive", self.directory, cache], check=True)
        else:
            jail.run(_COMMANDS)
            (cache / _MARKER).touch()
            subprocess.run(["cp", "--archive", cache, self.directory], check=True)
