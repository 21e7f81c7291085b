"""Find the daemons that read the services' files, and what those say (U40). This runs on a node.

``fuel/nodes/service_files.py`` documents the request and the reply.
"""

import collections
import glob
import hashlib
import os
import re
import subprocess
import time

from ini_file import IniFile, RefusalError, decode, encode, parse_title

NAME = r"\w[\w.@:-]{0,127}"
PROGRAM = re.compile(r"(?:\S*python\S*(?: -\S+)* )?(?:\S*/)?(%s)(?: |$)" % NAME)

Process = collections.namedtuple("Process", "started pid program paths")
"""``started`` is in seconds since the epoch, and ``paths`` are the files that its command line lists, in order."""


def locate_original(directory, path, title):
    """Return where the copy of a file is kept that has an option's original lines."""
    digest = hashlib.sha256(encode("\n".join((path,) + parse_title(title)))).hexdigest()
    return os.path.join(directory, "originals", digest)


def read_text(path):
    """Return the content of a small file."""
    with open(path, "rb") as stream:
        return decode(stream.read())


def list_config_paths(pid, words):
    """Return the real paths of the files that a command line has oslo.config read, in that order."""
    paths = []
    for word, next_word in zip(words, words[1:] + [""]):
        option, has_value, value = word.partition("=")
        if option in ("--config-file", "--config-dir"):
            path = os.path.join("/proc", pid, "cwd", value if has_value else next_word)
            paths += sorted(glob.glob(os.path.join(path, "*.conf"))) if option == "--config-dir" else [path]
    return list(map(os.path.realpath, paths))


def list_processes():
    """Return the running programs, the oldest first."""
    # The kernel counts whole ticks from the boot. Reading the clocks in this order, and rounding up, can only make a
    # start seem a moment later than it was. That is harmless, because a daemon takes longer to reach its file.
    uptime = float(read_text("/proc/uptime").split()[0])
    booted = time.time() - uptime
    processes = []
    for pid in filter(str.isdigit, os.listdir("/proc")):
        try:
            words = read_text("/proc/%s/cmdline" % pid).rstrip("\0").split("\0")
            # The process chooses the name in parentheses, which may have any characters.
            ticks = int(read_text("/proc/%s/stat" % pid).rpartition(") ")[2].split()[19])
            # A process that has renamed itself has a single argument.
            paths = list_config_paths(pid, words if words[1:] else words[0].split())
        except (EnvironmentError, IndexError):
            continue  # It has ended.
        match = PROGRAM.match(" ".join(words))
        if match:
            processes.append(Process(booted + (ticks + 1.0) / os.sysconf("SC_CLK_TCK"), pid, match.group(1), paths))
    return sorted(processes)


def run(*command):
    """Return what a command prints, or nothing if it is not installed."""
    try:
        return decode(subprocess.Popen(command, stdout=subprocess.PIPE).communicate()[0])  # noqa: S603
    except OSError:
        return ""


def list_jobs(systemd_directory):
    """Return the jobs of Upstart or systemd, by the ID of their main process.

    A job that merely contains a daemon is not its own. It might be ``ssh`` or ``pacemaker``.
    """
    if not os.path.isdir(systemd_directory):
        jobs = re.findall(r"(?m)^(%s) start/\S+, process (\d+)$" % NAME, run("initctl", "list"))
        return {pid: job for job, pid in jobs}
    listing = run("systemctl", "list-units", "--type=service", "--full", "--plain", "--no-legend", "--no-pager")
    units = re.findall(r"(?m)^ *(%s\.service) " % NAME, listing)
    blocks = run("systemctl", "show", "--property=Id,MainPID", "--", *units).split("\n\n")
    properties = [dict(re.findall(r"(?m)^(\w+)=(\S+?)(?:\.service)?$", block)) for block in blocks]
    return {unit.get("MainPID"): unit.get("Id") for unit in properties}


def list_read_paths(process, file):
    """Return the files that a process reads if ``file`` is one of them, and else nothing."""
    path = os.path.realpath(file["path"])
    if path in process.paths:
        return process.paths
    if process.program not in file["programs"] or (process.paths and not file["is_paste"]):
        return []
    # No command line names the files of Paste, nor any file of an application under Apache. oslo.config then also
    # looks for a file that is named after the program.
    own_path = os.path.join(os.path.dirname(path), process.program + ".conf")
    return [path, own_path] if own_path != path and os.path.exists(own_path) and not file["is_paste"] else [path]


def describe_file(path, titles):
    """Return an ``OptionSource``."""
    try:
        content = IniFile(path)
    except RefusalError as error:
        return {"path": path, "problem": str(error)}
    names = [block.section for block in content.blocks]
    repeated = {block.section for block in content.blocks if block.assignments and names.count(block.section) > 1}
    lines = {title: content.list_texts(title) for title in titles if content.find(title)}
    return {"path": path, "lines": lines, "repeated_sections": sorted(repeated)}


def has_changed_since(path, moment):
    """Return whether a file is newer than a moment. A file that was copied or moved may keep an old ``mtime``."""
    return not os.path.exists(path) or moment < max(os.path.getmtime(path), os.path.getctime(path))


def describe_readers(file, processes, jobs):
    """Yield a ``Daemon`` for each daemon of a file."""
    groups = collections.OrderedDict()
    for process in processes:
        paths = list_read_paths(process, file)
        if paths:
            groups.setdefault((process.program, tuple(paths)), []).append(process)
    real_path = os.path.realpath(file["path"])
    for (program, paths), group in groups.items():
        job = next((jobs[process.pid] for process in group if process.pid in jobs), None)
        # Helpers such as privsep-helper get their daemon's arguments, and go when it does.
        if job or program in file["programs"] or program.startswith(file["project"] + "-"):
            names = [file["path"] if path == real_path else path for path in paths]
            # The oldest process is the one that has read the files. Its workers may be younger.
            changed = [path for path in names if has_changed_since(path, group[0].started)]
            yield {"name": job or program, "program": program, "paths": names, "changed_paths": changed}


def read(request):
    """Return a ``ServiceFile`` for each file that exists, by resource type."""
    files = {name: file for name, file in request["files"].items() if os.path.exists(file["path"])}
    processes, jobs = (list_processes(), list_jobs(request["systemd"])) if files else ([], {})
    reply = {}
    for resource_type, file in files.items():
        path, titles = file["path"], file["titles"]
        readers = list(describe_readers(file, processes, jobs))
        other_paths = {other for reader in readers for other in reader["paths"]} - {path}
        copies = {title: locate_original(request["copies"], path, title) for title in titles}
        reply[resource_type] = {
            "own": describe_file(path, titles),
            "others": [describe_file(other, titles) for other in sorted(other_paths)],
            "readers": readers,
            "originals": {
                title: IniFile(copy).list_texts(title) for title, copy in copies.items() if os.path.exists(copy)
            },
        }
    return reply
