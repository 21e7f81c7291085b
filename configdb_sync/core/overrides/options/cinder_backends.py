"""Detect Cinder options that are set in the wrong section of ``cinder.conf``.

In all Fuel releases, each backend in ``enabled_backends`` reads its driver options from the backend's section and does
not inherit them from ``DEFAULT``. A driver reads ``DEFAULT`` only if ``enabled_backends`` is not set.

This module performs no I/O.
"""

from typing import NamedTuple

from configdb_sync.basics.common.wording import sanitize_line
from configdb_sync.core.overrides.options.service_options import ServiceOption
from configdb_sync.fuel.nodes.option_facts import ENABLED_BACKENDS, OptionFacts, PlannedLines
from configdb_sync.fuel.nodes.service_files import Daemon

_DEFAULT = "DEFAULT"


class WrongSection(NamedTuple):
    """A warning about an option's section. ``is_ignored`` means that the option certainly has no effect on the node."""

    message: str
    is_ignored: bool


def find_wrong_section(facts: OptionFacts, planned: PlannedLines) -> WrongSection | None:
    """Return a warning if an option will be in the wrong section after the ``planned`` changes, or else None."""
    scope = facts.description.scope
    if scope is None:
        return None
    section, _, name = facts.title.partition("/")
    key = _format_keys([section], name)
    if scope == "default":
        message = f"cinder reads {name} from [DEFAULT], and may ignore {key}; set {_format_keys([_DEFAULT], name)}"
        return None if section == _DEFAULT else WrongSection(message, is_ignored=False)

    backends = _list_driver_sections(facts, planned)
    # A reference such as $name could stand for any section.
    if not backends or any(backend.lower() == section.lower() or "$" in backend for backend in backends):
        return None
    advice = f"set {_format_keys(backends, name)}"
    if section != _DEFAULT:
        message = (
            f"the section of {key} is not listed in enabled_backends, so cinder may ignore it; {advice}, or enable"
            " that backend"
        )
        # NetApp's drivers also read the sections of their partners and replicas, which need not be enabled.
        return WrongSection(message, is_ignored=not name.startswith("netapp_"))
    if scope == "both":
        message = f"cinder uses {key} only in some cases, because each backend has its own value; also {advice}"
        return WrongSection(message, is_ignored=False)
    return WrongSection(
        f"cinder ignores {key}, because backends inherit nothing from [DEFAULT]; {advice}", is_ignored=True
    )


def _list_driver_sections(facts: OptionFacts, planned: PlannedLines) -> list[str]:
    """Return the sections that a node's volume drivers read.

    The list is empty for a node that only runs the Cinder API and scheduler.
    """
    daemons = [daemon for daemon in facts.daemons if daemon.program == "cinder-volume"]
    if not daemons:
        return _list_enabled_backends(facts, None, planned)
    # For vCenter, Fuel runs additional daemons. Each daemon reads enabled_backends from a second file.
    sections: set[str] = set()
    for daemon in daemons:
        sections.update(_list_enabled_backends(facts, daemon, planned) or [_DEFAULT])
    return sorted(sections)


def _list_enabled_backends(facts: OptionFacts, daemon: Daemon | None, planned: PlannedLines) -> list[str]:
    places = OptionFacts(ENABLED_BACKENDS.title, facts.file).list_lines(daemon, planned)
    text = places[0].texts[-1] if places else ""
    names = (name.strip() for name in text.strip("\"'").split(","))
    return [name for name in names if name]


def _format_keys(sections: list[str], name: str) -> str:
    options = (ServiceOption(ENABLED_BACKENDS.resource_type, f"{section}/{name}") for section in sections)
    return " and ".join(sanitize_line(str(option)) for option in options)
