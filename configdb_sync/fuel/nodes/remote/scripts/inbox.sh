# Create a private directory for an upload that contains values, and print its path.
# Root later runs Python in it, and its name is visible in the process list. So it must not be in /tmp, where any user
# could create it again after it has been removed.
# A master that was killed may have left one behind.
find /var/run/ -maxdepth 1 -type d -name 'configdb-sync-inbox.*' -mmin +60 -exec rm -rf {} + 2>/dev/null
mktemp -d /var/run/configdb-sync-inbox.XXXXXXXXXX
