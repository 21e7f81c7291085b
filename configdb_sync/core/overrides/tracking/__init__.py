"""Track whether each overridden key is pending, synced or deployed on each node.

Every key has a separate state on every node::

    set, change, remove or expiry of an override, in any state
       |
       v        a sync writes the         a complete deployment by Fuel, or a
    PENDING --- value to the files ---> SYNCED --- checked batch of `deploy` ---> DEPLOYED
                                           ^                                         |
                                           +--- tasks may have run without it -------+

**Pending**: one of the node's files did not contain the key's effective value when it was last read, or ConfigDB does
not return that value yet. The ``pending`` module computes this state from the rules. The other two states depend on
past events, so they are stored.

**Synced**: the files contain the value, but the services may not use it. Listings add the detail "not deployed", "being
deployed" or "deployment unknown". The deployment is unknown if Nailgun could not be queried, or if this master has not
recorded the sync.

**Deployed**: one of the following conditions was met after the sync. Events are ordered by Nailgun's transaction IDs,
never by timestamps.

- A successful Fuel transaction ran all of the node's tasks, including the ``pre`` and ``main`` stages. Deploy Changes
  usually skips tasks, and then does not qualify. This condition never applies to service options, because Fuel writes
  them after it has started the services.
- A ``deploy`` batch included the key, and the node passed its checks. For a service option, the daemons must also have
  read the new value, or must have been using it already.
- The override equals Fuel's value and the node is ready, so no deployment is needed.

A deployed key returns to the synced state in these cases:

- Tasks may have read a file while the override was missing from it, for example because Fuel rewrote the file in a
  deployment that skipped the stages. (In a normal deployment, the stages restore the override in time.)
- The node is reinstalled. Its keys are not counted until it is deployed again (see ``store.erased_nodes``).
- The service option is reset by a task or edited manually.
- The state database is restored from a backup that is older than Fuel's last deployment.

A key whose files the node's Hiera does not read is **shadowed** instead of synced or deployed, and is not counted. It
becomes synced when a sync finds that ``hiera.yaml`` has been corrected.

The removal of an override passes through the same states, and is no longer tracked once it is deployed. If the state is
uncertain, the key is treated as not deployed.

Most callers only need ``tracker.DeploymentTracker`` (the *tracker*), which records events and answers queries. The
``states`` module defines its data types, and ``progress`` summarizes them as counts and text.

Some callers have already loaded a node's data. To avoid reading the node twice, they use these modules directly:

===================  ====================================================================
caller               modules
===================  ====================================================================
a sync               ``observations``, ``pending``, ``recorders``
a rule change        ``pending``, ``recorders``
a listing or a plan  ``pending``, and ``equivalent_nodes`` to read one node of each group
``status``           ``recount``, if someone else has written to ConfigDB
``deploy``           ``stage_runs``, ``task_effects``, ``deployed_overrides``
===================  ====================================================================

The remaining modules are private:

- ``transitions`` implements all transitions to and from the deployed state.
- ``fuel_history`` reads Nailgun's deployment history.
- ``rows`` serializes the tracked state.
- ``count_validity`` detects whether the tracked state still matches ConfigDB.
"""
