"""Open a service's file without lending root's privileges to the service's user (U41). This runs on a node.

The user ``nova`` may own ``/etc/nova``, and can then replace ``nova.conf`` with a link at any moment. So a path is
resolved only once, name by name, and all later steps use the resulting descriptors. The kernel is then asked about
each user who could have influenced the result:

- A user who can change a directory on the path must be able to read the file.
- If the file is going to be replaced, a user who can change a link on the path must also be able to write the file.

The owner of a link does not matter, because the owner of its directory can rename it. Neutron's ``plugin.ini`` passes:
it is only read, and Neutron can read its target.
"""

import contextlib
import errno
import io
import os
import pwd
import stat

from texts import RefusalError, decode

MAX_FILE_BYTES = 2 << 20
"""The largest of the services' files is Nova's sample with all of its comments, which has less than 400 KB."""

MAX_LINKS = 40
NOBODY = 65534

O_PATH = getattr(os, "O_PATH", 0o10000000)
"""Refers to a file without opening it, so that a device or a pipe has no effect. Python 2 lacks the constant."""


def locate_descriptor(descriptor, *names):
    """Return a path that leads to an open file, or to a name in an open directory. Python 2 has no ``dir_fd``."""
    return os.path.join("/proc/self/fd/%d" % descriptor, *names)


def find_account(uid):
    """Return the name and the primary group of a user ID, which need not have an account."""
    try:
        account = pwd.getpwuid(uid)
    except KeyError:
        return str(uid), NOBODY
    return account.pw_name, account.pw_gid


@contextlib.contextmanager
def act_as(uid):
    """Have only a user's permissions for the duration of the block, if this process is root's."""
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
            # Anyone else who may write here controls the service's configuration, and so already has its privileges.
            try:
                uids.add(pwd.getpwnam(service).pw_uid)
            except KeyError:
                uids.add(NOBODY)
    return uids - {0, os.geteuid()}


class SafeFile(object):
    """A context manager for a regular file that has passed the checks of this module.

    Entering it raises ``RefusalError`` if the file is missing or has not passed.

    Args:
        path: An absolute path.
        service: The name of the service's user.
        is_written: Whether the file is going to be replaced.
        reader_uids: More users who must be able to read it, such as the one whose command line has named it.

    Attributes:
        descriptor: The file, as an ``O_PATH`` descriptor.
        entry: A path to the file's name in its directory. It stays in that directory whatever is renamed.
        real_path: The file's path without any link.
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
        """Return the lines with their ends. Raises ``RefusalError`` if the file is too large or cannot be read."""
        try:
            # The file's owner could hold a lease on it, for which a blocking open would wait.
            with os.fdopen(os.open(locate_descriptor(self.descriptor), os.O_RDONLY | os.O_NONBLOCK), "rb") as stream:
                content = stream.read(MAX_FILE_BYTES + 1)
        except EnvironmentError as error:
            raise RefusalError("cannot read %s: %s" % (self.path, error.strerror))
        if len(content) > MAX_FILE_BYTES:
            raise RefusalError("%s is larger than %d MB" % (self.path, MAX_FILE_BYTES >> 20))
        return [decode(line) for line in io.BytesIO(content)]

    def is_in_place(self):
        """Return whether the file still has its name in its directory."""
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
        """Follow the path as the kernel would, and note who controls each step. Raises ``OSError``."""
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
        """Raise ``RefusalError`` unless a user can open this very file, through all the directories above it."""
        real_path = self.real_path
        try:
            with act_as(uid):
                descriptor = self._open(real_path, flags | os.O_NOFOLLOW | os.O_NONBLOCK | os.O_NOCTTY)
        except OSError as error:
            subject = self.path if real_path == self.path else "%s, to which %s leads" % (real_path, self.path)
            raise RefusalError("the user %s cannot %s %s (%s)" % (find_account(uid)[0], verb, subject, error.strerror))
        if not os.path.samestat(os.fstat(descriptor), os.fstat(self.descriptor)):
            raise RefusalError("someone else is changing %s" % self.path)


def read_lines(path, service, **checks):
    """Return a file's lines with their ends. The arguments are those of ``SafeFile``. Raises ``RefusalError``."""
    with SafeFile(path, service, **checks) as file:
        return file.read_lines()
