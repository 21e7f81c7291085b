# Arguments: SECONDS APIS
# APIS is a JSON list. Send invalid credentials to each listed API that listens on this node, and report "api:NAME"
# as up if it rejects them, as down after a server error, or else as unknown.
run_probes apis "$@"
