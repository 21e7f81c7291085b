"""Queries on an environment's settings: look up, find and compare keys."""
