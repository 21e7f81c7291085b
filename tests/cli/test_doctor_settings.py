"""``doctor`` fails for the settings that fail every sync, and only for those."""

import shutil
from pathlib import Path
from typing import Any

import pytest
import yaml

from configdb_sync.basics.common.exit_codes import ExitCode
from tests.support.command_line import CommandLine

pytestmark = pytest.mark.slow

EXAMPLE = Path(__file__).parents[2] / "examples/small-cloud"
ALWAYS_INVALID = [
    ({"data_sources": ["common.yaml"]}, "common.yaml"),
    ({"data_sources": ["-global"]}, "no data source 'global' to remove"),
    ({"data_sources": ["mine=globals"]}, "'globals' has the same path"),
    ({"data_sources": ["a=site", "b=site"]}, "'a' has the same path"),
    ({"levels": "nodes=%{deployment_id}"}, "level"),
]
INVALID_FOR_THE_EXAMPLE = [
    ({"data_sources": ["mine=astute"]}, "'astute' has the same path"),
    ({"levels": "nodes=%{uuid}"}, "uuid"),
    ({"levels": "hosts=%{uid}"}, "hierarchy levels"),
]


@pytest.fixture
def sync(tmp_path: Path) -> tuple[object, ...]:
    return "sync", "--env", 1, "--from", shutil.copytree(EXAMPLE, tmp_path / "cloud", symlinks=True)


def write_settings(directory: Path, settings: dict[str, Any]) -> tuple[object, ...]:
    path = directory / "settings.yaml"
    path.write_text(yaml.safe_dump(settings))
    path.chmod(0o600)
    return "--settings", path


@pytest.mark.parametrize(
    ("is_synced", "settings", "cause"),
    [
        *((False, *case) for case in ALWAYS_INVALID),
        *((True, *case) for case in (*ALWAYS_INVALID, *INVALID_FOR_THE_EXAMPLE)),
    ],
)
def test_doctor_names_the_cause_of_a_failing_sync(
    cli: CommandLine, tmp_path: Path, sync: tuple[object, ...], is_synced: bool, settings: dict[str, Any], cause: str
) -> None:
    if is_synced:
        assert cli(*sync).code == ExitCode.OK
    flags = write_settings(tmp_path, settings)
    for selection in ((), ("--env", 1)):
        doctor = cli("doctor", *flags, *selection, "--format", "json")
        (check,) = (check for check in doctor.json["checks"] if check["result"] == "failed")
        assert doctor.code != ExitCode.OK
        assert check["name"] == "settings"
        assert cause in check["message"] + check["hint"]
    assert cli(*sync, *flags).code != ExitCode.OK


@pytest.mark.parametrize(
    "settings",
    [
        {"data_sources": ["-globals", "mine=globals"]},
        {"data_sources": ["mine=cluster"]},
        {"levels": "cluster=%{deployment_id},nodes=%{fqdn}"},
    ],
)
def test_doctor_accepts_what_a_sync_accepts(
    cli: CommandLine, tmp_path: Path, sync: tuple[object, ...], settings: dict[str, Any]
) -> None:
    flags = write_settings(tmp_path, settings)
    assert [cli(*command, *flags).code for command in (["doctor"], sync, ["doctor"])] == [ExitCode.OK] * 3


def test_settings_may_remove_a_data_source_that_an_earlier_sync_was_given(
    cli: CommandLine, tmp_path: Path, sync: tuple[object, ...]
) -> None:
    assert cli(*sync, "--data-sources", "site").code == ExitCode.OK
    flags = write_settings(tmp_path, {"data_sources": ["-site"]})
    assert [cli(*command, *flags).code for command in (["doctor"], sync)] == [ExitCode.OK] * 2
