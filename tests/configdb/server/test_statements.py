"""The number of statements that a request sends to PostgreSQL. Each one costs about a tenth of a PUT's time."""

from contextlib import closing

from sqlalchemy import event

from configdb_sync.configdb.client.connect import open_client
from configdb_sync.configdb.server.app import create_app
from configdb_sync.infrastructure.http.transport import InProcessTransport
from tests.peers import postgresql


def test_put_executes_three_sql_statements(cluster: postgresql.Cluster) -> None:
    with closing(create_app(cluster.create("statements"))) as application:
        client = open_client(InProcessTransport(application))
        component = client.create_component("fuel", ["astute"])
        client.create_environment(1, [component.id], ["nodes"])
        location = 1, (("nodes", "1"),), component.definitions[0].id
        client.put_values(*location, {"debug": False})
        statements: list[object] = []
        event.listen(
            application.database._engine,
            "before_cursor_execute",
            lambda _connection, _cursor, statement, *_: statements.append(statement),
        )
        client.put_values(*location, {"debug": True})
        assert len(statements) == 3
