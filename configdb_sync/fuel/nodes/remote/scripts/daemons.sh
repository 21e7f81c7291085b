# Functions for the scripts that look at daemons. daemons.py decides what a daemon is. health.sh and restart.sh get that
# program and the node's layout as their first arguments, and set $daemons_program and $node_layout.

# Print lines of "NUMBER NAME". The arguments are one of these queries:
#   jobs                      the main process of each running job, or 0 if it has none
#   apache                    Apache's main process
#   processes PROGRAM...      the main process of each daemon, the oldest first
#   connections PROGRAM...    0 for each daemon, and the inode of each of its connections to a broker
query_daemons() { run_program "$daemons_program" "$@"; }

# Run probes.py, which only health.sh has.
run_probes() { run_program "$probes_program" "$@"; }

run_program() (
    source=$1
    shift
    python=$(command -v python2.7 || command -v python3) || { echo 'Python is not installed' >&2; exit 1; }
    printf %s "$source" | base64 -d | gzip -d | "$python" -B - "$node_layout" "$@"
)

# These print process IDs, and fail if there are none.
find_processes() { query_daemons processes "$1" | grep -o '^[0-9]*'; }
find_apache() { query_daemons apache | grep -o '^[0-9]*'; }

has_systemd() { [ -d /run/systemd/system ]; }
has_upstart() { initctl version 2>/dev/null | grep -q upstart; }
