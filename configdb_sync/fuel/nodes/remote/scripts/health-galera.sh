# Print "VARIABLE<tab>VALUE" for the state of the local Galera member. Print nothing on other nodes.
# This file has the member's own address, whereas root's .my.cnf may lead to another member through the virtual IP.
settings=/etc/wsrepclustercheckrc
# A package also installs it on nodes without a database.
[ -f "$settings" ] && [ -f /var/lib/mysql/grastate.dat ] || exit 0
# The file is a shell script, but it need not belong to root, so it is not run.
get_setting() { sed -n "s/^MYSQL_$1=\"\{0,1\}\([^\"]*\).*/\1/p" "$settings"; }
MYSQL_PWD=$(get_setting PASSWORD) mysql --no-defaults --local-infile=0 --batch --skip-column-names \
    --connect-timeout=10 --host="$(get_setting HOST)" --port="$(get_setting PORT)" --user="$(get_setting USERNAME)" \
    --execute="SHOW STATUS LIKE 'wsrep_local_state_comment'; SHOW STATUS LIKE 'wsrep_cluster_status'"
