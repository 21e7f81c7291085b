# Shared by all scripts that write. Each prints a status line that starts with "configdb-sync 1". The scripts work
# inside the file's physical directory (cd -P), so that it cannot be swapped for another one.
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
# Remove staging directories of killed runs: immediately for the same file, after ten minutes for other files.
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
    for part in new "$@"; do
        (set -C && : >"./$staging/$part") || { rm -rf -- "./$staging" && return 1; }
    done
}
# Concatenate the uploaded parts and verify the digest. A part named *p ends with one byte of padding.
join_parts() {
    [ $# = 0 ] || for part do
        case $part in
        *p) head -c -1 -- "./$staging/$part" ;;
        *) cat -- "./$staging/$part" ;;
        esac || abort failed
    done >"./$staging/new" || abort failed
    [ "$(digest "./$staging/new")" = "$new_sha256" ] || abort damaged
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
# Always sync before reporting "written", because an earlier attempt may have been killed before it synced.
report_written() {
    fsync_path . || finish unsettled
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
