"""The registry of which tenant owns which data source (T1-T15, S1-S8). ConfigDB is kept in sync with it."""
