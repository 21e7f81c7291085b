# Arguments: (FILE TITLES)...
# Replace these options' lines with those that options-save.sh has kept. Other lines stay, even if they are newer.
umask 077
restore() {
    saved=$(locate_saved_lines "$1")
    [ -e "$saved" ] || { echo "the old lines of $1 were not kept" >&2; return 1; }
    file=$(readlink -f -- "$1") || return 1
    new=${file%/*}/.${file##*/}.configdb-sync
    trap 'rm -f -- "$new"' EXIT
    # The copy has the file's owner and mode. A daemon that starts meanwhile reads one whole file or the other.
    cp -p --remove-destination -- "$file" "$new" && scan_ini "$2" '
        FILENAME == ARGV[1] { if (title != "") old[title] = old[title] $0 "\n"; next }
        title == "" { print; next }
        title in old { printf "%s", old[title]; delete old[title] }
        END { for (title in old) printf "[%s]\n%s", sections[title], old[title] }' "$saved" "$file" >"$new" || return 1
    # A file that is left alone keeps its time, so its readers need no restart.
    cmp -s -- "$file" "$new" && return
    dd if=/dev/null of="$new" conv=notrunc,fsync status=none && mv -f -- "$new" "$file"
}
status=0
while [ $# -gt 0 ]; do
    [ ! -e "$1" ] || (restore "$1" "$2") || status=1
    shift 2
done
exit $status
