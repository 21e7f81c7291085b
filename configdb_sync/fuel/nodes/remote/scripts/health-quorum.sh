# Print Pacemaker's no-quorum-policy. Print nothing if Pacemaker has no resources configured on this node.
grep -qs '<primitive' /var/lib/pacemaker/cib/cib.xml || exit 0
crm_attribute --type crm_config --name no-quorum-policy --query --quiet --default stop
