"""A simulator that runs thousands of in-memory nodes on the message bus from one process."""
