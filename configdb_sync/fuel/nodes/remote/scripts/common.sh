# Functions shared by the scripts that write files. Each script prints a status line that starts with "configdb-sync 1".
# The scripts change into the file's physical directory (cd -P), so that the directory cannot be swapped while they run.
umask 077
MARKER=.configdb-sync.directory
staging=
finish() {
    printf 'configdb-sync 1 %s\n' "$*"
    exit 0
}
# Print a file's SHA-256.
digest() { sha256sum <"$1" | head -c 64; }
# Succeed if the file "$name" is still the one that was read.
is_unchanged() {
    [ "$(readlink -f -- "$path")" = "$target" ] && [ -f "./$name" ] && [ ! -L "./$name" ] &&
        [ "$(digest "./$name")" = "$sha256" ]
}
# Change to the directory of "$path", which must resolve to "$target".
enter_directory() {
    [ "$(readlink -f -- "$path")" = "$target" ] || finish changed
    directory=${target%/*} name=${target##*/}
    cd -P -- "${directory:-/}" && [ "$(pwd -P)" = "${directory:-/}" ] || finish changed
    [ -f "./$name" ] && [ ! -L "./$name" ] || finish changed
}
# A command is resent after a lost connection. If the first one has ended, report the file, and let the master compare it.
finish_if_resent() {
    [ ! -d "$inbox" ] || return 0
    [ ! -f "./$name" ] || report_written
    finish lost
}
# Create a private directory for the file "$new", and remove old ones that killed processes left behind. Each process has
# its own directory, because a command that was resent can run at the same time as the original.
create_staging() {
    find . -maxdepth 1 -type d -name '.configdb-sync.????????????????.tmp' -mmin +10 -exec rm -rf -- {} +
    staging=$(mktemp -d ./.configdb-sync.XXXXXXXXXXXXXXXX.tmp) || finish failed
    new=$staging/new
}
# Write the uploaded content to "$new", and verify it. The upload's first line has the new SHA-256, and then the old one.
unpack_upload() {
    digests=$(print_upload | { read -r line; cat >"$new" && echo "$line"; }) || finish failed
    [ "$(digest "$new")" = "${digests% *}" ] || finish damaged
    sha256=${digests#* }
}
has_selinux() { [ -e /sys/fs/selinux/enforce ] || [ -e /selinux/enforce ]; }
# Flush a file or directory to disk. dd cannot open a directory, so the shell opens the path as dd's output. If the file
# system cannot sync a single file, sync everything.
fsync_path() {
    error=$(dd if=/dev/null conv=fsync status=none 2>&1 1<"$1") || case $error in
    *'Invalid argument' | *'not implemented' | *'not supported') sync ;;
    *)
        printf '%s\n' "$error" >&2
        return 1
        ;;
    esac
}
# Print the file's attributes and digest, and its directory on a second line.
# Always flush before reporting "written", because an earlier attempt may have been killed before it could flush.
report_written() {
    fsync_path . || finish flush_failed
    printf 'configdb-sync 1 written %s %s\n' "$(stat -c '%a %u %g' -- "./$name")" "$(digest "./$name")"
    pwd -P
    exit 0
}
# Remove the empty directories between "$base" and "$path" that we created.
prune() {
    parent=$path
    while parent=${parent%/*} && [ "$parent" != "$base" ]; do
        [ ! -L "$parent" ] && [ "$(ls -A -- "$parent")" = "$MARKER" ] && rm -f -- "$parent/$MARKER" && rmdir -- "$parent" || break
        fsync_path "${parent%/*}"
    done 2>/dev/null
}
