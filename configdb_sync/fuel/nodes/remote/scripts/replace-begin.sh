# Prepare to replace a file.
# Arguments: path, resolved path, SHA-256, staging directory, a symlink that must point to the file or "", part names.
path=$1 target=$2 sha256=$3 staging=$4 link=$5
shift 5
[ -z "$link" ] || [ "$(readlink -f -- "$link")" = "$target" ] || finish forbidden
enter_directory
[ "$(digest "./$name")" = "$sha256" ] || finish changed
links=$(stat -c %h -- "./$name")
[ "$links" = 1 ] || finish linked "$links"
create_staging "$@" || finish failed
finish ready
