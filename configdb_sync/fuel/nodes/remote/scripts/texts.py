"""Native strings and error messages for all node programs. This runs on a node, under Python 2.7 or 3."""

import sys


class RefusalError(Exception):
    """A message for the operator. It never quotes a value."""


def encode(text):
    """Return the bytes of a native string, or of a text from JSON."""
    if isinstance(text, bytes):
        return text
    return text.encode("utf-8") if sys.version_info[0] == 2 else text.encode("utf-8", "surrogateescape")


def decode(data):
    """Return bytes as a native string."""
    return data if sys.version_info[0] == 2 else data.decode("utf-8", "surrogateescape")
