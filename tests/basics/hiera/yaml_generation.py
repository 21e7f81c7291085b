"""Seeded generators of edge-case scalars, JSON values, and valid or corrupted YAML documents."""

import random
import re
from collections.abc import Callable
from typing import Any

WORDS = (
    "yes",
    "No",
    "ON",
    "off",
    "true",
    "False",
    "null",
    "~",
    "y",
    "n",
    "NULL",
    "Off",
    "ye\u017f",
    "o\ufb00",
    "tRue",
    "nULl",
)
NUMBERS = (
    "0",
    "1",
    "12",
    "007",
    "0644",
    "0899",
    "0o7",
    "0b101",
    "0b",
    "0x1F",
    "0x",
    "0xg",
    "-5",
    "+5",
    "1_000",
    "1__0",
    "1_",
    "1,000",
    "10,20",
    "0,",
    "0_",
    "1,",
    ",1",
    "1,_2",
    "0b1,0_1",
    "-0x_f",
    "0b_",
    "1e3",
    "1.5e+3",
    "1.5e3",
    "1.e+5",
    ".5",
    "+.5",
    "-.5",
    "5.",
    ".",
    "-.",
    ".e+1",
    "1_0.5",
    "1,0.5",
    "0.1_5",
    "-0.0",
    ".inf",
    "-.INF",
    "+.inf",
    ".NaN",
    "1:30",
    "1:2",
    "0:0",
    "12:00",
    "-1:30",
    "1:99",
    "1:2:3",
    "1:2:3:4",
    "1:30.5",
    "1__0:30.5_5",
    "1:30.",
    "1:2:3.5",
    "10:10:10:10:10:10:10:10",
    "52:54:00:12:34:56",
    "49100:22",
    "6800,8080",
    "99999999999999999999",
    "1e400",
)
TIMES = (
    "2016-01-01",
    "2016-1-1",
    "2016-13-45",
    "2016-02-30",
    "1582-10-10",
    "1500-02-29",
    "0000-01-01",
    "2016-00-01",
    "2016-01-01 10:00:00",
    "2016-01-01T10:00:00Z",
    "2001-12-14t21:59:43.10-05:00",
    "2016-02-31 10:00:00 +1",
    "2016-01-01 24:00:00Z",
    "2016-01-01 23:59:60Z",
    "2016-01-01 10:00:00 +053",
    "2016-01-01 10:00:00 -00:30",
    "2016-01-01 24:00:01",
    "2016-01-01 10:00:00.",
    "2016-1-1 1:00:00.120",
    "-0001-01-01 00:00:00",
    "2016-01-01 1:0:0",
)
PUNCTUATION = (
    ":",
    ":a",
    "::a",
    ":'a'",
    ':"a b"',
    ':"a"b',
    ":99",
    "=",
    "<<",
    "-",
    "--",
    "->",
    "a:b",
    "a#b",
    "@a",
    "`a",
    "%a",
)
LETTERS = "0123456789,_.:+-eExbTtZ ~ayn<=\"'"
STRINGS = ("", " ", "a", "a b", " a", "a ", "\n", "a\n", "\ta", "\\", '"', "'", "#", "# a", "a #b", ": ", "a: b", "- a")
UNUSUAL_CHARACTERS = "\x07\x1b\x7f\x85\xa0\u2028\u2029\ufeff\ufffe😀éжß漢\u0301\u200b"


def generate_plain_scalar(rng: random.Random) -> str:
    """Generate a candidate plain scalar, usually close to one of Psych's patterns."""
    kind = rng.randrange(6)
    if kind == 0:
        return rng.choice(WORDS)
    if kind == 1:
        return rng.choice(NUMBERS + TIMES + PUNCTUATION)
    if kind == 2:
        return _insert_or_delete_characters(rng, rng.choice(NUMBERS + TIMES + PUNCTUATION + WORDS))
    if kind == 3:
        return _generate_timestamp(rng)
    if kind == 4:
        return _generate_float(rng)
    return "".join(rng.choice(LETTERS) for _ in range(rng.randint(1, 12)))


def _generate_timestamp(rng: random.Random) -> str:
    randint = rng.randint
    text = f"{randint(0, 2500):04}-{randint(0, 13)}-{randint(0, 32)}"
    if rng.random() < 0.3:
        text = f"{randint(1, 2500):04}-{randint(1, 12):02}-{randint(1, 31):02}"
    if rng.random() < 0.3:
        return text
    text += rng.choice("Tt  ") + f"{randint(0, 25)}:{randint(0, 60):02}:{randint(0, 61):02}"
    text += rng.choice(("", "", ".5", ".123456789012", ".", ".500"))
    return text + rng.choice(("", "", "Z", " Z", "+01:00", "-05", " +530", "-9:45", "+1:", " -0030", "+0530"))


def _generate_float(rng: random.Random) -> str:
    digits = "".join(rng.choice("0123456789") for _ in range(rng.randint(0, 25)))
    text = f"{rng.choice(('', '-', '+'))}{rng.randint(0, 99999)}.{digits}"
    return text + rng.choice(("", "", f"e+{rng.randint(0, 320)}", f"e-{rng.randint(0, 330)}", "e5"))


def _insert_or_delete_characters(rng: random.Random, text: str) -> str:
    letters = list(text)
    for _ in range(rng.randint(1, 3)):
        offset = rng.randint(0, len(letters))
        if letters and rng.random() < 0.4:
            del letters[min(offset, len(letters) - 1)]
        else:
            letters.insert(offset, rng.choice(LETTERS))
    return "".join(letters)


def generate_string(rng: random.Random) -> str:
    """Generate a string, which may be ambiguous in YAML, long, or full of control characters."""
    kind = rng.randrange(6)
    if kind == 0:
        return rng.choice(STRINGS)
    if kind <= 2:
        return generate_plain_scalar(rng)
    if kind == 3:
        return "".join(rng.choice(UNUSUAL_CHARACTERS + "ab \n\t\r") for _ in range(rng.randint(1, 10)))
    if kind == 4:
        return rng.choice(("w" * 200, "words " * 40, "line\n" * 20, "/dev/vda", "10.20.0.2", "fa:16:3e:00:00:00"))
    return "".join(chr(_generate_code_point(rng)) for _ in range(rng.randint(1, 8)))


def _generate_code_point(rng: random.Random) -> int:
    """Generate a code point that is neither NUL nor a surrogate."""
    while True:
        code = rng.choice((rng.randint(1, 0x7F), rng.randint(1, 0x2FF), rng.randint(1, 0x10FFFF)))
        if not 0xD800 <= code <= 0xDFFF:
            return code


def generate_json_value(rng: random.Random, depth: int = 3) -> Any:
    """Generate a JSON value."""
    kind = rng.randrange(9 if depth else 7)
    generators: tuple[Callable[[], Any], ...] = (
        lambda: generate_string(rng),
        lambda: generate_string(rng),
        lambda: generate_plain_scalar(rng),
        lambda: rng.choice((None, True, False)),
        lambda: rng.choice((0, 1, -1, 2**63, -(2**64), rng.randint(-(10**6), 10**6), 10**40)),
        lambda: rng.choice((0.0, -0.0, 1.5, 1e16, 1e-7, 1.7e308, 5e-324, rng.random(), rng.uniform(-1e20, 1e20))),
        lambda: rng.choice(({}, [])),
        lambda: {generate_string(rng): generate_json_value(rng, depth - 1) for _ in range(rng.randint(1, 4))},
        lambda: [generate_json_value(rng, depth - 1) for _ in range(rng.randint(1, 4))],
    )
    return generators[kind]()


def generate_json_document(rng: random.Random) -> dict[str, Any]:
    """Generate a JSON object."""
    return {generate_string(rng): generate_json_value(rng) for _ in range(rng.randint(0, 5))}


class _DocumentRandom(random.Random):
    """A random generator with ``edge_case_rate``, the probability of an unusual key or value."""

    edge_case_rate = 0.1


def generate_yaml_document(parent_rng: random.Random) -> str:
    """Generate a YAML document in a random style. It is often invalid."""
    rng = _DocumentRandom(parent_rng.getrandbits(64))
    rng.edge_case_rate = rng.choice((0.02, 0.02, 0.1, 0.4))
    column = rng.choice((0, 0, 0, 0, 2, 1))
    lines = _generate_header_lines(rng)
    for _ in range(rng.randint(1, 5)):
        lines += _generate_key_value_lines(rng, column, 3)
    text = "\n".join(lines) + rng.choice(("\n", "\n", "\n", "", "\n\n", "\n...\n", "\n# end", "\n  # end\n"))
    if rng.random() < 0.05:
        text = text.replace("\n", rng.choice(("\r\n", "\r")))
    for _ in range(rng.choice((0, 0, 0, 0, 1, 2))):
        text = _corrupt(rng, text)
    return mix_line_ends(rng, text) if rng.random() < 0.1 else text


def mix_line_ends(rng: random.Random, text: str) -> str:
    """End each line with LF, CRLF or CR at random."""
    # A CR and the LF of an empty line after it would be one line end.
    return re.sub(r"\r?\n(?=(\n)?)", lambda end: rng.choice(("\n", "\r\n") if end[1] else ("\n", "\r\n", "\r")), text)


def _generate_header_lines(rng: _DocumentRandom) -> list[str]:
    if rng.random() > rng.edge_case_rate * 2:
        return rng.choice(([], [], ["---"], ["# c", "---", ""]))
    return rng.choice(
        (
            ["---"],
            ["--- "],
            ["# c", "---"],
            ["---", "# c", ""],
            ["%YAML 1.1", "---"],
            ["--- # c"],
            ["--- !!map"],
            ["--- &root"],
            ["", "# c"],
            ["\ufeff---"],
            ["---", "---"],
            ["   # c"],
        )
    )


def _generate_key(rng: _DocumentRandom) -> str:
    simple_keys = ("a", "b", "c", "node-1", "a.b", "k_1", "x/y", "0", "1", "12", "on", "A", "d", "e", "f")
    unusual_keys = (
        '"q"',
        "'s'",
        ":sym",
        "<<",
        '"<<"',
        "=",
        "&k a",
        "*x",
        "!t k",
        "!!str 1",
        "? a",
        "é",
        "a b",
        "~",
        "1.5",
        "[a]",
        "{a: 1}",
    )
    return rng.choice(unusual_keys if rng.random() < rng.edge_case_rate else simple_keys)


def _generate_scalar(rng: _DocumentRandom, column: int) -> str:
    """Generate the YAML text of a value whose key is at ``column``. It may span several lines."""
    indent = " " * (column + rng.choice((0, 1, 2)))
    unusual_scalars = (
        '"a"',
        "'b'",
        '"a\\nb"',
        '"\\u263a\\x41"',
        "''",
        '"\\0"',
        "&x 1",
        "&y 'z'",
        "*x",
        "*y",
        "!ruby/sym s",
        "!foo a",
        "!!str 1",
        "!!int '5'",
        "!!float 1",
        "! 12",
        "!!binary aGk=",
        "[a, b]",
        "{a: 1, b: [c]}",
        "[]",
        "{}",
        "[a: 1]",
        f'"a\n{indent}b: 1"',
        f"'a\n\n{indent}b'",
        f"a\n{indent} b",
        f"[a,\n{indent}b: 1]",
        f"{{a: 1,\n{indent}b: 2}}",
        f"|\n{indent} x\n{indent} y",
        f">-\n{indent} x\n\n{indent} y",
        f"|+\n{indent} x\n",
        f"|2\n{indent}   x",
        "|",
        ">",
        "1 # c",
        '"a" # c',
        "a#b",
        "a:b",
        "- a",
        "a: b",
        "@a",
        "%a",
        "",
        "",
        "\ta",
        "a\t",
    )
    simple_scalars = (
        "a",
        "b c",
        '"d"',
        "'e'",
        "1",
        "true",
        "1:30",
        ":s",
        "2016-1-1",
        "10,20",
        "0.5",
        "[a, b]",
        "{a: 1}",
        "[]",
        "{}",
    )
    kind = rng.random()
    if kind < rng.edge_case_rate:
        return rng.choice((generate_plain_scalar(rng), *unusual_scalars))
    occasional_scalars = (*unusual_scalars[:16], *unusual_scalars[24:], "&z 1", "*z")
    return rng.choice(occasional_scalars if kind > 0.8 else simple_scalars)


def _generate_key_value_lines(rng: _DocumentRandom, column: int, depth: int) -> list[str]:
    """Generate the lines of a key and its value, nested at most ``depth`` levels."""
    indent = " " * column
    key = _generate_key(rng)
    kind = rng.random()
    filler_lines = [] if rng.random() < 0.9 else [rng.choice(("", "# c", indent + "# c", "   # c", "\t"))]
    if depth and kind < 0.3:
        child_column = column + rng.choice((1, 2, 2, 2, 4))
        children = [
            line for _ in range(rng.randint(1, 4)) for line in _generate_key_value_lines(rng, child_column, depth - 1)
        ]
        anchor = rng.choice(("", "", "", "", " &x", " &y", " !!map", " # c"))
        return [f"{indent}{key}:{anchor}", *filler_lines, *children]
    if depth and kind < 0.5:
        child_column = column + rng.choice((0, 0, 2))
        items = [
            line for _ in range(rng.randint(1, 4)) for line in _generate_list_item_lines(rng, child_column, depth - 1)
        ]
        return [f"{indent}{key}:{rng.choice(('', '', '', ' &x'))}", *filler_lines, *items]
    return [*filler_lines, *f"{indent}{key}: {_generate_scalar(rng, column)}".split("\n")]


def _generate_list_item_lines(rng: _DocumentRandom, column: int, depth: int) -> list[str]:
    """Generate the lines of a list item, nested at most ``depth`` levels."""
    indent = " " * column
    if depth and rng.random() < 0.4:
        lines = [
            line for _ in range(rng.randint(1, 3)) for line in _generate_key_value_lines(rng, column + 2, depth - 1)
        ]
        lines[0] = indent + "- " + lines[0][column + 2 :]
        return lines
    return f"{indent}- {_generate_scalar(rng, column)}".split("\n")


def _corrupt(rng: _DocumentRandom, text: str) -> str:
    """Delete a few characters, duplicate or delete a line, or insert a piece of YAML syntax."""
    offset = rng.randint(0, len(text))
    kind = rng.randrange(4)
    if kind == 0:
        return text[:offset] + text[offset + rng.randint(1, 3) :]
    if kind == 1:
        lines = text.split("\n")
        line_index = rng.randrange(len(lines))
        return "\n".join([*lines[:line_index], rng.choice(lines), *lines[line_index:]])
    if kind == 2:
        lines = text.split("\n")
        del lines[rng.randrange(len(lines))]
        return "\n".join(lines)
    fragment = rng.choice(
        ('"', "'", "[", "{", "}", "]", ":", "\n", "\n\n", "- ", "? ", "#", "|", "&x ", "*x", "\r", "\t", "%")
    )
    return text[:offset] + fragment + text[offset:]
