# Prepended to the scripts whose first argument is an inbox (see inbox.sh). The inbox and its key are removed on exit.
inbox=$1
shift
trap 'rm -rf -- "$inbox"' EXIT
trap 'exit 1' HUP INT TERM
# Print the data that was uploaded to the inbox. The key is passed as a file, because -K would show it in the process
# list. The options mean the same from OpenSSL 1.0.1 on, but newer releases print a warning about them.
print_upload() {
    cat -- "$inbox"/part.* | base64 -d | openssl enc -d -aes-256-ctr -nosalt -md sha256 -pass "file:$inbox/key" | gzip -d
} 2>/dev/null
