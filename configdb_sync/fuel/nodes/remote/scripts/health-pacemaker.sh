# Arguments: PROGRAM...
# Print one XML document: this node's name, the cluster's status and constraints, and the programs' processes.
# Print nothing if Pacemaker has no resources configured on this node.
grep -qs '<primitive' /var/lib/pacemaker/cib/cib.xml || exit 0
# Try the old option first, because old versions can respond to an unknown option with their help text and exit code 0.
status=$(crm_mon --inactive --as-xml 2>/dev/null) || status=$(crm_mon --inactive --output-as=xml) || exit 1
# Query only the constraints, because the other configuration sections contain passwords.
constraints=$(cibadmin --query --scope constraints) && node=$(crm_node --name) || exit 1
processes=$(query_daemons processes "$@") || exit 1
echo "<cluster node=\"$node\">"
# Remove attributes and exit reasons. They contain free text from resource agents, which old versions do not escape.
printf '%s\n' "$status" "$constraints" |
    sed '/^<?xml/d; /<attribute /d; /<operation_history /d; s/ exitreason=".*" exitcode=/ exitcode=/'
printf '%s\n' "$processes" | awk 'NF { printf "<process program=\"%s\" pid=\"%s\"/>\n", $2, $1 }'
echo '</cluster>'
