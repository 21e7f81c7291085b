# Overridden by configdb-sync (keep this line): {"added": [["in_a_new_file"]]}
---
in_a_new_file: 1
