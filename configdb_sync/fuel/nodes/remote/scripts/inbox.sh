# Arguments: PARENT
# Create an inbox, which is a private directory with a random key for one upload. Print its path, and then the key.
# The parent must not be /tmp. The name is visible in the process list, so any user could recreate the directory there
# after it has been removed, and root later runs Python in it.
command -v openssl >/dev/null || { echo 'install the openssl package on the node' >&2; exit 1; }
umask 077
# First remove any old inboxes that were left behind when a process on the master was killed.
find "$1" -maxdepth 1 -type d -name 'configdb-sync-inbox.*' -mmin +60 -exec rm -rf {} + 2>/dev/null
inbox=$(mktemp -d "${1}configdb-sync-inbox.XXXXXXXXXX") || exit 1
echo "$inbox"
head -c 33 /dev/urandom | base64 | tee "$inbox/key" || { rm -rf -- "$inbox"; exit 1; }
