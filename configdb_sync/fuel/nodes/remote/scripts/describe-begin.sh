# Create a private directory for the questions to describe.sh, which contain values, and print its path.
# A master that was killed may have left one behind.
parent=${TMPDIR:-/tmp}
find "$parent" -maxdepth 1 -type d -name 'configdb-sync-describe.*' -user "$(id -u)" -mmin +60 -exec rm -rf {} + 2>/dev/null
mktemp -d "$parent/configdb-sync-describe.XXXXXXXXXX"
