"""The first format, from which the migrations start. A new database is created directly in the newest format."""

revision = "v0001"
down_revision = None
