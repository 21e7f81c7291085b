"""Determine which sections the installed Cinder reads each option from. This module runs on a node.

Up to Ocata, Cinder lists driver options under ``DEFAULT``, although each backend reads them only from its own section.
The option declarations do not distinguish driver options from other options, so this module searches Cinder's source
code. Drivers read ``self.configuration.NAME``, while code that uses the ``DEFAULT`` section reads ``CONF.NAME``.
"""

import os
import re

DRIVER_PATH = re.compile(r"volume/(drivers/|driver\.py|manager\.py)")
DECLARATION = re.compile(r"""Opt\(\s*['"](\w+)""")
DEFAULT_READ = re.compile(r"""CONF(?:\.get\(\s*['"]|\.\s*|\[['"]|,\s*['"])(\w+)""")
BACKEND_READ = re.compile(r"""configuration(?:\.safe_get\(\s*['"]|\.\s*|,\s*['"])(\w+)""")

# The source code search misclassifies these options. The zone manager accesses "zoning_mode" like a driver option, but
# reads it from DEFAULT. In a backend section, "host" is the deprecated name of "backend_host".
IRREGULAR_NAMES = ("zoning_mode", "host", "backend_host")


def read_modules(package_directory):
    """Yield the relative path and source code of each module in a package, excluding tests."""
    for directory, subdirectories, names in os.walk(package_directory):
        subdirectories[:] = [name for name in subdirectories if name != "tests"]
        for name in names:
            if name.endswith(".py"):
                path = os.path.join(directory, name)
                with open(path, "rb") as stream:
                    yield os.path.relpath(path, package_directory), stream.read().decode("latin-1")


def find_scopes(package_directory):
    """Return where Cinder reads each option: in the backend sections, in ``DEFAULT``, or in both.

    The result maps option names to values for ``OptionDescription.scope``. An option is omitted if its scope is
    unclear.
    """
    driver_names, default_reads, backend_reads = set(), set(), set()
    try:
        for path, source in read_modules(package_directory):
            default_reads.update(DEFAULT_READ.findall(source))
            backend_reads.update(BACKEND_READ.findall(source))
            if DRIVER_PATH.match(path):
                driver_names.update(DECLARATION.findall(source))
    except EnvironmentError:
        return {}  # The unreadable module might use any option.
    scopes = dict.fromkeys(driver_names - default_reads, "backend")
    scopes.update(dict.fromkeys(driver_names & default_reads & backend_reads, "both"))
    scopes.update(dict.fromkeys(default_reads - driver_names - backend_reads, "default"))
    return {name: scope for name, scope in scopes.items() if name not in IRREGULAR_NAMES}
