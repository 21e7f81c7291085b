---
in_a_new_file: 1
