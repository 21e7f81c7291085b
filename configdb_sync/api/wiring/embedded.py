"""Connect a ConfigDB client to the embedded server, which runs in this process."""

from configdb_sync.configdb.client.client import ConfigDBClient
from configdb_sync.configdb.client.connect import open_client
from configdb_sync.configdb.client.model import ChangeAuthor
from configdb_sync.infrastructure.http.session import RetryPolicy
from configdb_sync.infrastructure.http.transport import InProcessTransport, Transport
lazy from configdb_sync.configdb.server.app import create_app

EMBEDDED = "embedded"
"""The value of the ``configdb`` setting that selects the embedded server."""


def connect_embedded(
    database_url: str, *, author: ChangeAuthor | None = None, workers: int = 4, policy: RetryPolicy | None = None
) -> ConfigDBClient:
    """Return a client of an embedded server that stores its data at ``database_url``, an SQLAlchemy URL.

    ``workers`` is the number of threads that may use the client at once. Closing the client closes the server.
    """
    return open_client(_create_transport(database_url, workers), author=author, policy=policy)


def _create_transport(database_url: str, workers: int) -> Transport:
    application = create_app(database_url, connections=workers, in_process=True)
    return InProcessTransport(application, application.close)
