# Print "VARIABLE<tab>VALUE" for the state of the local Galera member. Print nothing on other nodes.
# Use this file because it contains the local member's address. Root's .my.cnf may connect to another member through the
# virtual IP.
settings=/etc/wsrepclustercheckrc
# Check for Galera's state file too, because a package installs the settings file even on nodes without a database.
[ -f "$settings" ] && [ -f /var/lib/mysql/grastate.dat ] || exit 0
# Parse the settings file instead of sourcing it, because it may not be owned by root.
get_setting() { sed -n "s/^MYSQL_$1=\"\{0,1\}\([^\"]*\).*/\1/p" "$settings"; }
MYSQL_PWD=$(get_setting PASSWORD) mysql --no-defaults --local-infile=0 --batch --skip-column-names \
    --connect-timeout=10 --host="$(get_setting HOST)" --port="$(get_setting PORT)" --user="$(get_setting USERNAME)" \
    --execute="SHOW STATUS LIKE 'wsrep_local_state_comment'; SHOW STATUS LIKE 'wsrep_cluster_status'"
