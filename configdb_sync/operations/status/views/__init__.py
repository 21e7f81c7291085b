"""The response bodies of the status API, and the functions that build them. There is one module for each resource.

The status page and the ``status`` command show the same objects. The functions take validated query parameters and let
domain errors propagate. The results cover all tenants, so only operators may see them.
"""
