# Arguments: PROGRAM...
# Print one XML document: this node's name, the cluster's status and constraints, and each program's oldest process.
# Print nothing on a node that merely has Pacemaker installed.
grep -qs '<primitive' /var/lib/pacemaker/cib/cib.xml || exit 0
# The old option goes first, because old versions can reply to an unknown one with their help and exit code 0.
status=$(crm_mon --inactive --as-xml 2>/dev/null) || status=$(crm_mon --inactive --output-as=xml) || exit 1
# The other sections of the configuration hold passwords.
constraints=$(cibadmin --query --scope constraints) && node=$(crm_node --name) || exit 1
processes=$(query_daemons processes "$@") || exit 1
echo "<cluster node=\"$node\">"
# Attributes and reasons are an agent's free text, which old versions do not even escape.
printf '%s\n' "$status" "$constraints" |
    sed '/^<?xml/d; /<attribute /d; /<operation_history /d; s/ exitreason=".*" exitcode=/ exitcode=/'
printf '%s\n' "$processes" | awk 'NF && !seen[$2]++ { printf "<process program=\"%s\" pid=\"%s\"/>\n", $2, $1 }'
echo '</cluster>'
