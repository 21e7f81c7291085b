"""Check the state directory, the manifests and the services on the master. A failed check raises an error."""

from collections.abc import Callable, Collection, Mapping, Sequence

from configdb_sync.basics.common.private_files import is_disk_full
from configdb_sync.basics.common.staging import list_abandoned_directories
from configdb_sync.basics.common.urls import get_host
from configdb_sync.basics.common.wording import format_names, sanitize_line
from configdb_sync.basics.settings.loader import Settings
from configdb_sync.basics.settings.state_directory import StateDirectory
from configdb_sync.configdb.client.client import ConfigDBClient
from configdb_sync.configdb.client.connect import CATALOG
from configdb_sync.core.readers.model import ReaderMap
from configdb_sync.errors import FULL_DISK_HINT, SettingsError, StateError
from configdb_sync.fuel.nailgun.client import NailgunClient
from configdb_sync.fuel.nailgun.connect import get_keystone_trust, get_nailgun_trust
from configdb_sync.fuel.nailgun.node_list import get_skip_reason
from configdb_sync.infrastructure.http.trust import Trust
from configdb_sync.infrastructure.keystone.authentication import create_keystone_session
from configdb_sync.infrastructure.keystone.clouds import MASTER_DOMAIN, Cloud
from configdb_sync.operations.backup.state_copy import verify_secrets
from configdb_sync.operations.doctor.results import HealthCheck

_MAX_LISTED_REASONS = 3
_UNVERIFIED_NOTE = " (certificate not verified)"


def check_state_directory(state: StateDirectory) -> str:
    """Verify the tokens and keys, and report leftover directories that may contain unencrypted passwords."""
    verify_secrets(state)
    if abandoned_paths := list_abandoned_directories(state.path):
        raise StateError(
            f"an interrupted command left {', '.join(map(str, abandoned_paths))}, which may contain passwords in clear"
            " text",
            hint="delete the directory, or repeat the interrupted backup, restore or dump, which also deletes it",
        )
    if is_disk_full(state.path):
        raise StateError(f"the disk of {state.path} is full", hint=FULL_DISK_HINT, is_disk_full=True)
    if kept_names := [path.name for path in state.list_kept_directories()]:
        return (
            f"{state.path}; an earlier restore moved unusable databases to"
            f" {', '.join(kept_names)}, which may contain passwords"
            " in clear text"
        )
    return str(state.path)


def check_keystone(
    settings: Settings, environ: Mapping[str, str], get_default_trust: Callable[[str], Trust]
) -> str | None:
    """Log in to Keystone and return a success message, or return None if Keystone is not used."""
    if not environ.get("OS_AUTH_URL") and not environ.get("OS_CLOUD"):
        return None
    if not settings.has_credentials and settings.configdb != CATALOG:
        # On a master the plugin always sets Keystone's URL, even if nothing needs it.
        return None
    trust = get_default_trust(environ.get("OS_AUTH_URL", ""))
    if settings.nailgun is not None:
        trust = get_keystone_trust(get_nailgun_trust(settings.nailgun_ca), environ, settings.nailgun)
    keystone_session = create_keystone_session(environ, default_ca=trust.file, ignore_hostname=trust.ignore_hostname)
    keystone_session.get_token()
    return f"logged in at {keystone_session.display_url}{_UNVERIFIED_NOTE if keystone_session.cloud.insecure else ''}"


def check_tenant_authentication(credentials: Cloud | None, master_hosts: Collection[str]) -> HealthCheck:
    """Check how tenants authenticate, and return a warning if they use Fuel's Keystone.

    Using Fuel's Keystone is unsafe, because Nailgun treats all of its users as administrators.

    ``credentials`` contains the public endpoint's Keystone settings, or is None if the endpoint uses tenant tokens.
    """
    if credentials is None:
        return HealthCheck("tenants", "ok", "use their own tokens")
    host = get_host(credentials.auth["auth_url"])
    # The master may have addresses that are not in its configuration, so also recognize it by its Keystone domain.
    if host not in master_hosts and credentials.user_domain.value != MASTER_DOMAIN:
        return HealthCheck("tenants", "ok", f"log in to the Keystone at {host}")
    return HealthCheck(
        "tenants",
        "warning",
        f"tenants log in to Fuel's Keystone at {host}, which is unsafe because Nailgun treats every user"
        " of that Keystone as an administrator",
        "set services.tenants.tenant_tokens to true, give each tenant its token, and delete its Keystone users",
    )


def check_configdb(client: ConfigDBClient, environment_id: int | None, *, is_insecure: bool) -> str:
    """Return a description of the server, and of the environment if one is given."""
    description = f"{client.get_capabilities().server_name} at {client.base_url.removesuffix(':')}"
    if is_insecure:
        description += _UNVERIFIED_NOTE
    if environment_id is None:
        return description
    environment = client.get_environment(environment_id)
    if environment is None:
        return f"{description}; environment {environment_id} will be created by the first sync"
    return f"{description}; hierarchy levels of environment {environment_id}: {', '.join(environment.levels) or 'none'}"


def check_nailgun(client: NailgunClient, environment_id: int | None) -> str:
    """Return a message with the Fuel version and, if an environment is given, its node count."""
    version = client.get_version()
    auth_note = "" if version.auth_required else " (without authentication)"
    description = f"Fuel {sanitize_line(version.release)} at {client.url}{auth_note}"
    if environment_id is None:
        return description
    nodes = client.list_nodes(environment_id)
    ready_count = sum(get_skip_reason(node) is None for node in nodes)
    return f"{description}; environment {environment_id}: {ready_count} of {len(nodes)} nodes can be synced"


def check_plugin(enabled_by_id: Mapping[int, bool], required_ids: Collection[int]) -> str | None:
    """Return a message that lists the environments in which the plugin is enabled.

    Args:
        enabled_by_id: Whether the plugin is enabled, by environment ID.
        required_ids: The environments in which the plugin must be enabled.

    Returns:
        The message, or None if the plugin is not available in any environment.

    Raises:
        SettingsError: The plugin is disabled in all environments, or in a required environment.
    """
    enabled_ids = [str(key) for key, is_enabled in enabled_by_id.items() if is_enabled]
    failed_ids = [
        str(key)
        for key, is_enabled in enabled_by_id.items()
        if not is_enabled and (key in required_ids or not enabled_ids)
    ]
    if failed_ids:
        raise SettingsError(
            f"disabled in {_format_environments(failed_ids)}, so Fuel's deployments there ignore the overrides",
            hint="in the Fuel UI, tick ConfigDB synchronization in the environment's Settings, under Other, and save",
        )
    return f"enabled in {_format_environments(enabled_ids)}" if enabled_ids else None


def _format_environments(ids: Sequence[str]) -> str:
    return f"environment{'s' if ids[1:] else ''} {format_names(ids)}"


def check_manifests(reader_map: ReaderMap | None) -> HealthCheck:
    """Report how completely the Puppet manifests were scanned. If none were found, the check is skipped."""
    if reader_map is None:
        return HealthCheck(
            "manifests",
            "skipped",
            "not found, so configdb-sync cannot tell which Fuel tasks read each key",
            "set `manifests`",
        )
    phrases = [f"{len(reader_map.tasks)} tasks in {reader_map.directory}"]
    if reasons := list(dict.fromkeys(gap.reason for gap in reader_map.unscanned)):
        phrases.append(f"some tasks were not fully scanned: {'; '.join(reasons[:_MAX_LISTED_REASONS])}")
    if len(reasons) > _MAX_LISTED_REASONS:
        phrases.append(f"and {len(reasons) - _MAX_LISTED_REASONS} more")
    return HealthCheck("manifests", "ok", "; ".join(phrases))
