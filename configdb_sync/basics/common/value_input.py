"""Read a secret or another value that the user keeps off the command line."""

import os
from pathlib import Path
from typing import IO

from configdb_sync.basics.common.private_files import read_text_file
from configdb_sync.errors import SettingsError


def read_value(
    source: Path | str,
    description: str,
    hint: str,
    *,
    type_name: str = "str",
    private: bool = False,
    stream: IO[bytes] | None = None,
) -> str:
    """Return the text of a value from a file, or from the environment variable that ``source`` names.

    Editors and ``echo`` end a file with a line break, so a string loses one. Other types keep it, because it is part
    of a YAML block scalar. Nothing else is trimmed: validation names an invisible character in a secret.

    See ``read_text_file`` for the other arguments. Raises ``SettingsError``.
    """
    if isinstance(source, str):
        if source not in os.environ:
            raise SettingsError(f"the variable {source} is not set", hint="set the variable to the value")
        return os.environ[source]
    text = read_text_file(source, description, hint, private=private, stream=stream)
    return text.removesuffix("\n").removesuffix("\r") if type_name == "str" else text
