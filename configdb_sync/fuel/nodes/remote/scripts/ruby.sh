# Run a Ruby program. Arguments: the program as base64-encoded gzip, then its arguments.
program=$1
shift
command -v ruby >/dev/null || { echo 'sh: ruby is not installed' >&2; exit 1; }
printf %s "$program" | base64 -d | gzip -d | exec ruby - "$@"
