# Print "osd.ID up|down in|out EPOCH" for each local OSD, where EPOCH is when it last came up. Then print "mon.NAME" for
# each local monitor, and the quorum's status as JSON. Print nothing on a node that is only a client.
list_daemons() { ls "/var/lib/ceph/$1" 2>/dev/null | sed -n "s/^ceph-\([[:alnum:]._-]*\)\$/$1.\1/p"; }
osds=$(list_daemons osd)
monitors=$(list_daemons mon)
if [ -n "$osds" ]; then
    map=$(ceph osd dump) || exit 1
    for osd in $osds; do
        printf '%s\n' "$map" | sed -n "s/^\($osd [a-z]*\)  *\([a-z]*\) .* up_from \([0-9]*\) .*/\1 \2 \3/p"
    done
fi
[ -n "$monitors" ] || exit 0
echo "$monitors"
# The compact format is one long line, which could mix with the output of other checks.
ceph quorum_status --format json-pretty
