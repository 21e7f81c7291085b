"""Plain scalars resolve as in Ruby."""

import random
from typing import Any

import pytest

from configdb_sync.basics.hiera.documents import HieraReader
from configdb_sync.basics.hiera.scalars import MAX_DIGITS, MERGE, RubyScalar, ScalarError, resolve
from configdb_sync.errors import DocumentError
from tests.basics.hiera.ruby_oracle import RubyOracle, encode_document, encode_ruby_value, read_or_error
from tests.basics.hiera.yaml_generation import NUMBERS, PUNCTUATION, TIMES, WORDS, generate_plain_scalar


@pytest.mark.parametrize(
    ("text", "value"),
    [
        ("1,000", 1000),
        ("10,20", 1020),
        ("-1,000", -1000),
        ("6800,8080", 68008080),
        ("1:30", 5400),
        ("1:2", 3720),
        ("0:0", 0),
        ("12:00", 43200),
        ("49100:22", 176761320),
        ("1:30.5", 5430.0),
        ("10:10:10:10:10:10:10:10", "10:10:10:10:10:10:10:10"),
        ("52:54:00:12:34:56", "52:54:00:12:34:56"),
        ("=", "="),
        ("1__0", "1__0"),
        ("1_", "1_"),
        ("1_000", 1000),
        ("+.5", 0.5),
        ("-.5", -0.5),
        ("1e3", "1e3"),
        ("1.5e+3", 1500.0),
        ("0644", 420),
        ("0899", "0899"),
        ("0x1F", 31),
        ("-0b101", -5),
        ("off", False),
        ("y", "y"),
        ("n", "n"),
        ("~", None),
        ("", None),
        ("NULL", None),
        ("2016-13-45", "2016-13-45"),
        ("2016-1-1", RubyScalar("date", "2016-01-01")),
        ("1500-02-29", RubyScalar("date", "1500-02-29")),
        ("1582-10-10", "1582-10-10"),
        ("2016-01-01 10:00:00", RubyScalar("time", "2016-01-01T10:00:00")),
        ("2016-01-01T10:00:00Z", RubyScalar("time", "2016-01-01T10:00:00Z")),
        ("2001-12-14t21:59:43.10-05:00", RubyScalar("time", "2001-12-14T21:59:43.1-05:00")),
        ("2016-02-31 24:00:00 Z", RubyScalar("time", "2016-03-03T00:00:00Z")),
        (":sym", RubyScalar("symbol", ":sym")),
        (':"quoted sym"', RubyScalar("symbol", ":quoted sym")),
        (":99", RubyScalar("symbol", ":99")),
        (":", ":"),
        ("<<", MERGE),
        ("9" * MAX_DIGITS, int("9" * MAX_DIGITS)),
    ],
)
def test_plain_scalar_gets_rubys_type_and_value(text: str, value: Any) -> None:
    scalar = resolve(text)
    assert (type(scalar), scalar) == (type(value), value)


@pytest.mark.parametrize(
    "text",
    [
        ".nan",
        ".inf",
        "-.INF",
        "1.0e+999",
        "0x_",
        "0b_",
        ".e+5",
        "9" * (MAX_DIGITS + 1),
        "0x" + "f" * 4000,
        "1." + "1" * 99,
        "0000-01-01 00:00:00",
        "9999-12-31 24:00:00",
        "2016-02-31 10:00:00 +1",
        "1" * 5000 + ":30",
        "1" * 70 + "_0:30.5",
    ],
)
def test_unsupported_scalar_is_rejected_and_the_error_omits_its_text(text: str) -> None:
    with pytest.raises(ScalarError) as excinfo:
        resolve(text)
    assert text not in str(excinfo.value)


# Errors for times that Ruby accepts but we do not.
_LIMIT_ERRORS = ("outside the years", "does not exist in its month")


def _assert_parsed_like_ruby(ruby: RubyOracle, texts: list[str]) -> int:
    """Assert that our result equals Ruby's for each text as a key's value. Returns the number of valid texts."""
    reader = HieraReader()
    yaml_files = [f"k: {text}\n".encode() for text in texts]
    valid_count = 0
    for text, raw, ruby_result in zip(texts, yaml_files, ruby.read(yaml_files), strict=True):
        document = read_or_error(reader, raw)
        if isinstance(document, DocumentError):
            is_supported = ruby_result.get("ok") not in (None, False) and _has_supported_scalar(ruby_result["ok"])
            assert not is_supported or any(limit in document.message for limit in _LIMIT_ERRORS), (
                text,
                ruby_result,
                document,
            )
            continue
        valid_count += 1
        assert ruby_result.get("ok") == encode_document(document), text
    return valid_count


def _has_supported_scalar(document: Any) -> bool:
    """Return whether a document in the Ruby oracle's format has a single value that we should accept too."""
    if not isinstance(document, dict) or "h" not in document or len(document["h"]) != 1:
        return False
    ((_, value),) = document["h"]
    if isinstance(value, dict) and "f" in value:
        return not value["f"].startswith(("7ff", "fff"))  # The bits of infinity and NaN.
    return value is None or isinstance(value, bool) or bool(value.keys() & {"s", "i", "y", "d", "t"})


@pytest.mark.slow
def test_edge_cases_match_ruby(ruby: RubyOracle) -> None:
    assert _assert_parsed_like_ruby(ruby, [*WORDS, *NUMBERS, *TIMES, *PUNCTUATION])


def test_multiline_keywords_match_ruby(ruby: RubyOracle) -> None:
    texts = [f"{first}\n\n {second}" for first in ("y", "n", "~", "o", "1") for second in ("on", "no", "~", "y", "1")]
    assert _assert_parsed_like_ruby(ruby, texts) == len(texts)


@pytest.mark.slow
@pytest.mark.parametrize("seed", range(2))
def test_generated_scalars_match_ruby(ruby: RubyOracle, seed: int) -> None:
    rng = random.Random(seed)
    assert _assert_parsed_like_ruby(ruby, [generate_plain_scalar(rng) for _ in range(2000)])


@pytest.mark.long
@pytest.mark.parametrize("seed", range(100, 120))
def test_many_generated_scalars_match_ruby(ruby: RubyOracle, seed: int) -> None:
    rng = random.Random(seed)
    assert _assert_parsed_like_ruby(ruby, [generate_plain_scalar(rng) for _ in range(5000)])


def test_time_is_encoded_in_the_oracle_format() -> None:
    assert encode_ruby_value(RubyScalar("time", "1970-01-01T02:00:00.5+01:00")) == {"t": ["7201/2", 3600, False]}
