# Move the uploaded content over a file.
# Arguments: inbox, path, resolved path, a symlink that must point to the file or "".
path=$1 target=$2 link=$3
[ -z "$link" ] || [ "$(readlink -f -- "$link")" = "$target" ] || finish forbidden
enter_directory
finish_if_resent
links=$(stat -c %h -- "./$name")
[ "$links" = 1 ] || finish linked "$links"
trap 'rm -rf -- "$inbox" "$staging"' EXIT
create_staging
cp --attributes-only --preserve=all -- "./$name" "$new" && chmod 600 -- "$new" || finish failed
unpack_upload
chown --reference="./$name" -- "$new" && chmod --reference="./$name" -- "$new" || finish failed
format='%a %u %g'
if has_selinux; then
    format='%a %u %g %C'
    [ "$(stat -c %C -- "$new")" = "$(stat -c %C -- "./$name")" ] ||
        chcon --reference="./$name" -- "$new" || finish failed
fi
[ "$(stat -c "$format" -- "$new")" = "$(stat -c "$format" -- "./$name")" ] || finish attributes_differ
fsync_path "$new" || finish failed
is_unchanged && [ "$(stat -c %h -- "./$name")" = 1 ] || finish changed
mv -fT -- "$new" "./$name" || finish failed
rm -rf -- "$staging"
report_written
