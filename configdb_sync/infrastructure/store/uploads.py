"""Store the changes that syncs have uploaded from the nodes. They outlast the reports of these syncs."""

from collections.abc import Callable, Iterable, Mapping
from dataclasses import dataclass
from functools import partial
from typing import Any

import sqlalchemy as sa
from sqlalchemy import Connection

from configdb_sync.basics.common.jsonvalues import compress_json, decompress_json
from configdb_sync.infrastructure.store.database import Database
from configdb_sync.infrastructure.store.schema import UPLOADS

type Body = Mapping[str, Any]


@dataclass(frozen=True)
class UploadStore:
    """One environment's uploads. Every method may raise ``StateError``."""

    database: Database
    environment_id: int

    @property
    def _in_environment(self) -> sa.ColumnElement[bool]:
        return UPLOADS.c.environment == self.environment_id

    def add(self, bodies: Iterable[Body], keep: int) -> None:
        """Store uploads, and delete all but the ``keep`` newest. The caller must hold the environment lock."""

        def insert(connection: Connection, body: Body) -> None:
            number = (connection.scalar(sa.select(sa.func.max(UPLOADS.c.number)).where(self._in_environment)) or 0) + 1
            row = {"environment": self.environment_id, "number": number, "body": compress_json(body)}
            connection.execute(sa.insert(UPLOADS), row)
            connection.execute(sa.delete(UPLOADS).where(self._in_environment, UPLOADS.c.number <= number - keep))

        for body in bodies:
            self.database.write(partial(insert, body=body))

    def load(self) -> list[Body]:
        """Return the uploads, newest first."""
        query = sa.select(UPLOADS.c.body).where(self._in_environment).order_by(UPLOADS.c.number.desc())
        return self.database.read(lambda connection: list(map(decompress_json, connection.scalars(query))))

    def update(self, update: Callable[[Body], Body]) -> None:
        """Replace each upload with the result of ``update``, in one transaction."""

        def update_rows(connection: Connection) -> None:
            for row in connection.execute(sa.select(UPLOADS).where(self._in_environment)).all():
                statement = sa.update(UPLOADS).where(self._in_environment, UPLOADS.c.number == row.number)
                connection.execute(statement.values(body=compress_json(update(decompress_json(row.body)))))

        self.database.write(update_rows)
