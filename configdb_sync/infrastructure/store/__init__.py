"""Database access, migrations and encryption, and the tables of the state database."""
