"""The tenant registry, which records the tenant that owns each data source.

The registry is stored in the state database, and ConfigDB is updated to match it. This package uses these terms:

- A *holding* is the set of data sources that one tenant owns in one environment.
- An environment's *home tenant* becomes the owner of the environment's new data sources.
- A *resource definition* is the object that represents a data source in ConfigDB. Definitions are grouped into
  *components*, with one component per tenant and environment.
- The *outbox* is the queue of registry changes that have not been applied to ConfigDB yet.
"""
