# Overridden by configdb-sync (keep this line): 7b226368616e676564223a5b5b22696e74657276616c225d5d7d
---
interval: 7
b: 1
c: 1
d: 1
e: 1
