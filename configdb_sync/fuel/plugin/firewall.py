"""Find out whether the firewall of a Fuel master blocks a port. The plugin never changes the firewall itself."""

from __future__ import annotations

import re
import subprocess

_EXTENSION_CHAIN = "ext-filter-input"
"""The iptables chain for custom rules. Fuel's Puppet manifests delete custom rules from ``INPUT``, but not here."""


def find_command_to_open(port: int) -> str | None:
    """Return the shell command that permanently opens a TCP port in the master's firewall.

    Returns None if the port is already open or Fuel's firewall rules are not found.
    """
    try:
        rules = subprocess.run(
            ["iptables", "-S"],  # noqa: S607  # its path varies between distributions
            capture_output=True,
            text=True,
            check=True,
            timeout=30,
        ).stdout
    except (OSError, subprocess.SubprocessError):
        return None
    if _EXTENSION_CHAIN not in rules or re.search(rf"-p tcp .*--dports? (\S+,)?{port}[ ,].*-j ACCEPT", rules):
        return None
    return f"iptables -A {_EXTENSION_CHAIN} -p tcp --dport {port} -j ACCEPT && service iptables save"
