"""The default document source, which parses the nodes' Hiera files."""

from configdb_sync.basics.hiera.documents import HieraDocument, HieraReader
from configdb_sync.core.sync.read.context import RunContext
from configdb_sync.fuel.nodes.node_files import NodeFile, NodeSnapshot


class FileSource:
    """A ``DocumentSource`` for YAML files that are read from the nodes or from a directory. Thread-safe."""

    supports_writes = True

    def __init__(self) -> None:
        self._reader = HieraReader()

    def prepare_snapshot(self, snapshot: NodeSnapshot, _context: RunContext, /) -> NodeSnapshot:
        """Return the snapshot unchanged, since each file already is one document."""
        return snapshot

    def parse(self, file: NodeFile) -> HieraDocument:
        """Parse a YAML file. Raises ``DocumentError``."""
        return self._reader.read(file.content)
