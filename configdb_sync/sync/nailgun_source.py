"""A run from Nailgun's deployment data (U21): uploads what nodes are going to be given, and writes nothing back.

Such an upload is no merge base (U18): what a node run knows of a node stays true after it
(``docs/decisions/uploads-from-nailgun.md``). Nailgun gives a node's data as one mapping, in which newton's two files
are merged: the node's own over what is common to all. If a node run has seen the files, each key stays in the file
where it was; otherwise what is equal on all nodes is common.
"""

from __future__ import annotations

import re
from collections.abc import Collection, Iterable, Mapping
from dataclasses import replace
from functools import cached_property

from configdb_sync.common import jsonvalues
from configdb_sync.common.jsonvalues import ABSENT, Document, Json, is_json_equal
from configdb_sync.errors import DocumentError, NodeError
from configdb_sync.hiera.documents import HieraDocument, wrap_values
from configdb_sync.hiera.layouts import Layout, extract_facts
from configdb_sync.nodes.nailgun import ASTUTE_FILE, NailgunNodes, build_document_file
from configdb_sync.nodes.node_files import NodeFile, NodeSnapshot
from configdb_sync.sync.decision import Accept, NodeValues, compute_key_digests, derive_node_values
from configdb_sync.sync.digest_records import NAILGUN_RECORD, parse_digest_record
from configdb_sync.sync.node_work import NodeWork, RunContext, SourceDocument
from configdb_sync.sync.remote_node import RemoteNode

_FUEL10_DATA_SOURCES = ("node", "cluster")
"""The data sources of newton's two files."""


class NailgunSource:
    """Nailgun's deployment data in place of the nodes' own files (``UploadSource``)."""

    def __init__(self, nodes: NailgunNodes) -> None:
        self._nodes = nodes

    @cached_property
    def _common_keys(self) -> frozenset[str]:
        return find_common_keys(self._nodes.data.values())

    def files(self, read: NodeSnapshot, run: RunContext) -> NodeSnapshot:
        """Return a node's data as the files that its Fuel release has."""
        data = self.parse(read.files[ASTUTE_FILE]).values
        facts = extract_facts(Layout.FUEL9, {ASTUTE_FILE: data})
        if detect_release_layout(data) is not Layout.FUEL10:
            return read
        levels = run.options.addresses.resolve_facts(facts.scope)
        remote = RemoteNode(run.client, run.remote, run.options.environment, levels)
        before = (
            {} if remote.get_records().get(name) == NAILGUN_RECORD else remote.get_values(name)
            for name in _FUEL10_DATA_SOURCES
        )
        parts = split_node_data(data, self._common_keys, *before)
        files = {f"{name}.yaml": part for name, part in zip(_FUEL10_DATA_SOURCES, parts, strict=True)}
        return replace(read, files={path: build_document_file(path, part) for path, part in files.items()})

    def parse(self, file: NodeFile) -> HieraDocument:
        """Return a file's document."""
        found = jsonvalues.loads(file.content)
        if not isinstance(found, dict):
            raise DocumentError("Nailgun's data for it is not a mapping", file=file.path)
        return wrap_values(found)

    def meant(self, examined: SourceDocument, remote: RemoteNode, accept: Accept) -> tuple[NodeValues, tuple[str, ...]]:
        """Return Nailgun's data, except for keys of which only the stored value says what is the node's."""
        name, document = examined.data_source, examined.document
        if document is None:
            raise NodeError("Nailgun has no data for it")
        known = parse_digest_record(remote.get_records().get(name))
        if known is None and examined.has_lost_record:
            # Someone else's values, and perhaps their overrides in the node's file: both sides must stay comparable.
            return derive_node_values(document, None, remote.get_values(name), remote.get_effective(name), accept), ()
        held = [] if known is None else sorted({*known.overridden, *known.ambiguous_keys})
        before = remote.get_values(name) if held else {}
        values: dict[str, Json] = {key: value for key, value in document.values.items() if key not in held}
        values |= {key: before[key] for key in held if key in before}
        kept = f"{name}: the node's own values of {', '.join(held)} stay, because its file holds an override of them"
        differs = any(not is_json_equal(document.values.get(key), values.get(key)) for key in held)
        meant = NodeValues(values, jsonvalues.combine_digests(compute_key_digests(values, document).items()))
        return meant, (kept,) if differs else ()

    def begin_records(self, work: NodeWork) -> None:
        """Let ConfigDB keep, before anything is uploaded, which documents no node run had a part in."""
        if work.remote is None:
            return
        there = work.remote.get_records()
        first = [one.data_source for one in work.documents if one.change is not None and one.change.is_first_upload]
        fresh = {name: NAILGUN_RECORD for name in first if name not in there}
        if fresh:
            work.remote.put_records({**there, **fresh})


PER_NODE_FACTS = frozenset({"uid", "fqdn"})
"""What is a node's own even in an environment of one node."""

_RELEASE_PATTERN = re.compile(r"(?:.*-)?(?P<major>[0-9]{1,3})\.[0-9.]+")
_FUEL10_MAJOR_VERSION = 10


def detect_release_layout(data: Document) -> Layout:
    """Return the layout that an environment's release has on nodes: by ``openstack_version``, else by ``fuel_version``.

    The first is the release that was chosen for the environment (``mitaka-9.0``), the second the master's: a newer
    master deploys older environments with their own tasks.
    """
    for name in ("openstack_version", "fuel_version"):
        value = data.get(name)
        found = _RELEASE_PATTERN.fullmatch(value) if isinstance(value, str) else None
        if found:
            return Layout.FUEL10 if int(found["major"]) >= _FUEL10_MAJOR_VERSION else Layout.FUEL9
    return Layout.FUEL9


def find_common_keys(nodes: Iterable[Document]) -> frozenset[str]:
    """Return the top-level keys that all nodes have with equal values."""
    documents = list(nodes)
    if not documents:
        return frozenset()
    first, others = documents[0], documents[1:]
    return frozenset(
        key
        for key, value in first.items()
        if key not in PER_NODE_FACTS and all(is_json_equal(value, other.get(key, ABSENT)) for other in others)
    )


def split_node_data(
    data: Document, common: Collection[str], node: Document, cluster: Document
) -> tuple[dict[str, Json], dict[str, Json]]:
    """Return what of a node's data is its ``node`` and its ``cluster``.

    ``node`` and ``cluster`` are these as the last node run left them (empty where there was none), ``common`` the keys
    that are equal on all nodes. A mapping that stands in both is divided in the same way, and what is new in it is the
    node's: there it wins.
    """
    own: dict[str, Json] = {}
    shared: dict[str, Json] = {}
    for key, value in data.items():
        if key in node and key in cluster:
            _divide(key, value, (node[key], cluster[key]), (own, shared))
        elif key in node:
            own[key] = value
        elif key in cluster or key in common:
            shared[key] = value
        else:
            own[key] = value
    return own, shared


def _divide(key: str, value: Json, had: tuple[Json, Json], into: tuple[dict[str, Json], dict[str, Json]]) -> None:
    own, shared = into
    if all(isinstance(one, Mapping) for one in (value, *had)):
        own[key], shared[key] = split_node_data(value, (), *had)
        return
    own[key] = value
    # Two that were one are so still; else the node's hides the common one, which then can't be seen in the data.
    shared[key] = value if is_json_equal(*had) else had[1]
