"""Step 4: read and write the rules, their history and the rendered blocks in ConfigDB."""
