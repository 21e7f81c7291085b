# Print what Pacemaker does in a partition without a quorum, or nothing on a node that merely has Pacemaker installed.
grep -qs '<primitive' /var/lib/pacemaker/cib/cib.xml || exit 0
crm_attribute --type crm_config --name no-quorum-policy --query --quiet --default stop
