# Move the uploaded content over a file.
# Arguments: path, resolved path, old SHA-256, new SHA-256, staging directory, part names.
path=$1 target=$2 sha256=$3 new_sha256=$4 staging=$5
shift 5
enter_directory
if [ ! -d "./$staging" ]; then
    # The command may have been resent after a lost connection, in which case the file is already replaced.
    [ "$(digest "./$name")" != "$new_sha256" ] || report_written
    finish lost
fi
choose_new_path
cp --attributes-only --preserve=all -- "./$name" "$new" && chmod 600 -- "$new" || abort failed
unpack_parts "$@"
chown --reference="./$name" -- "$new" && chmod --reference="./$name" -- "$new" || abort failed
format='%a %u %g'
if has_selinux; then
    format='%a %u %g %C'
    [ "$(stat -c %C -- "$new")" = "$(stat -c %C -- "./$name")" ] ||
        chcon --reference="./$name" -- "$new" || abort failed
fi
[ "$(stat -c "$format" -- "$new")" = "$(stat -c "$format" -- "./$name")" ] || abort attributes_differ
fsync_path "$new" || abort failed
is_unchanged && [ "$(stat -c %h -- "./$name")" = 1 ] || abort changed
mv -fT -- "$new" "./$name" || abort failed
rm -rf -- "./$staging"
report_written
