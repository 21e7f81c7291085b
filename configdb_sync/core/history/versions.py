"""List and compare the stored versions of a raw document, including versions written by other tools."""

from dataclasses import dataclass
from functools import cache, cached_property

from configdb_sync.basics.common.jsonvalues import Json
from configdb_sync.basics.common.truth import NoTruthValue
from configdb_sync.configdb.client.changes import list_versions, read_version
from configdb_sync.configdb.client.model import DocumentAddress, DocumentVersion
from configdb_sync.core.history.undo import NoSuchEntryError
from configdb_sync.core.overrides.view import OverrideView
from configdb_sync.core.sync import diff


@dataclass(frozen=True)
class VersionDiff(NoTruthValue):
    """The masked differences between two versions of a document."""

    _truth_hint = "`changes`"

    address: DocumentAddress
    kind: str
    old: int
    new: int
    changes: tuple[diff.LeafChange, ...]


@dataclass(frozen=True)
class DocumentVersions:
    """The stored versions of a document. Version 0 is the empty document, and None selects the newest version.

    The methods raise ``NoSuchEntryError`` if a version is not stored, ``UnsupportedError`` if the server does not
    support versions, and ``ConfigDBError`` for other server errors.
    """

    view: OverrideView
    address: DocumentAddress
    kind: str

    @cached_property
    def versions(self) -> list[DocumentVersion]:
        """The stored versions, newest first."""
        return list_versions(self.view.storage.client, self.address, self.kind)

    def compare(self, old: int | None, new: int | None) -> VersionDiff:
        """Return the differences between two versions. ``old`` defaults to the newest version before ``new``."""
        new = self._find_version(new).number
        if old is None:
            old = next((version.number for version in self.versions if version.number < new), 0)
        masker = self.view.load_masker(self.view.read_rules(), self.address.levels)
        read = cache(self._read_content)
        masker = masker.with_keys_of_copies(read(self.versions[0].number))
        changes = diff.diff_documents(read(old), read(new), masker)
        return VersionDiff(self.address, self.kind, old, new, changes)

    def _find_version(self, number: int | None) -> DocumentVersion:
        """Return the given version, or the newest version if ``number`` is None. Raises ``NoSuchEntryError``."""
        for version in self.versions:
            if number in {None, version.number}:
                return version
        problem = "no versions" if number is None else f"no version {number}"
        raise NoSuchEntryError(
            f"the {self.kind} of {self.address.data_source} at {self.address.level_text} have {problem}",
            hint=f"available versions: {', '.join(str(version.number) for version in self.versions) or 'none'}",
        )

    def _read_content(self, number: int) -> dict[str, Json]:
        if number == 0:
            return {}
        return read_version(self.view.storage.client, self.address, self.kind, self._find_version(number).number)
