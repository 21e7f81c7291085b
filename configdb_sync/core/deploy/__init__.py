"""Roll the changed overrides out to the nodes, in batches that are checked (U34).

``runner`` has the flow. Its steps are ``prepare``, and then ``execute`` and ``verify`` for each batch; ``show`` has the
text for the operator. They pass on a ``plan`` and a ``report``, and leave a ``journal`` for the next rollout. Which
keys are deployed is decided in ``core.overrides.tracking``.
"""
