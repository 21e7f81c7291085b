"""``override apply`` takes the files of Fuel's ``openstack-config``."""

import re
from textwrap import indent

import pytest

from configdb_sync.basics.hiera.keys import format_key
from configdb_sync.core.overrides.parse.file import format_file, parse_file
from configdb_sync.core.overrides.parse.file_apply import check_overrides_file
from configdb_sync.errors import SettingsError
from tests.support.cloud import Cloud

RESOURCES = """
nova_config:
  x/a: {value: 1, ensure: present, notify: "Service[nova-compute]"}
  x/b: {value: 0770}
  x/c: {value: 1, ensure: absent}
  x/d.e: {value: hunter, secret: true}
service:
  nova-compute: {ensure: running}
1: 2
"""


@pytest.mark.parametrize("text", [RESOURCES, f"configuration:{indent(RESOURCES, '  ')}"], ids=["bare", "wrapped"])
def test_each_option_is_an_entry_and_the_rest_is_named(text: str) -> None:
    file = parse_file(text)
    values = {format_key(entry.key).removeprefix("nova.conf:x/"): entry.value for entry in file.content.overrides}
    assert values == {"a": 1, "b": "0770", "c.ensure": "absent", "d.e": "hunter", "d.e.secret": True}
    assert [key[-1] for key in file.left_out] == ["notify", "nova-compute", "1"]


@pytest.mark.parametrize(
    "text",
    ["configuration:", "service: {a: {}}", "nova_config: {x/a: {value: }}", "nova_config: {x/a: {value: {env: A}}}"],
)
def test_file_without_a_usable_option_is_refused(text: str) -> None:
    with pytest.raises(SettingsError):
        check_overrides_file(parse_file(text))


@pytest.mark.parametrize("parameters", ["hunter", "value:hunter", "vaule: hunter", "val\u200bue: 1", "secret: true"])
def test_option_without_a_value_is_refused(parameters: str) -> None:
    text = "nova_config:\n  x/a:\n    value: 1\n  x/b:\n    {}\n"
    with pytest.raises(SettingsError, match="x/b has no value") as caught:
        parse_file(text.format(parameters))
    assert "hunter" not in str(caught.value)
    assert [entry.value for entry in parse_file(text.format("value: 2")).content.overrides] == [1, 2]


CLEAN_FILES = [
    "configuration:\n  nova_config:\n    x/a:\n      value: 1 # why\n    x/b: { value: 'b', secret: true }\n"
    "    x/c:\n      ensure: absent\n",
    'version: 2\nname: site\noverrides:\n- key: a\n  all: true\n\n  value:\n  - "x"\n  - k: [1, b] # why\n',
]


@pytest.mark.parametrize("space", "\xa0\u2003\u2009\u200b\u202f\u3000\ufeff", ids=ascii)
@pytest.mark.parametrize("text", CLEAN_FILES, ids=["openstack-config", "overrides"])
def test_false_space_gives_the_clean_result_or_is_named(text: str, space: str) -> None:
    """Put the character in place of each space, and before and after each colon, space and line end."""
    places = [match.span() for match in re.finditer(r" |(?=[:\s])|(?<=[:\s])", text)]
    for start, end in places:
        try:
            content = parse_file(text[:start] + space + text[end:]).content
        except SettingsError as error:
            message = f"{error} {error.hint}"
        else:
            assert content == parse_file(text).content, text[:start]
            continue
        line = text.count("\n", 0, start) + 1
        assert f"U+{ord(space):04X}" in message, text[:start]
        assert f"line {line}, column {start - text.rfind('\n', 0, start)}" in message, text[:start]


@pytest.mark.parametrize("value", ["10\xa0GB", "'a:\xa0b'", "'a\u200b'", '"\u3000"'], ids=ascii)
def test_false_space_that_belongs_to_a_value_survives_an_export(value: str) -> None:
    content = parse_file(f"nova_config:\n  x/a:\n    value: {value} #\xa0why\n").content
    assert content.overrides[0].value == value.strip("'\"")
    assert parse_file(format_file(content)).content == content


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
