"""The backend's documentation lists every setting, and its examples work."""

import json
import re
from pathlib import Path
from typing import Any

import pytest
import yaml

import configdb_sync
from tests.hiera_backend.backend import MODULES, ROOT, Driver, write_private_file

PAGE = (ROOT / "docs/how-to/hiera-backend.md").read_text(encoding="utf-8")
REFERENCE = (ROOT / "docs/how-to/hiera-backend.md").read_text(encoding="utf-8")
NO_DEFAULT = {"none", "required"}


@pytest.mark.slow
def test_every_setting_is_in_the_table_with_its_default(ruby: Driver) -> None:
    rows = re.findall(r"^\| `(\w+)` \| (.+?) \| .+ \|$", REFERENCE.split("\n## Settings\n")[1], flags=re.MULTILINE)
    defaults = ruby.ok("defaults")
    assert [name for name, _ in rows] == list(defaults)
    for name, documented_default in rows:
        if documented_default in NO_DEFAULT or name in {"cache", "datadir"}:
            assert defaults[name] in (None, [], {}), name
        else:
            default_text = documented_default.strip("`")
            assert defaults[name] in (yaml.safe_load(default_text), default_text), name


def test_puppet_module_has_the_package_version() -> None:
    metadata = json.loads((MODULES / "configdb/metadata.json").read_text())
    assert metadata["version"] == configdb_sync.__version__


def read_yaml_examples() -> list[Any]:
    texts = re.findall(r"```yaml\n(.*?)```", PAGE, flags=re.DOTALL)
    return [yaml.safe_load(block) for block in texts]


def test_yaml_examples_in_the_how_to_page_match_the_backend(ruby: Driver, tmp_path: Path) -> None:
    settings, version3_config, version5_config, options = read_yaml_examples()
    parsed_settings = ruby.ok(
        "settings", settings=str(write_private_file(tmp_path / "hiera.yaml", yaml.safe_dump(settings)))
    )
    assert parsed_settings["levels"] == [["nodes", "3"]]
    assert version3_config[":backends"] == ["configdb"]
    (entry,) = version5_config["hierarchy"]
    source = (MODULES / "configdb/lib/puppet/functions/configdb/data.rb").read_text()
    for name in (*entry["options"], *options["options"]):
        assert f"Optional[{name}]" in source
    assert entry["data_hash"] == "configdb::data"
    assert (MODULES / "configdb/lib/hiera/backend/configdb_backend.rb").is_file()
