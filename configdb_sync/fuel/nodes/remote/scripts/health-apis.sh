# Arguments: SECONDS APIS
# APIS is a JSON list. Send invalid credentials to each listed API that listens on this node, and print "STATUS NAME".
# STATUS is the HTTP status, or 0 if there was no response within SECONDS.
run_probes apis "$@"
