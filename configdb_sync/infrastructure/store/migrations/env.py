"""The Alembic environment for all databases. Migrations run in the transaction that ``bootstrap`` opens."""

from alembic import context
from sqlalchemy import MetaData

from configdb_sync.infrastructure.store.schema import NAMING_CONVENTION

context.configure(
    connection=context.config.attributes["connection"],
    version_table=context.config.attributes["version_table"],
    target_metadata=MetaData(naming_convention=NAMING_CONVENTION),
    render_as_batch=True,
)
with context.begin_transaction():
    context.run_migrations()
