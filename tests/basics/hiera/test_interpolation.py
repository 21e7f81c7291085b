"""Each version of Hiera evaluates ``%{...}`` as we do."""

import json

import pytest

from configdb_sync.basics.hiera.lookup import HieraVersion
from tests.basics.hiera import interpolation_cases as cases
from tests.hiera_backend.backend import require_programs


def assert_same_results(
    seeds: range, expressions: tuple[str, ...], version: HieraVersion, results: list[object]
) -> None:
    for seed, expected in zip(seeds, results, strict=True):
        document = cases.generate_document(seed, expressions)
        assert json.dumps([cases.look_up(document, key, version) for key in cases.KEYS]) == json.dumps(expected), (
            document
        )


@pytest.mark.parametrize(("release", "version"), [("1.3.4", HieraVersion.V1), ("2.0.0", HieraVersion.V2)])
def test_values_match_the_recordings_of_old_versions(release: str, version: HieraVersion) -> None:
    results = json.loads(cases.RECORDING.read_text())[release]
    assert_same_results(cases.RECORDED_SEEDS, cases.OLD_EXPRESSIONS, version, results)


@pytest.mark.slow
def test_values_match_hiera_3() -> None:
    require_programs("ruby", "hiera")
    seeds = range(500)
    answer = cases.ask_hiera([cases.generate_document(seed, cases.COMMON_EXPRESSIONS) for seed in seeds])
    assert_same_results(seeds, cases.COMMON_EXPRESSIONS, HieraVersion.UNKNOWN, answer["results"])
