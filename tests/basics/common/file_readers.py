"""Every function that reads a YAML file of the user or of Fuel."""

from collections.abc import Callable
from pathlib import Path

from configdb_sync.basics.common.private_files import read_text_file
from configdb_sync.basics.hiera.documents import HieraReader
from configdb_sync.basics.settings import loader
from configdb_sync.configdb.client import typed
from configdb_sync.core.overrides.parse.file import parse_file
from configdb_sync.fuel.plugin import fuel_settings
from configdb_sync.infrastructure.keystone import clouds
from configdb_sync.infrastructure.policy.files import read_policy_file

Reader = Callable[[Path], object]


def read_text(path: Path) -> str:
    return read_text_file(path, "the file", "check the path")


STRICT_READERS: dict[str, Reader] = {
    "settings": loader._read_settings_file,
    "clouds": lambda path: clouds.read({"OS_CLOUD": "x", "OS_CLIENT_CONFIG_FILE": str(path)}),
    "policy": lambda path: read_policy_file(path, ()),
    "overrides": lambda path: parse_file(read_text(path)),
    "value file": lambda path: typed.parse_value(read_text(path), "yaml"),
}
READERS: dict[str, Reader] = {
    **STRICT_READERS,
    "node file": lambda path: HieraReader().read(path.read_bytes()),
    "Fuel's settings": lambda path: fuel_settings._read_yaml_keys(path, ("b",)),
}
