# Arguments: DIRECTORY PROGRAM (TYPE PROJECT FILE)...
# Run describe_options.py, given as base64-encoded gzip, and print one line of JSON for each file. Then remove the
# directory. Each file has its own process, because two services cannot be imported into one.
directory=$1
program=$2
shift 2
cd "$directory" || exit 1
trap 'rm -rf -- "$directory"' EXIT
trap 'exit 1' HUP INT TERM
python=$(command -v python2.7 || command -v python3) || { echo 'Python is not installed' >&2; exit 1; }
while [ $# -gt 0 ]; do
    # Whatever the service's modules print is discarded. A traceback could quote a value.
    if printf %s "$program" | base64 -d | gzip -d | "$python" -B - "$1" "$2" "$3" >/dev/null 2>&1; then
        cat "$1.json"
    else
        echo '{"error": "Python failed while it listed the options"}'
    fi
    shift 3
done
