# Arguments: SECONDS
# Report each Cinder backend as up if it works, as down if it has failed, or as unknown if it may still be starting.
[ -d /etc/cinder/ ] || exit 0
run_probes volumes "$@"
