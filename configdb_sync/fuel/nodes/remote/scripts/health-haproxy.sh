# Arguments: NODE_ID
# Print the header and this node's rows of HAProxy's statistics, as CSV.
[ -S /var/lib/haproxy/stats ] || exit 0
rows=$(echo 'show stat' | socat -t 60 - UNIX-CONNECT:/var/lib/haproxy/stats) && [ -n "$rows" ] || exit 1
host=$(uname -n)
# Fuel names a server after the node's ID, whatever its host name. Later columns can quote a server's response.
printf '%s\n' "$rows" | cut -d , -f 1-22 |
    awk -F , -v node="node-$1" -v host="${host%%.*}" '{ split($2, name, ".") } NR == 1 || name[1] == node || name[1] == host'
