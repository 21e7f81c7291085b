"""Text that Fuel did not write is masked for tenants, and Fuel's own data remains readable."""

from typing import Any

import pytest

from configdb_sync.basics.common.masking import Masker, erase_digests
from configdb_sync.core.overrides.model.tenant_secrets import SecretScan, TenantSecrets

MASK = "<masked 00000000>"
TOKEN = "7c1e90ab-52d4-f3a8-06be-91d27c44e0f5"
METADATA = {"class": "plugin", "label": "Disk array", "plugin_version": "3.0.0", "plugin_id": 4, "enabled": True}


def mask(**documents: Any) -> Any:
    """Return a node's documents as a tenant sees them. ``__`` in the name of a data source means ``/``."""
    scan = SecretScan()
    for name, document in documents.items():
        scan.add(name.replace("__", "/"), document, is_from_node=True)
    secrets = scan.finish()
    return {
        name: erase_digests(secrets.extend_masker(Masker(b"key"), name.replace("__", "/"), document).mask((), document))
        for name, document in documents.items()
    }


def build_settings(value: Any) -> dict[str, Any]:
    return {"array": {"metadata": METADATA, "field": value}}


def build_deployment_data(value: Any) -> dict[str, Any]:
    """Put a value in every place where Nailgun serializes a plugin's field."""
    node = {"uid": "2", "role": "compute", "bmc": {"field": value}}
    return {
        "array": {"metadata": {**METADATA, "versions": [{"field": {"value": value}}]}, "field": value},
        "nodes": [node],
        "network_metadata": {"nodes": {"node-2": {"uid": "2", "network_roles": {"ex": "10.0.0.2"}}}},
        "network_scheme": {
            "interfaces": {"eth0": {"vendor_specific": {"driver": "e1000", "field": value}}},
            "transformations": [{"action": "add-bond", "interface_properties": {"vendor_specific": {"field": value}}}],
            "endpoints": {"br-ex": {"vendor_specific": {"phy_interfaces": ["eth0"]}}},
        },
    }


@pytest.mark.parametrize(
    ("value", "expected"),
    [
        *((text, MASK) for text in (TOKEN, "word", "1234", "10.0.0.2", "two\nlines")),
        (["one", "two"], [MASK, MASK]),
        ({"name": "a.lic", "content": "text"}, {"name": MASK, "content": MASK}),
        *((value, value) for value in (True, "false", 8080, "", None)),
    ],
)
def test_text_is_masked_in_every_kind_of_field(value: Any, expected: Any) -> None:
    assert mask(astute=build_deployment_data(value))["astute"] == build_deployment_data(expected)


def test_block_that_is_newer_than_the_scan_is_masked() -> None:
    assert TenantSecrets().extend_masker(Masker(b"key"), "astute", build_settings("word")).is_secret(["array", "field"])


def test_setting_does_not_hide_a_name_that_looks_like_a_token() -> None:
    fuel_data = {"cluster": {"name": "Production-DC1"}, "hosts": {"cmp01r12dc1a-7": 7}}
    settings = build_settings(["Production-DC1", "cmp01r12dc1a-7"])
    assert mask(astute=settings | fuel_data)["astute"] == build_settings([MASK, MASK]) | fuel_data


def test_own_settings_are_visible() -> None:
    document = {"configdb-sync": {"metadata": METADATA, "configdb": "embedded"}}
    assert mask(astute=document)["astute"] == document


@pytest.mark.parametrize(
    "data_source",
    [
        *("plugins__array", "override__plugins", "override__common", "override__node", "override__hostname"),
        *("class__nova", "module__nova", "override__class__nova", "override__module__nova"),
        *("override__configuration", "override__configuration__role", "common", "sites__east"),
    ],
)
def test_foreign_file_shows_only_values_that_are_known_to_be_public(data_source: str) -> None:
    astute = {**build_settings("word"), "access": {"user": "admin", "password": "sesame"}}
    hidden = ["word", "https://array/word", "d29yZA==", "outdated", 482913, "sesame"]
    visible = ["admin", "10.9.0.1", "10.9.0.0/24", 8086, "8086", False]
    document = mask(astute=astute, **{data_source: {"hidden": hidden, "visible": visible, TOKEN: 1}})[data_source]
    assert document == {"hidden": [MASK] * len(hidden), "visible": visible, "<masked 00000002>": 1}


@pytest.mark.parametrize(
    ("source", "copy"),
    [
        ({"astute": build_settings(TOKEN)}, f"https://array/{TOKEN}/volumes"),
        ({"cluster": build_settings(f"host=array\napi={TOKEN}")}, TOKEN),
        ({"astute": build_settings("open sesame")}, "https://array/?q=open%20sesame"),
        ({"astute": {"nodes": build_deployment_data("open sesame")["nodes"]}}, "open sesame"),
        ({"override__common": {"array": {"field": "open sesame"}}, "astute": build_settings("")}, "open sesame"),
        ({"astute": build_settings("rotated"), "plugins__array": {"outdated": TOKEN}}, TOKEN),
    ],
)
def test_copy_in_another_data_source_is_masked(source: dict[str, Any], copy: str) -> None:
    assert mask(**source, globals={"copy": copy})["globals"] == {"copy": MASK}


@pytest.mark.parametrize("name", ["admin", "10.0.0.0/24", "RegionOne", "primary-controller", "enp129s0f1", "a.example"])
def test_setting_does_not_hide_a_name_that_fuel_uses(name: str) -> None:
    fuel_data = {"note": f"uses {name}", "names": {name: name}}
    documents = mask(astute=build_settings(name) | fuel_data, globals=fuel_data)
    assert documents == {"astute": build_settings(MASK) | fuel_data, "globals": fuel_data}


@pytest.mark.parametrize(
    ("computed", "secret"),
    [
        ({"ldap": {"bind": "outdated"}}, "sesame"),
        ({"other": {"name": "sesame"}}, "sesame"),
        ({"other": {"name": 482913}}, 482913),
        ({"other": {"name": "bind with hunter2 now"}}, "hunter2"),
        ({"other": {"name": "https://ldap/?q=open%20sesame"}}, "open sesame"),
    ],
)
@pytest.mark.parametrize("data_source", ["globals", "nodes", "override__configuration__default_route"])
@pytest.mark.parametrize("original", ["present", "changed", "missing"])
def test_copy_of_an_operators_value_is_masked_in_computed_files(
    computed: dict[str, Any], secret: object, data_source: str, original: str
) -> None:
    """The original is also missing if its file is no data source. ``other.name`` is one of Fuel's keys."""
    operators = {"present": {"ldap": {"bind": secret}}, "changed": {"ldap": {"bind": "new"}}, "missing": {}}[original]
    fuel_data = {"backend": "swift", "level": "WARN", "hosts": "10.0.0.2:5673, 10.0.0.3:5673", "ttl": "604800"}
    documents = {"astute": {"other": {"name": "swift"}}, data_source: computed | fuel_data}
    document = mask(override__common=operators, **documents)[data_source]
    assert document == {key: dict.fromkeys(block, MASK) for key, block in computed.items()} | fuel_data


def test_token_that_is_a_key_is_masked_in_globals_without_its_original() -> None:
    assert TOKEN not in str(mask(globals={"users": {TOKEN: 1}}))


@pytest.mark.parametrize(("copy", "operators"), [("outdated", {}), ("", {"ldap_bind": ""})])
def test_override_of_a_copied_key_is_masked_in_globals(copy: str, operators: dict[str, str]) -> None:
    scan = SecretScan()
    scan.add("globals", {"ldap_bind": copy}, is_from_node=True)
    scan.add("override/common", operators, is_from_node=True)
    scan.add("globals", {"ldap_bind": "sesame"}, is_from_node=False)
    assert scan.finish().extend_masker(Masker(b"key"), "globals", {"ldap_bind": "sesame"}).is_secret(["ldap_bind"])


@pytest.mark.parametrize(
    ("overrides", "is_masked"), [({"region": "east"}, False), ({"bind": "east"}, True), ({}, True)]
)
def test_copy_of_an_override_is_visible_only_while_the_override_is(overrides: dict[str, str], is_masked: bool) -> None:
    scan = SecretScan()
    scan.add("astute", {"region": "west"}, is_from_node=True)
    scan.add("astute", overrides, is_from_node=False)
    scan.add("globals", {"copy": "east"}, is_from_node=True)
    assert scan.finish().extend_masker(Masker(b"key"), "globals", {"copy": "east"}).is_secret(["copy"]) is is_masked


@pytest.mark.parametrize("data_source", ["astute", "globals"])
def test_override_is_visible_only_for_a_key_of_fuel(data_source: str) -> None:
    overrides = {"dns": {"servers": ["one", "two"], "added": "sesame"}, "motto": "sesame"}
    scan = SecretScan()
    scan.add(data_source, overrides, is_from_node=False)
    scan.add(data_source, {"dns": {"servers": ["10.0.0.2"]}}, is_from_node=True)
    masker = scan.finish().extend_masker(Masker(b"key"), data_source, overrides)
    assert erase_digests(masker.mask((), overrides)) == {
        "dns": {"servers": ["one", "two"], "added": MASK},
        "motto": MASK,
    }


def test_service_option_is_masked_even_if_fuel_has_written_it() -> None:
    def build_options(value: str) -> dict[str, Any]:
        return {"configuration": {"keystone_config": {"ldap/suffix": {"value": value}, "ldap/page_size": {"value": 9}}}}

    documents = mask(astute=build_options("sesame"), override__configuration__cluster=build_options("sesame"))
    assert list(documents.values()) == [build_options(MASK)] * 2
