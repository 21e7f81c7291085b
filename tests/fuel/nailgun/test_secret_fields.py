"""The fields that the Fuel UI treats as secret."""

import pytest

from configdb_sync.fuel.nailgun import model
from configdb_sync.fuel.nailgun.connect import connect
from tests.support.nailgun import load_nailgun, serve_nailgun


@pytest.mark.needs("real-data")
@pytest.mark.parametrize("release", ["9.0.1", "newton"])
def test_fields_of_recorded_attributes_are_keys_of_the_deployment_data(release: str) -> None:
    nailgun = load_nailgun(release)
    fields = model.parse_cluster_secret_fields(nailgun.attributes)
    assert fields == {("access", "password"), ("configdb-sync", "password")}
    assert all(name in nailgun.deployment[0][section] for section, name in fields)


@pytest.mark.needs("real-data")
@pytest.mark.parametrize(("release", "names"), [("9.0.1", ()), ("9.2", ("port_code", "lag_code"))])
def test_fields_of_nics_and_bonds_are_keys_of_the_network_scheme(release: str, names: tuple[str, ...]) -> None:
    nailgun = load_nailgun(release)
    nailgun.nic_attributes = {"plugin": {"port_code": {"type": "password"}}, "mtu": {"value": {"type": "number"}}}
    nailgun.bond_attributes = {"plugin": {"lag_code": {"type": "file"}}, "type__": {"type": "hidden", "value": None}}
    with serve_nailgun(nailgun) as url, connect(url, environ=nailgun.login) as client:
        fields = client.get_interface_secret_fields(str(nailgun.nodes[0]["id"]))
        assert fields == {("vendor_specific", name) for name in names}
        assert client.get_interface_secret_fields("999") == frozenset()


def test_fields_are_found_despite_malformed_neighbors() -> None:
    versions = [{"old_pin": {"type": "password"}}, {"license": {"type": "file"}, "mode": {"type": "hidden"}}]
    sections = {
        "common": {"pin": {"type": "password"}, "odd": {"type": []}},
        "plugin": {"metadata": {"versions": versions}},
        "broken": {"metadata": {"versions": 1}, "pin": {"type": "password"}},
        "empty": None,
    }
    assert model.parse_cluster_secret_fields({"editable": sections}) == {
        ("pin",),
        ("plugin", "old_pin"),
        ("plugin", "license"),
        ("broken", "pin"),
    }
