"""Entry points for the ``admin``, ``doctor`` and ``serve`` commands, which are not part of the public API."""
