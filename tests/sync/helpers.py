"""Helpers to prepare and inspect ConfigDB, and to kill runs."""

from __future__ import annotations

import json
from typing import Any

from configdb_sync.common.exit_codes import ExitCode
from tests.support.product import SKIP_TYPO_CHECKS, Product


def run_config(product: Product, command: str, data_source: str, node: str | None, *options: object, env: int) -> str:
    """Run a ``config`` command on a node's document, or on the root level's if ``node`` is None."""
    level = () if node is None else ("--level", f"nodes={node}")
    result = product("config", command, "--env", env, "-r", data_source, *level, *options)
    assert result.code == ExitCode.OK, result.out + result.err
    return result.out


def set_override(
    product: Product, data_source: str, node: str | None, key: str, value: Any, *options: object, env: int = 5
) -> None:
    assignment = ("--key", key, "--type", "json", "--value", json.dumps(value))
    run_config(product, "override", data_source, node, *SKIP_TYPO_CHECKS, *assignment, *options, env=env)


def remove_override(product: Product, data_source: str, node: str | None, key: str, *, env: int = 5) -> None:
    run_config(product, "rm-override", data_source, node, "--key", key, env=env)


def get_values(product: Product, data_source: str, node: str, *, env: int = 5) -> Any:
    return json.loads(run_config(product, "get", data_source, node, "--values", "--format", "json", env=env))


def get_effective(product: Product, data_source: str, node: str, *, env: int = 5) -> Any:
    return json.loads(run_config(product, "get", data_source, node, "--format", "json", env=env))


def delete_local_records(product: Product) -> None:
    """Delete the local database, as on a new master. ConfigDB keeps the digests of the records."""
    for path in product.state.glob("configdb-sync.sqlite*"):
        path.unlink()
