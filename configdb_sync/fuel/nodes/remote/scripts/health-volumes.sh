# Arguments: SECONDS
# Print one line per Cinder backend: "up volume:NAME" if it works, "down volume:NAME REASON" if it has failed, or
# "unknown volume:NAME REASON" if it may still be starting.
[ -d /etc/cinder/ ] || exit 0
run_probes volumes "$@"
