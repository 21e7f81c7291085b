"""Readiness probes, which verify that a node's running services actually work.

This module runs on a node, under Python 2.7 or 3. Each probe is called by a ``health-NAME.sh`` script. The probes do
not change anything or log in to OpenStack. ``docs/design/readiness.md`` explains their design.

Each probe runs in its own process, and writes ``STATE NAME REASON`` lines to its own pipe. The main process prints them
after the probe's item, as in ``router:* down ID its namespace is missing``, so no probe can report another's items. If
a probe crashes or exceeds its time limit, its state is ``unknown``, and the other probes are not affected.

Configuration files, logs and databases are read only in a child process that has permanently switched to the service's
user. Reading them as root would be unsafe, because that user controls the files, and a database URL can make a client
library load code.
"""

import collections
import contextlib
import ctypes
import functools
import json
import os
import pwd
import re
import signal
import socket
import struct
import sys
import time

from daemons import find_users, list_open_files, read_processes, read_text, scan_processes
from read_files import list_config_paths
from texts import RefusalError, decode, encode

try:
    from http.client import INTERNAL_SERVER_ERROR, HTTPConnection, HTTPException
except ImportError:
    from httplib import INTERNAL_SERVER_ERROR, HTTPConnection, HTTPException

CLONE_NEWNET = 0x40000000
TCP_LISTEN = "0A"
DNSMASQ_PORTS = {53, 67, 547}
"""The DNS, DHCP and DHCPv6 ports. On a network that uses only SLAAC, dnsmasq listens only on the DNS port."""
PORT_ID_LENGTH = 11
"""The number of characters of a Neutron port ID that appear in the interface name, as in ``qr-029e9d24-9b``."""
LOG_TAIL_BYTES = 2000000
CONNECT_SECONDS = 5

ROUTERS_QUERY = """
SELECT r.id, p.id FROM routers r
JOIN routerl3agentbindings b ON b.router_id = r.id
JOIN agents a ON a.id = b.l3_agent_id
LEFT JOIN ports p ON p.device_id = r.id AND p.admin_state_up AND p.device_owner IN (
    'network:router_gateway', 'network:router_interface',
    'network:router_interface_distributed', 'network:ha_router_replicated_interface')
WHERE a.host = :host AND a.admin_state_up AND r.admin_state_up
"""
NETWORKS_QUERY = """
SELECT DISTINCT n.id FROM networks n
JOIN networkdhcpagentbindings b ON b.network_id = n.id
JOIN agents a ON a.id = b.dhcp_agent_id
JOIN subnets s ON s.network_id = n.id
WHERE a.host = :host AND a.admin_state_up AND n.admin_state_up AND s.enable_dhcp
"""
HEARTBEATS_QUERY = "SELECT host FROM services WHERE `binary` = 'cinder-volume' AND NOT deleted AND updated_at >= :since"
BACKEND_ERROR = re.compile(
    r" (?P<pid>\d+) ERROR cinder\S* .*(?:Manager for service cinder-volume|Volume service) (?P<host>\S+)"
    r" (?:is reporting problems|failed to start)"
)

LocalSocket = collections.namedtuple("LocalSocket", "address port state uid")
NetworkNamespace = collections.namedtuple("NetworkNamespace", "interfaces udp_ports")

Probe = collections.namedtuple("Probe", "item user run")
"""A probe to run. ``run`` yields (state, name, reason) results, as the system user ``user`` unless that is None.

``item`` is the health item that the results describe. It ends in ``*`` if only the probe can list its items, and each
result's name then replaces the ``*``. A result about the probe as a whole has the name ``*``.
"""


def list_sockets(layout, protocol):
    """Yield the sockets of this process's network namespace. ``protocol`` is ``tcp`` or ``udp``."""
    for table in (protocol, protocol + "6"):
        for line in read_text(os.path.join(layout["proc"], "net", table)).strip().split("\n")[1:]:
            fields = line.split()
            address, port = fields[1].split(":")
            yield LocalSocket(address, int(port, 16), fields[3], int(fields[7]))


def format_address(digits):
    """Convert a socket address from ``/proc/net`` to an IP address to connect to.

    The kernel prints addresses as hexadecimal 32-bit words in host byte order.
    """
    if not int(digits, 16):
        return "127.0.0.1"
    packed = b"".join(struct.pack("=I", int(word, 16)) for word in re.findall(".{8}", digits))
    return socket.inet_ntop(socket.AF_INET if len(packed) == struct.calcsize("=I") else socket.AF_INET6, packed)


def list_interfaces(layout):
    """Return the names of the interfaces in this process's network namespace."""
    return re.findall(r"(?m)^ *([^\s:]+):", read_text(os.path.join(layout["proc"], "net", "dev")))


def enter_namespace(stream):
    """Move this process into a network namespace, given the open namespace file. Raises ``OSError``."""
    if ctypes.CDLL(None, use_errno=True).setns(stream.fileno(), CLONE_NEWNET):
        raise OSError(ctypes.get_errno(), "setns failed")


def read_namespaces(layout):
    """Return the interfaces and UDP ports of each named network namespace.

    The namespaces are entered directly, because ``ip netns exec`` is too slow when there are hundreds of them.
    """
    namespaces = {}
    if not os.path.isdir(layout["namespaces"]):
        return namespaces
    with open(os.path.join(layout["proc"], "self", "ns", "net")) as own_namespace:
        for name in os.listdir(layout["namespaces"]):
            try:
                with open(os.path.join(layout["namespaces"], name)) as stream:
                    enter_namespace(stream)
            except EnvironmentError:
                continue  # The namespace is being created or deleted.
            udp_ports = {entry.port for entry in list_sockets(layout, "udp")}
            namespaces[name] = NetworkNamespace(list_interfaces(layout), udp_ports)
        enter_namespace(own_namespace)
    return namespaces


class DaemonConfig(object):
    """The options in a daemon's configuration files, as oslo.config reads them."""

    def __init__(self, daemon, layout):
        from oslo_config import cfg

        self._create_option = cfg.StrOpt
        self._options = cfg.ConfigOpts()
        paths = list_config_paths(daemon, layout) or None
        self._options([], project=get_service(daemon), prog=daemon.program, default_config_files=paths)

    def get(self, title, default=""):
        """Return the value of ``SECTION/OPTION``, or ``default`` if it is missing or blank."""
        section, _, name = title.rpartition("/")
        group = None if section == "DEFAULT" else section
        self._options.register_opt(self._create_option(name), group)
        values = self._options[group] if group else self._options
        return (values[name] or "").strip() or default

    @property
    def host(self):
        """The host name that identifies the daemon in the service's database."""
        return self.get("DEFAULT/host", socket.gethostname())

    def query(self, statement, section="database", **parameters):
        """Return the rows of a query in the daemon's database. Raises ``RefusalError``."""
        import sqlalchemy

        url = self.get(section + "/connection")
        try:
            engine = sqlalchemy.create_engine(
                url,
                # NullPool closes connections cleanly. Otherwise MySQL would log an aborted connection for each check.
                poolclass=sqlalchemy.pool.NullPool,
                connect_args={"connect_timeout": CONNECT_SECONDS} if url.startswith("mysql") else {},
            )
            with engine.connect() as connection:
                return connection.execute(sqlalchemy.text(statement), parameters).fetchall()
        except Exception as error:
            raise RefusalError(
                "cannot query the database that the option %s/connection points to: %s"
                % (section, type(error).__name__)
            )


def get_service(daemon):
    """Return a daemon's service name, such as ``nova``. The service's system user has the same name."""
    return daemon.program.partition("-")[0]


def find_daemons(layout, programs):
    """Return the running daemons whose program is in ``programs``."""
    daemons, _ = scan_processes(layout)
    return [daemon for daemon in daemons if daemon.program in programs]


def probe_api(api, address):
    """Send invalid credentials to an API, and yield the result.

    An API must log in to Keystone before it can reject a token, so a rejection shows that its own credentials work.
    """
    # Use a new token each time. keystonemiddleware caches rejected tokens, and would not contact Keystone again.
    name = "configdb-sync-probe-%016x" % struct.unpack("Q", os.urandom(8))
    if api["user"] == "keystone":
        user = {"name": name, "password": name, "domain": {"id": "default"}}
        body = json.dumps({"auth": {"identity": {"methods": ["password"], "password": {"user": user}}}})
        method, headers = "POST", {"Content-Type": "application/json"}
    else:
        # Without X-Auth-User, Heat's AWS-compatible APIs would not look at the token.
        method, body, headers = "GET", None, {"X-Auth-Token": name, "X-Auth-User": name}
    headers["User-Agent"] = "configdb-sync-probe"
    try:
        with contextlib.closing(HTTPConnection(address, api["port"])) as connection:
            connection.request(method, api["path"], body, headers)
            response = connection.getresponse()
            response.read(65536)  # The server logs a traceback if the response is not read.
    except (EnvironmentError, HTTPException):
        raise RefusalError("no response")
    if response.status == api["rejection"]:
        yield "up", "*", ""
    else:
        state = "down" if response.status >= INTERNAL_SERVER_ERROR else "unknown"
        yield state, "*", "HTTP %d" % response.status


def plan_apis(layout, apis):
    """Yield a probe for each API that is listening on this node. ``apis`` is a JSON list of ``ProbedApi`` objects."""
    listeners = [entry for entry in list_sockets(layout, "tcp") if entry.state == TCP_LISTEN]
    for api in json.loads(apis):
        service_uids = find_users([api["user"]])
        for listener in listeners if service_uids else ():
            # Check the socket's owner. Otherwise any user could make a rollout fail by listening on a free port.
            if listener.port == api["port"] and (listener.uid == 0 or listener.uid in service_uids):
                address = format_address(listener.address)
                yield Probe("api:" + api["name"], None, functools.partial(probe_api, api, address))
                break


def probe_databases(daemon, layout):
    """Test a daemon's MySQL credentials and yield the result. Yield nothing if it does not use MySQL."""
    config = DaemonConfig(daemon, layout)
    sections = [name for name in ("database", "api_database") if config.get(name + "/connection").startswith("mysql")]
    try:
        for section in sections:
            config.query("SELECT 1", section)
    except RefusalError as error:
        yield "down", "*", str(error)
        return
    if sections:
        yield "up", "*", ""


def plan_databases(layout, *programs):
    """Yield a database probe for each running daemon in ``programs``."""
    for daemon in find_daemons(layout, programs):
        run = functools.partial(probe_databases, daemon, layout)
        yield Probe("database:" + daemon.program, get_service(daemon), run)


def probe_bridge(daemon, layout):
    """Yield the result for an L3 agent's external bridge."""
    # If the external bridge is missing, the agent ignores all routers. Check the bridge separately, so that the problem
    # is also detected on a node that has no routers yet.
    bridge = DaemonConfig(daemon, layout).get("DEFAULT/external_network_bridge")
    if bridge and bridge not in list_interfaces(layout):
        yield "down", "*", "external_network_bridge is set to a bridge that does not exist"
    else:
        yield "up", "*", ""


def probe_routers(daemon, layout, namespaces):
    """Yield the results for the routers that Neutron has assigned to an L3 agent."""
    config = DaemonConfig(daemon, layout)
    if config.get("DEFAULT/agent_mode") == "dvr":
        return  # Compute nodes cannot access the database, and their routers change as instances are added and removed.

    ports_by_router = collections.defaultdict(set)
    for router_id, port_id in config.query(ROUTERS_QUERY, host=config.host):
        ports_by_router[router_id].update([port_id[:PORT_ID_LENGTH]] if port_id else [])
    for router_id, ports in ports_by_router.items():
        names = [name for name in ("qrouter-" + router_id, "snat-" + router_id) if name in namespaces]
        plugged = {interface.partition("-")[2] for name in names for interface in namespaces[name].interfaces}
        if not names:
            yield "down", router_id, "its namespace is missing"
        elif ports - plugged:
            yield "down", router_id, "one of its interfaces is missing"
        else:
            yield "up", router_id, ""
    yield "listed", "*", ""


def probe_dhcp_servers(daemon, layout, namespaces):
    """Yield the results for the networks that Neutron has assigned to a DHCP agent."""
    config = DaemonConfig(daemon, layout)
    for (network_id,) in config.query(NETWORKS_QUERY, host=config.host):
        namespace = namespaces.get("qdhcp-" + network_id)
        if namespace and namespace.udp_ports & DNSMASQ_PORTS:
            yield "up", network_id, ""
        else:
            yield "down", network_id, "dnsmasq is not running"
    yield "listed", "*", ""


def plan_networks(layout):
    """Yield the probes for each Neutron L3 or DHCP agent."""
    probes = {"neutron-l3-agent": ("router:*", probe_routers), "neutron-dhcp-agent": ("dhcp:*", probe_dhcp_servers)}
    agents = find_daemons(layout, probes)
    namespaces = read_namespaces(layout) if agents else {}
    for agent in agents:
        item, function = probes[agent.program]
        yield Probe(item, "neutron", functools.partial(function, agent, layout, namespaces))
        if agent.program == "neutron-l3-agent":
            yield Probe("bridge:external", "neutron", functools.partial(probe_bridge, agent, layout))


def list_failed_backends(daemon, log_paths):
    """Yield ``HOST@BACKEND`` for each backend failure that the daemon's current processes have logged."""
    for path in log_paths:
        try:
            with open(path, "rb") as stream:
                stream.seek(max(0, os.path.getsize(path) - LOG_TAIL_BYTES))
                tail = decode(stream.read(LOG_TAIL_BYTES))
        except EnvironmentError:
            continue  # The log has been rotated.
        for match in BACKEND_ERROR.finditer(tail):
            if int(match.group("pid")) in daemon.pids:
                yield match.group("host")


def probe_backends(daemon, layout, log_paths):
    """Yield the results for the backends of a ``cinder-volume``."""
    config = DaemonConfig(daemon, layout)
    hosts = {}
    for name in config.get("DEFAULT/enabled_backends").replace(",", " ").split():
        hosts[name] = "%s@%s" % (config.get(name + "/backend_host") or config.get(name + "/host", config.host), name)

    # cinder-volume updates a backend's database row before it starts the worker, even if the driver then fails. Accept
    # only updates from at least one report interval later, because those are real heartbeats. The database may truncate
    # timestamps to whole seconds.
    workers = read_processes(layout, set(daemon.pids) - {daemon.process.pid}).values()
    started = min([worker.started for worker in workers] or [time.time()])
    interval = int(config.get("DEFAULT/report_interval", "10"))
    max_age = max(int(config.get("DEFAULT/service_down_time", "60")), 2.5 * interval)
    since = time.strftime("%Y-%m-%d %H:%M:%S", time.gmtime(max(started + interval, time.time() - max_age)))
    reporting_hosts = {host for (host,) in config.query(HEARTBEATS_QUERY, since=since)}

    # With Ceph, all controllers update the same database row, so only the log reveals a failure on this node.
    failed_hosts = set(list_failed_backends(daemon, log_paths))
    for name, host in (hosts or {"DEFAULT": config.host}).items():
        if host in failed_hosts:
            yield "down", name, "its driver has failed to start"
        elif host in reporting_hosts:
            yield "up", name, ""
        else:
            yield "unknown", name, "no recent heartbeat"


def plan_volumes(layout):
    """Yield a probe for each ``cinder-volume`` daemon. With VMware, a node runs several of these daemons."""
    for daemon in find_daemons(layout, ["cinder-volume"]):
        log_paths = {path for path in list_open_files(layout, daemon.process.pid) if path.endswith(".log")}
        yield Probe("volume:*", "cinder", functools.partial(probe_backends, daemon, layout, log_paths))


def print_line(*fields):
    """Print fields as one line. It is not buffered, because a signal or ``os._exit`` would discard the buffer."""
    os.write(1, b" ".join(map(encode, fields)) + b"\n")


def run_probe(probe, seconds):
    """Run a probe in this process, and print its output. After ``seconds``, a signal terminates the process."""
    # A signal handler would not do, because Python cannot run it while a database library is waiting.
    signal.signal(signal.SIGALRM, signal.SIG_DFL)
    signal.alarm(seconds)
    try:
        if probe.user and os.geteuid() == 0:
            account = pwd.getpwnam(probe.user)
            os.initgroups(probe.user, account.pw_gid)
            os.setgid(account.pw_gid)
            os.setuid(account.pw_uid)
        for state, name, reason in probe.run():
            # A name comes from a database or a configuration file, and must not end its field or its line.
            print_line(state, re.sub(r"\s", "?", name), reason)
    except (Exception, SystemExit) as error:
        reason = str(error) if isinstance(error, RefusalError) else "the probe failed with " + type(error).__name__
        print_line("unknown", "*", reason)


def main():
    """Run probes in parallel.

    The command-line arguments are the result of ``build_node_layout``, the kind of probe, the time limit in seconds,
    and the probe's own arguments.
    """
    layout, kind, deadline = json.loads(sys.argv[1]), sys.argv[2], time.time() + int(sys.argv[3])
    plan = {"apis": plan_apis, "databases": plan_databases, "networks": plan_networks, "volumes": plan_volumes}[kind]
    try:
        probes = list(plan(layout, *sys.argv[4:]))
        if any(probe.user for probe in probes):
            # These imports take most of the run time, so do them once before forking.
            for module in ("oslo_config.cfg", "sqlalchemy", "sqlalchemy.dialects.mysql"):
                __import__(module)
    except (RefusalError, ImportError) as error:
        sys.exit(str(error))
    probes_by_pid = {}
    for probe in probes:
        read_end, write_end = os.pipe()
        pid = os.fork()
        if not pid:
            os.dup2(write_end, 1)
            run_probe(probe, max(1, int(deadline - time.time())))
            os._exit(0)
        os.close(write_end)  # Otherwise, the next probes would inherit it.
        probes_by_pid[pid] = probe, os.fdopen(read_end, "rb")
    for pid, (probe, output) in probes_by_pid.items():
        for line in output:
            print_line(probe.item, line.rstrip(b"\n"))
        status = os.waitpid(pid, 0)[1]
        if status:
            reason = "timed out" if os.WTERMSIG(status) == signal.SIGALRM else "crashed"
            print_line(probe.item, "unknown", "*", "the probe " + reason)
