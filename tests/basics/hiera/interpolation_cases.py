"""Generate documents with ``%{...}`` expressions, and look up their keys with a real Hiera.

Hiera 1.3.4 and 2.0.0 are not packaged any more, so their results are recorded. To record them again, pass the ``lib``
directories of their source trees:

    python -m tests.basics.hiera.interpolation_cases hiera-1.3.4/lib hiera-2.0.0/lib
"""

import json
import random
import sys
import tempfile
from collections.abc import Sequence
from pathlib import Path
from typing import Any

from configdb_sync.basics.hiera.lookup import HieraLookupError, HieraVersion, Layer, lookup
from configdb_sync.basics.hiera.writer import render_new_file
from tests.hiera_backend.backend import run_ruby

RECORDING = Path(__file__).with_name("old_hiera_results.json")
RECORDED_SEEDS = range(150)
KEYS = ("first", "second")
VARIABLES = {"fqdn": "node-1", "facts": {"names": ["x", "y"]}}
SCALARS = (None, True, False, 7, -0.5, 1e16, 1.5e-7, "", "a", 'q"\\', "#{x #$y #z", "\t\n\x1b\x01é\u2028")
COMMON_EXPRESSIONS = (
    *("fqdn", "::fqdn", "none", "::", "facts.names.1", "facts.names", "facts.none", "scope('fqdn')"),
    *("hiera('data')", 'hiera("map")', "hiera('map.a')", "hiera('list.0')", "hiera('none')", "hiera('a.b')"),
    "hiera('symbols')",
)
OLD_EXPRESSIONS = (
    *COMMON_EXPRESSIONS,
    *(" fqdn ", "literal('%')", "literal('x')"),
    *("hiera('first')", "alias('first')", "alias('data')", "alias('map.a')", "alias('none')", "lookup('data')"),
    *("lookup('map.a')", "other('data')", "hiera('\"a.b\"')", " hiera('data') ", "hiera('escaped')", "hiera('list.x')"),
)


def generate_data(rng: random.Random, depth: int = 2) -> Any:
    if not depth or rng.random() < 0.4:
        return rng.choice(SCALARS)
    items = [generate_data(rng, depth - 1) for _ in range(rng.randrange(3))]
    return rng.choice((items, dict(zip("ab", items, strict=False))))


def generate_document(seed: int, expressions: Sequence[str]) -> dict[str, Any]:
    rng = random.Random(seed)

    def generate_text() -> str:
        parts = (rng.choice(("", "", "-")) + "%{" + rng.choice(expressions) + "}" for _ in range(rng.choice((1, 1, 2))))
        return "".join(parts)

    return {
        "data": generate_data(rng),
        "map": {"a": generate_data(rng)},
        "list": [generate_data(rng)],
        "symbols": {":key": [":value"]},
        "a.b": "dotted",
        "escaped": "x%%{::}{fqdn}y",
        **{key: generate_text() for key in KEYS},
    }


def ask_hiera(documents: Sequence[dict[str, Any]], *ruby_options: str) -> Any:
    """Return Hiera's version, and the values of ``KEYS`` in each document."""
    marks = {"symbols": {"value": {"keys": "symbol", "values": {":key": {"each": "symbol"}}}}}
    with tempfile.TemporaryDirectory() as root:
        directories = [Path(root, str(index)) for index in range(len(documents))]
        for directory, document in zip(directories, documents, strict=True):
            directory.mkdir()
            (directory / "astute.yaml").write_bytes(render_new_file(document, marks))
        request = {"variables": VARIABLES, "keys": KEYS, "datadirs": list(map(str, directories))}
        return run_ruby(Path(__file__).with_name("interpolation.rb"), request, *ruby_options)


def look_up(document: dict[str, Any], key: str, version: HieraVersion) -> Any:
    """Return our result in the format of ``interpolation.rb``."""
    try:
        return lookup((key,), [Layer("astute", document)], scope=VARIABLES, hiera_version=version).value
    except HieraLookupError:
        return "raised"


if __name__ == "__main__":
    cases = [generate_document(seed, OLD_EXPRESSIONS) for seed in RECORDED_SEEDS]
    answers = (ask_hiera(cases, "-I", library) for library in sys.argv[1:])
    RECORDING.write_text(json.dumps({answer["version"]: answer["results"] for answer in answers}) + "\n")
