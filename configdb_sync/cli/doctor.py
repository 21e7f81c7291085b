"""The ``doctor`` command, which shows the settings and tests the connections."""

from collections import defaultdict
from collections.abc import Iterable
from typing import Any

import msgspec

from configdb_sync.api.admin.doctor import DISCOVERY_TIMEOUT_SECONDS, run_checks
from configdb_sync.api.wiring.session import Session
from configdb_sync.basics.common.exit_codes import ExitCode
from configdb_sync.cli.admin.services import SERVICE_DEFINITIONS
from configdb_sync.cli.formats import output_option, show_json_with_hints
from configdb_sync.cli.help import command, replace_parameter_names
from configdb_sync.cli.options import SETTING_OPTIONS, env_option, selection_options, with_session
from configdb_sync.cli.output import show_message
from configdb_sync.operations.doctor.results import HealthCheck
from configdb_sync.operations.doctor.settings import SettingInfo, list_settings

_RESULT_LABELS = {"ok": "ok", "warning": "WARN", "failed": "FAIL", "skipped": "-"}
_VALUE_INDENT = " " * 24


class DoctorReport(msgspec.Struct):
    """The settings in effect, and the result of each check."""

    settings: list[SettingInfo]
    checks: list[HealthCheck]


@command("doctor", example="configdb-sync doctor --env 1 --role compute")
@with_session(*SETTING_OPTIONS, needs_state=False)
@env_option("Also check this environment and its nodes.  [default: the env setting]")
@selection_options
@output_option(DoctorReport)
def doctor(session: Session, *, environment: int | None, output_format: str, **selection: Any) -> ExitCode:
    """Show all settings and test every connection.

    Prints each setting and where it comes from. Reads the databases in full to detect corruption. Then checks Keystone,
    ConfigDB, Nailgun, the manifests, the services, the broker and the nodes, and verifies that the plugin is enabled.

    Use --node or --role to check only some nodes. Nodes must reply within 5 seconds, unless you set --mco-timeout.

    This command is read-only, with three exceptions: it creates a missing state directory, caches the manifest scan,
    and upgrades databases from an older version.
    """
    environment_id = environment or session.settings.env
    if environment_id is not None:
        session = session.for_environment(environment_id)
    has_explicit_timeout = session.settings.is_from_flag("mco_timeout")
    timeout = session.settings.mco_timeout if has_explicit_timeout else DISCOVERY_TIMEOUT_SECONDS
    settings = list_settings(session.settings)
    results = run_checks(session, environment_id, discovery_timeout=timeout, services=SERVICE_DEFINITIONS, **selection)
    if output_format == "text":
        _show_settings(settings)
        checks = _show_checks(results)
    else:
        checks = list(results)
        show_json_with_hints(DoctorReport(settings, checks), environment_id, output_format)
    return next((check.exit_code for check in checks if check.result == "failed"), ExitCode.OK)


def _show_settings(settings: Iterable[SettingInfo]) -> None:
    show_message("Settings:")
    for setting in settings:
        value = setting.value if "//" in setting.value else setting.value.replace(",", ", ")  # Let long lists wrap.
        show_message(f"  {setting.name:<21} {value}  ({setting.origin})", indent=_VALUE_INDENT)


def _show_checks(results: Iterable[HealthCheck]) -> list[HealthCheck]:
    """Print each result as soon as it is available, then the nodes and a summary. Return the results."""
    show_message("Checks:")
    checks = []
    node_ids_by_result = defaultdict(list)
    for check in results:
        checks.append(check)
        message = replace_parameter_names(check.message)
        show_message(f"  {_RESULT_LABELS[check.result]:<5} {check.name:<15} {message}", indent=_VALUE_INDENT)
        if check.hint:
            show_message(f"{_VALUE_INDENT}hint: {replace_parameter_names(check.hint)}", indent=_VALUE_INDENT)
        for node in check.nodes:
            node_ids_by_result[node.result.replace("-", " ")].append(node.node)
    if node_ids_by_result:
        show_message("Nodes:")
        for label, node_ids in node_ids_by_result.items():
            show_message(f"  {label:<21} {', '.join(node_ids)}", indent=_VALUE_INDENT)
    failure_count = sum(check.result == "failed" for check in checks)
    if failure_count:
        show_message(f"{failure_count} of {len(checks)} checks failed.")
    elif any(check.result == "warning" for check in checks):
        show_message("No check failed, but read the warning above.")
    else:
        show_message("All checks passed.")
    return checks
