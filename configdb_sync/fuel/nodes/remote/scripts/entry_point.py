"""Call one function of a node program with a request, and write the reply for ``python.sh``. This runs on a node."""

import json
import os
import sys

from texts import RefusalError, decode, encode

UPLOAD = "upload.json"


def convert_texts(value, convert):
    """Return a JSON value with each of its strings converted."""
    if isinstance(value, dict):
        return {convert(key): convert_texts(item, convert) for key, item in value.items()}
    if isinstance(value, (list, tuple)):
        return [convert_texts(item, convert) for item in value]
    return convert(value) if isinstance(value, (bytes, type(b"".decode()))) else value


def parse_json(text):
    """Parse JSON into native strings."""
    return convert_texts(json.loads(text), lambda item: decode(encode(item)))


def call(function):
    """Call a function with the request in the last argument, to which any uploaded JSON is added."""
    request = parse_json(sys.argv[-1])
    del sys.argv[1:]  # Some of the services' modules parse the command line when they are imported.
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
