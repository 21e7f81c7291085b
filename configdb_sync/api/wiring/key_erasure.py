"""Erase a key's earlier values from the databases, from their files, and from the nodes."""

from contextlib import closing

from configdb_sync.api.wiring.override_access import open_editor
from configdb_sync.api.wiring.session import Session
from configdb_sync.api.wiring.sources import find_last_source, get_provider
from configdb_sync.api.wiring.tracking import lock_out_rollouts
from configdb_sync.basics.common.wording import format_problems
from configdb_sync.basics.hiera.keys import KeyPath
from configdb_sync.configdb.server.schema import erase_deleted_documents
from configdb_sync.core.deploy.journal import RolloutJournal
from configdb_sync.core.history.value_erasure import Erasure, erase, plan_erasure
from configdb_sync.core.overrides.validate.values import check_reason
from configdb_sync.errors import NodeError, SettingsError
from configdb_sync.infrastructure.store.erasure import erase_deleted_rows

_RETRY_HINT = "run the command again"


def preview_erasure(session: Session, environment_id: int, key: KeyPath) -> Erasure:
    """Return what ``erase_earlier_values`` would do."""
    with open_editor(session, environment_id, dry_run=True) as editor, closing(session.open_database()) as database:
        return plan_erasure(editor, database, key).result


def erase_earlier_values(session: Session, environment_id: int, key: KeyPath, reason: str | None) -> Erasure:
    """Erase the values. Raises ``BusyError`` during a rollout, and ``SettingsError`` after an unfinished one."""
    check_reason(reason)
    services = get_provider(find_last_source(session, environment_id)).get_services(session)
    with closing(session.open_database()) as database, lock_out_rollouts(session, database, environment_id):
        if RolloutJournal(database, environment_id).load().open_batch:
            raise SettingsError(
                "an unfinished rollout may need the earlier values to roll back",
                hint=f"finish it with `configdb-sync deploy --env {environment_id}`",
            )
        with open_editor(session, environment_id) as editor:
            plan = plan_erasure(editor, database, key)
            if plan.result.remaining:
                return plan.result
            if plan.result.value_count:
                erase(editor, database, plan, reason)
            node_ids = [node.id for node in editor.inventory.nodes]
        erase_deleted_rows(database, _RETRY_HINT)
        erase_deleted_documents(session.configdb_database_url, _RETRY_HINT)
        if errors := list(filter(None, services.reduce_backups(node_ids).values() if services else ())):
            problems = "; ".join(format_problems(errors))
            raise NodeError(
                f"the values were erased on the master, but not in the nodes' rollback copies: {problems}",
                hint=f"when the nodes are online, {_RETRY_HINT}",
            )
    return plan.result
