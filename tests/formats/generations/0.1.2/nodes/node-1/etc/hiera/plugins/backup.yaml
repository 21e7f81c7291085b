# Overridden by configdb-sync (keep this line): {"changed": [["backup", "hour"]]}
---
# Settings of a plugin that makes backups of the controllers' databases.
backup:
  enabled: true
  hour: 4
  keep_days: 14
  target: "rsync://backup.example.com/small-cloud"
