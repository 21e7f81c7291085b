"""Allow the content of resource definitions to be encrypted (U30)."""

from __future__ import annotations

revision = "v0002"
down_revision = "v0001"
branch_labels = None
depends_on = None


def upgrade() -> None:
    """Change no table. The new revision gets the column its trigger, and keeps out versions that cannot decrypt it."""
