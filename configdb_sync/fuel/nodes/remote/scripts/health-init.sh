# Print the name of the init system, and then "PID NAME" for each running service. The PID is 0 if it is unknown.
# Jobs that are meant to end are left out. Then print "stopped NAME" for each that is neither running nor starting.
set -f
if has_systemd; then
    units=$(systemctl list-units --type=service --state=running --full --plain --no-legend --no-pager) || exit 1
    echo systemd
    for unit in $(printf '%s\n' "$units" | awk '{ print $1 }'); do
        properties=$(systemctl show --property=MainPID,Transient,TriggeredBy -- "$unit") || exit 1
        case $properties in *Transient=yes* | *.timer*) continue ;; esac
        pid=${properties#*MainPID=}
        printf '%s %s\n' "${pid%%[!0-9]*}" "${unit%.service}"
    done
    # A unit that waits for another one is inactive too, but has a job.
    systemctl list-units --type=service --all --state=failed,inactive --full --plain --no-legend --no-pager |
        awk '$3 ~ /^(failed|inactive)$/ && $5 !~ /start$/ && sub(/\.service$/, "", $1) { print "stopped", $1 }'
elif has_upstart; then
    jobs=$(initctl list) || exit 1
    echo upstart
    # A job without a process only marks a state, such as a network interface that is up.
    printf '%s\n' "$jobs" | sed -n 's/^\([^[:space:]].*\) start\/running, process \([0-9]*\)$/\2 \1/p' |
        while read -r pid job; do
            grep -qsx ' *task *' "/etc/init/${job%% *}.conf" || printf '%s %s\n' "$pid" "$job"
        done
    printf '%s\n' "$jobs" | sed -n 's/^\([^[:space:]].*\) stop\/waiting$/stopped \1/p'
else
    echo none
fi
