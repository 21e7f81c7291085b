"""Identify a node from its base files, and determine its levels and data sources.

A sync must never write an override that changes a node's identity, such as its ``uid``. Later syncs would reject
the node, so the override could never be removed.
"""

from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field, replace

from configdb_sync.basics.common.jsonvalues import Document
from configdb_sync.basics.common.names import LevelPath
from configdb_sync.basics.common.wording import format_names
from configdb_sync.basics.hiera.data_source_config import list_data_sources
from configdb_sync.basics.hiera.layouts import Layout, NodeFacts, extract_facts, would_change_layout
from configdb_sync.core.inventory.nodes import Node
from configdb_sync.core.overrides.model.rules import Rule
from configdb_sync.core.overrides.report.warnings import OverrideWarning, WarningKind
from configdb_sync.core.sync.options import RunOptions
from configdb_sync.core.sync.plan import FileAction
from configdb_sync.core.sync.read.context import RunInputs
from configdb_sync.errors import ConfigDBSyncError, EnvironmentMismatchError, NodeError, NodeFileError
from configdb_sync.fuel.nodes.node_files import NodeSnapshot


@dataclass(frozen=True)
class NodeIdentifier:
    """Validates and interprets node facts, using the sync options and, if available, Nailgun's node list."""

    run: RunInputs

    def check(self, snapshot: NodeSnapshot, facts: NodeFacts, layout: Layout) -> None:
        """Verify that the files belong to the node that they were read from.

        Raises:
            NodeError: The ID or name in the files does not match the node.
            EnvironmentMismatchError: The files belong to another environment.
        """
        base_files = " and ".join(layout.base_files)
        if facts.uid != snapshot.node_id:
            raise NodeError(
                f"the node's files have uid {facts.uid}, but they were read from node {snapshot.node_id}",
                hint="restore the files that belong to this node; nothing was changed",
                cause="wrong uid",
                file=base_files,
            )
        if facts.environment != self.run.options.environment:
            raise EnvironmentMismatchError(
                f"the node belongs to environment {facts.environment} (fact deployment_id),"
                f" not {self.run.options.environment}",
                hint=f"sync the node with `configdb-sync sync --env {facts.environment}`",
                file=base_files,
            )
        if self.run.node_list is not None:
            self.run.node_list.check_node_identity(facts.uid, facts.fqdn)
            if facts.fqdn is not None and facts.hostname != facts.fqdn.partition(".")[0]:
                raise NodeError(
                    f"the node's files have the hostname {facts.hostname}, but Nailgun knows it as {facts.fqdn}",
                    hint="remove the `hostname` key, which Fuel does not write; nothing was changed",
                    cause="wrong hostname",
                    file=base_files,
                )

    def build_node(
        self, facts: NodeFacts, levels: LevelPath, rules: Iterable[Rule]
    ) -> tuple[Node, list[OverrideWarning]]:
        """Return the ``Node`` that rules are matched against, and a list of warnings.

        Anyone who controls a node can edit its files, so the name and roles are taken from Nailgun when it is
        available. A warning is returned if the roles in the files are different.
        """
        node = Node.from_facts(facts, levels)
        if self.run.node_list is None:
            return node, []
        denied_roles = self._find_false_primary_roles(node, rules)
        roles, unassigned, omitted = self.run.node_list.check_roles(node.id, node.roles, denied_roles)
        node = replace(node, name=self.run.node_list.by_id[node.id].name, roles=roles)
        differences = [
            f"{verb} {format_names(names)}" for verb, names in (("add", unassigned), ("omit", omitted)) if names
        ]
        message = (
            f"the roles in the node's files differ from Nailgun's: the files {' and '.join(differences)}. Overrides"
            " are applied according to Nailgun's roles. Find out who changed the files, and redeploy the node"
        )
        return node, [OverrideWarning(WarningKind.ROLE_MISMATCH, ("roles",), message)] if differences else []

    def _find_false_primary_roles(self, node: Node, rules: Iterable[Rule]) -> list[str]:
        """Return the ``primary-*`` roles that appear in a node's files but not in Nailgun's deployment data.

        Fetching the deployment data is slow, so only roles targeted by a rule are checked. Raises ``NodeError`` if the
        request fails.
        """
        named_roles = {rule.scope.name for rule in rules if rule.scope.kind == "role"}
        roles = [role for role in node.roles if role.startswith("primary-") and role in named_roles]
        documents = self.run.load_nailgun_data(node.id) if roles else ()
        if documents is None:
            raise NodeError(
                f"overrides exist for the role {format_names(roles)}, but Nailgun could not be queried to confirm that"
                " the node has this role",
                hint="check that Nailgun is running, and try again; nothing was changed",
            )
        return [role for role in roles for data in documents if role not in data.get("roles", roles)]


@dataclass(frozen=True)
class IdentityGuard:
    """Prevents a sync from writing overrides that would change a node's identity.

    ``base`` maps the path of each base file to its values.
    """

    layout: Layout
    base: Mapping[str, Document] = field(repr=False)
    options: RunOptions

    def check(self, path: str, action: FileAction, base_values: Document, target: Document) -> None:
        """Raise ``NodeFileError`` if writing ``target`` would change the node's identity, such as its ``uid``.

        configdb-sync detects a node's Fuel release from the files that exist on the node. The error is therefore also
        raised if creating the file would change the detected release.
        """
        if action is FileAction.CREATE and would_change_layout(path, self.layout):
            raise NodeFileError(
                "this file has overrides, but does not exist on the node. It was not created, because configdb-sync"
                " would then misidentify the node's Fuel release",
                hint="remove these overrides, and override a file that the node has instead",
            )
        if (
            action is not FileAction.NONE
            and path in self.base
            and not self._is_identity_preserved(path, base_values, target)
        ):
            raise NodeFileError(
                "the file was not written, because an override changes the node's identity (uid, deployment_id, fqdn,"
                " hostname, a hierarchy level or the list of data sources)",
                hint="remove the override",
            )

    def _is_identity_preserved(self, path: str, base_values: Document, target: Document) -> bool:
        try:
            return self._identify(path, target) == self._identify(path, base_values)
        except ConfigDBSyncError:
            return False

    def _identify(self, path: str, values: Document) -> tuple[NodeFacts, LevelPath, list[str]]:
        """Return the node's facts, levels and data source names if the base file at ``path`` had these values."""
        facts = extract_facts(self.layout, {**self.base, path: values})
        sources = list_data_sources(self.layout, facts.scope, self.options.data_sources)
        return facts, self.options.addresses.resolve_facts(facts.scope), [source.name for source in sources]
