"""Findings: what is wrong in an environment, and since when (U29). Only ``lifecycle`` opens and resolves them."""
