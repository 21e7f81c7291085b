"""Find out whether the firewall of a Fuel master blocks a port. The plugin never changes the firewall itself."""

from __future__ import annotations

import re
import subprocess

_EXTENSION_CHAIN = "ext-filter-input"
"""Fuel's Puppet manifests delete foreign rules from ``INPUT``, but keep those in this chain."""


def find_command_to_open(port: int) -> str | None:
    """Return the shell command that opens a TCP port for good. Return None if it is open or Fuel's rules are absent."""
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
