"""Track the values that Fuel's ``globals`` task derives from overridden keys.

The task computes ``globals.yaml`` from Fuel's base files, such as ``astute.yaml``. Changing an override does not
trigger the task. A value that was derived from an override therefore remains in ``globals.yaml`` after the override is
removed, until the task runs again.
"""

from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from fnmatch import fnmatchcase
from functools import lru_cache
from itertools import product

from configdb_sync.basics.common.jsonvalues import ABSENT, Document, JsonOrAbsent, is_json_equal
from configdb_sync.basics.hiera.keys import KeyPath
from configdb_sync.basics.hiera.layers import BASE_SOURCES
from configdb_sync.core.inventory.keys import get_value, is_overlapping, is_prefix, iter_leaves
from configdb_sync.core.overrides.model.ledger import CopiedValue, compute_digest
from configdb_sync.core.readers.model import ReaderMap

GLOBALS = "globals"
"""The data source that Fuel's ``globals`` task writes."""

GLOBALS_TASK = "globals"

DERIVED_KEYS: Mapping[str, tuple[str, ...]] = {
    "amqp_hosts": ("transport_url",),
    "amqp_ports": ("amqp_port", "amqp_hosts", "transport_url"),
    "aodh": ("aodh_hash",),
    "ceilometer": ("use_ceilometer", "apache_ports"),
    "cinder_report_interval": ("cinder",),
    "cinder_service_down_time": ("cinder",),
    "debug": ("default_log_levels", "*::default_log_levels"),
    "heat_roles": ("heat_nodes",),
    "memcache_roles": ("memcached_addresses", "memcached_servers"),
    "memcache_server_port": ("memcached_port", "memcached_servers", "local_memcached_server"),
    "memcached_addresses": ("memcached_servers",),
    "mp": ("mountpoints",),
    "murano_roles": ("murano_nodes",),
    "murano_settings": ("murano",),
    "network_metadata": (
        *("*_vip", "*_nodes", "service_endpoint", "node", "roles", "amqp_hosts", "memcached_*", "transport_url"),
        *("node_name", "*primary_*", "swift_proxies", "external_lb", "sql_connection"),
    ),
    "network_scheme": (
        *("*_vip", "apache_*", "amqp_hosts", "local_memcached_server", "transport_url", "service_endpoint"),
        *("private_int", "management_network_range", "sql_connection"),
    ),
    "neutron_agent_down_time": ("neutron_config",),
    "neutron_report_interval": ("neutron_config",),
    "nova": ("nova_db_password", "sql_connection"),
    "nova_rate_limits": ("nova",),
    "nova_report_interval": ("nova",),
    "nova_service_down_time": ("nova",),
    "novanetwork_parameters": ("nova", "network_config", "novanetwork_params", "vlan_start"),
    "public_ssl": ("nova",),
    "quantum": ("use_neutron", "use_ovs"),
    "quantum_settings": ("neutron_config", "neutron_*_password", "neutron_metadata_proxy_secret", "base_mac"),
    "rabbit": ("transport_url",),
    "sahara_roles": ("sahara_nodes",),
    "storage": ("ceph_tuning_settings", "glance_backend", "glance_known_stores", "manage_volumes"),
    "swift_object_roles": ("swift_nodes",),
    "swift_proxy_roles": ("swift_proxies",),
    "use_ssl": ("nova",),
    "workers_ratio": ("workers_max",),
}
"""Maps each input key of the ``globals`` task to glob patterns for the other keys that are derived from it.

The table covers fuel-library 9.0 to 10.
"""

_COPIES = (
    ("amqp_ports", "amqp_port"),
    ("aodh", "aodh_hash"),
    ("ceilometer.enabled", "use_ceilometer"),
    ("cinder_report_interval", "cinder.cinder_report_interval"),
    ("cinder_service_down_time", "cinder.cinder_service_down_time"),
    ("memcache_server_port", "memcached_port"),
    ("murano_settings.murano_glance_artifacts_plugin", "murano.plugins.glance_artifacts_plugin.enabled"),
    ("network_metadata.vips.database.ipaddr", "database_vip"),
    ("network_metadata.vips.management.ipaddr", "management_vip"),
    ("network_metadata.vips.public.ipaddr", "public_vip"),
    ("network_metadata.vips.service_endpoint.ipaddr", "service_endpoint"),
    ("network_metadata.vips.vrouter.ipaddr", "management_vrouter_vip"),
    ("network_metadata.vips.vrouter_pub.ipaddr", "public_vrouter_vip"),
    ("neutron_agent_down_time", "neutron_config.neutron_agent_down_time"),
    ("neutron_report_interval", "neutron_config.neutron_report_interval"),
    ("nova.db_password", "nova_db_password"),
    ("nova_rate_limits", "nova.nova_rate_limits"),
    ("nova_report_interval", "nova.nova_report_interval"),
    ("nova_service_down_time", "nova.nova_service_down_time"),
    ("novanetwork_parameters", "novanetwork_params"),
    ("novanetwork_parameters.network_size", "nova.network_size"),
    ("novanetwork_parameters.num_networks", "nova.num_networks"),
    ("quantum", "use_neutron"),
    ("quantum_settings", "neutron_config"),
    ("quantum_settings.L2.base_mac", "base_mac"),
    ("quantum_settings.database.passwd", "neutron_db_password"),
    ("quantum_settings.keystone.admin_password", "neutron_user_password"),
    ("quantum_settings.metadata.metadata_proxy_shared_secret", "neutron_metadata_proxy_secret"),
)
"""The input and result paths of the entries in ``DERIVED_KEYS`` whose values the task copies unchanged."""

_INPUTS_BY_COPY = {tuple(copy.split(".")): tuple(name.split(".")) for name, copy in _COPIES}

_COMPUTATIONS = (
    ("ceilometer.enabled", "apache_ports"),
    ("network_metadata.nodes", "*_nodes"),
    ("network_metadata.nodes", "amqp_hosts"),
    ("network_metadata.nodes", "memcached_*"),
    ("network_metadata.vips.management.ipaddr", "database_vip"),
    ("network_metadata.vips.management.ipaddr", "service_endpoint"),
    ("network_scheme.endpoints", "*"),
    ("network_scheme.roles", "*"),
    ("nova.db_password", "sql_connection"),
    ("novanetwork_parameters.network_manager", "nova.network_manager"),
    ("public_ssl.services", "nova.vncproxy_protocol"),
    ("storage.images_ceph", "glance_*"),
    ("storage.images_vcenter", "glance_*"),
    ("storage.tuning_settings", "ceph_tuning_settings"),
    ("storage.volumes_ceph", "manage_volumes"),
    ("storage.volumes_lvm", "manage_volumes"),
    ("storage.volumes_vmdk", "manage_volumes"),
    ("use_ssl", "nova.vncproxy_protocol"),
)
"""The input and result paths of the other entries in ``DERIVED_KEYS`` that involve only a part of a mapping."""

_INPUTS_WITH_OTHER_READERS = (
    *("aodh", "ceilometer", "memcache_server_port", "murano_settings", "nova", "quantum_settings"),
    *("nova_rate_limits", "nova_report_interval", "nova_service_down_time"),
    *(f"network_metadata.vips.{name}" for name in ("management", "public", "vrouter", "vrouter_pub")),
)
"""The inputs in ``_COPIES`` that other tasks also read, so that an override of the copy reaches only some tasks."""

_LOGGING_MODULES = (
    *("aodh", "ceilometer", "cinder", "glance::api", "glance::registry", "heat", "ironic", "keystone", "murano"),
    *("nova", "sahara"),
)
_OTHER_NAMES: Mapping[KeyPath, Sequence[KeyPath]] = {
    ("default_log_levels",): [(f"{module}::logging::default_log_levels",) for module in _LOGGING_MODULES],
    ("roles",): [("node", "node_roles")],
    ("node", "node_roles"): [("roles",)],
}
"""Results of the task that it also stores under other names, in fuel-library 9.0 to 11."""

OPTIONAL_INPUTS = frozenset({("rabbit", "user"), ("storage", "tuning_settings")})
"""Nested keys that the ``globals`` task uses as inputs, although Fuel does not write them to its base files."""

INPUTS_WITH_DEFAULTS = frozenset({"nova_rate_limits"})
"""Mappings for which the ``globals`` task provides a default. They are missing on a new node until the task runs."""

_FORWARDED_KEYS: Mapping[str, tuple[str, ...]] = {
    **dict.fromkeys(("access", "base_syslog", "debug", "deployment_mode", "glance", "glance_glare", "heat"), ()),
    **dict.fromkeys(("master_ip", "mysql", "network_scheme", "openstack_version", "rabbit", "sahara", "swift"), ()),
    **dict.fromkeys(("syslog", "vcenter"), ()),
    "ceilometer": ("*_time_to_live", "http_timeout", "notification_driver"),
    "cinder": ("cinder_report_interval", "cinder_service_down_time"),
    "keystone": ("service_token_off",),
    "murano": ("plugins", "rabbit"),
    "nova": (
        *("network_manager", "network_size", "nova_rate_limits", "nova_report_interval", "nova_service_down_time"),
        *("num_networks", "vncproxy_protocol"),
    ),
    "storage": ("volume_backend_names",),
}
"""The keys of Fuel's base files that the task copies under the same name, in fuel-library 9.0 to 11.

Each key maps to glob patterns for the nested keys that the task sets itself. A shared name does not imply a copy. For
example, ``management_vip`` is in both files, but the task takes it from ``network_metadata``.
"""

_FORWARDED_DEFAULTS: Mapping[KeyPath, str] = {("rabbit", "user"): "nova"}
"""The values that the task adds to a copied block if the base files lack them, in fuel-library 9.0 to 11."""

_MIN_SUBSTRING_LENGTH = 4
"""The minimum length of a string that is recognized inside another value. Shorter strings match by chance."""


def is_read_by_globals_task(source: str) -> bool:
    """Return whether Fuel's ``globals`` task reads a data source in at least one Fuel release.

    The result is true for Fuel's base files, such as ``astute``. It is also true for the ``override/`` files, which the
    task read before Fuel 9.2.
    """
    return source in BASE_SOURCES or source.startswith("override/")


def find_affected_tasks(reader_map: ReaderMap, key: KeyPath, roles: Collection[str] | None) -> frozenset[str]:
    """Return the tasks on a node that may read ``key``, directly or through a derived key in ``globals``."""
    tasks = frozenset(reader.task for reader in reader_map.find_readers(key, roles))
    patterns = DERIVED_KEYS.get(key[0], ())
    if not patterns or GLOBALS_TASK not in tasks:
        return tasks
    derived_keys = [name for name in reader_map.keys if any(fnmatchcase(name, pattern) for pattern in patterns)]
    return tasks.union(reader.task for name in derived_keys for reader in reader_map.find_readers((name,), roles))


def find_values_copied_to_globals(
    source: str, key: KeyPath, value: JsonOrAbsent, globals_before: Document, globals_after: Document
) -> Iterator[CopiedValue]:
    """Yield the values that a run of the ``globals`` task copied or derived from an override.

    Args:
        source, key, value: The data source, key path and value of an override in one of the task's input files.
        globals_before, globals_after: The node's base values in ``globals`` before and after the task ran.
    """
    patterns = DERIVED_KEYS.get(key[0], ())
    for globals_key, block in globals_after.items():
        is_derived = any(fnmatchcase(globals_key, pattern) for pattern in patterns)
        if globals_key != key[0] and not is_derived:
            continue
        paths = {path for path, leaf in iter_leaves(block, (globals_key,)) if is_derived and contains_copy(leaf, value)}
        same_path = (globals_key, *key[1:])
        if isinstance(get_value(globals_after, same_path[:-1]), Mapping) and is_json_equal(
            get_value(globals_after, same_path), value
        ):
            paths.add(same_path)
        # A value that is derived from a scalar may not contain a recognizable copy of it. For example, the log levels
        # are derived from `debug`. They always change with it, so they need no earlier version for comparison.
        if is_derived and len(key) == 1 and (globals_key in globals_before or key == ("debug",)):
            paths.add((globals_key,))
        for path in paths:
            copy = get_value(globals_after, path)
            is_new = (
                not is_json_equal(get_value(globals_before, path), copy)
                if globals_before
                else copy is not ABSENT or not is_derived
            )
            if is_new:
                yield CopiedValue(path, compute_digest(copy), source, key, compute_digest(value))


def predict_forwarded_values(keys: Iterable[KeyPath], inputs: Sequence[Document]) -> dict[KeyPath, JsonOrAbsent]:
    """Return the values that the ``globals`` task would write for ``keys``, omitting those that are not known.

    ``inputs`` contains the node's base files, highest priority first. ``ABSENT`` means that the task omits the key.

    >>> keys = [("rabbit", "user"), ("nova", "state_path"), ("nova", "vncproxy_protocol"), ("sql_connection",)]
    >>> predict_forwarded_values(keys, [{"rabbit": {}, "nova": {"state_path": "/srv"}}])
    {('rabbit', 'user'): 'nova', ('nova', 'state_path'): '/srv'}
    """
    predicted = {}
    for key in keys:
        documents = [document for document in inputs if key[0] in document]
        if key[0] not in _FORWARDED_KEYS or not documents:
            continue
        if len(key) == 1:
            is_forwarded = not _FORWARDED_KEYS[key[0]] and not any(is_prefix(key, path) for path in _FORWARDED_DEFAULTS)
        else:
            is_forwarded = not any(fnmatchcase(key[1], pattern) for pattern in _FORWARDED_KEYS[key[0]])
        if is_forwarded:
            values = (value for document in documents if (value := get_value(document, key)) is not ABSENT)
            predicted[key] = next(values, _FORWARDED_DEFAULTS.get(key, ABSENT))
    return predicted


def list_input_keys(derived_key: str) -> list[str]:
    """Return the top-level input keys from which the ``globals`` task computes ``derived_key``."""
    return [key for key, patterns in DERIVED_KEYS.items() if any(fnmatchcase(derived_key, name) for name in patterns)]


@lru_cache(maxsize=4096)
def is_derived_key(name: str) -> bool:
    """Return whether the ``globals`` task derives a top-level key from a key with another name."""
    return bool(list_input_keys(name))


def iter_results(input_key: KeyPath, derived_key: str) -> Iterator[tuple[KeyPath, bool]]:
    """Yield each path in the block ``derived_key`` that depends on ``input_key``, and whether it is an exact copy.

    >>> list(iter_results(("quantum_settings", "L2", "base_mac"), "neutron_config"))
    [(('neutron_config', 'L2', 'base_mac'), True)]
    >>> list(iter_results(("nova", "state_path"), "sql_connection"))
    []
    """
    for input_path, result_path, is_copy in _list_derivations(input_key[0], derived_key):
        if is_copy and is_prefix(input_path, input_key):
            yield (*result_path, *input_key[len(input_path) :]), True
        elif is_overlapping(input_path, input_key):
            yield result_path, False


def list_other_names(key: KeyPath) -> list[KeyPath]:
    """Return the other keys under which tasks read the same setting, and that an override of ``key`` must change too.

    The copies of an input are omitted, because the ``globals`` task updates them. So are keys that only happen to be
    equal, such as ``cinder_nodes`` and ``glance_nodes``.

    >>> ("nova::logging::default_log_levels", "amqp") in list_other_names(("default_log_levels", "amqp"))
    True
    >>> list_other_names(("neutron_config", "L2", "base_mac"))
    [('quantum_settings', 'L2', 'base_mac')]
    """
    for path, names in _OTHER_NAMES.items():
        if is_prefix(path, key):
            return [(*name, *key[len(path) :]) for name in names]
    # If a copy contains another one, as `neutron_config` does, the innermost one is the origin of the value.
    copy_path = next((key[:depth] for depth in range(len(key), 0, -1) if key[:depth] in _INPUTS_BY_COPY), None)
    if copy_path is None:
        return []
    input_key = (*_INPUTS_BY_COPY[copy_path], *key[len(copy_path) :])
    is_read = any(is_prefix(tuple(name.split(".")), input_key) for name in _INPUTS_WITH_OTHER_READERS)
    return [input_key] if is_read else []


def omit_other_names[T](entries: Mapping[KeyPath, Mapping[str, T]]) -> dict[KeyPath, dict[str, T]]:
    """Sort entries by key, and omit the other names of each node's keys, so that a setting is listed once."""
    kept = {key: dict(entries[key]) for key in sorted(entries)}
    for key, by_node in kept.items():
        for name, node_id in product(list_other_names(key), by_node):
            kept.get(name, {}).pop(node_id, None)
    return {key: by_node for key, by_node in kept.items() if by_node}


def select_affected_patterns(
    patterns: Iterable[str], input_keys: Collection[KeyPath], globals_keys: Iterable[str]
) -> tuple[str, ...]:
    """Return the ``patterns`` that match one of a node's ``globals_keys`` that depends on ``input_keys``.

    The computed keys differ between releases. For example, Fuel 9 has no ``transport_url``.
    """
    names = [name for name in globals_keys if any(any(iter_results(key, name)) for key in input_keys)]
    return tuple(pattern for pattern in patterns if any(fnmatchcase(name, pattern) for name in names))


@lru_cache(maxsize=4096)
def _list_derivations(input_name: str, derived_key: str) -> tuple[tuple[KeyPath, KeyPath, bool], ...]:
    """Return the input path, the result path and whether it is a copy, for each link between two top-level keys."""
    if input_name not in list_input_keys(derived_key):
        return ()
    derivations = []
    for entry in (*_COPIES, *_COMPUTATIONS):
        input_path, result_path = (tuple(text.split(".")) for text in entry)
        if input_path[0] == input_name and fnmatchcase(derived_key, result_path[0]):
            derivations.append((input_path, (derived_key, *result_path[1:]), entry in _COPIES))
    return tuple(derivations) or (((input_name,), (derived_key,), False),)


def contains_copy(leaf: JsonOrAbsent, value: JsonOrAbsent) -> bool:
    """Return whether ``value`` occurs in the string ``leaf``, as a password might occur in a connection URL."""
    return isinstance(leaf, str) and isinstance(value, str) and len(value) >= _MIN_SUBSTRING_LENGTH and value in leaf


def is_still_in_globals(copy: CopiedValue, values: Mapping[str, Document]) -> bool:
    """Return whether a node's ``globals`` data still contains a value that was copied from an override."""
    return compute_digest(get_value(values, (GLOBALS, *copy.key))) == copy.digest


def find_stale_copies(copies: Iterable[CopiedValue], effective: Mapping[str, Document]) -> list[CopiedValue]:
    """Return the copied values that are still in ``globals`` although the original value has changed."""
    return [
        copy
        for copy in sorted(copies)
        if is_still_in_globals(copy, effective)
        and compute_digest(get_value(effective, (copy.input_source, *copy.input_key))) != copy.input_digest
    ]
