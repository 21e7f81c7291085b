"""The version of every format that the product stores (R8). ``docs/design/storage.md`` lists what each one covers.

Raise a format's version whenever its content changes after a release, and keep reading the released ones. Data with a
higher version is refused: treating it as damaged or empty would let an older release overwrite it.
"""

from __future__ import annotations

from dataclasses import dataclass

from configdb_sync.basics.common.jsonvalues import Document, Json
from configdb_sync.errors import NewerFormatError


@dataclass(frozen=True)
class StoredFormat:
    """A kind of stored data.

    Attributes:
        description: Names the data in errors.
        version: The version that this release writes, and the highest that it reads.
        key: The key that holds the version in a document.
    """

    description: str
    version: int
    key: str = "version"

    def check_version(self, version: Json, description: str | None = None) -> None:
        """Raise ``NewerFormatError`` if ``version`` is higher than this release's. ``description`` names the data."""
        if isinstance(version, int) and version > self.version:
            raise NewerFormatError(
                f"{description or self.description} was written by a newer version of configdb-sync: it has format"
                f" {min(version, 10**9)}, and this version reads formats up to {self.version}"
            )

    def check(self, document: Document, description: str | None = None) -> None:
        """Like ``check_version``, for the version in a document."""
        self.check_version(document.get(self.key), description)

    def read(self, document: Document) -> dict[str, Json]:
        """Return a stored document without its version. Raises ``NewerFormatError``."""
        self.check(document)
        return {key: value for key, value in document.items() if key != self.key}

    def stamp(self, document: Document) -> dict[str, Json]:
        """Return a document to store, with the current version. One without content stays empty."""
        content = self.read(document)
        return {self.key: self.version, **content} if content else {}


ENVIRONMENT_BOOKKEEPING = StoredFormat("the environment's bookkeeping document in ConfigDB", 1)
# The other keys are data sources, whose names cannot start with a slash.
NODE_BOOKKEEPING = StoredFormat("the node's bookkeeping document in ConfigDB", 2, key="/version")
RULES = StoredFormat("the rules document in ConfigDB", 3)
LEDGER = StoredFormat("the node's ledger in ConfigDB", 2)

STATE_DIRECTORY = StoredFormat("the state directory", 1)
SERVICE_FINGERPRINTS = StoredFormat("the file of the services' fingerprints", 1)
USAGE_LOG = StoredFormat("the usage log", 1)
KEY_FILE = StoredFormat("the key file", 1)
CIPHERTEXT = StoredFormat("the encrypted data", 1)

BACKUP = StoredFormat("the backup", 1, key="format")
DUMP = StoredFormat("the dump", 1, key="format")
OVERRIDES_FILE = StoredFormat("the overrides file", 1)
