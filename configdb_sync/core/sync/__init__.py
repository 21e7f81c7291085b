"""Synchronize nodes with ConfigDB. ``docs/design/sync.md`` follows one key through a run.

``run`` takes each node through five steps, which are the subpackages. ``node_steps`` has the order of the first three,
which change nothing and are all that ``configdb-sync plan`` does::

    read        a node's files, who it is, and what ConfigDB has     ->  OpenNode
    attribute   which values in each file are the node's own         ->  NodeValues
    decide      what to upload, and what each file must hold         ->  Decision, and the node's plan
    write       upload, verify, and replace the files                ->  NodeReport
    report      the outcome, as text, Markdown and JSON

``cleanup`` deletes what runs have stored about nodes and tenants that are gone.
"""
