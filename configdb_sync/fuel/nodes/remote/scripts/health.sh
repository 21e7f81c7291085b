# Arguments: DAEMONS_PROGRAM NODE_LAYOUT PROBES_PROGRAM [NAME COMMAND]...
# Run the commands concurrently. Print "NAME out LINE" and "NAME err LINE" for their output, and "NAME exit CODE".
export daemons_program="$1" node_layout="$2" probes_program="$3"
shift 3
add_prefix() {
    while IFS= read -r line || [ -n "$line" ]; do printf '%s %.4000s\n' "$1" "$line"; done
}
run() {
    { sh -c "$2" 3>&-; echo "$1 exit $?" >&3; } | add_prefix "$1 out" >&3
}
# Each line is one write to a pipe, so the lines of different commands do not mix. That holds only up to 4096 bytes,
# which is why add_prefix truncates the lines.
while [ $# -gt 0 ]; do
    { run "$1" "$2" 2>&1 | add_prefix "$1 err"; } 3>&1 &
    shift 2
done | cat
