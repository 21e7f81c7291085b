# Print "up volume:NAME" for each of Cinder's backends that works, "down volume:NAME REASON" for each that has failed,
# and "unknown volume:NAME REASON" for each that may still be starting.
[ -d /etc/cinder/ ] || exit 0
run_probes volumes
