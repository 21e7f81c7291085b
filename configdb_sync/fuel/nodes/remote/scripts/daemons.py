"""Identify the processes that are OpenStack daemons. This module runs on a node, under Python 2.7 or 3.

A command line cannot be trusted, because any user can start a process with any name and arguments. A process is treated
as a daemon only if it has both a supervisor and the expected owner:

==================  =====================================================  ==========================
supervisor          the process is                                         its owner is
==================  =====================================================  ==========================
Upstart or systemd  a job's main process, or its descendant if the job is  the service's user or root
                    named after the service
Apache              a child of Apache's main process                       the service's user
Pacemaker           a child of process 1, and a resource runs the program  the service's user
==================  =====================================================  ==========================

A daemon under Pacemaker is a child of process 1 because Fuel's resource agents start it in the background and exit.
SysV scripts do the same, so the Pacemaker row also applies to them. They appear as running jobs without a main process.

This definition is used for restarts, for health checks, and to find the daemons that read a configuration file. The
``layout`` parameter is always the result of ``build_node_layout`` in ``fuel/nodes/remote/programs.py``.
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

Job = collections.namedtuple("Job", "name pid is_running")
"""An init service that is running, starting or stopping. ``pid`` is 0 if the service has no main process."""

Process = collections.namedtuple("Process", "started pid parent_pid uid")
"""A running process. ``started`` is a Unix time, and ``uid`` is the result of ``find_owner``."""

Daemon = collections.namedtuple("Daemon", "process user program arguments job is_supervised pids")
"""A running daemon. ``job`` is None unless the init system runs it. ``pids`` includes the worker processes."""


def read_text(path, limit=-1):
    """Return up to ``limit`` bytes of a file, or an empty string if it cannot be read.

    Files in ``/proc`` disappear when their process exits.
    """
    try:
        with open(path, "rb") as stream:
            return decode(stream.read(limit))
    except EnvironmentError:
        return ""


def run(*command):
    """Run a command and return its output. Raises ``RefusalError`` if it fails or is not installed."""
    try:
        process = subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.PIPE)  # noqa: S603
    except OSError as error:
        raise RefusalError("cannot run %s: %s" % (command[0], error.strerror))
    output, message = process.communicate()
    if process.returncode:
        raise RefusalError("%s failed: %s" % (" ".join(command[:2]), decode(message).strip()))
    return decode(output)


def list_systemd_jobs():
    """Yield the systemd services, except for transient, one-shot and timer-triggered services."""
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
    """Yield the Upstart jobs, except for one-shot tasks and jobs that have no process."""
    for name, state, pid in re.findall(r"(?m)^(\S.*) start/(\S+), process (\d+)$", run("initctl", "list")):
        definition = read_text(os.path.join(job_directory, name.split()[0] + ".conf"))
        if not re.search(r"(?m)^\s*task\s*$", definition):
            yield Job(name, int(pid), state == "running")


def list_jobs(layout):
    """Return the systemd or Upstart jobs, if any. Raises ``RefusalError`` if the init system does not respond."""
    if os.path.isdir(layout["systemd"]):
        return list(list_systemd_jobs())
    try:
        has_upstart = "upstart" in run("initctl", "version")
    except RefusalError:
        has_upstart = False
    return list(list_upstart_jobs(layout["upstart"])) if has_upstart else []


def list_pacemaker_programs(layout):
    """Return the programs that Pacemaker may run, based on its resource IDs and resource agent names."""
    primitives = "".join(re.findall(r"<primitive [^>]*", read_text(layout["cib"])))
    return {layout["agents"].get(name, name) for name in re.findall(r' (?:id|type)="(?:p_)?([^"]*)', primitives)}


def find_owner(directory):
    """Return the user ID of a process, given its ``/proc`` directory.

    Return None if the process cannot be inspected, or is a setuid root program, which any user could have started.
    """
    match = re.search(r"(?m)^Uid:\s+(\d+)", read_text(os.path.join(directory, "status")))
    uid = int(match.group(1)) if match else None
    try:
        # Do not trust setuid programs. Any user can start sudo under another name, and suspend it at a moment when even
        # its real user ID is 0.
        is_setuid_root = uid == 0 and os.stat(os.path.join(directory, "exe")).st_mode & stat.S_ISUID
    except OSError:
        return None
    return None if is_setuid_root else uid


def read_processes(layout, pids):
    """Return a mapping from process ID to ``Process`` for each of ``pids`` that is still running."""
    # The kernel reports start times in whole ticks since boot. Reading the clocks in this order and rounding up ensures
    # that the computed start time is never too early. A slightly late time is harmless, because a daemon does not read
    # its configuration file that soon after starting.
    uptime = float(read_text(os.path.join(layout["proc"], "uptime")).split()[0])
    booted = time.time() - uptime
    processes = {}
    for pid in filter(str.isdigit, map(str, pids)):
        directory = os.path.join(layout["proc"], pid)
        # Skip the process name in parentheses, because it can contain any characters.
        fields = read_text(os.path.join(directory, "stat")).rpartition(") ")[2].split()
        if fields:
            started = booted + (int(fields[19]) + 1.0) / os.sysconf("SC_CLK_TCK")
            processes[int(pid)] = Process(started, int(pid), int(fields[1]), find_owner(directory))
    return processes


def read_command(layout, pid):
    """Return the program name and arguments of a process. The name is an empty string if it is invalid."""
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
    """Return the ID of Apache's main process, or None.

    The process in the PID file is verified, because its ID may have been reused after a crash.
    """
    for pid, process in read_processes(layout, read_text(layout["apache"], 20).split()).items():
        if process.uid == 0 and read_command(layout, pid)[0] == "apache2":
            return pid
    return None


def find_users(names):
    """Return a mapping from user ID to user name for each of ``names`` that exists on the node."""
    users = {}
    for name in names:
        try:
            users[pwd.getpwnam(name).pw_uid] = name
        except KeyError:
            continue
    return users


class Supervisors(object):
    """The processes and programs that the init system, Apache and Pacemaker supervise on this node.

    The constructor raises ``RefusalError`` if the init system does not respond.
    """

    def __init__(self, layout):
        jobs = list_jobs(layout)
        self.jobs_by_pid = {job.pid: job.name for job in jobs if job.pid}
        self._apache_pid = find_apache(layout)
        self._detached_programs = list_pacemaker_programs(layout)
        self._detached_programs.update(job.name for job in jobs if job.is_running and not job.pid)
        self._services = layout["services"]

    def identify(self, process, user, command, job):
        """Return a ``Daemon`` for a process, or None if its name or owner shows that it is not a daemon.

        If the name and owner fit but the process has no supervisor, the result's ``is_supervised`` is false.

        ``command`` is the result of ``read_command``. ``job`` is the Upstart or systemd job that started the process,
        directly or through its ancestors.
        """
        program, arguments = command
        service = self.find_service(program)
        is_main = process.pid in self.jobs_by_pid
        # A plugin's daemon may not be named after any service. Accept it only if it is the main process of a job.
        is_plausible = user in ("root", service) if service else is_main
        # A tool such as nova-manage must never be restarted, even if someone has written a job for it.
        if not (program and is_plausible) or program.endswith("-manage"):
            return None
        # A job may start its daemon through su or a shell, so accept descendants too. The job must be named after the
        # service, which excludes processes that were started from cron or ssh.
        if is_main or (job and service in job):
            return Daemon(process, user, program, arguments, job, True, [])
        is_detached = process.parent_pid == 1 and program in self._detached_programs
        is_supervised = user == service and (is_detached or process.parent_pid == self._apache_pid)
        return Daemon(process, user, program, arguments, None, is_supervised, [])

    def find_service(self, program):
        """Return the service that a program belongs to, such as ``nova``, or None.

        The service name is also the name of its system user.
        """
        for service, programs in self._services.items():
            if program in programs or program.startswith(service + "-"):
                return service
        return None


def scan_processes(layout):
    """Return two lists of ``Daemon`` objects, oldest first: supervised daemons and unsupervised processes.

    An unsupervised process has the name and owner of a daemon, but no known supervisor. Raises ``RefusalError`` if the
    init system does not respond.
    """
    supervisors = Supervisors(layout)
    users = find_users(list(layout["services"]) + ["root"])
    children = collections.defaultdict(list)
    for process in read_processes(layout, os.listdir(layout["proc"])).values():
        children[process.parent_pid].append(process)

    # Walk down the process tree. Each process inherits its parent's job and daemon.
    found = []
    pending = [(process, None, None) for process in children.pop(1, [])]
    while pending:
        process, job, daemon = pending.pop()
        job, user = supervisors.jobs_by_pid.get(process.pid, job), users.get(process.uid)
        # Children of a service daemon are workers or helpers. Children of other programs are still examined, because a
        # program such as sh may be a wrapper around a daemon.
        is_worker = daemon and daemon.is_supervised and supervisors.find_service(daemon.program)
        # Do not read the command lines of unrelated users, because a process can cause that read to hang.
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
    """Yield the target of each open file descriptor of a process, such as ``socket:[INODE]``."""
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
    """Yield ``(socket inode, program)`` for each RabbitMQ connection of the given daemons.

    Every daemon also produces one ``(0, program)`` pair, so daemons without connections are listed too.
    """
    # Match sockets by inode. The process column of ss is unsafe, because a crafted name can imitate another PID.
    listing = run("ss", "-tne", "state", "established", BROKER_PORTS) if daemons else ""
    inodes = {"socket:[%s]" % inode: inode for inode in re.findall(r"(?m)^.*? ino:(\d+)", listing)}
    for daemon in daemons:
        yield 0, daemon.program
        open_files = {target for pid in daemon.pids for target in list_open_files(layout, pid)}
        for target in sorted(open_files.intersection(inodes)):
            yield inodes[target], daemon.program


def measure_ages(layout, jobs):
    """Yield ``("age", SECONDS)`` for the youngest daemon, and ``("uptime", SECONDS)`` for the init system."""
    processes, now = read_processes(layout, os.listdir(layout["proc"])), time.time()
    job_pids, service_uids = {job.pid for job in jobs}, find_users(layout["services"])
    start_times = [
        process.started
        for process in processes.values()
        if process.pid in job_pids or (process.parent_pid == 1 and process.uid in service_uids)
    ]
    yield "age", max(0, int(now - max(start_times or [now])))
    yield "uptime", max(0, int(now - processes[1].started))


def answer_query(layout, query, programs):
    """Run one of the queries that are documented in ``daemons.sh``.

    Return (process ID, name) pairs. The ``connections`` query returns socket inodes instead of process IDs.
    """
    if query == "jobs":
        jobs = list_jobs(layout)
        return [(job.pid, job.name) for job in jobs if job.is_running] + list(measure_ages(layout, jobs))
    if query == "apache":
        pid = find_apache(layout)
        return [(pid, "apache2")] if pid else []
    all_daemons, _ = scan_processes(layout)
    daemons = [daemon for daemon in all_daemons if daemon.program in programs]
    if query == "connections":
        return list_connections(layout, daemons)
    return [(daemon.process.pid, daemon.program) for daemon in daemons]


def main():
    """Print the result of a query. The arguments are the layout as JSON, the query and the programs."""
    try:
        for pair in answer_query(json.loads(sys.argv[1]), sys.argv[2], sys.argv[3:]):
            sys.stdout.write("%s %s\n" % pair)
    except RefusalError as error:
        sys.exit(str(error))
