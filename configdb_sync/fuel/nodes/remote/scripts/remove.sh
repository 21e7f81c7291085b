# Remove a file and the directories that were created for it.
# Arguments: Hiera directory, relative path, resolved path, SHA-256.
base=$1 path=$1/$2 target=$3 sha256=$4 staging=.configdb-sync.none
enter_directory
is_unchanged || finish changed
rm -f -- "./$name" || finish failed
fsync_path . || finish flush_failed
prune
finish gone
