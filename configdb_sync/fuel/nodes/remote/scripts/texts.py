"""String helpers and the error class for the programs that run on nodes, under Python 2.7 or 3."""

import sys


class RefusalError(Exception):
    """An error whose message is shown to the operator. The message must not contain option values."""


def encode(text):
    """Encode a native or Unicode string as bytes."""
    if isinstance(text, bytes):
        return text
    return text.encode("utf-8") if sys.version_info[0] == 2 else text.encode("utf-8", "surrogateescape")


def decode(data):
    """Return bytes as a native string."""
    return data if sys.version_info[0] == 2 else data.decode("utf-8", "surrogateescape")
