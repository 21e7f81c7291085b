"""Decide which processes are the daemons of OpenStack's services (U41). This runs on a node, under Python 2.7 or 3.

Any user can give a process any name and any arguments, so a command line proves nothing. A process is a daemon only if
it has both a supervisor and the right owner:

==================  =====================================================  ==========================
supervisor          the process is                                         its owner is
==================  =====================================================  ==========================
Upstart or systemd  a job's main process, or its descendant if the job is  the service's user or root
                    named after the service
Apache              a child of Apache's main process                       the service's user
Pacemaker           a child of process 1, and a resource runs the program  the service's user
==================  =====================================================  ==========================

Fuel's resource agents start a daemon in the background and exit, which is why its parent is process 1. A SysV script
does the same, so a running job without a main process is treated like a resource.

The readers of a file, the restarts and the health checks all use this definition. ``layout`` is always the result of
``build_node_layout`` in ``fuel/nodes/remote/programs.py``.
"""

import collections
import json
import os
import pwd
import re
import stat
import subprocess
import sys
import time

from texts import RefusalError, decode

NAME = re.compile(r"\w[\w.@:-]{0,127}\Z")
MAX_COMMAND_BYTES = 16384
BROKER_PORTS = "( dport = :5673 or dport = :5672 or dport = :5671 )"

AGENT_PROGRAMS = {
    "ceilometer-agent-central": "ceilometer-polling",
    "ceilometer-agent-compute": "ceilometer-polling",
    "neutron-ovs-agent": "neutron-openvswitch-agent",
}
"""The programs of those resource agents of Fuel that are not named after their program."""

Job = collections.namedtuple("Job", "name pid is_running")
"""A service of the init system that is running, starting or stopping. ``pid`` is 0 if it has no main process."""

Process = collections.namedtuple("Process", "started pid parent_pid uid")
"""``started`` is in seconds since the epoch, and ``uid`` is the result of ``find_owner``."""

Daemon = collections.namedtuple("Daemon", "process user program arguments job is_supervised pids")
"""A daemon's main process. ``job`` is None outside the init system, and ``pids`` includes the workers."""


def read_text(path, limit=-1):
    """Return up to ``limit`` bytes of a file, or nothing if it is gone, as those of a process that has ended are."""
    try:
        with open(path, "rb") as stream:
            return decode(stream.read(limit))
    except EnvironmentError:
        return ""


def run(*command):
    """Return what a command prints. Raises ``RefusalError`` if it fails or is not installed."""
    try:
        process = subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.PIPE)  # noqa: S603
    except OSError as error:
        raise RefusalError("cannot run %s: %s" % (command[0], error.strerror))
    output, message = process.communicate()
    if process.returncode:
        raise RefusalError("%s failed: %s" % (" ".join(command[:2]), decode(message).strip()))
    return decode(output)


def list_systemd_jobs():
    """Yield systemd's services, without those that are meant to end."""
    options = ("--type=service", "--full", "--plain", "--no-legend", "--no-pager")
    listing = run("systemctl", "list-units", *options)
    states = dict(re.findall(r"(?m)^ *(\S+\.service) +\S+ +\S+ +(\S+)", listing))
    if not states:
        return
    output = run("systemctl", "show", "--property=Id,MainPID,Transient,TriggeredBy,Type", "--", *sorted(states))
    for block in output.strip().split("\n\n"):
        unit = collections.defaultdict(str, re.findall(r"(?m)^(\w+)=(.*)$", block))
        if unit["Transient"] != "yes" and unit["Type"] != "oneshot" and ".timer" not in unit["TriggeredBy"]:
            yield Job(unit["Id"].rpartition(".")[0], int(unit["MainPID"] or 0), states.get(unit["Id"]) == "running")


def list_upstart_jobs(job_directory):
    """Yield Upstart's jobs, without its tasks. A job without a process only marks a state, so it is left out too."""
    for name, state, pid in re.findall(r"(?m)^(\S.*) start/(\S+), process (\d+)$", run("initctl", "list")):
        definition = read_text(os.path.join(job_directory, name.split()[0] + ".conf"))
        if not re.search(r"(?m)^\s*task\s*$", definition):
            yield Job(name, int(pid), state == "running")


def list_jobs(layout):
    """Return the jobs of the node's init system, if it has one. Raises ``RefusalError`` if that does not respond."""
    if os.path.isdir(layout["systemd"]):
        return list(list_systemd_jobs())
    try:
        has_upstart = "upstart" in run("initctl", "version")
    except RefusalError:
        has_upstart = False
    return list(list_upstart_jobs(layout["upstart"])) if has_upstart else []


def list_pacemaker_programs(layout):
    """Return the programs that Pacemaker's resources may run, judging by their IDs and their agents."""
    primitives = "".join(re.findall(r"<primitive [^>]*", read_text(layout["cib"])))
    return {AGENT_PROGRAMS.get(name, name) for name in re.findall(r' (?:id|type)="(?:p_)?([^"]*)', primitives)}


def find_owner(directory):
    """Return the user ID of the process with this directory in ``/proc``, or None if that cannot be told."""
    match = re.search(r"(?m)^Uid:\s+(\d+)", read_text(os.path.join(directory, "status")))
    uid = int(match.group(1)) if match else None
    try:
        # Any user can start sudo under another name, and stop it at a moment when even its real user ID is root's.
        is_borrowed = uid == 0 and os.stat(os.path.join(directory, "exe")).st_mode & stat.S_ISUID
    except OSError:
        return None
    return None if is_borrowed else uid


def read_processes(layout, pids):
    """Return those of some processes that still run, by ID."""
    # The kernel counts whole ticks from the boot. Reading the clocks in this order, and rounding up, can only make a
    # start seem a moment later than it was. That is harmless, because a daemon takes longer to reach its file.
    uptime = float(read_text(os.path.join(layout["proc"], "uptime")).split()[0])
    booted = time.time() - uptime
    processes = {}
    for pid in filter(str.isdigit, map(str, pids)):
        directory = os.path.join(layout["proc"], pid)
        # The process chooses the name in parentheses, which may have any characters.
        fields = read_text(os.path.join(directory, "stat")).rpartition(") ")[2].split()
        if fields:
            started = booted + (int(fields[19]) + 1.0) / os.sysconf("SC_CLK_TCK")
            processes[int(pid)] = Process(started, int(pid), int(fields[1]), find_owner(directory))
    return processes


def read_command(layout, pid):
    """Return a process's program and its arguments. The program is empty if it has no usable name."""
    words = read_text(os.path.join(layout["proc"], str(pid), "cmdline"), MAX_COMMAND_BYTES).rstrip("\0").split("\0")
    if not words[1:]:
        # The process may have renamed itself, as in "ceilometer-polling: master process [COMMAND LINE]".
        words = words[0].rstrip("] ").split()
    names = [os.path.basename(word) for word in " ".join(words).split() if not word.startswith("-")]
    if names and "python" in names[0]:
        names = names[1:] or names
    program = names[0].rstrip(":") if names else ""
    return program if NAME.match(program) else "", words


def find_apache(layout):
    """Return the ID of Apache's main process, or None. After a crash, another process may have the ID in its file."""
    for pid, process in read_processes(layout, read_text(layout["apache"], 20).split()).items():
        if process.uid == 0 and read_command(layout, pid)[0] == "apache2":
            return pid
    return None


def find_users(names):
    """Return those of some users that exist on the node, by user ID."""
    users = {}
    for name in names:
        try:
            users[pwd.getpwnam(name).pw_uid] = name
        except KeyError:
            continue
    return users


class Supervisors(object):
    """What the node's supervisors run. Raises ``RefusalError`` if the init system does not respond."""

    def __init__(self, layout):
        jobs = list_jobs(layout)
        self.jobs_by_pid = {job.pid: job.name for job in jobs if job.pid}
        self._apache_pid = find_apache(layout)
        self._detached_programs = list_pacemaker_programs(layout)
        self._detached_programs.update(job.name for job in jobs if job.is_running and not job.pid)
        self._services = layout["services"]

    def identify(self, process, user, command, job):
        """Return a process as a ``Daemon``, or None if it cannot be one, whether or not it has a supervisor.

        ``command`` is a result of ``read_command``. ``job`` is that of the process or of its nearest ancestor with one.
        """
        program, arguments = command
        service = self.find_service(program)
        is_main = process.pid in self.jobs_by_pid
        # The name of a plugin's daemon need not reveal its service, but then it must have a job of its own.
        is_plausible = user in ("root", service) if service else is_main
        # A tool such as nova-manage must never be restarted, even if someone has written a job for it.
        if not (program and is_plausible) or program.endswith("-manage"):
            return None
        # A job may start its daemon through su or a shell. But cron and ssh have descendants too.
        if is_main or (job and service in job):
            return Daemon(process, user, program, arguments, job, True, [])
        is_detached = process.parent_pid == 1 and program in self._detached_programs
        is_supervised = user == service and (is_detached or process.parent_pid == self._apache_pid)
        return Daemon(process, user, program, arguments, None, is_supervised, [])

    def find_service(self, program):
        """Return the service of a program, such as ``nova``, which is also the name of its user. It may be None."""
        for service, programs in self._services.items():
            if program in programs or program.startswith(service + "-"):
                return service
        return None


def scan_processes(layout):
    """Return the running daemons, and the processes that lack only a supervisor to be one. The oldest come first.

    Both are lists of ``Daemon``. Raises ``RefusalError`` if the init system does not respond.
    """
    supervisors = Supervisors(layout)
    users = find_users(list(layout["services"]) + ["root"])
    children = collections.defaultdict(list)
    for process in read_processes(layout, os.listdir(layout["proc"])).values():
        children[process.parent_pid].append(process)

    # Walk down the process tree, and pass on to each process the job and the daemon of its parent.
    found = []
    pending = [(process, None, None) for process in children.pop(1, [])]
    while pending:
        process, job, daemon = pending.pop()
        job, user = supervisors.jobs_by_pid.get(process.pid, job), users.get(process.uid)
        # Whatever a service's daemon starts is a worker or a helper. Any other program, such as sh, may be a wrapper.
        is_worker = daemon and daemon.is_supervised and supervisors.find_service(daemon.program)
        # The command lines of other users are not even read, because a process can make that read block.
        if user and not is_worker:
            candidate = supervisors.identify(process, user, read_command(layout, process.pid), job)
            if candidate:
                daemon = candidate
                found.append(daemon)
        if daemon and user == daemon.user:
            daemon.pids.append(process.pid)
        pending += [(child, job, daemon) for child in children.pop(process.pid, [])]
    found.sort(key=lambda daemon: daemon.process)
    return [entry for entry in found if entry.is_supervised], [entry for entry in found if not entry.is_supervised]


def list_open_files(layout, pid):
    """Yield what each descriptor of a process refers to, such as ``socket:[INODE]``."""
    directory = os.path.join(layout["proc"], str(pid), "fd")
    try:
        names = os.listdir(directory)
    except OSError:
        return  # The process has ended.
    for name in names:
        try:
            yield os.readlink(os.path.join(directory, name))
        except OSError:
            continue  # The descriptor has been closed.


def list_connections(layout, daemons):
    """Yield the inode and the program of each connection to a broker, and an inode of 0 for each daemon."""
    # ss could name each socket's processes, but a process can choose a name that looks like another one's ID.
    listing = run("ss", "-tne", "state", "established", BROKER_PORTS) if daemons else ""
    inodes = {"socket:[%s]" % inode: inode for inode in re.findall(r"(?m)^.*? ino:(\d+)", listing)}
    for daemon in daemons:
        yield 0, daemon.program
        open_files = {target for pid in daemon.pids for target in list_open_files(layout, pid)}
        for target in sorted(open_files.intersection(inodes)):
            yield inodes[target], daemon.program


def answer_query(layout, query, programs):
    """Return the pairs of number and name for one of the queries that ``daemons.sh`` documents."""
    if query == "jobs":
        return [(job.pid, job.name) for job in list_jobs(layout) if job.is_running]
    if query == "apache":
        pid = find_apache(layout)
        return [(pid, "apache2")] if pid else []
    all_daemons, _ = scan_processes(layout)
    daemons = [daemon for daemon in all_daemons if daemon.program in programs]
    if query == "connections":
        return list_connections(layout, daemons)
    return [(daemon.process.pid, daemon.program) for daemon in daemons]


def main():
    """Print the answer to a query. The arguments are the layout as JSON, the query and the programs."""
    try:
        for pair in answer_query(json.loads(sys.argv[1]), sys.argv[2], sys.argv[3:]):
            sys.stdout.write("%s %s\n" % pair)
    except RefusalError as error:
        sys.exit(str(error))
