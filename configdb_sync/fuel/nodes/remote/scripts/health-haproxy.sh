# Arguments: NODE_ID
# Print the header and this node's rows of HAProxy's statistics, as CSV.
[ -S /var/lib/haproxy/stats ] || exit 0
rows=$(echo 'show stat' | socat -t 60 - UNIX-CONNECT:/var/lib/haproxy/stats) && [ -n "$rows" ] || exit 1
host=$(uname -n)
# Fuel names HAProxy servers after the node ID, regardless of the host name. Columns after the 22nd are dropped, because
# they can contain text from a server's response.
printf '%s\n' "$rows" | cut -d , -f 1-22 |
    awk -F , -v node="node-$1" -v host="${host%%.*}" '{ split($2, name, ".") } NR == 1 || name[1] == node || name[1] == host'
