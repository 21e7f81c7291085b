# Print byte ranges of files. Arguments: path, offset and length of each chunk.
#
# Each chunk has five lines, which are empty where they do not apply:
#   1. the state before reading: KIND MODE OWNER GROUP SIZE TIME DEVICE INODE, following symlinks
#   2. the SHA-256 of the whole file, if the offset is 0
#   3. the chunk, as base64-encoded gzip
#   4. the state after reading
#   5. the error message in base64, if the file cannot be read
print_state() { find -L "$1" -maxdepth 0 -printf '%y %m %U %G %s %T@ %D %i' 2>/dev/null; echo; }
while [ $# -ge 3 ]; do
    print_state "$1"
    if [ -f "$1" ]; then
        [ "$2" != 0 ] || sha256sum <"$1" 2>/dev/null | head -c 64
        echo
        tail -c "+$(($2 + 1))" -- "$1" 2>/dev/null | head -c "$3" | gzip -1 | base64 -w 0
        echo
        print_state "$1"
        head -c 1 -- "$1" 2>&1 >/dev/null | tail -n 1 | head -c 300 | base64 -w 0
    else
        echo && echo && echo
    fi
    echo
    shift 3
done
