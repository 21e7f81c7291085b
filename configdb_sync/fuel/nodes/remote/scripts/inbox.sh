# Create a private directory for uploading option values, and print its path.
# The directory must not be in /tmp. Its name is visible in the process list, so any user could recreate it there after
# it has been removed, and root later runs Python in it.
# First remove any old directories that were left behind when a process on the master was killed.
find /var/run/ -maxdepth 1 -type d -name 'configdb-sync-inbox.*' -mmin +60 -exec rm -rf {} + 2>/dev/null
mktemp -d /var/run/configdb-sync-inbox.XXXXXXXXXX
