# Remove a file and the directories that were created for it.
# Arguments: inbox, Hiera directory, relative path, resolved path. The upload is the file's SHA-256.
base=$1 path=$1/$2 target=$3
enter_directory
sha256=$(print_upload) || finish damaged
is_unchanged || finish changed
rm -f -- "./$name" || finish failed
fsync_path . || finish flush_failed
prune
finish gone
