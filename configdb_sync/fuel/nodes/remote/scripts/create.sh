# Link the uploaded content into place as a new file, without ever overwriting an existing one.
# Arguments: inbox, Hiera directory, relative path, mode, the writable paths.
# If a path may not be written, it is the second line of output.
base=$1 name=$2 path=$1/$2 mode=$3
shift 3
check_writable() {
    candidate=$1
    shift
    for allowed do
        case $candidate in "$allowed" | "$allowed"/*) return 0 ;; esac
    done
    printf 'configdb-sync 1 forbidden\n%s\n' "$candidate"
    exit 0
}
trap 'rm -rf -- "$inbox" "$staging"; prune' EXIT
cd -P -- "$base" || finish failed
while [ "$name" != "${name#*/}" ]; do
    component=${name%%/*} name=${name#*/}
    if [ ! -d "./$component" ]; then
        [ ! -e "./$component" ] && [ ! -L "./$component" ] || finish blocked
        check_writable "$(pwd -P)/$component" "$@"
        mkdir -m 700 -- "./$component" || finish failed
        : >"./$component/$MARKER" && chown --reference=. -- "./$component" && chmod --reference=. -- "./$component" || finish failed
        ! has_selinux || restorecon -- "./$component" || :
    fi
    cd -P -- "./$component" || finish failed
done
check_writable "$(pwd -P)/$name" "$@"
finish_if_resent
[ ! -L "./$name" ] || [ -e "./$name" ] || finish dangling
[ ! -e "./$name" ] || finish appeared
create_staging
unpack_upload
chown --reference=. -- "$new" && chmod "$mode" -- "$new" || finish failed
fsync_path "$new" || finish failed
if ! ln -T -- "$new" "./$name"; then
    [ ! -e "./$name" ] && [ ! -L "./$name" ] || finish appeared
    finish failed
fi
rm -rf -- "$staging"
! has_selinux || ! restorecon -- "./$name" || fsync_path "./$name" || finish flush_failed
# The parent directories may be new too.
parent=$path
while parent=${parent%/*} && [ "${#parent}" -ge "${#base}" ]; do
    fsync_path "$parent" || finish flush_failed
done
report_written
