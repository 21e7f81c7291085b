"""The fourth step of a sync: upload the values, write the files and save the sync records.

This is the only step that makes changes.
"""
