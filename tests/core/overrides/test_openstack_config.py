"""``override apply`` takes the files of Fuel's ``openstack-config``."""

from textwrap import indent

import pytest

from configdb_sync.basics.hiera.keys import format_key
from configdb_sync.core.overrides.parse.file import parse_file
from configdb_sync.core.overrides.parse.file_apply import check_overrides_file
from configdb_sync.errors import SettingsError
from tests.support.cloud import Cloud

RESOURCES = """
nova_config:
  x/a: {value: 1, ensure: present, notify: "Service[nova-compute]"}
  x/b: {value: 0770}
  x/c: {value: 1, ensure: absent}
  x/d.e: {value: hunter, secret: true}
  x/f: 1
service:
  nova-compute: {ensure: running}
1: 2
"""


@pytest.mark.parametrize("text", [RESOURCES, f"configuration:{indent(RESOURCES, '  ')}"], ids=["bare", "wrapped"])
def test_each_option_is_an_entry_and_the_rest_is_named(text: str) -> None:
    file = parse_file(text)
    values = {format_key(entry.key).removeprefix("nova.conf:x/"): entry.value for entry in file.content.overrides}
    assert values == {"a": 1, "b": "0770", "c.ensure": "absent", "d.e": "hunter", "d.e.secret": True}
    assert [key[-1] for key in file.left_out] == ["notify", "x/f", "nova-compute", "1"]


@pytest.mark.parametrize(
    "text",
    ["configuration:", "service: {a: {}}", "nova_config: {x/a: {value: }}", "nova_config: {x/a: {value: {env: A}}}"],
)
def test_file_without_a_usable_option_is_refused(text: str) -> None:
    with pytest.raises(SettingsError):
        check_overrides_file(parse_file(text))


@pytest.mark.slow
@pytest.mark.parametrize("server", ["sqlite"])
def test_files_add_up_by_option_and_remove_no_rule(cloud: Cloud) -> None:
    apply, other_file = ("override", "apply", "-"), "nova_config: {x/a: {value: 2}}"
    result = cloud.cli(*apply, "--all", stdin=RESOURCES)
    assert (result.code, "service.nova-compute" in result.err, "hunter" in result.out + result.err) == (0, True, False)
    result = cloud.cli(*apply, "--role", "compute", stdin=other_file)
    assert (result.code, "x/b" in result.err, "not in the file" in result.out) == (0, False, False)
    assert "--all" in cloud.cli(*apply, stdin=other_file).err
    assert "leave out --prune" in cloud.cli(*apply, "--all", "--prune", stdin=other_file).err
    assert "own scopes" in cloud.cli(*apply, "--all", stdin="{version: 1, name: a, overrides: []}").err
    values = [cloud.env.lookup(f"nova.conf:x/{name}", node=node).value for node in (1, 2) for name in "ab"]
    assert values == [1, "0770", 2, "0770"]


@pytest.mark.slow
@pytest.mark.parametrize("server", ["sqlite"])
def test_edited_file_switches_an_option_between_a_value_and_its_removal(cloud: Cloud) -> None:
    def apply(parameters: str, node: int = 2) -> set[tuple[str | None, str]]:
        text = f"nova_config: {{x/a: {parameters}}}"
        assert cloud.cli("override", "apply", "-", "--node", node, stdin=text).code == 0
        return {(rule.scope.name, rule.key[-1]) for rule in cloud.env.overrides.export().rules}

    other = apply("{ensure: absent}", node=1)
    apply("{value: 1, secret: true}")
    assert apply("{ensure: absent}") == {*other, ("2", "ensure")}
    assert apply("{value: 2}") == {*other, ("2", "value")}
