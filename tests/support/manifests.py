"""Writes small Puppet module trees with task files."""

from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Any

import yaml


def build_puppet_task(task_id: str, roles: str | Sequence[str] = "*", **fields: Any) -> dict[str, Any]:
    """Return the definition of a task whose manifest is ``site/<task_id>.pp`` in the modules directory."""
    parameters = {"puppet_manifest": f"/etc/puppet/modules/site/{task_id}.pp", "puppet_modules": "/etc/puppet/modules"}
    role = roles if isinstance(roles, str) else list(roles)
    return {"id": task_id, "type": "puppet", "role": role, "parameters": parameters, **fields}


def write_files(directory: Path, files: Mapping[str, str]) -> Path:
    """Write texts by their paths relative to ``directory``, and return it."""
    for name, text in files.items():
        (directory / name).parent.mkdir(parents=True, exist_ok=True)
        (directory / name).write_text(text)
    return directory


def write_modules(
    directory: Path,
    manifests: Mapping[str, str],
    *,
    roles: Mapping[str, str | Sequence[str]] | None = None,
    files: Mapping[str, str] | None = None,
) -> Path:
    """Write a modules directory with one task for each of ``manifests``, by task ID, and return it.

    A task runs on all nodes unless it is in ``roles``. ``files`` are further files, such as ``nova/manifests/init.pp``.
    """
    tasks = [build_puppet_task(task_id, (roles or {}).get(task_id, "*")) for task_id in manifests]
    task_manifests = {f"site/{task_id}.pp": text for task_id, text in manifests.items()}
    return write_files(directory, {"site/tasks.yaml": yaml.safe_dump(tasks), **task_manifests, **(files or {})})
