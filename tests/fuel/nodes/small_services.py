"""A small Nova and Neutron for a ``Container``, under a stand-in for Upstart.

The daemons run as their service's user and read their files with Mitaka's oslo.config. The files have the owners and
modes that Ubuntu's packages give them.
"""

import json
from typing import Any

from tests.fuel.nodes.containers import Container

NOVA_CONF = "/etc/nova/nova.conf"
ML2_CONF = "/etc/neutron/plugins/ml2/ml2_conf.ini"
START_HOOK = "/run/start-hook"
"""A script that each daemon runs as its user when it starts, if the script exists."""

# Unlike Upstart, this does not respawn a daemon. It waits until the daemon has closed its output or has ended, so that
# no test depends on how long a start takes.
_INITCTL = """#!/bin/sh
action=$1 job=$3
is_running() { pid=$(cat /run/$job.pid 2>/dev/null) && grep -qs . /proc/$pid/cmdline; }
print_status() { is_running && echo "$job start/running, process $pid" || echo "$job stop/waiting"; }
start() { { setsid sh /etc/init/$job.conf 2>>/var/log/console & echo $! >/run/$job.pid; } | cat; }
stop() { is_running && kill $pid && while is_running; do sleep 0.05; done; }
[ -z "$job" ] || [ -e /etc/init/$job.conf ] || exit 1
case $action in
version) echo 'init (upstart 1.12.1)' ;;
list) for job in $(ls /etc/init | sed 's/.conf$//'); do print_status; done ;;
status) print_status ;;
start) ! is_running && start ;;
stop) stop ;;
restart) stop && start ;;
*) exit 1 ;;
esac
"""
_OPTIONS = """
from oslo_config import cfg
OPTIONS = [
    cfg.FloatOpt("cpu_allocation_ratio", default=0.0),
    cfg.StrOpt("compute_driver", default="fake.FakeDriver"),
    cfg.StrOpt("host"),
    cfg.BoolOpt("debug", default=False),
    cfg.IntOpt("reserved_host_memory_mb", default=512),
]
def list_opts():
    return [("DEFAULT", OPTIONS)]
"""
_DAEMON = f"""
import json, os, pwd, signal, sys
from oslo_config import cfg
program = os.path.basename(sys.argv[0])
account = pwd.getpwnam(program.partition("-")[0])
options = __import__(account.pw_name).OPTIONS
cfg.CONF.register_opts(options)
report = open("/run/%s.json" % program, "w")
# The imports come first, because the user may be unable to read the project's directory.
os.initgroups(account.pw_name, account.pw_gid)
os.setgid(account.pw_gid)
os.setuid(account.pw_uid)
cfg.CONF(sys.argv[1:])
if os.path.exists("{START_HOOK}"):
    os.system("sh {START_HOOK}")
if cfg.CONF.compute_driver != "fake.FakeDriver":
    sys.exit("Unable to load the virtualization driver")
values = dict((option.name, cfg.CONF[option.name]) for option in options)
report.write(json.dumps(values, indent=2, separators=(",", ": "), sort_keys=True) + "\\n")
report.close()
os.close(1)
signal.pause()
"""


def install_upstart(node: Container) -> None:
    """Give a node an ``initctl`` without any jobs."""
    node.run("rm -rf /etc/init; mkdir /etc/init")
    node.write("/run/bin/initctl", _INITCTL)


def start_job(node: Container, job: str, command: str) -> None:
    """Define a job and start it. The command must close its standard output when it is ready."""
    node.write(f"/etc/init/{job}.conf", f"exec {command}\n")
    node.run(f"initctl start -- {job}")


def start_nova(
    node: Container, program: str = "nova-compute", config: str = "[DEFAULT]\ncpu_allocation_ratio=8.0\n"
) -> None:
    """Install and start one of Nova's daemons, with ``config`` as its ``nova.conf``. Its user owns ``/etc/nova``."""
    _install_package(node, "nova")
    node.write(NOVA_CONF, config)
    own_files = ["/etc/nova/nova-compute.conf"] if program == "nova-compute" else []
    for path in own_files:
        node.write(path, "[DEFAULT]\n")
    node.run("chown -R nova: /etc/nova; chmod 750 /etc/nova; chmod 640 /etc/nova/*")
    _start_daemon(node, program, NOVA_CONF, *own_files)


def start_neutron(node: Container) -> None:
    """Install and start ``neutron-server``, which reads ``ML2_CONF`` through the link ``plugin.ini``."""
    _install_package(node, "neutron")
    for path in ("/etc/neutron/neutron.conf", ML2_CONF):
        node.write(path, "[DEFAULT]\n")
        node.run(f"chmod 640 {path}")
    node.run(f"chown -R root:neutron /etc/neutron; ln -s {ML2_CONF} /etc/neutron/plugin.ini")
    _start_daemon(node, "neutron-server", "/etc/neutron/neutron.conf", "/etc/neutron/plugin.ini")


def read_running_options(node: Container, program: str) -> dict[str, Any]:
    """Return the values that a daemon has read. It must be running."""
    assert "start/running" in node.run(f"initctl status -- {program}"), node.run("cat /var/log/console")
    return dict(json.loads(node.run(f"cat /run/{program}.json")))


def _install_package(node: Container, project: str) -> None:
    node.run(f"rm -rf /etc/{project} /run/bin/python2.7")
    node.write("/run/bin/python2.7", '#!/bin/sh\nPYTHONPATH=/run/site exec /run/python/bin/python2.7 "$@"\n')
    node.write(f"/run/site/{project}.py", _OPTIONS)
    metadata = f"/run/site/{project}-1.dist-info"
    node.write(f"{metadata}/METADATA", f"Name: {project}\nVersion: 1\n")
    node.write(f"{metadata}/entry_points.txt", f"[oslo.config.opts]\n{project} = {project}:list_opts\n")


def _start_daemon(node: Container, program: str, *paths: str) -> None:
    node.write(f"/run/bin/{program}", _DAEMON)
    arguments = " ".join(f"--config-file={path}" for path in paths)
    start_job(node, program, f"python2.7 /run/bin/{program} {arguments}")
