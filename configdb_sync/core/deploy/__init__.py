"""Roll out changed overrides to the nodes in batches, and check each batch.

The ``runner`` module controls the rollout. It builds a plan with ``prepare``, and then uses ``execute`` and ``verify``
for each batch. ``show`` formats the output. The ``plan`` and ``report`` modules define the data that these steps share,
and ``journal`` stores recovery information for the next rollout.

This package uses the following terms:

- A *direct batch* writes service options to the configuration files without running Fuel tasks.
- A *transaction* is one deployment run in Nailgun.
- A *health item* is one thing that is checked on a node, such as the ``nova-api`` daemon or an HAProxy backend.
- The *baseline* is the set of health items that must be healthy after a batch.
- The *tracker* (``core.overrides.tracking``) records which keys are deployed on each node.
"""
