# Arguments: SECONDS APIS
# Send made-up credentials to each of the APIS, a JSON list, that listens on this node. Print "STATUS NAME" for each.
# The HTTP status is 0 if there was no response in SECONDS.
run_probes apis "$@"
