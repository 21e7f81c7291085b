# Arguments: INBOX
# Remove an inbox after a failed upload, which upload.sh does on exit.
exit 0
