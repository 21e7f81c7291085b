# Arguments: INBOX ACTION PROGRAM REQUEST...
# Run a Python program that is given as base64-encoded gzip. Each request runs in a separate process, because two
# services cannot be imported into the same process. Each process writes one line of JSON to descriptor 3.
# INBOX may be empty. Otherwise, it becomes the working directory, where entry_point.py reads the upload.
action=$1 program=$2
shift 2
cd "${inbox:-/}" || exit 1
[ -z "$inbox" ] || print_upload >upload.json || { echo 'the upload is corrupted, or /var/run is full' >&2; exit 1; }
python=$(command -v python2.7 || command -v python3) || { echo 'Python is not installed' >&2; exit 1; }
for request do
    # Discard standard output and standard error, because a traceback could reveal an option value.
    reply=$(printf %s "$program" | base64 -d | gzip -d | "$python" -B - "$action" "$request" 3>&1 >/dev/null 2>&1) ||
        reply='{"error": "Python failed on the node"}'
    printf '%s\n' "$reply"
done
