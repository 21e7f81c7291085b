# Link a new file into place, without ever overwriting an existing one.
# Arguments: directory from create-begin, Hiera directory, relative path, SHA-256, mode, staging directory, part names.
directory=$1 base=$2 path=$2/$3 name=${3##*/} new_sha256=$4 mode=$5 staging=$6
shift 6
cd -P -- "$directory" && [ "$(pwd -P)" = "$directory" ] || finish changed
if [ ! -d "./$staging" ]; then
    # The command may have been resent after a lost connection, in which case the file already exists.
    [ ! -f "./$name" ] || [ "$(digest "./$name")" != "$new_sha256" ] || report_written
    finish lost
fi
roll_back() {
    rm -rf -- "./$staging"
    prune
    finish "$@"
}
abort() { roll_back "$@"; }
choose_new_path
unpack_parts "$@"
chown --reference=. -- "$new" && chmod "$mode" -- "$new" || roll_back failed
fsync_path "$new" || roll_back failed
if ! ln -T -- "$new" "./$name"; then
    [ ! -e "./$name" ] && [ ! -L "./$name" ] || roll_back appeared
    roll_back failed
fi
rm -rf -- "./$staging"
! has_selinux || ! restorecon -- "./$name" || fsync_path "./$name" || finish flush_failed
# The parent directories may be new too.
parent=$path
while parent=${parent%/*} && [ "${#parent}" -ge "${#base}" ]; do
    fsync_path "$parent" || finish flush_failed
done
report_written
