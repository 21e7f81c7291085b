"""Ask the nodes about service options, for ``override``, ``lookup`` and ``deploy`` (U38). No sync uses this."""

from __future__ import annotations

from collections.abc import Callable
from contextlib import suppress
from dataclasses import dataclass, replace
from functools import cached_property
from pathlib import Path
from typing import TYPE_CHECKING

from configdb_sync.api.wiring.session import Session
from configdb_sync.core.overrides.validated_changes import ResultT, check_and_change
from configdb_sync.errors import ConfigDBSyncError, SettingsError
from configdb_sync.fuel.nodes.option_facts import (
    OptionQuestions,
    OptionSurveyor,
    Survey,
    build_failed_survey,
)

if TYPE_CHECKING:
    from configdb_sync.fuel.nodes.services import NodeServices


_CONNECT_SECONDS = 3
_REPLY_SECONDS = 5


@dataclass(frozen=True)
class OptionChecker:
    """Reaches an environment's services through ``source``, by default that of the last sync.

    Unless ``is_patient``, a bus or a node that does not respond costs only a few seconds.
    """

    session: Session
    environment_id: int
    source: str | Path | None = None
    is_patient: bool = False

    @property
    def cache_file(self) -> Path:
        """The file for ``core.overrides.option_warning_cache``."""
        return self.session.state.get_option_cache_file(self.environment_id)

    @cached_property
    def services(self) -> NodeServices | None:
        """The client for the nodes, or None if they are not read over MCollective."""
        # Deferred: it loads the clients for all sources of nodes.
        from configdb_sync.api.wiring.sources import find_last_source, get_provider

        try:
            source = self.source or find_last_source(self.session, self.environment_id)
        except SettingsError:
            return None
        return get_provider(source).get_services(self.bus_session)

    @property
    def bus_session(self) -> Session:
        """The session with the time limits that apply to the bus."""
        settings = self.session.settings
        if not self.is_patient:
            settings = replace(
                settings,
                mco_attempts=1,
                mco_connect_limit=min(settings.mco_connect_limit, _CONNECT_SECONDS),
                mco_timeout=min(settings.mco_timeout, _REPLY_SECONDS),
            )
        return replace(self.session, settings=settings)

    @cached_property
    def surveyor(self) -> OptionSurveyor | None:
        """What asks those nodes about options."""
        return OptionSurveyor(self.services) if self.services else None

    def survey(self, questions: OptionQuestions) -> Survey:
        """Return what the nodes have for some options, or why that is unknown. Raises ``ConfigDBError``."""
        if not questions or self.surveyor is None:
            return build_failed_survey(questions, "the nodes are not read over MCollective")
        with self.session.open_client() as client:
            inventory = self.session.load_inventory(client, self.environment_id)
        online_ids = self._list_online_ids()
        if online_ids is None:
            online_ids = set(questions).difference(inventory.missing_ids)
        roles = {node.id: node.roles for node in inventory.nodes if node.id in online_ids}
        online_questions = {
            node_id: node_questions for node_id, node_questions in questions.items() if node_id in roles
        }
        survey = self.surveyor.survey(online_questions, roles)
        return build_failed_survey(questions, "the node is offline, or has left the environment") | survey

    def _list_online_ids(self) -> set[str] | None:
        with suppress(ConfigDBSyncError):
            if nailgun := self.session.connect_nailgun(fail_fast=True):
                with nailgun:
                    return {node.uid for node in nailgun.list_nodes(self.environment_id) if node.online}
        return None

    def check_and_change(self, change: Callable[..., ResultT], *, dry_run: bool) -> ResultT:
        """See ``validated_changes.check_and_change``."""
        return check_and_change(
            change, self.survey, self.cache_file, can_ask=self.services is not None, dry_run=dry_run
        )
