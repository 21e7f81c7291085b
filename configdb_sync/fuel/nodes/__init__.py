"""Access to files on nodes. This package knows nothing about ConfigDB or the content of the files."""
