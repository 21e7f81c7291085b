"""How many statements a request sends to PostgreSQL: each is a tenth of its time (``docs/decisions/a-put.md``)."""

from __future__ import annotations

from contextlib import closing

from sqlalchemy import event

from configdb_sync.configdb.connect import open_client
from configdb_sync.configdb_server import create_app
from configdb_sync.http.transport import InProcessTransport
from tests.peers import postgresql


def test_a_put_takes_three_statements(cluster: postgresql.Cluster) -> None:
    with closing(create_app(cluster.create("statements"))) as application:
        client = open_client(InProcessTransport(application))
        component = client.create_component("fuel", ["astute"])
        client.create_environment(1, [component.id], ["nodes"])
        place = 1, (("nodes", "1"),), component.definitions[0].id
        client.put_values(*place, {"debug": False})
        sent: list[object] = []
        event.listen(application.database._engine, "before_cursor_execute", lambda *call: sent.append(call[2]))
        client.put_values(*place, {"debug": True})
        assert len(sent) == 3
