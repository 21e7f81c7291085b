# Functions for the scripts that look at daemons.

# Arguments: PROGRAM [OPTION OF PGREP]...
find_processes() {
    pattern="^([^ ]*python[^ ]*( -[^ ]+)* )?([^ ]*/)?$1( |\$)"
    shift
    pgrep "$@" -f "$pattern"
}

find_apache() {
    apache_pid=$(cat /var/run/apache2/apache2.pid 2>/dev/null) && kill -0 "$apache_pid" 2>/dev/null && echo "$apache_pid"
}

has_systemd() { [ -d /run/systemd/system ]; }
has_upstart() { initctl version 2>/dev/null | grep -q upstart; }
