"""Tenant IDs, data source names, and the paths that identify a tenant's resources.

Names are never normalized, case-folded or trimmed.
"""

import re
from dataclasses import dataclass, replace

from configdb_sync.basics.common.names import MAX_NAME_LENGTH, MAX_TENANT_ID_LENGTH
from configdb_sync.tenants.errors import InvalidNameError

_SURROGATE = re.compile("[\ud800-\udfff]")


@dataclass(frozen=True)
class ResourcePath:
    """The address of a tenant, of one of its environments, or of a data source in that environment."""

    tenant: str
    environment: int | None = None
    data_source: str | None = None

    @property
    def relative(self) -> str:
        """The path below the tenant, such as ``environments/16/resources/astute``; empty for the tenant itself."""
        if self.environment is None:
            return ""
        path = f"environments/{self.environment}"
        return path if self.data_source is None else f"{path}/resources/{self.data_source}"

    def describe(self) -> str:
        """Describe the resource for use in a message, for example as ``environment 16``."""
        if self.environment is None:
            return f"tenant {self.tenant!r}"
        if self.data_source is None:
            return f"environment {self.environment}"
        return f"data source {self.data_source!r} of environment {self.environment}"

    def with_tenant(self, tenant_id: str) -> ResourcePath:
        """Return the same path under another tenant."""
        return replace(self, tenant=tenant_id)


def validate_tenant_id(tenant_id: str) -> str:
    """Return ``tenant_id`` unchanged, or raise ``InvalidNameError``."""
    problem = find_text_problem(tenant_id, MAX_TENANT_ID_LENGTH)
    if problem is None and "/" in tenant_id:
        problem = "contains a slash"
    if problem is not None:
        raise InvalidNameError(
            f"the tenant ID {tenant_id[:80]!r} {problem}",
            hint=f"use 1 to {MAX_TENANT_ID_LENGTH} characters and no slash",
        )
    return tenant_id


def validate_data_source(name: str) -> str:
    """Return ``name`` unchanged, or raise ``InvalidNameError`` if it would make a path ambiguous."""
    problem = find_text_problem(name, MAX_NAME_LENGTH)
    segments = name.split("/")
    if problem is None and "" in segments:
        problem = "has a leading, trailing or doubled slash"
    if problem is None and segments[-2:] == ["action", "move"]:
        problem = "ends in the reserved suffix 'action/move'"
    if problem is not None:
        raise InvalidNameError(f"the data source name {name[:80]!r} {problem}", hint="rename the data source")
    return name


def find_text_problem(text: str, max_length: int) -> str | None:
    """Return a description of the problem if ``text`` is empty, too long or cannot be stored, and None otherwise."""
    if not text:
        return "is empty"
    if len(text) > max_length:
        return f"has {len(text)} characters, but the limit is {max_length}"
    if "\0" in text:
        return "contains a NUL character"
    if _SURROGATE.search(text):
        return "contains an unpaired surrogate"
    return None
