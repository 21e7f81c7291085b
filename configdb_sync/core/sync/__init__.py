"""Synchronize nodes with ConfigDB.

``run.sync_node`` performs the deployment task for one node. Its code is in five subpackages, which run in this order::

    read        read the node's files, identity and ConfigDB data     ->  OpenNode
    attribute   separate each file's base values from its overrides   ->  NodeValues
    decide      decide what to upload and what to write to each file  ->  Decision, and the node's plan
    write       upload and verify the values, and replace the files   ->  NodeReport
    report      format the outcome as text, Markdown or JSON

The first three change nothing, and ``configdb-sync plan`` stops after them. The ``node_steps`` module calls them
in order. The ``cleanup`` subpackage deletes stored data about nodes and tenants that no longer exist.

These terms are used throughout the package:

- The *base values* of a file are its contents without overrides, normally as Fuel wrote them.
- The *base files* are the files that Fuel uploads to a node, such as ``astute.yaml``. Deployment tasks generate other
  files from them, such as ``globals.yaml``.
- A *leaf* is an individual value inside a block, such as ``rabbit.user``.
- A *sync record* is an entry in the state database that describes one file on one node: the values that were uploaded,
  and the overrides that were written.
- The *marker* is a comment that a sync adds to a file to list the overridden keys.
- A node's *ledger* is a ConfigDB document that records which override blocks were generated from rules. It also
  contains digests of the overridden keys as of the last sync.

See ``docs/design/sync.md`` for a worked example.
"""
