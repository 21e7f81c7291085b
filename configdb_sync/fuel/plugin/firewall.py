"""Find out whether the firewall of a Fuel master blocks a port. The plugin never changes the firewall itself."""

import re
import subprocess
from collections.abc import Iterable

_EXTENSION_CHAIN = "ext-filter-input"
"""The iptables chain for custom rules. Fuel's Puppet manifests delete custom rules from ``INPUT``, but not here."""


def find_command_to_open(ports: Iterable[int]) -> str | None:
    """Return the shell command that permanently opens TCP ports in the master's firewall.

    Returns None if all ports are already open or Fuel's firewall rules are not found.
    """
    try:
        rules = subprocess.run(
            ["iptables", "-S"],  # noqa: S607  # its path varies between distributions
            capture_output=True,
            text=True,
            check=True,
            timeout=30,
        ).stdout
    except OSError, subprocess.SubprocessError:
        return None
    closed_ports = [
        str(port) for port in ports if not re.search(rf"-p tcp .*--dports? (\S+,)?{port}[ ,].*-j ACCEPT", rules)
    ]
    if _EXTENSION_CHAIN not in rules or not closed_ports:
        return None
    match = f"-m multiport --dports {','.join(closed_ports)}" if closed_ports[1:] else f"--dport {closed_ports[0]}"
    return f"iptables -A {_EXTENSION_CHAIN} -p tcp {match} -j ACCEPT && service iptables save"
