"""Read-modify-write operations on one document, protected by its ETag."""

from collections.abc import Callable, Iterator, Sequence

from configdb_sync.basics.common import formats
from configdb_sync.basics.common.jsonvalues import ABSENT, Document, Json, is_json_equal
from configdb_sync.basics.common.names import BOOKKEEPING_DATA_SOURCE, LevelPath
from configdb_sync.configdb.client.client import ConfigDBClient
from configdb_sync.configdb.client.edits import replace_blocks
from configdb_sync.configdb.client.model import (
    VALUES,
    DocumentAddress,
    DocumentEdit,
    DocumentVersion,
    StoredEnvironment,
    TaggedDocument,
)
from configdb_sync.errors import (
    ConcurrentChangeError,
    ConfigDBSyncError,
    PreconditionError,
    SettingsError,
    UnknownNameError,
)

_MAX_WRITE_ATTEMPTS = 60

type Transform = Callable[[dict[str, Json]], dict[str, Json]]
"""A function that returns a modified copy of a document. It may be called more than once."""


def require_environment(client: ConfigDBClient, env_id: int) -> StoredEnvironment:
    """Return an environment. Raises ``UnknownNameError`` if it does not exist."""
    environment = client.get_environment(env_id)
    if environment is None:
        environment_ids = sorted(other.id for other in client.list_environments())
        raise UnknownNameError(
            f"environment {env_id} does not exist in ConfigDB {client.base_url.removesuffix(':')}",
            hint=f"check --env and --configdb; existing environments: {', '.join(map(str, environment_ids)) or 'none'}."
            " A sync creates the environment; before its first deployment, sync it with --from nailgun",
        )
    return environment


def order_levels(client: ConfigDBClient, environment: StoredEnvironment, levels: LevelPath) -> LevelPath:
    """Sort ``levels`` in the order of the environment's ConfigDB hierarchy, from the root down.

    Raises ``SettingsError`` if a level is unknown or its parent level is missing. For example, if the hierarchy is
    ``cluster,nodes``, then ``nodes=2`` is valid only together with a ``cluster`` level.
    """
    values_by_level = dict(levels)
    expected_names = environment.levels[: len(values_by_level)]
    # tuning-box 0.1.0 lists its levels in any order, so the given order has to be trusted.
    if not client.get_capabilities().preserves_level_order and values_by_level.keys() <= set(environment.levels):
        return levels
    if values_by_level.keys() != set(expected_names):
        raise SettingsError(
            f"environment {environment.id} has no level path {'/'.join(values_by_level)}",
            hint=f"the environment's levels, outermost first: {', '.join(environment.levels) or 'none'}",
        )
    return tuple((name, values_by_level[name]) for name in expected_names)


def read_document(client: ConfigDBClient, address: DocumentAddress, kind: str) -> dict[str, Json]:
    """Return the stored document at an address. ``kind`` is ``VALUES`` or ``OVERRIDES``.

    configdb-sync's own metadata, in the ``bookkeeping`` data source, has a format version. Raises ``NewerFormatError``
    if that version is too new for this release.
    """
    document, _ = client.get_with_etag(address.env, address.levels, address.definition, kind)
    check_format(address, kind, document)
    return document


def check_format(address: DocumentAddress, kind: str, document: Document) -> None:
    """Raise ``NewerFormatError`` if a stored document is configdb-sync's own metadata, from a newer release."""
    if stored_format := get_stored_format(address.data_source, address.levels, kind):
        stored_format.check(document)


def list_versions(client: ConfigDBClient, address: DocumentAddress, kind: str) -> list[DocumentVersion]:
    """Return a document's versions, newest first. Raises ``UnsupportedError`` if the server has no history."""
    return client.list_versions(address.env, address.levels, address.definition, kind)


def read_version(client: ConfigDBClient, address: DocumentAddress, kind: str, number: int) -> dict[str, Json]:
    """Return one version of a document. Raises ``NotFoundError`` if the server does not have it."""
    return client.get_version(address.env, address.levels, address.definition, kind, number)


def get_stored_format(data_source: str, levels: LevelPath, kind: str) -> formats.StoredFormat | None:
    """Return the ``StoredFormat`` that is used to check a document's format version.

    Only configdb-sync's own metadata, in the ``bookkeeping`` data source, has a format version. Returns None for all
    other data sources.
    """
    if data_source != BOOKKEEPING_DATA_SOURCE:
        return None
    if kind == VALUES:
        return formats.NODE_BOOKKEEPING if levels else formats.ENVIRONMENT_BOOKKEEPING
    return formats.LEDGER if levels else formats.RULES


def read_inherited(client: ConfigDBClient, address: DocumentAddress) -> dict[str, Json]:
    """Return the effective data of the parent level, or ``{}`` for the root."""
    return client.get_effective(address.env, address.levels[:-1], address.definition) if address.levels else {}


def read_without_overrides(client: ConfigDBClient, address: DocumentAddress) -> dict[str, Json]:
    """Return the effective data at an address, ignoring the overrides at that level."""
    return {**read_inherited(client, address), **read_document(client, address, VALUES)}


def update_document(
    client: ConfigDBClient,
    address: DocumentAddress,
    transform: Transform,
    *,
    kind: str = VALUES,
    reason: str | None = None,
    reread: bool = False,
    known: TaggedDocument | None = None,
) -> DocumentEdit:
    """Read a document, apply ``transform`` and write the result.

    If the server supports ETags and another client modifies the document in the meantime, the update is retried.

    Args:
        reason: The comment to record in the history if the user did not provide a comment.
        reread: On a server without ETags, read the document again just before writing, and retry if it has changed. Use
            this if ``transform`` sends requests, because the delay makes a concurrent change more likely.
        known: The result of an earlier read. If it has an ETag, it replaces the first read, because the server rejects
            the write if the document has changed since. Use it only if ``transform`` changes the document.

    Raises:
        ConcurrentChangeError: Every attempt conflicted with another client's write.
        NewerFormatError: A document in the internal ``bookkeeping`` data source uses the format of a newer release.
    """
    put_document = client.put_values if kind == VALUES else client.put_overrides
    stored_format = get_stored_format(address.data_source, address.levels, kind)
    rejected_change: DocumentEdit | None = None
    for _ in range(_MAX_WRITE_ATTEMPTS):
        if known is not None and known.etag is not None and rejected_change is None:
            current_document, etag = known
        else:
            current_document, etag = client.get_with_etag(address.env, address.levels, address.definition, kind)
        if rejected_change is not None and is_json_equal(current_document, rejected_change.after):
            return rejected_change  # the write succeeded but its response was lost, so the retry was rejected
        check_format(address, kind, current_document)
        new_document = transform(current_document)
        if stored_format is not None and not is_json_equal(current_document, new_document):
            new_document = stored_format.add_version(new_document)
        change = DocumentEdit(address, kind, current_document, new_document)
        if is_json_equal(change.before, change.after):
            return change
        if reread and etag is None and not is_json_equal(read_document(client, address, kind), current_document):
            continue
        try:
            put_document(address.env, address.levels, address.definition, change.after, if_match=etag, comment=reason)
        except PreconditionError:
            rejected_change = change
            continue
        return change
    raise ConcurrentChangeError(
        f"other clients keep changing the {kind} of {address.data_source} at {address.level_text}; nothing was written",
        hint="run the command again",
    )


def apply_edit(client: ConfigDBClient, edit: DocumentEdit, reason: str | None) -> None:
    """Store the top-level keys that an edit changes. Raises ``ConcurrentChangeError`` if one has changed meanwhile."""
    blocks = edit.changed_blocks

    def update(document: dict[str, Json]) -> dict[str, Json]:
        if not all(is_json_equal(document.get(key, ABSENT), edit.before.get(key, ABSENT)) for key in blocks):
            message = f"someone else changed the {edit.kind} of {edit.address.data_source}; nothing was written"
            raise ConcurrentChangeError(message, hint="run the command again")
        return replace_blocks(document, blocks)

    update_document(client, edit.address, update, kind=edit.kind, reason=reason)


def add_location_to_error(error: SettingsError, address: DocumentAddress) -> ConfigDBSyncError:
    """Add the data source and level to an error about a key."""
    return error.with_context(data_source=f"{address.data_source} at {address.level_text}")


def parse_levels(texts: Sequence[str]) -> LevelPath:
    """Parse strings like ``nodes=46`` into a level path. Each string may contain several comma-separated levels.

    Raises ``SettingsError`` for a malformed or duplicate level, and ``UnicodeEncodeError`` for invalid Unicode.
    """
    values_by_level: dict[str, str] = {}
    "".join(texts).encode()  # raises UnicodeEncodeError for a lone surrogate
    for assignment in (assignment.strip() for text in texts for assignment in text.split(",")):
        name, equals, value = assignment.partition("=")
        if not equals or not name or not value:
            raise SettingsError(
                f"level {assignment!r} does not have the form NAME=VALUE", hint="use a value like nodes=46"
            )
        if name in values_by_level:
            raise SettingsError(f"level {name!r} is given twice", hint="give each level only once")
        values_by_level[name] = value
    return tuple(values_by_level.items())


def iter_version_contents(client: ConfigDBClient, address: DocumentAddress, kind: str) -> Iterator[Document]:
    """Yield each version of a document, newest first. If the server has no history, yield only the current version."""
    if not client.keeps_versions:
        yield read_document(client, address, kind)
        return
    for version in list_versions(client, address, kind):
        yield read_version(client, address, kind, version.number)
