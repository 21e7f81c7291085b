"""The states of any key on any node, which show whether the value in ConfigDB is the one that the node uses.

Only overridden keys are tracked one by one. The state of a file, such as ``drifted``, applies to all keys of its node,
because an edit can add any key to the file, and the findings do not record every key that differs.
"""

import hashlib
import json
from collections.abc import Mapping, Sequence, Set
from dataclasses import dataclass

from configdb_sync.basics.hiera.keys import KeyPath
from configdb_sync.core.inventory.keys import is_overlapping
from configdb_sync.core.overrides.tracking.states import KeyState, State
from configdb_sync.infrastructure.store.tracked_nodes import TrackedNodeStore
from configdb_sync.operations.status.file_states import compute_file_states
from configdb_sync.operations.status.publisher import read_decision
from configdb_sync.operations.status.queries import read_node_matrix
from configdb_sync.operations.status.reader import StatusReader


@dataclass(frozen=True)
class KeyStates:
    """What is known about an environment's keys.

    Attributes:
        entries: The states by node ID. An empty key stands for all keys, and an empty data source for the whole node.
        digest: Changes whenever ``entries`` changes, and is the same in every server process.
    """

    entries: Mapping[str, Sequence[KeyState]]
    digest: str

    def select(self, node_id: str, key: KeyPath, hidden_sources: Set[str]) -> list[State]:
        """Return a key's states, the most urgent first, without those that concern only the ``hidden_sources``."""
        if node_id not in self.entries:
            return [State.UNKNOWN]
        states = {
            entry.state
            for entry in self.entries[node_id]
            if is_overlapping(key, entry.key) and not (entry.data_sources and hidden_sources >= {*entry.data_sources})
        }
        return [state for state in State if state in states - {State.CURRENT}] or [State.CURRENT]


def read_key_states(reader: StatusReader, environment_id: int, keys: Set[str], revision: str | None) -> KeyStates:
    """Return the states under some top-level keys. They are cached unless ConfigDB's ``revision`` is unknown."""
    history = reader.history
    findings, decision = history.findings.list_open(environment_id), read_decision(history, environment_id)
    # A file that someone has just created on a node is known only from its finding.
    sources = {finding.data_source for finding in findings if finding.data_source}
    matrix, matrix_version = read_node_matrix(history, sources, environment_id, findings)

    def build() -> KeyStates:
        files_by_node = compute_file_states(matrix, (), findings)
        entries: dict[str, list[KeyState]] = {}
        for row in matrix.rows:
            files = zip(matrix.data_sources, files_by_node[row.node], strict=True)
            found = [(source, state) for source, states in files for state in states]
            if not found or row.node in decision.unchecked_ids or decision.run_id:
                found.append(("", State.UNKNOWN))
            found += [(problem.data_source or "", State.FAILED) for problem in row.problems]
            entries[row.node] = [KeyState(row.node, (), [source], state) for source, state in found]
        for entry in () if decision.run_id else reader.documents.list_key_states(environment_id, keys):
            if entry.node in entries and entry.key[0] in keys and entry.state is not State.MISSING:
                entries[entry.node].append(entry)
        return KeyStates(entries, hashlib.sha256(json.dumps(entries).encode()).hexdigest())

    stamp = TrackedNodeStore(history.database, environment_id).read_stamp()
    version = (revision or object(), matrix_version, findings, stamp, decision)
    return history.cache.get_or_compute(("key_states", environment_id, frozenset(keys)), version, build)
