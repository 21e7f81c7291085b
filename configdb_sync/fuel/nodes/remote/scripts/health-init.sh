# Print the name of the init system, and then "PID NAME" for each running service. The PID is 0 if it is unknown.
# One-shot jobs are omitted. Then print "age SECONDS" for the youngest daemon, "uptime SECONDS" for the init system, and
# "stopped NAME" for each service that is neither running nor starting.
if has_systemd; then
    echo systemd
    query_daemons jobs || exit 1
    # Skip units that have a pending start job. They are inactive only because they are waiting for another unit.
    systemctl list-units --type=service --all --state=failed,inactive --full --plain --no-legend --no-pager |
        awk '$3 ~ /^(failed|inactive)$/ && $5 !~ /start$/ && sub(/\.service$/, "", $1) { print "stopped", $1 }'
elif has_upstart; then
    echo upstart
    query_daemons jobs || exit 1
    initctl list | sed -n 's/^\([^[:space:]].*\) stop\/waiting$/stopped \1/p'
else
    echo none
fi
