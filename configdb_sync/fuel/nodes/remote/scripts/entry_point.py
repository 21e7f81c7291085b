"""The entry point for programs that ``python.sh`` runs on a node. It parses the request and writes the reply."""

import json
import os
import sys

from texts import RefusalError, decode, encode

UPLOAD = "upload.json"


def convert_texts(value, convert):
    """Return a copy of a JSON value with ``convert`` applied to every string."""
    if isinstance(value, dict):
        return {convert(key): convert_texts(item, convert) for key, item in value.items()}
    if isinstance(value, (list, tuple)):
        return [convert_texts(item, convert) for item in value]
    return convert(value) if isinstance(value, (bytes, type(b"".decode()))) else value


def parse_json(text):
    """Parse JSON into native strings."""
    return convert_texts(json.loads(text), lambda item: decode(encode(item)))


def call(function):
    """Call ``function`` with the request from the command line, and write the JSON reply to descriptor 3.

    If a JSON file was uploaded, its content is added to the request under the ``upload`` key.
    """
    request = parse_json(sys.argv[-1])
    del sys.argv[1:]  # Some OpenStack modules parse the command line when they are imported.
    with os.fdopen(3, "w") as output:
        try:
            if os.getcwd() != "/":
                with open(UPLOAD) as stream:
                    request["upload"] = parse_json(stream.read())
            reply = {"result": function(request)}
        except RefusalError as error:
            reply = {"error": str(error)}
        except EnvironmentError as error:
            reply = {"error": "%s: %s" % (error.filename, error.strerror)}
        json.dump(convert_texts(reply, lambda item: encode(item).decode("utf-8", "replace")), output)
