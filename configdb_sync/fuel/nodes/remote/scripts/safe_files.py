"""Open service configuration files as root, with protection against symlink attacks.

This module runs on a node. A service user such as ``nova`` may own ``/etc/nova``, and could replace ``nova.conf`` with
a link to trick root into reading or overwriting another file. Each path is therefore resolved only once, and all later
steps use the resulting descriptors.

A file is rejected unless every user who could have redirected the path already has access to the file:

- A user who can change a directory on the path must be able to read the file.
- If the file is going to be replaced, a user who can change a link on the path must also be able to write the file.

Who can change a link depends on the directory that contains it, rather than on the link's owner.

For example, reading through Neutron's ``plugin.ini`` symlink is allowed, because the ``neutron`` user can read its
target anyway.
"""

import contextlib
import errno
import io
import os
import pwd
import stat

from texts import RefusalError, decode

MAX_FILE_BYTES = 2 << 20
"""The maximum size of a configuration file. The largest one, Nova's fully commented sample, is under 400 KB."""

MAX_LINKS = 40
NOBODY = 65534

O_PATH = getattr(os, "O_PATH", 0o10000000)
"""The flag for getting a descriptor without opening the file, which is safe even for devices and pipes.

Python 2 does not define this constant.
"""


def locate_descriptor(descriptor, *names):
    """Return the ``/proc`` path of an open file, or of an entry in an open directory.

    This is a substitute for ``dir_fd``, which Python 2 does not support.
    """
    return os.path.join("/proc/self/fd/%d" % descriptor, *names)


def find_account(uid):
    """Return the user name and primary group for a user ID, or placeholders if the account does not exist."""
    try:
        account = pwd.getpwuid(uid)
    except KeyError:
        return str(uid), NOBODY
    return account.pw_name, account.pw_gid


@contextlib.contextmanager
def act_as(uid):
    """Switch to a user's permissions within a ``with`` block. Does nothing unless the process runs as root."""
    if uid == 0 or os.geteuid() != 0:
        yield
        return
    name, gid = find_account(uid)
    own_gid, own_groups = os.getegid(), os.getgroups()
    try:
        os.initgroups(name, gid)
        os.setegid(gid)
        os.seteuid(uid)
        yield
    finally:
        os.seteuid(0)
        os.setegid(own_gid)
        os.setgroups(own_groups)


def list_controlling_uids(directory, entry, service):
    """Return the users who can replace an entry of a directory. The first two arguments are results of ``stat``."""
    uids = {directory.st_uid}
    if directory.st_mode & (stat.S_IWGRP | stat.S_IWOTH):
        if directory.st_mode & stat.S_ISVTX:
            uids.add(entry.st_uid)
        else:
            # Check only the service's user. Other users with write access to this directory control the service's
            # configuration, so they already have the service's privileges.
            try:
                uids.add(pwd.getpwnam(service).pw_uid)
            except KeyError:
                uids.add(NOBODY)
    return uids - {0, os.geteuid()}


class SafeFile(object):
    """A context manager that opens a regular file with protection against symlink attacks.

    Entering the context raises ``RefusalError`` if the file is missing or fails the permission checks that the module
    docstring describes.

    Args:
        path: An absolute path.
        service: The name of the service's system user.
        is_written: Whether the file is going to be replaced.
        reader_uids: Additional users who must be able to read the file, such as the owner of a daemon that uses it.

    Attributes:
        descriptor: An ``O_PATH`` descriptor for the file.
        entry: A path to the file through its open parent directory. Renaming directories cannot redirect this path.
        real_path: The file's path with all symlinks resolved.
    """

    def __init__(self, path, service, is_written=False, reader_uids=()):
        self.path, self._service, self._is_written = path, service, is_written
        self._reader_uids, self._linker_uids = set(reader_uids), set()
        self.descriptor = self.entry = self.real_path = None
        self._descriptors = []

    def __enter__(self):
        try:
            self._resolve()
            for uid in self._reader_uids:
                self._check_access(uid, os.O_RDONLY, "read")
            for uid in self._linker_uids if self._is_written else ():
                self._check_access(uid, os.O_WRONLY, "write")
        except BaseException:
            self.__exit__()
            raise
        return self

    def __exit__(self, *_exception):
        while self._descriptors:
            os.close(self._descriptors.pop())

    def read_lines(self):
        """Return the lines, including line endings. Raises ``RefusalError`` if the file is too large or unreadable."""
        try:
            # Use O_NONBLOCK, because a blocking open would wait if the file's owner holds a lease on the file.
            with os.fdopen(os.open(locate_descriptor(self.descriptor), os.O_RDONLY | os.O_NONBLOCK), "rb") as stream:
                content = stream.read(MAX_FILE_BYTES + 1)
        except EnvironmentError as error:
            raise RefusalError("cannot read %s: %s" % (self.path, error.strerror))
        if len(content) > MAX_FILE_BYTES:
            raise RefusalError("%s is larger than %d MB" % (self.path, MAX_FILE_BYTES >> 20))
        return [decode(line) for line in io.BytesIO(content)]

    def is_in_place(self):
        """Return whether the directory entry still refers to the file that was opened."""
        return os.path.samestat(os.lstat(self.entry), os.fstat(self.descriptor))

    def _open(self, path, flags=O_PATH | os.O_NOFOLLOW):
        self._descriptors.append(os.open(path, flags))
        return self._descriptors[-1]

    def _resolve(self):
        try:
            self._walk()
            is_regular = stat.S_ISREG(os.fstat(self.descriptor).st_mode)
        except OSError:
            is_regular = False
        if not is_regular:
            raise RefusalError("%s is missing, or is not a regular file" % self.path)
        self.real_path = os.readlink(locate_descriptor(self.descriptor))

    def _walk(self):
        """Resolve the path as the kernel would, and record who can replace each component. Raises ``OSError``."""
        root = self.descriptor = self._open("/")
        names, link_count = self.path.split("/"), 0
        while names:
            directory = self.descriptor
            self.entry = locate_descriptor(directory, names.pop(0) or ".")
            self.descriptor = self._open(self.entry)
            status = os.fstat(self.descriptor)
            uids = list_controlling_uids(os.fstat(directory), status, self._service)
            self._reader_uids |= uids
            if stat.S_ISLNK(status.st_mode):
                link_count += 1
                if link_count > MAX_LINKS:
                    raise OSError(errno.ELOOP, os.strerror(errno.ELOOP))
                self._linker_uids |= uids
                target = os.readlink(self.entry)
                names = target.split("/") + names
                self.descriptor = root if os.path.isabs(target) else directory

    def _check_access(self, uid, flags, verb):
        """Raise ``RefusalError`` unless the given user can open the same file by its full path."""
        real_path = self.real_path
        try:
            with act_as(uid):
                descriptor = self._open(real_path, flags | os.O_NOFOLLOW | os.O_NONBLOCK | os.O_NOCTTY)
        except OSError as error:
            subject = self.path if real_path == self.path else "%s, the target of %s" % (real_path, self.path)
            raise RefusalError("the user %s cannot %s %s (%s)" % (find_account(uid)[0], verb, subject, error.strerror))
        if not os.path.samestat(os.fstat(descriptor), os.fstat(self.descriptor)):
            raise RefusalError("someone else is changing %s" % self.path)


def read_lines(path, service, **checks):
    """Open a file with ``SafeFile`` and return its lines, including line endings. Raises ``RefusalError``."""
    with SafeFile(path, service, **checks) as file:
        return file.read_lines()
