"""One resolver for node names, roles and levels."""

import pytest

from configdb_sync.configdb.client.addresses import Addresses
from configdb_sync.core.inventory.nodes import AmbiguousNodeError, Inventory, Node, UnknownNodeError
from configdb_sync.errors import SettingsError

CONTROLLER = Node("1", (("rack", "a"), ("nodes", "n-1")), "api.example.com", "2", ("primary-controller",))
COMPUTE = Node("2", (("rack", "b"), ("nodes", "n-2")), "kvm.example.com", "Big box", ("compute", "cinder"))
STORAGE = Node("3", (("rack", "b"), ("nodes", "n-3")), "api.example.org", None, ("cinder",))
INVENTORY = Inventory(Addresses(5, (("rack", "%{rack}"), ("nodes", "n-%{uid}"))), (CONTROLLER, COMPUTE, STORAGE))


@pytest.mark.parametrize("name", ["2", "node-2", "KVM.example.com", "kvm", "big box", "n-2"])
def test_every_alias_resolves_and_ids_take_precedence_over_names(name: str) -> None:
    """The controller is named "2" in the Fuel UI, but "2" is also the compute node's ID."""
    assert INVENTORY.resolve(name) == COMPUTE
    assert INVENTORY.resolve_levels((("nodes", name),)) == COMPUTE.levels


def test_shared_name_is_ambiguous() -> None:
    with pytest.raises(AmbiguousNodeError, match="1, 3"):
        INVENTORY.resolve_id("api")


def test_typos_get_suggestions() -> None:
    with pytest.raises(UnknownNodeError, match="did you mean kvm"):
        INVENTORY.resolve("kvn")
    with pytest.raises(UnknownNodeError, match="did you mean compute"):
        INVENTORY.select(roles=["comptue"])


@pytest.mark.parametrize("name", ["07", "-7", "²", "node-", "new.example.com"])
def test_node_that_is_not_in_the_inventory_can_only_be_named_by_id(name: str) -> None:
    assert INVENTORY.resolve_id("7") == INVENTORY.resolve_id("node-7") == "7"
    with pytest.raises(UnknownNodeError):
        INVENTORY.resolve_id(name)


def test_selection_is_the_union_of_names_and_roles() -> None:
    assert INVENTORY.select() == [CONTROLLER, COMPUTE, STORAGE]
    assert INVENTORY.select(["kvm", "2"], ["cinder"]) == [COMPUTE, STORAGE]
    assert INVENTORY.select(roles=["controller"]) == INVENTORY.select(roles=["primary-controller"]) == [CONTROLLER]


def test_wrong_outer_level_is_rejected_and_new_node_requires_all_levels() -> None:
    with pytest.raises(SettingsError, match="rack=b"):
        INVENTORY.resolve_levels((("rack", "a"), ("nodes", "2")))
    with pytest.raises(SettingsError, match="each level"):
        INVENTORY.resolve_levels((("nodes", "7"),), allow_new=True)
    assert INVENTORY.resolve_levels((("rack", "c"), ("nodes", "7")), allow_new=True)[-1] == ("nodes", "n-7")
