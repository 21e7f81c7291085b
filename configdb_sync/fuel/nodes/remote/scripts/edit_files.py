"""Edit, back up and restore service configuration files. This module runs on a node.

A file is always replaced as a whole. The new content is first parsed with oslo.config, to verify that only the intended
options have changed. ``fuel/nodes/service_files.py`` documents the requests.
"""

import contextlib
import glob
import os
import re
import subprocess
import tempfile

from ini_file import IniFile, fold_section, parse_title
from read_files import locate_original, read_copy
from safe_files import SafeFile, locate_descriptor, read_lines
from texts import RefusalError, encode


def end_line(line, ending):
    """Append ``ending`` to a line if it has no line ending, which can happen at the end of a file."""
    return line if line.endswith("\n") else line + ending


def place_lines(content, title, new_lines):
    """Return a copy of an ``IniFile`` with all of an option's lines replaced by ``new_lines``.

    If the option is already set, the new lines take the position of its last assignment.
    """
    lines, old = list(content.lines), content.find(title)
    ending = "\r\n" if lines and lines[0].endswith("\r\n") else "\n"
    new_lines = [end_line(line, ending) for line in new_lines]
    section = title.partition("/")[0]
    blocks = [block for block in content.blocks if fold_section(block.section) == fold_section(section)]
    if old:
        for assignment in reversed(old):
            lines[assignment.start : assignment.end] = new_lines if assignment is old[-1] else []
    elif new_lines and blocks:
        index = blocks[-1].assignments[-1].end if blocks[-1].assignments else blocks[-1].start + 1
        lines[index - 1 : index] = [end_line(lines[index - 1], ending)] + new_lines
    elif new_lines:
        lines = [end_line(line, ending) for line in lines] + [ending, "[%s]%s" % (section, ending)] + new_lines
    # Split the lines again, because a name or value might contain a line break.
    return IniFile(content.path, re.findall(r"[^\n]*\n|[^\n]+", "".join(lines)))


def set_option(content, title, texts):
    """Return the ``IniFile`` with an option set to the values in ``texts``, formatted as Puppet would."""
    if content.list_texts(title) == texts:
        return content
    old = content.find(title)
    match = old and re.match(r"[^=:]*=[ \t]*", content.lines[old[-1].start])
    prefix = match.group() if match else title.partition("/")[2] + "="
    return place_lines(content, title, [prefix + text for text in texts])


def list_other_lines(content, titles):
    """Return a file's lines without the options in ``titles``, to check whether anything else has changed.

    Blank lines and empty sections are omitted too, because they can be a side effect of setting an option.
    """
    names = set(map(parse_title, titles))
    own_indexes = {index for old in content.assignments if old.name in names for index in range(old.start, old.end)}
    lines = [line.rstrip() for index, line in enumerate(content.lines) if line.strip() and index not in own_indexes]
    next_lines = lines[1:] + ["["]
    pairs = zip(lines, next_lines)
    return [line for line, next_line in pairs if not (line.startswith("[") and next_line.startswith("["))]


def revert_options(content, copy, titles):
    """Return the ``IniFile`` with the given options restored from the backup ``copy``. Other changes are kept."""
    if list_other_lines(content, titles) == list_other_lines(copy, titles):
        return IniFile(content.path, copy.lines)
    for title in titles:
        if content.list_texts(title) != copy.list_texts(title):
            lines = [line for old in copy.find(title) for line in copy.lines[old.start : old.end]]
            content = drop_new_section(place_lines(content, title, lines), copy)
    return content


def drop_new_section(content, copy):
    """Remove an empty section that was left behind by reverting an option, and return the resulting ``IniFile``.

    Sections that also exist in the backup, ``copy``, are kept.
    """
    old_sections = {block.section for block in copy.blocks}
    for block in content.blocks:
        before, after = content.lines[: block.start], content.lines[block.start + 1 :]
        is_empty = "".join(after + ["["]).lstrip().startswith("[")
        if block.section not in old_sections and is_empty and before and not before[-1].strip():
            return IniFile(content.path, before[:-1] + after)
    return content


def verify(old, new, desired):
    """Raise ``RefusalError`` unless ``new`` contains the ``desired`` values and all other options match ``old``."""
    names = set(map(parse_title, desired))
    old_rest, new_rest = (
        [(assignment.name, assignment.value) for assignment in content.assignments if assignment.name not in names]
        for content in (old, new)
    )
    if old_rest != new_rest or any(new.list_texts(title) != texts for title, texts in desired.items()):
        raise RefusalError("oslo.config would not read %s from %s as intended" % (", ".join(sorted(desired)), old.path))


@contextlib.contextmanager
def stage_file(path, lines):
    """Write lines to a private temporary file and yield its descriptor.

    If the ``with`` block succeeds, the temporary file replaces ``path``.
    """
    directory, name = os.path.split(path)
    prefix = ".%s.configdb-sync." % name
    for leftover in os.listdir(directory):
        if leftover.startswith(prefix) and not os.path.isdir(os.path.join(directory, leftover)):
            os.remove(os.path.join(directory, leftover))
    descriptor, new_path = tempfile.mkstemp(prefix=prefix, dir=directory)
    try:
        with os.fdopen(descriptor, "wb") as stream:
            stream.write(encode("".join(lines)))
            stream.flush()
            yield descriptor
        os.rename(new_path, path)
    finally:
        if os.path.lexists(new_path):
            os.remove(new_path)
    descriptor = os.open(directory, os.O_RDONLY)
    os.fsync(descriptor)
    os.close(descriptor)


def copy_attributes(source, descriptor):
    """Copy the owner, mode and access control list from a ``SafeFile`` to an open file.

    This uses ``cp``, because Python 2 cannot read access control lists. Both files are passed as descriptors, because
    the service's user could replace either path with a link.
    """
    command = ["cp", "--dereference", "--attributes-only", "--preserve=all", "--no-preserve=timestamps"]
    command += [locate_descriptor(0), locate_descriptor(1)]
    if subprocess.call(command, stdin=source.descriptor, stdout=descriptor):  # noqa: S603
        raise RefusalError("cannot copy the owner and mode of %s" % source.path)


def replace_file(target, old, new, desired):
    """Verify the new content of a ``SafeFile``, and put it in place atomically."""
    verify(old, new, desired)
    if new.lines == old.lines:
        return  # Keep the modification time, so that no daemon is restarted.
    try:
        with stage_file(target.entry, new.lines) as descriptor:
            copy_attributes(target, descriptor)
            os.fsync(descriptor)
            if target.read_lines() != old.lines or not target.is_in_place():
                raise RefusalError("someone else is changing %s" % target.path)
    except EnvironmentError as error:
        raise RefusalError("cannot replace %s: %s" % (target.path, error.strerror))


def locate_copy(directory, path):
    """Return the path of a file's rollback backup.

    Up to version 0.1.1, a backup contained only some of the file's lines. ``restore`` still accepts such backups.
    """
    return os.path.join(directory, path.replace("/", "_"))


def require_copy(path, description):
    """Read a backup file. Raises ``RefusalError`` if it is missing."""
    if not os.path.exists(path):
        raise RefusalError("the node has no backup of the %s" % description)
    return read_copy(path)


def list_files(request):
    """Return the requested files that exist. A missing file means that its service is not installed."""
    return [file for _, file in sorted(request["files"].items()) if os.path.exists(file["path"])]


def keep(request):
    """Back up the requested files, and delete the backups that are no longer needed.

    One copy of each file is made for rollbacks with ``restore``. An additional copy is made for each option in the
    file's ``titles`` list, so that the option can be reverted individually later.
    """
    directory = request["copies"]
    originals = {locate_original(directory, path, title) for path, title in request["originals"]}
    for copy in glob.glob(os.path.join(directory, "_*")) + glob.glob(os.path.join(directory, "originals", "*")):
        if copy not in originals:
            os.remove(copy)
    for file in list_files(request):
        path = file["path"]
        lines = IniFile(path, read_lines(path, file["project"])).lines
        try:
            for copy in [locate_copy(directory, path)] + [locate_original(directory, path, t) for t in file["titles"]]:
                if not os.path.isdir(os.path.dirname(copy)):
                    os.mkdir(os.path.dirname(copy), 0o700)
                with stage_file(copy, lines) as descriptor:
                    os.fsync(descriptor)
        except EnvironmentError as error:
            raise RefusalError("cannot copy %s to %s: %s" % (path, directory, error.strerror))


def reduce_copies(request):
    """Delete the rollback backups, and leave only its own option in each option's backup. The rest may be secret."""
    directory = request["copies"]
    for copy in glob.glob(os.path.join(directory, "_*")):
        os.remove(copy)
    for copy in glob.glob(os.path.join(directory, "originals", "*")):
        content, lines = read_copy(copy), []
        for block in content.blocks:
            lines.append(end_line(content.lines[block.start], "\n"))
            for old in block.assignments:
                if any(locate_original(directory, path, "/".join(old.name)) == copy for path in request["paths"]):
                    lines += [end_line(line, "\n") for line in content.lines[old.start : old.end]]
        with stage_file(copy, lines) as descriptor:
            os.fsync(descriptor)


def write(request):
    """Set options to the uploaded values. A value of None restores the option's original lines from its backup."""
    for file in list_files(request):
        path, desired = file["path"], request["upload"][file["type"]]
        copies = {
            title: require_copy(locate_original(request["copies"], path, title), "original lines of " + title)
            for title, texts in desired.items()
            if texts is None
        }
        with SafeFile(path, file["project"], is_written=True) as target:
            old = new = IniFile(path, target.read_lines())
            for title, copy in sorted(copies.items()):
                new, desired[title] = revert_options(new, copy, [title]), copy.list_texts(title)
            # The file may now match one of the backups, except for the positions of the reverted options. In that case,
            # restore the backup exactly.
            for _, copy in sorted(copies.items()):
                matching_titles = [title for title in copies if copy.list_texts(title) == desired[title]]
                new = revert_options(new, copy, matching_titles)
            for title in sorted(desired):
                new = set_option(new, title, desired[title])
            replace_file(target, old, new, desired)


def restore(request):
    """Restore files from the backups that ``keep`` created.

    Normally, the whole file is restored. If someone has since changed other parts of it, those edits are preserved, and
    only the options in the request's ``titles`` list are restored.
    """
    errors = []
    for file in list_files(request):
        path, titles = file["path"], file["titles"]
        try:
            copy = require_copy(locate_copy(request["copies"], path), "previous options in " + path)
            desired = {title: copy.list_texts(title) for title in titles}
            with SafeFile(path, file["project"], is_written=True) as target:
                old = IniFile(path, target.read_lines())
                replace_file(target, old, revert_options(old, copy, titles), desired)
        except RefusalError as error:
            errors.append(str(error))  # Continue, so that the remaining files are still restored.
    if errors:
        raise RefusalError("; ".join(errors))
