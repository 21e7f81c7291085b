# Prepare to create a file.
# Arguments: Hiera directory, relative path, staging directory, number of writable paths, those paths, part names.
# The second line of output is the file's directory, or the path that may not be written.
base=$1 rest=$2 path=$1/$2 staging=$3 count=$4
shift 4
check_writable() {
    candidate=$1 remaining=$count
    shift
    for allowed do
        [ "$remaining" -gt 0 ] || break
        remaining=$((remaining - 1))
        case $candidate in "$allowed" | "$allowed"/*) return 0 ;; esac
    done
    printf 'configdb-sync 1 forbidden\n%s\n' "$candidate"
    exit 0
}
roll_back() {
    prune
    finish "$@"
}
cd -P -- "$base" || finish failed
while [ "$rest" != "${rest#*/}" ]; do
    component=${rest%%/*} rest=${rest#*/}
    if [ ! -d "./$component" ]; then
        [ ! -e "./$component" ] && [ ! -L "./$component" ] || roll_back blocked
        check_writable "$(pwd -P)/$component" "$@"
        mkdir -m 700 -- "./$component" || roll_back failed
        : >"./$component/$MARKER" && chown --reference=. -- "./$component" && chmod --reference=. -- "./$component" || roll_back failed
        ! has_selinux || restorecon -- "./$component" || :
    fi
    cd -P -- "./$component" || roll_back failed
done
check_writable "$(pwd -P)/$rest" "$@"
[ ! -L "./$rest" ] || [ -e "./$rest" ] || roll_back dangling
[ ! -e "./$rest" ] || roll_back appeared
shift "$count"
create_staging "$@" || roll_back failed
printf 'configdb-sync 1 ready\n%s\n' "$(pwd -P)"
