# Functions for the scripts that inspect daemons. They use daemons.py to identify the daemon processes. health.sh and
# restart.sh receive that program and the node layout as their first arguments, and store them in $daemons_program and
# $node_layout.

# Print lines of "NUMBER NAME". The arguments are one of these queries:
#   jobs                      the main process of each running job, or 0 if it has none, and the "age" and "uptime" lines
#   apache                    Apache's main process
#   processes PROGRAM...      the main process of each daemon, the oldest first
#   connections PROGRAM...    0 for each daemon, and the inode of each of its connections to a broker
query_daemons() { run_program "$daemons_program" "$@"; }

# Run probes.py. This works only under health.sh, which sets $probes_program.
run_probes() { run_program "$probes_program" "$@"; }

run_program() (
    source=$1
    shift
    python=$(command -v python2.7 || command -v python3) || { echo 'Python is not installed' >&2; exit 1; }
    printf %s "$source" | base64 -d | gzip -d | "$python" -B - "$node_layout" "$@"
)

# These functions print process IDs, and fail if no process is found.
find_processes() { query_daemons processes "$1" | grep -o '^[0-9]*'; }
find_apache() { query_daemons apache | grep -o '^[0-9]*'; }

has_systemd() { [ -d /run/systemd/system ]; }
has_upstart() { initctl version 2>/dev/null | grep -q upstart; }
