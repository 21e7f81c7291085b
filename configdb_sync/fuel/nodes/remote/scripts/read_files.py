"""Read options from service configuration files, and find the daemons that use those files.

This module runs on a node. ``fuel/nodes/service_files.py`` documents the request and the reply.
"""

import collections
import glob
import hashlib
import os

from daemons import NAME, scan_processes
from ini_file import IniFile, parse_title
from safe_files import SafeFile, act_as, read_lines
from texts import RefusalError, encode

MAX_FILES = 100
"""The maximum number of configuration files per daemon."""

NAMESPACE_PREFIXES = {"neutron-dhcp-agent": "qdhcp-", "neutron-l3-agent": "qrouter-"}

Reader = collections.namedtuple("Reader", "name daemon paths")
"""A daemon that reads a configuration file.

``name`` is the job or program to restart. ``paths`` lists the daemon's configuration files in the order it reads them.
"""


def locate_original(directory, path, title):
    """Return the path of the backup that contains an option's original lines."""
    digest = hashlib.sha256(encode("\n".join((path,) + parse_title(title)))).hexdigest()
    return os.path.join(directory, "originals", digest)


def read_copy(path):
    """Read and parse a file from the backup directory, which is owned by root."""
    return IniFile(path, read_lines(path, "root"))


def list_config_paths(daemon, layout):
    """Return the files from a daemon's ``--config-file`` and ``--config-dir`` arguments, in order."""
    try:
        directory = os.readlink(os.path.join(layout["proc"], str(daemon.process.pid), "cwd"))
    except OSError:
        directory = "/"  # The daemon has just ended.
    paths, words = [], daemon.arguments
    # Use the daemon's permissions. Otherwise it could rewrite its command line to make root list a private directory.
    with act_as(daemon.process.uid):
        for word, next_word in zip(words, words[1:] + [""]):
            option, has_value, value = word.partition("=")
            if option in ("--config-file", "--config-dir"):
                path = os.path.join(directory, value if has_value else next_word)
                paths += sorted(glob.glob(os.path.join(path, "*.conf"))) if option == "--config-dir" else [path]
    if len(paths) > MAX_FILES:
        raise RefusalError("the command line of %s specifies more than %d files" % (daemon.program, MAX_FILES))
    return paths


def resolve_path(path, daemon, file):
    """Resolve symlinks in a daemon's configuration path, for example from ``plugin.ini`` to ``ml2_conf.ini``."""
    if os.path.realpath(path) == os.path.realpath(file["path"]):
        return file["path"]
    try:
        with SafeFile(path, file["project"], reader_uids=[daemon.process.uid]) as target:
            return target.real_path
    except RefusalError:
        # Leave an unsafe link unresolved. Opening its target directly would bypass the permission checks.
        return path


def list_read_paths(daemon, file, layout):
    """Return all of a daemon's configuration files, or an empty list if the daemon does not read ``file``."""
    if daemon.user not in ("root", file["project"]):
        return []
    path = file["path"]
    named_paths = [resolve_path(named_path, daemon, file) for named_path in list_config_paths(daemon, layout)]
    if path in named_paths:
        return named_paths
    if daemon.program not in file["programs"] or (named_paths and not file["is_paste"]):
        return []
    # Paste files and the configuration files of Apache applications never appear on a command line. When no file is
    # specified, oslo.config also looks for PROGRAM.conf.
    own_path = os.path.join(os.path.dirname(path), daemon.program + ".conf")
    return [path, own_path] if own_path != path and os.path.exists(own_path) and not file["is_paste"] else [path]


def describe_file(path, file, **checks):
    """Read the options in ``file["titles"]`` from ``path``, and return the fields of an ``OptionSource``.

    ``checks`` are passed to ``SafeFile``.
    """
    try:
        content = IniFile(path, read_lines(path, file["project"], **checks))
    except RefusalError as error:
        return {"path": path, "problem": str(error)}
    counts = collections.Counter(block.section for block in content.blocks)
    repeated = {block.section for block in content.blocks if block.assignments and counts[block.section] > 1}
    lines = {title: content.list_texts(title) for title in file["titles"] if content.find(title)}
    return {"path": path, "lines": lines, "repeated_sections": sorted(repeated)}


def read_change_time(path):
    """Return the later of a file's ``mtime`` and ``ctime``. A copied or moved file may keep an old ``mtime``."""
    return max(os.path.getmtime(path), os.path.getctime(path))


def has_changed_since(path, moment):
    """Return whether a file is missing or has changed since the given Unix time."""
    return not os.path.exists(path) or moment < read_change_time(path)


def find_readers(file, daemons, layout):
    """Return a ``Reader`` for each daemon that reads a configuration file."""
    readers = collections.OrderedDict()
    for daemon in daemons:
        paths = tuple(list_read_paths(daemon, file, layout))
        name = daemon.job if NAME.match(daemon.job or "") else daemon.program
        if paths:
            # Apache runs several processes per application. Keep the oldest process, because its start time determines
            # whether the application is using an outdated configuration.
            readers.setdefault((name, daemon.program, paths), Reader(name, daemon, paths))
    return list(readers.values())


def is_idle(daemon, layout):
    """Return whether a daemon is an L3 or DHCP agent without any routers or networks."""
    prefix = NAMESPACE_PREFIXES.get(daemon.program)
    return bool(prefix) and not glob.glob(os.path.join(layout["namespaces"], prefix + "*"))


def describe_reader(reader, layout):
    """Convert a ``Reader`` to the fields of a ``service_files.Daemon`` for the reply."""
    changed = [path for path in reader.paths if has_changed_since(path, reader.daemon.process.started)]
    return {
        "name": reader.name,
        "program": reader.daemon.program,
        "paths": reader.paths,
        "changed_paths": changed,
        "started_at": reader.daemon.process.started,
        "is_idle": is_idle(reader.daemon, layout),
    }


def describe_other_files(file, readers):
    """Yield an ``OptionSource`` for each of the given daemons' configuration files, except ``file``.

    If a daemon's user is not allowed to read a file, a problem is reported instead of its options. This code runs as
    root, and must not expose a protected file just because a daemon's command line names it.
    """
    paths = {path for reader in readers for path in reader.paths} - {file["path"]}
    for path in sorted(paths):
        path_readers = [reader for reader in readers if path in reader.paths]
        source = describe_file(path, file, reader_uids={reader.daemon.process.uid for reader in path_readers})
        if "problem" in source:
            source["problem"] += " (read by %s)" % ", ".join(sorted({reader.name for reader in path_readers}))
        yield source


def read(request):
    """Return a ``ServiceFile`` for each file that exists, by resource type."""
    files = {name: file for name, file in request["files"].items() if os.path.exists(file["path"])}
    daemons, unsupervised = scan_processes(request["layout"]) if files else ([], [])
    reply = {}
    for resource_type, file in files.items():
        readers = find_readers(file, daemons, request["layout"])
        copies = {title: locate_original(request["copies"], file["path"], title) for title in file["titles"]}
        reply[resource_type] = {
            # Run the write checks now, so that the rollout plan reports a problem before any node is changed.
            "own": describe_file(file["path"], file, is_written=True),
            "changed_at": read_change_time(file["path"]),
            "others": list(describe_other_files(file, readers)),
            "daemons": [describe_reader(reader, request["layout"]) for reader in readers],
            "unsupervised": sorted({entry.program for entry in unsupervised}.intersection(file["programs"])),
            "originals": {
                title: read_copy(copy).list_texts(title) for title, copy in copies.items() if os.path.exists(copy)
            },
        }
    return reply
