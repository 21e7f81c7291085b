# Overridden by configdb-sync (keep this line): 7b226164646564223a5b5b22696e5f615f6e65775f66696c65225d5d7d
---
in_a_new_file: 1
