# Functions shared by the scripts that write files. Each script prints a status line that starts with "configdb-sync 1".
# The scripts change into the file's physical directory (cd -P), so that the directory cannot be swapped while they run.
umask 077
MARKER=.configdb-sync.directory
finish() {
    printf 'configdb-sync 1 %s\n' "$*"
    exit 0
}
abort() {
    rm -rf -- "./$staging"
    finish "$@"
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
# Remove staging directories that killed processes left behind. Directories for the same file are removed immediately,
# and directories for other files once they are ten minutes old.
remove_stale() {
    prefix=${staging%????????.tmp}
    for stale in "$prefix"????????.tmp; do
        [ -L "$stale" ] || [ ! -d "$stale" ] || rm -rf -- "./$stale"
    done
    find . -maxdepth 1 -type d -name '.configdb-sync.????????????????.tmp' -mmin +10 -exec rm -rf -- {} + || :
}
# Create the staging directory (0700), with an empty file (0600) for each upload.
create_staging() {
    remove_stale
    mkdir -m 700 -- "./$staging" || return 1
    for part do
        (set -C && : >"./$staging/$part") || { rm -rf -- "./$staging" && return 1; }
    done
}
# Set "$new" to a path that only this process writes. A command that was resent can run at the same time as the
# original, and must not truncate the file that the original has verified and is about to install.
choose_new_path() { new=./$staging/new.$$; }
# Print the gzip stream from the uploaded parts. Errors are suppressed so that they do not hide gzip's error message.
decode_parts() { (cd -- "./$staging" && cat -- "$@" | base64 -d) 2>/dev/null; }
# Unpack the uploaded parts into "$new" and verify the digest.
unpack_parts() {
    if ! decode_parts "$@" | gzip -d >"$new"; then
        # If the upload is intact, writing has failed, for example because the disk is full.
        decode_parts "$@" | gzip -t 2>/dev/null || abort damaged
        abort failed
    fi
    [ "$(digest "$new")" = "$new_sha256" ] || abort damaged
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
# Always flush before reporting "written", because an earlier attempt may have been killed before it could flush.
report_written() {
    fsync_path . || finish flush_failed
    finish written "$(stat -c '%a %u %g' -- "./$name")" "$(digest "./$name")"
}
# Remove the empty directories between "$base" and "$path" that we created.
prune() {
    parent=$path
    while parent=${parent%/*} && [ "$parent" != "$base" ]; do
        [ ! -L "$parent" ] && [ "$(ls -A -- "$parent")" = "$MARKER" ] && rm -f -- "$parent/$MARKER" && rmdir -- "$parent" || break
        fsync_path "${parent%/*}"
    done 2>/dev/null
}
