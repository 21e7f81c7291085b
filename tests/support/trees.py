"""Create small node directories for tests."""

from pathlib import Path

ASTUTE = """\
---
# made for a test
uid: '{node}'
fqdn: node-{node}.example.com
deployment_id: {env}
role: compute
debug: false
nova:
  debug: false
  workers: 4
  db_password: CANARY-old
roles: [compute, ceph-osd]
"""
GLOBALS = """\
use_syslog: true
glance:
  user_password: CANARY-hash
  rates:
  - 1
  - 2
"""


def create_node_tree(root: Path, node: str, env: int = 5, **files: str) -> Path:
    """Create a node in Fuel 9's layout and return its Hiera directory. ``__`` in a file's name means ``/``."""
    hiera = root / f"node-{node}/etc/hiera"
    cluster = root / f"node-{node}/etc/fuel/cluster/{env}"
    for directory in (hiera, cluster):
        directory.mkdir(parents=True)
    (cluster / "astute.yaml").write_text(ASTUTE.format(node=node, env=env))
    (root / f"node-{node}/etc/astute.yaml").symlink_to(f"fuel/cluster/{env}/astute.yaml")
    (hiera / "astute.yaml").symlink_to("../astute.yaml")
    (hiera / "globals.yaml").write_text(GLOBALS)
    for name, text in files.items():
        path = hiera / f"{name.replace('__', '/')}.yaml"
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(text)
    return hiera


def create_node_trees(root: Path, *node_ids: str, env: int = 5) -> Path:
    """Create several nodes and return ``root``."""
    for node_id in node_ids:
        create_node_tree(root, node_id, env)
    return root


def add_large_block(path: Path, first_item: int = 0) -> None:
    """Append a key that the embedded ConfigDB stores apart from its document."""
    with path.open("a") as file:
        file.write(f"large_block: {list(range(first_item, 2000))}\n")
