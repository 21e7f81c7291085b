# Create a private directory for an upload that contains values, and print its path.
# A master that was killed may have left one behind.
parent=${TMPDIR:-/tmp}
find "$parent" -maxdepth 1 -type d -name 'configdb-sync-inbox.*' -user "$(id -u)" -mmin +60 -exec rm -rf {} + 2>/dev/null
mktemp -d "$parent/configdb-sync-inbox.XXXXXXXXXX"
