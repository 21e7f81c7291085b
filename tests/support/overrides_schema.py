"""Generate the JSON Schema of overrides files. A test compares it with the one that is shipped."""

import msgspec

from configdb_sync.basics.common.jsonvalues import Json
from configdb_sync.core.overrides.parse.file import FileContent


def build_schema() -> dict[str, Json]:
    """Return the content of ``overrides.schema.json``, which is provided for editors."""

    def required_property(name: str, constraint: Json) -> Json:
        return {"required": [name], "properties": {name: constraint}}

    schema = msgspec.json.schema(FileContent)
    is_true, not_null = {"const": True}, {"not": {"type": "null"}}
    schema["$defs"]["Entry"]["allOf"] = [
        {
            "oneOf": [
                required_property("all", is_true),
                required_property("role", not_null),
                required_property("node", not_null),
            ]
        },
        {"oneOf": [{"required": ["value"]}, required_property("remove", is_true)]},
    ]
    return {"$schema": "https://json-schema.org/draft/2020-12/schema", **schema}
