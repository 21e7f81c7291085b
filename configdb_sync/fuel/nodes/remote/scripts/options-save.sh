# Arguments: (FILE TITLES)...
# Keep the present lines of these options for options-restore.sh, instead of those that were kept before.
umask 077
rm -rf -- "$SAVED_DIRECTORY" || exit 1
while [ $# -gt 0 ]; do
    if [ -e "$1" ]; then
        mkdir -p -- "$SAVED_DIRECTORY" && lines=$(scan_ini "$2" '/^\[/ || title != ""' "$1") &&
            printf '%s\n' "$lines" | dd of="$(locate_saved_lines "$1")" conv=fsync status=none || exit 1
    fi
    shift 2
done
