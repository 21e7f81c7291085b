# Arguments: SECONDS
# Report the L3 agent's external bridge, and each router and DHCP server that Neutron has assigned to this node, as up
# or down. The state "listed" means that the list of routers or DHCP servers is complete.
[ -d /etc/neutron/ ] || exit 0
run_probes networks "$@"
