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

Other packages use these modules:

================  ==================================================================================
``states``        the states, and what is remembered about a key and a node
``pending``       whether a key is pending; with what is remembered, its state
``observations``  what a sync has found and left in a node's files
``recorders``     how a sync and a change of the overrides report
``tracker``       ``DeploymentTracker``: everyone else's reports, the refresh, and all questions
``progress``      the states as numbers and as text
``count_stamp``   whether what is stored still describes ConfigDB
``alike_nodes``   which nodes need not be read, because another one has the same states
``stage_runs``    whether the stages have really run in a deployment
``task_effects``  the tasks that take a deployed key back
================  ==================================================================================

Behind the tracker, ``transitions`` decides every arrow to and from deployed, ``fuel_history`` reads Nailgun's history
for it, and ``rows`` encodes the result.
"""
