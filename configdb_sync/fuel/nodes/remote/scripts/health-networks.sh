# Print "up ITEM" or "down ITEM REASON" for each router and DHCP server that Neutron has assigned to this node, and for
# the L3 agent's external bridge. "listed router" and "listed dhcp" say that the node has no others of that kind.
[ -d /etc/neutron/ ] || exit 0
run_probes networks
