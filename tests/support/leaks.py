"""Find secrets in a text, also where they are escaped, encoded or compressed."""

import base64
import re
import zlib
from collections.abc import Collection, Iterator
from contextlib import suppress

_MAX_LAYERS = 4
_MIN_LENGTH = 12
"""The shortest secret that can be found. Anything shorter could occur in random data."""

_ESCAPE = re.compile(rb"\\(?:x([0-9a-fA-F]{2})|u([0-9a-fA-F]{4})|u\{([0-9a-fA-F]{1,4})\}|([0-3][0-7]{2})|(.))")
_CONTROL_BYTES = dict(zip(b"abefnrtv", b"\a\b\x1b\f\n\r\t\v", strict=True))
_BASE64 = re.compile(rb"[A-Za-z0-9+/_-]{16,}(?:\n[A-Za-z0-9+/_-]+)*")
_FROM_URL_SAFE = bytes.maketrans(b"-_", b"+/")
_HEX = re.compile(rb"[0-9a-fA-F]{24,}")
_COMPRESSED_HEADER = re.compile(rb"\x1f\x8b\x08|\x78[\x01\x5e\x9c\xda]")
_GZIP_OR_ZLIB = 32 + zlib.MAX_WBITS


def find_secrets(text: bytes, secrets: Collection[str]) -> set[str]:
    """Return the secrets that a reader of ``text`` can recover without a key."""
    assert all(len(secret) >= _MIN_LENGTH for secret in secrets)
    found: set[str] = set()
    seen, layer = set(), {text}
    for depth in range(_MAX_LAYERS + 1):
        if depth:
            layer = {decoded for piece in layer for decoded in _decode(piece)} - seen
        seen |= layer
        found |= {secret for secret in secrets if any(secret.encode() in piece for piece in layer)}
    return found


def _decode(text: bytes) -> Iterator[bytes]:
    """Yield everything that one step of decoding makes of ``text`` or of a part of it."""
    yield _ESCAPE.sub(_unescape, text)
    # Other letters may precede an encoded text, so each alignment is tried.
    for run in set(_BASE64.findall(text)):
        letters = run.translate(_FROM_URL_SAFE, delete=b"\n")
        for offset in range(4):
            yield base64.b64decode(letters[offset:] + b"A" * ((offset - len(letters)) % 4))
    for run in set(_HEX.findall(text)):
        for offset in range(2):
            yield bytes.fromhex((run[offset:] + b"0" * ((len(run) - offset) % 2)).decode())
    for header in _COMPRESSED_HEADER.finditer(text):
        with suppress(zlib.error):
            yield zlib.decompressobj(_GZIP_OR_ZLIB).decompress(memoryview(text)[header.start() :])


def _unescape(match: re.Match[bytes]) -> bytes:
    """Return what an escape sequence of JSON, Python or Ruby stands for."""
    byte, code_point, ruby_code_point, octal, letter = match.groups()
    if byte or octal:
        return bytes([int(byte, 16) if byte else int(octal, 8)])
    if letter:
        return bytes([_CONTROL_BYTES.get(letter[0], letter[0])])
    return chr(int(code_point or ruby_code_point, 16)).encode("utf-8", "replace")
