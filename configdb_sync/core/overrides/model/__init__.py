"""The stored data: rules, their history and holds, and the nodes' ledgers. Nothing here performs I/O."""
