"""Version numbers of the formats that configdb-sync stores.

``docs/design/storage.md`` describes each format. When you change a released format, increment its version and convert
the released versions: ConfigDB's documents in ``core.overrides.store.conversion``, and the databases in a migration.

Reading data that has a newer format version raises an error. Without this check, such data could be mistaken for
damaged or empty data and be overwritten after a downgrade.
"""

from dataclasses import dataclass

from configdb_sync.basics.common.jsonvalues import Document, Json
from configdb_sync.errors import NewerFormatError


@dataclass(frozen=True)
class StoredFormat:
    """A kind of stored data.

    Attributes:
        description: The name of the data in error messages.
        version: The version that this release writes, which is also the highest version that it can read.
        key: The key that holds the version in a document.
    """

    description: str
    version: int
    key: str = "version"

    def check_version(self, version: Json, description: str | None = None) -> None:
        """Raise ``NewerFormatError`` if ``version`` is newer than this release supports.

        If ``description`` is given, it replaces the format's description in the error message.
        """
        if isinstance(version, int) and version > self.version:
            raise NewerFormatError(
                f"{description or self.description} was written by a newer version of configdb-sync: it has format"
                f" {min(version, 10**9)}, and this version reads formats up to {self.version}"
            )

    def check(self, document: Document, description: str | None = None) -> None:
        """Raise ``NewerFormatError`` if the document's format version is newer than this release supports."""
        self.check_version(document.get(self.key), description)

    def read(self, document: Document) -> dict[str, Json]:
        """Return a stored document without its version. Raises ``NewerFormatError``."""
        self.check(document)
        return {key: value for key, value in document.items() if key != self.key}

    def add_version(self, document: Document) -> dict[str, Json]:
        """Return a copy of the document with the current format version added. An empty document remains empty."""
        content = self.read(document)
        return {self.key: self.version, **content} if content else {}


ENVIRONMENT_BOOKKEEPING = StoredFormat("the environment's bookkeeping document in ConfigDB", 1)
# The other keys in this document are data source names. They cannot start with a slash, so "/version" cannot collide.
NODE_BOOKKEEPING = StoredFormat("the node's bookkeeping document in ConfigDB", 2, key="/version")
# This version also covers the archive of older changes, which is read only after the rules.
RULES = StoredFormat("the rules document in ConfigDB", 6)
LEDGER = StoredFormat("the node's ledger in ConfigDB", 3)

STATE_DIRECTORY = StoredFormat("the state directory", 1)
SERVICE_FINGERPRINTS = StoredFormat("the service fingerprint file", 1)
USAGE_LOG = StoredFormat("the usage log", 1)
KEY_FILE = StoredFormat("the key file", 1)
CIPHERTEXT = StoredFormat("the encrypted data", 1)

BACKUP = StoredFormat("the backup", 1, key="format")
DUMP = StoredFormat("the dump", 1, key="format")
OVERRIDES_FILE = StoredFormat("the overrides file", 2)
