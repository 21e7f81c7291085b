# Print all settings files below the given directories as one base64-encoded gzip stream.
# Arguments:
#   1     the root directory for the service configuration files
#   2     the paths of those files, separated by spaces
#   3, 4  the maximum file size and the maximum output size
#   5     "cat" to print file contents, or "true" to omit them
#   6     the maximum size of hiera.yaml
#   7-9   the possible paths of hiera.yaml
#   10... the directories
# Starting processes dominates the run time, so this script starts as few as possible.
#
# The stream consists of NUL-terminated records, followed by "end". Only the first two have a fixed position.
#   configdb-sync 1        the header
#   h BASE64               the first hiera.yaml that exists, if any
#   o PATH                 a service configuration file that exists
#   t PATH NUL TARGET      the target of a symlink (followed by "\n.") or of a given directory; empty if there is none
#   f KIND MODE OWNER GROUP SIZE TIME DEVICE INODE PATH     a directory, a *.yaml entry, or the target of a symlink
#   x PATH                 a file that exceeds the maximum size
#   u PATH                 a directory that cannot be listed
#   s                      followed by sha256sum lines for *.yaml files, an empty line, and their contents in order
# The inner scripts are single-quoted, so they must not contain that quote. File names reach them only as arguments.
# find flushes its own output before it starts them.
root=$1 option_paths=$2
shift 2
export max_size=$1 printer=$3
max_output=$2
{
    printf 'configdb-sync 1\0'
    for file in "$5" "$6" "$7"; do
        [ -f "$file" ] && [ -r "$file" ] || continue
        printf 'h %s\0' "$(head -c "$4" -- "$file" | base64 -w 0)"
        break
    done
    for file in $option_paths; do
        [ ! -e "$root$file" ] || printf 'o %s\0' "$file"
    done
    shift 7
    for directory do
        cd -P -- "$directory" && printf 't %s\0%s\0' "$directory" "$PWD" || printf 't %s\0\0' "$directory"
    done
    format='f %y %m %U %G %s %T@ %D %i %p\0'
    find -H "$@" -maxdepth 17 -name '*.yaml' -prune -type f -size "+${max_size}c" -printf 'x %p\0' \
        -o \( -type l -o -name '*.yaml' -type f -printf "$format" \) -exec sh -c '
            for name do
                shift
                if [ -L "$name" ]; then
                    printf "t %s\0%s\0" "$name" "$(readlink -f -- "$name" && echo .)"
                    state=$(stat -L -c "%a %u %g %s %.Y %d %i" -- "$name") || continue
                    kind=o
                    [ ! -f "$name" ] || kind=f
                    [ ! -d "$name" ] || kind=d
                    printf "f %s %s %s\0" "$kind" "$state" "$name"
                    size=${state#* * * }
                    case $kind$name in f*.yaml) [ "${size%% *}" -le "$max_size" ] || continue ;; *) continue ;; esac
                fi
                set -- "$@" "$name"
            done
            [ $# != 0 ] || exit 0
            printf "s\0"
            sha256sum -b -- "$@"
            echo
            "$printer" -- "$@"
            exit 0' sh {} + \
        -o \( -type d -o -name '*.yaml' \) -printf "$format" ||
        find -H "$@" -maxdepth 16 -name '*.yaml' -prune -o -type d -exec sh -c '
            for directory do
                ls -A -- "$directory" >/dev/null || printf "u %s\0" "$directory"
            done' sh {} +
    printf end
} 2>/dev/null | gzip -1 | base64 -w 0 | head -c "$max_output"
