"""Step 1: turn a command, a file or a raw document into a ``ChangeRequest``."""
