# Print the name of the init system, and then "PID NAME" for each running service. The PID is 0 if it is unknown.
set -f
if [ -d /run/systemd/system ]; then
    units=$(systemctl list-units --type=service --state=running --full --plain --no-legend --no-pager) || exit 1
    echo systemd
    for unit in $(printf '%s\n' "$units" | awk '{ print $1 }'); do
        pid=$(systemctl show --property=MainPID -- "$unit") || exit 1
        printf '%s %s\n' "${pid#MainPID=}" "${unit%.service}"
    done
elif initctl version 2>/dev/null | grep -q upstart; then
    jobs=$(initctl list) || exit 1
    echo upstart
    # A job without a process only marks a state, such as a network interface that is up.
    printf '%s\n' "$jobs" | sed -n 's/^\([^[:space:]].*\) start\/running, process \([0-9]*\)$/\2 \1/p'
else
    echo none
fi
