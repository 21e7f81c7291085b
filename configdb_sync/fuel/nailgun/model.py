"""Nailgun's resources, and the parsers for their JSON.

Responses are untrusted. The parsers raise ``ValueError`` with a message that names the field but never its value.
Unknown fields are ignored, because they vary between Fuel releases.

``Name`` and ``check_printable`` are only for Nailgun's own keywords, such as statuses. Text that operators or plugins
choose may be any string, so escape it for display.
"""

import json
import re
from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import Annotated

import msgspec

from configdb_sync.basics.common.jsonvalues import Json, hash_value, merge_recursively
from configdb_sync.infrastructure.http.json_bodies import convert_body

MASTER_UID = "master"
"""The uid of the Fuel Master. Nailgun has deployment data for it, but it is not a node of any environment."""

COMMON_UID = "common"
"""The uid under which split deployment data lists the values shared by all nodes."""

_SECRET_TYPES = ("password", "file")
"""The Fuel UI field types that are treated as secret.

``file`` fields contain keys and licenses. ``hidden`` fields are not included, because they are mostly constants.
"""

_UNLISTED_KEYS = ("network_metadata", "nodes")
"""The keys of the shared deployment data that hold node names, tags and attributes.

Nailgun does not record edits to this data in the environment's ``changes`` field.
"""

Id = Annotated[int, msgspec.Meta(gt=0, lt=10**18)]
Name = Annotated[str, msgspec.Meta(min_length=1, max_length=255)]
UID_PATTERN = re.compile(r"[1-9][0-9]{0,17}")
_PathSegment = Annotated[str, msgspec.Meta(pattern=r"\A(?!\.\.?\Z)[^/\x00-\x1f]{1,255}\Z")]


class NailgunVersion(msgspec.Struct, frozen=True):
    """The Fuel release, such as ``9.0``, and whether the API requires a token.

    The release does not tell the features. A master that was built from the tag 9.1 or 9.2 reports 9.0, and the tag
    10.0.0 is older than 9.2.
    """

    release: str
    auth_required: bool = True


class GraphSequence(msgspec.Struct, frozen=True):
    """A named list of a release's deployment graphs."""

    name: str
    release_id: int


@dataclass(frozen=True)
class UndeployedChange:
    """A change that was saved in Fuel but has not been deployed.

    Attributes:
        name: The kind of change. Nailgun reports ``attributes``, ``networks``, ``disks`` and ``interfaces``. The client
            adds ``addition``, ``deletion``, ``roles`` and ``deployment data (KEYS)``.
        node_id: The node's numeric ID, or None if the change applies to the whole environment.
    """

    name: Name
    node_id: Id | None = None

    def __post_init__(self) -> None:
        check_printable(name=self.name)

    @property
    def node(self) -> str | None:
        """The node ID as a string, or None."""
        return None if self.node_id is None else str(self.node_id)


@dataclass(frozen=True)
class Cluster:
    """An environment. ``is_customized`` means that an operator uploaded deployment data to replace the defaults.

    Nailgun accepts any string as the name, so escape it for display.
    """

    id: Id
    name: str
    status: Name
    is_customized: bool | None = False
    release_id: Id | None = None
    changes: tuple[UndeployedChange, ...] = ()

    def __post_init__(self) -> None:
        check_printable(status=self.status)


@dataclass(frozen=True)
class NailgunNode:
    """A node of an environment."""

    id: Id
    fqdn: str | None
    status: Name
    online: bool
    pending_deletion: bool
    roles: tuple[str, ...] = ()
    name: str | None = None
    pending_addition: bool = False
    pending_roles: tuple[str, ...] = ()
    error_type: str | None = None

    def __post_init__(self) -> None:
        check_printable(status=self.status)

    @property
    def uid(self) -> str:
        """Nailgun's numeric ID as a string. It equals the node's ``uid`` fact, and is used as the node ID."""
        return str(self.id)


@dataclass(frozen=True)
class DeploymentData:
    """Deployment data, split into ``common`` values (empty in Fuel 9.0) and each node's values by node ID."""

    common: Mapping[str, Json] = field(default_factory=dict, repr=False)
    nodes: Mapping[str, Mapping[str, Json]] = field(default_factory=dict, repr=False)

    def apply_custom_data(self, custom: DeploymentData) -> DeploymentData:
        """Apply the custom deployment data that an operator has uploaded, in the same way as Nailgun.

        Custom common values are merged into the defaults. A node's custom values replace that node's defaults.
        """
        nodes = {node_id: custom.nodes.get(node_id, values) for node_id, values in self.nodes.items()}
        return DeploymentData(merge_recursively(self.common, custom.common), nodes)

    def merge_per_node(self) -> dict[str, Mapping[str, Json]]:
        """Return each node's complete data by node ID. Common values are shared between the nodes, not copied."""
        return {node_id: merge_recursively(self.common, values) for node_id, values in self.nodes.items()}


@dataclass(frozen=True)
class PluginSettings:
    """A plugin's settings from the Fuel UI.

    ``values`` maps attribute names to values and may include a password. ``metadata`` holds the plugin's constants
    along with Nailgun's internal fields.
    """

    enabled: bool
    values: Mapping[str, Json] = field(repr=False)
    metadata: Mapping[str, Json] = field(repr=False)


@dataclass(frozen=True)
class PluginLink:
    """A link on an environment's dashboard in the Fuel UI. ``id`` is None until the link has been created."""

    title: str
    url: str
    description: str = ""
    id: int | None = None


# The schemas of the responses that no class above mirrors. Fields typed as Json are not essential, so an unexpected
# type there does not fail the request.


class _ReleaseBody(msgspec.Struct):
    version: _PathSegment


class _NetworksBody(msgspec.Struct):
    networks: list[dict[str, Json]]
    networking_parameters: dict[str, Json]


class _DeploymentInfoBody(msgspec.Struct):
    common: dict[str, Json] = {}


class _Resource(msgspec.Struct):
    id: Id


class _NodeAssignment(msgspec.Struct):
    id: Id
    cluster: int | float | None


class _RoleMetadata(msgspec.Struct):
    tags: Json = None


class _RoleBody(msgspec.Struct):
    name: str
    meta: _RoleMetadata


class _LinkBody(msgspec.Struct):
    id: Id
    title: Json = None
    url: Json = None
    description: Json = None


class _AttributesBody(msgspec.Struct):
    editable: dict[str, Json]


class _InterfaceBody(msgspec.Struct):
    attributes: Json = None


class _PluginMetadata(msgspec.Struct):
    enabled: Json = False
    chosen_id: Json = None
    versions: list[dict[str, Json]] = []


class _PluginSection(msgspec.Struct):
    metadata: _PluginMetadata


class _PluginVersion(msgspec.Struct):
    metadata: dict[str, Json]


class _NodeDeploymentBody(msgspec.Struct):
    uid: int | str


def parse_version(body: Json) -> NailgunVersion:
    """Parse the response to ``GET /api/version``."""
    return convert_body(body, NailgunVersion, "the version")


def parse_sequences(body: Json) -> tuple[GraphSequence, ...]:
    """Parse the response to ``GET /api/sequences``."""
    return convert_body(body, tuple[GraphSequence, ...], "the sequence list")


def parse_cluster(body: Json) -> Cluster:
    """Parse the response to ``GET /api/clusters/ID``."""
    return convert_body(body, Cluster, "the environment")


def parse_release_version(body: Json) -> str:
    """Return the version from the response to ``GET /api/releases/ID``."""
    return convert_body(body, _ReleaseBody, "the release").version


def parse_network_settings(body: Json) -> str:
    """Return an environment's network settings as a normalized string that can be compared for equality."""
    settings = convert_body(body, _NetworksBody, "the network configuration")
    networks = sorted(json.dumps(network, sort_keys=True) for network in settings.networks)
    return json.dumps([networks, settings.networking_parameters], sort_keys=True)


def digest_attribute_values(body: Json) -> str:
    """Return a digest of an environment's attribute values, for detecting changes to its settings.

    Disabled sections are ignored, so a newly installed plugin does not change the digest until it is enabled.
    """
    values = {}
    for name, section in convert_body(body, _AttributesBody, "the attribute list").editable.items():
        attributes = convert_body(section, dict[str, Json], "a section of the attributes")
        metadata = convert_body(attributes.get("metadata", {}), dict[str, Json], "a section's metadata")
        if metadata.get("enabled") is not False:
            if "versions" in metadata:
                attributes = _find_chosen_attributes(convert_body(metadata, _PluginMetadata, "a plugin's metadata"))
            values[name] = [metadata.get("chosen_id"), _get_values(attributes)]
    return hash_value(values)


def parse_common_data(body: Json) -> dict[str, str]:
    """Parse the deployment data that a transaction used, and return digests for detecting changes to it.

    See ``digest_unlisted_keys`` for the keys that are included.
    """
    return digest_unlisted_keys(convert_body(body or {}, _DeploymentInfoBody, "the deployment data").common)


def digest_unlisted_keys(common: Mapping[str, Json]) -> dict[str, str]:
    """Return digests of the ``network_metadata`` and ``nodes`` keys in the deployment data that all nodes share.

    Nailgun does not list edits to these two keys among an environment's undeployed changes, so the client detects the
    edits by comparing digests.
    """
    return {key: hash_value(common[key]) for key in _UNLISTED_KEYS if key in common}


def parse_nodes(body: Json, env: int) -> tuple[NailgunNode, ...]:
    """Parse a node list and sort it by ID. Every node must belong to the environment ``env``."""
    nodes_by_id: dict[int, NailgunNode] = {}
    for entry in convert_body(body, list[dict[str, Json]], "the node list"):
        if convert_body(entry, _NodeAssignment, "a node").cluster != env:
            raise ValueError(f"the node list includes a node that is not in environment {env}")
        # Any empty value means that the node has no FQDN yet. The name is only displayed, so it must not fail a sync.
        name = entry.get("name") if isinstance(entry.get("name"), str) else None
        node = convert_body(entry | {"fqdn": entry.get("fqdn") or None, "name": name}, NailgunNode, "a node")
        if nodes_by_id.setdefault(node.id, node) is not node:
            raise ValueError(f"the node list includes node {node.id} twice")
    return tuple(nodes_by_id[node_id] for node_id in sorted(nodes_by_id))


def parse_role_tags(body: Json) -> dict[str, tuple[str, ...]]:
    """Parse the response to ``GET /api/clusters/ID/roles`` into tags by role, omitting roles without tags."""
    roles = convert_body(body, list[_RoleBody], "the roles")
    return {role.name: tags for role in roles if (tags := parse_names(role.meta.tags))}


def parse_names(value: Json) -> tuple[str, ...] | None:
    """Return the names in a string or a list, or None for any other value. Nailgun does not validate plugins' lists."""
    if isinstance(value, list):
        return tuple(name for name in value if isinstance(name, str))
    return (value,) if isinstance(value, str) else None


def parse_node_ids(body: Json, env: int) -> set[str]:
    """Return the IDs of an environment's nodes from the list of all nodes."""
    return {str(node.id) for node in convert_body(body, list[_NodeAssignment], "the node list") if node.cluster == env}


def parse_cluster_ids(body: Json) -> list[int]:
    """Return the sorted IDs from the list of all environments."""
    return sorted(int(cluster.id) for cluster in convert_body(body, list[_Resource], "the environment list"))


def parse_plugin_settings(body: Json, plugin: str) -> PluginSettings | None:
    """Extract the settings of a plugin's selected version from an environment's attributes.

    Returns None if the attributes do not include the plugin.
    """
    sections = convert_body(body, _AttributesBody, "the attribute list").editable
    if plugin not in sections:
        return None
    metadata = convert_body(sections[plugin], _PluginSection, "the plugin's section").metadata
    attributes = _find_chosen_attributes(metadata)
    return PluginSettings(metadata.enabled is True, _get_values(attributes), attributes.get("metadata", {}))


def _get_values(attributes: Mapping[str, Json]) -> dict[str, Json]:
    return {
        name: attribute["value"]
        for name, attribute in attributes.items()
        if name != "metadata" and isinstance(attribute, dict) and "value" in attribute
    }


def parse_cluster_secret_fields(body: Json) -> frozenset[tuple[str, ...]]:
    """Find the secret fields in an environment's attributes, and return their key paths in the deployment data."""
    fields = parse_node_secret_fields(convert_body(body, _AttributesBody, "the attribute list").editable)
    # Nailgun moves the fields of the "common" section to the top level.
    return frozenset(path[1:] if path[0] == "common" else path for path in fields)


def parse_node_secret_fields(body: Json) -> frozenset[tuple[str, ...]]:
    """Return the section and name of each secret field in a node's attributes.

    If a plugin has several versions, the fields of all versions are included.
    """
    return frozenset(
        (section_name, name)
        for section_name, section in convert_body(body, dict[str, Json], "the attribute list").items()
        for attributes in _list_attribute_sets(section)
        for name, attribute in attributes.items()
        if isinstance(attribute, dict) and attribute.get("type") in _SECRET_TYPES
    )


def parse_interface_secret_fields(body: Json) -> frozenset[tuple[str, ...]]:
    """Find the secret fields in a node's interface list, and return their key paths in ``network_scheme``."""
    interfaces = convert_body(body, list[_InterfaceBody], "the interface list")
    return frozenset(path for interface in interfaces for path in parse_bond_secret_fields(interface.attributes))


def parse_bond_secret_fields(body: Json) -> frozenset[tuple[str, ...]]:
    """Find the secret fields in bond or NIC attributes, and return their key paths in ``network_scheme``."""
    # Nailgun puts the fields of all plugins in one mapping. The body is null if the node is in no environment.
    return frozenset(("vendor_specific", name) for _, name in parse_node_secret_fields(body or {}))


def _list_attribute_sets(section: Json) -> list[dict[str, Json]]:
    """Return the attribute mappings in a settings section, including one for each plugin version.

    A malformed section does not raise an error, so that the secret fields of the other sections are still found.
    """
    try:
        return [section, *msgspec.convert(section, _PluginSection).metadata.versions]
    except msgspec.ValidationError:
        return [section] if isinstance(section, dict) else []


def _find_chosen_attributes(plugin: _PluginMetadata) -> dict[str, Json]:
    """Return the attributes of the plugin's selected or only version, or an empty dict if there is neither."""
    versions = convert_body(plugin.versions, list[_PluginVersion], "the plugin's version list")
    for version, attributes in zip(versions, plugin.versions, strict=True):
        if version.metadata.get("plugin_id") == plugin.chosen_id:
            return attributes
    return plugin.versions[0] if len(plugin.versions) == 1 else {}


def parse_links(body: Json) -> tuple[PluginLink, ...]:
    """Parse an environment's dashboard links. The link text comes from other plugins and is not sanitized."""
    return tuple(
        PluginLink(_str_or_empty(link.title), _str_or_empty(link.url), _str_or_empty(link.description), link.id)
        for link in convert_body(body, list[_LinkBody], "the link list")
    )


def parse_notification_id(body: Json) -> int:
    """Return the ID of a newly created notification."""
    return convert_body(body, _Resource, "the notification").id


def parse_deployment_data(body: Json) -> DeploymentData:
    """Parse deployment data, omitting the entry for the master.

    Raises ``ValueError`` if a node appears twice, as it would in data that has a separate entry for each of the node's
    roles.
    """
    common_values: dict[str, Json] = {}
    values_by_node: dict[str, Mapping[str, Json]] = {}
    for parsed_node, values in zip(
        convert_body(body, list[_NodeDeploymentBody], "the deployment data"), body, strict=True
    ):
        uid = str(parsed_node.uid)
        if uid in values_by_node or (uid == COMMON_UID and common_values):
            raise ValueError(f"the deployment data includes uid {uid} twice")
        if uid == COMMON_UID:
            common_values = {key: value for key, value in values.items() if key != "uid"}
        elif UID_PATTERN.fullmatch(uid):
            values_by_node[uid] = values
        elif uid != MASTER_UID:
            raise ValueError("the deployment data includes a uid that is not a node ID")
    return DeploymentData(common_values, values_by_node)


def check_printable(**fields: str) -> None:
    """Raise ``ValueError`` if a field could not be shown safely in a terminal."""
    for name, text in fields.items():
        if not text.isprintable():
            raise ValueError(f"the field '{name}' contains unprintable characters")


def _str_or_empty(value: Json) -> str:
    return value if isinstance(value, str) else ""
