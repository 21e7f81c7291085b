"""The files in Fuel's support snapshot, according to ``DUMP`` in the Nailgun settings of 9.0 to newton."""

from collections.abc import Iterator
from pathlib import Path

INCLUDED = (
    *("etc/nailgun", "etc/astute", "etc/fuel", "etc/fuel_build_id", "etc/fuel_build_number", "etc/dnsmasq.conf"),
    *("etc/cobbler*", "etc/*-release", "etc/sysconfig/network-scripts", "root/*.log", "var/log"),
    "var/www/nailgun/bootstraps/active_bootstrap/metadata.yaml",
)
EXCLUDED = ("var/log/atop/", "var/log/dump/")


def list_snapshot_files(root: Path) -> Iterator[Path]:
    """Yield the files below ``root`` that a snapshot would contain."""
    for pattern in INCLUDED:
        for match in root.glob(pattern):
            for path in [match, *(match.rglob("*") if match.is_dir() else ())]:
                if path.is_file() and not str(path.relative_to(root)).startswith(EXCLUDED):
                    yield path
