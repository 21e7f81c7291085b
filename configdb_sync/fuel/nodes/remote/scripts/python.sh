# Arguments: ACTION INBOX PROGRAM REQUEST...
# Run a Python program that is given as base64-encoded gzip. Each request runs in a separate process, because two
# services cannot be imported into the same process. Each process writes one line of JSON to descriptor 3.
# INBOX is either empty or a directory that inbox.sh created. It is used as the working directory and removed afterward.
action=$1 inbox=$2 program=$3
shift 3
cd "${inbox:-/}" || exit 1
[ -z "$inbox" ] || trap 'rm -rf -- "$inbox"' EXIT
trap 'exit 1' HUP INT TERM
python=$(command -v python2.7 || command -v python3) || { echo 'Python is not installed' >&2; exit 1; }
for request do
    # Discard standard output and standard error, because a traceback could reveal an option value.
    reply=$(printf %s "$program" | base64 -d | gzip -d | "$python" -B - "$action" "$request" 3>&1 >/dev/null 2>&1) ||
        reply='{"error": "Python failed on the node"}'
    printf '%s\n' "$reply"
done
