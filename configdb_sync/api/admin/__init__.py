"""The entry points of the commands ``admin``, ``doctor`` and ``serve``, which have no public class."""
