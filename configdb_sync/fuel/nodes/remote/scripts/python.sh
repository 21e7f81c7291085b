# Arguments: ACTION INBOX PROGRAM REQUEST...
# Run a Python program, given as base64-encoded gzip, once for each request, because two services cannot be imported
# into one process. Each run writes one line of JSON to descriptor 3. INBOX is empty or a directory of inbox.sh, which
# is the working directory, and is removed afterward.
action=$1 inbox=$2 program=$3
shift 3
cd "${inbox:-/}" || exit 1
[ -z "$inbox" ] || trap 'rm -rf -- "$inbox"' EXIT
trap 'exit 1' HUP INT TERM
python=$(command -v python2.7 || command -v python3) || { echo 'Python is not installed' >&2; exit 1; }
for request do
    # Whatever the service's modules print is discarded. A traceback could quote a value.
    reply=$(printf %s "$program" | base64 -d | gzip -d | "$python" -B - "$action" "$request" 3>&1 >/dev/null 2>&1) ||
        reply='{"error": "Python failed on the node"}'
    printf '%s\n' "$reply"
done
