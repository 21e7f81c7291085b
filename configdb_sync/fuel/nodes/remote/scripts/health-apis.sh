# Arguments: SECONDS APIS
# APIS is a JSON list. Send invalid credentials to each listed API that listens on this node, and print "up api:NAME"
# if it rejects them, "down api:NAME REASON" after a server error, or else "unknown api:NAME REASON".
run_probes apis "$@"
