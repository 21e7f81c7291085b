"""A simulated node that looks up hierarchy levels through the Ruby driver."""

from pathlib import Path
from typing import Any

from tests.basics.hiera.ruby_oracle import encode_ruby_value
from tests.hiera_backend.backend import Driver, write_settings
from tests.hiera_backend.servers import ASTUTE, GLOBALS

LEVELS = ["plugins/ldap", "override/node/node-1.domain.tld", "override/common", "class/nova", "globals", "astute"]
# The position of each level's data in a lookup result.
LDAP_LEVEL, NODE_LEVEL, COMMON_LEVEL, CLASS_LEVEL, GLOBALS_LEVEL, ASTUTE_LEVEL = range(len(LEVELS))
EXPECTED_DATA = [encode_ruby_value(document) for document in ({}, {}, {}, {}, GLOBALS, ASTUTE)]
FIRST_RUN_REQUESTS = ["/components", "etags", "resources/2/values?effective", "resources/1/values?effective"]


class LookupNode:
    """A node with the given backend settings. In its methods, ``elapsed`` advances the clock by that many seconds."""

    def __init__(self, ruby: Driver, directory: Path, **settings: Any) -> None:
        self.ruby = ruby
        self.directory = directory
        self.settings_file = write_settings(directory, **settings)
        self.datadir: Path | None = None
        self._run_number = 0

    def start_new_run(self) -> None:
        """Discard the in-memory cache, as a new Puppet process would."""
        self._run_number += 1

    def look_up(self, elapsed: float = 0, levels: list[str] = LEVELS, node_id: str | None = None) -> dict[str, Any]:
        """Return the driver's response, which may be an error."""
        return self.ruby(
            "data",
            settings=str(self.settings_file),
            session=f"{self.settings_file}-{self._run_number}",
            datadir=str(self.datadir) if self.datadir else None,
            elapsed=elapsed,
            levels=levels,
            node_id=node_id,
        )

    def get_data(self, elapsed: float = 0, levels: list[str] = LEVELS) -> list[Any]:
        """Return the encoded data of each level. The lookup must succeed without warnings."""
        response = self.look_up(elapsed, levels)
        assert "ok" in response, response
        assert response["warnings"] == []
        return list(response["ok"])
