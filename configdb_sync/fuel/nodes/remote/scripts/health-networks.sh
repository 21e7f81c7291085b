# Arguments: SECONDS
# Print "up ITEM" or "down ITEM REASON" for each router and DHCP server that Neutron has assigned to this node, and for
# the L3 agent's external bridge. The lines "listed router" and "listed dhcp" mean that the respective list is complete.
[ -d /etc/neutron/ ] || exit 0
run_probes networks "$@"
