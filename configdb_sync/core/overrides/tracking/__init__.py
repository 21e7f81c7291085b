"""Whether an overridden key is pending, synced or deployed on a node (U29, U34).

Each key has its own state on each node::

    set, change, remove or expiry of an override, in any state
       |
       v        a sync leaves the         a complete deployment by Fuel, or a
    PENDING --- value in the files ---> SYNCED --- checked batch of `deploy` ---> DEPLOYED
                                           ^                                         |
                                           +--- tasks may have run without it -------+

**Pending**: one of the node's files was not last seen with the key's effective value, or ConfigDB does not give that
value yet. This is computed from the rules, in ``pending``. The other two states are history, so they are stored.

**Synced**: the files have the value, but the services may not. Lists add why: "not deployed", "being deployed", or
"deployment unknown" if Nailgun could not be asked or this master has not recorded the sync.

**Deployed**: one of these has followed the sync. The order comes from Nailgun's transaction IDs, never from a clock.

- A successful transaction of Fuel has run all of the node's tasks, with the stages ``pre`` and ``main``. Deploy Changes
  usually skips tasks, and then does not count. It never counts for service options, which Fuel writes too late.
- A batch of ``deploy`` had the key, and the node has passed its checks. For an option, the daemons have also read it,
  or were found to run with it already.
- Nothing was needed: the override only repeats Fuel's value on a node that is ready (U40).

A deployed key goes back to synced if a sync has to put it back into a file. The rewrite that precedes a deployment's
own stages is excused, unless an earlier deployment has rewritten the files without them. A key also goes back if the
node is installed again, a task resets the option, its line is edited, or the state is restored from a backup that is
older than Fuel's last deployment. A removed override takes the same way as a new one, and is forgotten once it is
deployed. In any doubt, a key is not deployed.

The interface is ``tracker.DeploymentTracker``, which takes reports of events and answers questions. It speaks in the
types of ``states``, and ``progress`` turns those into numbers and text. That is all that most callers need.

Code that has a node's data at hand anyway also computes a part of the answer, so that nobody reads the node twice:

=================  ==============================================================================
a sync             ``observations`` (what it found and left), ``pending``, ``recorders``
a change of rules  ``pending``, ``recorders``
a list or a plan   ``pending``, and ``equivalent_nodes`` to read one node of those that are alike
``status``         ``recount``, if someone else has written to ConfigDB
``deploy``         ``stage_runs`` (did the stages run?), ``task_effects`` (what do tasks do?)
=================  ==============================================================================

The rest is private. ``transitions`` decides every arrow to and from deployed, ``fuel_history`` reads Nailgun's history
for it, ``rows`` encodes the result, and ``count_validity`` knows whether that still describes ConfigDB.
"""
