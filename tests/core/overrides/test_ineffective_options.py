"""An option that is written and read, but does not have the expected effect, gets a warning."""

import pytest

from configdb_sync.core.overrides.validate.option_validation import find_file_warnings
from configdb_sync.fuel.nodes.option_definitions import OptionDescription, OptionQuery
from configdb_sync.fuel.nodes.option_facts import USE_QUOTA_CLASS, OptionFacts, PlannedLines
from configdb_sync.fuel.nodes.service_files import Daemon, OptionSource, ServiceFile

CINDER, NOVA, COMPUTE = "/etc/cinder/cinder.conf", "/etc/nova/nova.conf", "/etc/nova/nova-compute.conf"
DRIVER, OLD_DRIVER = "oslo_messaging_notifications/driver", "DEFAULT/notification_driver"
REPEATABLE = OptionDescription(titles=(DRIVER, OLD_DRIVER), is_repeatable=True)


def list_warnings(resource_type: str, facts: OptionFacts, planned: PlannedLines) -> list[str]:
    query = OptionQuery(resource_type, facts.title, ("7",))
    return [warning.message for warning in find_file_warnings(query, facts, planned)]


@pytest.mark.parametrize(
    ("name", "in_file", "planned", "count"),
    [
        ("quota_volumes", (), None, 1),
        ("per_volume_size_limit", ("True",), None, 1),
        ("quota_volumes", ("False",), None, 0),
        ("quota_volumes", (), ("False",), 0),
        ("quota_backups", (), None, 0),
    ],
)
def test_cinder_quota_that_the_default_class_hides(
    name: str, in_file: tuple[str, ...], planned: tuple[str, ...] | None, count: int
) -> None:
    facts = OptionFacts(f"DEFAULT/{name}", ServiceFile(OptionSource(CINDER, {USE_QUOTA_CLASS.title: in_file})))
    warnings = list_warnings("cinder_config", facts, {(CINDER, USE_QUOTA_CLASS.title): planned} if planned else {})
    assert ["default quota class" in warning for warning in warnings] == [True] * count


@pytest.mark.parametrize(("title", "other_title"), [(DRIVER, OLD_DRIVER), (OLD_DRIVER, DRIVER)])
def test_repeatable_option_under_its_other_name(title: str, other_title: str) -> None:
    facts = OptionFacts(title, ServiceFile(OptionSource(NOVA, {title: ("a",), other_title: ("b",)})), REPEATABLE)
    (warning,) = list_warnings("nova_config", facts, {})
    assert warning.endswith(f"also set nova.conf:{other_title}.ensure=absent")
    assert not list_warnings("nova_config", facts, {(NOVA, other_title): ()})


def test_repeatable_option_in_another_file_of_the_daemon() -> None:
    daemon = Daemon("nova-compute", "nova-compute", (NOVA, COMPUTE), (), 0, False)
    file = ServiceFile(OptionSource(NOVA, {}), (OptionSource(COMPUTE, {DRIVER: ("log",)}),), (daemon,))
    (warning,) = list_warnings("nova_config", OptionFacts(DRIVER, file, REPEATABLE), {})
    assert COMPUTE in warning
