"""Extract the information that a manifest scan needs from Fuel's task definitions.

The definitions come from Nailgun, or from the task files in a Puppet modules directory.
"""

import posixpath
import re
from collections.abc import Iterable, Iterator

import msgspec

from configdb_sync.basics.common.yaml_input import load_yaml
from configdb_sync.core.readers.files import NODE_MODULES, ManifestFiles, ManifestLocations, UnreadableFileError
from configdb_sync.core.readers.model import ALL_ROLES, find_hiera_files, is_valid_pattern
from configdb_sync.core.readers.ordering import find_late_tasks
from configdb_sync.fuel.nailgun.model import MASTER_UID
from configdb_sync.fuel.nailgun.transactions import TaskDefinition, parse_deployment_tasks
from configdb_sync.fuel.nodes.node_files import escape_name

HIERA_MENTION = re.compile(r"(?<![a-z])hiera(?![a-z/])", re.IGNORECASE)
"""Matches "hiera" as the name of a command or library, but not as a directory name."""

_TASK_FILE_SUFFIX = "tasks.yaml"
_MAX_DIRECTORY_DEPTH = 5
_SCRIPT_PATH = re.compile(r"[\w./-]+")
_CONFIGURATION_CONDITION = re.compile(
    r"""\$\.(?:configuration\b|get\(\s*['"]configuration['"])(?:\.get\(\s*['"](?P<sub_key>\w+)['"])?"""
)


class TaskSource(msgspec.Struct, frozen=True):
    """The parts of a task definition that a scan needs.

    The shell command is omitted because it may contain a password. All paths are absolute paths on the node.

    Attributes:
        roles: The roles and tags that the task runs on, either directly or as a member of a group.
        manifest: The manifest of a Puppet task.
        module_path: The module directories of a Puppet task.
        scripts: The possible script paths in the command of a shell task.
        hiera_files: The Hiera files that the command of a shell task names.
        triggers: The ``configuration`` subkeys that the task's condition refers to. None means all subkeys.
        problem: The reason why the task cannot be scanned, if any.
    """

    id: str
    roles: tuple[str, ...]
    manifest: str | None = None
    module_path: tuple[str, ...] = ()
    scripts: tuple[str, ...] = ()
    hiera_files: frozenset[str] = frozenset()
    triggers: tuple[str, ...] | None = None
    problem: str | None = None


class TaskList(msgspec.Struct, frozen=True):
    """The tasks that run on nodes, ordered by ID.

    Attributes:
        problems: The reasons why the list may be incomplete.
        late_ids: The tasks that cannot run before the ``main`` stage.
    """

    tasks: tuple[TaskSource, ...]
    problems: tuple[str, ...] = ()
    late_ids: frozenset[str] = frozenset()


class _TaskParameters(msgspec.Struct):
    puppet_manifest: str = "/etc/puppet/manifests/site.pp"
    puppet_modules: str = NODE_MODULES
    cwd: str = "/"
    cmd: str = ""


def build_task_list(definitions: Iterable[TaskDefinition], problems: Iterable[str] = ()) -> TaskList:
    """Return the tasks that can run on a node. If two definitions have the same ID, the later definition is used."""
    definitions_by_id = {definition.id: definition for definition in definitions}
    groups = [definition for definition in definitions_by_id.values() if definition.type == "group"]
    tasks = [
        _build_task(definition, [group for group in groups if task_id in group.tasks])
        for task_id, definition in sorted(definitions_by_id.items())
        if definition.type not in {"group", "stage", "skipped"}
    ]
    node_tasks = tuple(task for task in tasks if set(task.roles) - {MASTER_UID})
    return TaskList(node_tasks, tuple(problems), frozenset(find_late_tasks(definitions_by_id.values())))


def read_task_files(files: ManifestFiles, directory: str) -> TaskList:
    """Read a Fuel release's tasks from the ``*tasks.yaml`` files under its modules directory."""
    definitions: list[TaskDefinition] = []
    problems = []
    for module in files.list_directory(directory):
        for path in _find_task_files(files, directory, module, _MAX_DIRECTORY_DEPTH):
            try:
                definitions += parse_deployment_tasks(load_yaml(files.read_text(path), unique_keys=False) or [])
            except UnreadableFileError as error:
                problems.append(str(error))
            except ValueError as error:
                problems.append(f"cannot parse {escape_name(path)}: {error}")
    return build_task_list(definitions, problems)


def describe_old_style_tasks(files: ManifestFiles, locations: ManifestLocations) -> Iterator[str]:
    """Yield a warning for each installed plugin that defines old-style tasks in ``tasks.yaml``.

    Nailgun does not list these tasks, so they are not scanned.
    """
    for directory in sorted(locations.plugins.values()):
        path = f"{posixpath.dirname(directory)}/{_TASK_FILE_SUFFIX}"
        try:
            has_tasks = files.has_entry(path) and bool(load_yaml(files.read_text(path), unique_keys=False))
        except UnreadableFileError, ValueError:
            has_tasks = True
        if has_tasks:
            yield (
                f"{escape_name(path)} has old-style tasks, which are not scanned and may read any key if their plugin"
                " is enabled"
            )


def _find_task_files(files: ManifestFiles, directory: str, name: str, depth: int) -> Iterator[str]:
    """Yield the task files at or below ``directory/name``, without following symbolic links to subdirectories."""
    path = f"{directory}/{name}"
    if name.endswith(_TASK_FILE_SUFFIX):
        yield path
    elif depth and name != "spec" and not name.startswith("."):
        for child, is_directory in files.list_directory(path).items():
            if is_directory or child.endswith(_TASK_FILE_SUFFIX):
                yield from _find_task_files(files, path, child, depth - 1)


def _build_task(definition: TaskDefinition, groups: list[TaskDefinition]) -> TaskSource:
    # Nailgun selects nodes by one of the three fields; it does not combine them.
    roles = [role for owner in (definition, *groups) for role in owner.tags or owner.roles or owner.groups or ()]
    if not all(map(is_valid_pattern, roles)):
        return TaskSource(definition.id, (ALL_ROLES,), problem="one of its roles is not a valid regular expression")
    task = TaskSource(definition.id, tuple(dict.fromkeys(roles)))
    if definition.type not in {"puppet", "shell"}:
        return task
    try:
        parameters = msgspec.convert(definition.parameters, _TaskParameters)
    except msgspec.ValidationError, UnicodeError:
        return msgspec.structs.replace(task, problem="its parameters are computed, or are not valid")

    def resolve(path: str) -> str:
        return posixpath.join("/", parameters.cwd, path)

    if definition.type == "shell":
        task = msgspec.structs.replace(task, hiera_files=find_hiera_files(parameters.cmd))
        if HIERA_MENTION.search(parameters.cmd):
            return msgspec.structs.replace(task, problem="a shell command may call Hiera")
        words = _SCRIPT_PATH.findall(parameters.cmd)
        return msgspec.structs.replace(task, scripts=tuple(resolve(word) for word in words if _is_path_like(word)))
    return msgspec.structs.replace(
        task,
        manifest=resolve(parameters.puppet_manifest),
        module_path=tuple(resolve(path) for path in parameters.puppet_modules.split(":") if path),
        triggers=_find_triggers(definition.condition),
    )


def _find_triggers(condition: str | None) -> tuple[str, ...] | None:
    """Return the ``configuration`` subkeys that a YAQL condition refers to, or None for all subkeys.

    The catch-all condition ``changed($)`` gives an empty result. It is used by tasks such as ``globals``, which do not
    configure services.
    """
    if not condition:
        return None
    sub_keys = {match["sub_key"] for match in _CONFIGURATION_CONDITION.finditer(condition)}
    return None if None in sub_keys else tuple(sorted(sub_keys))


def _is_path_like(word: str) -> bool:
    return word.startswith(("/", "./")) or word.endswith((".sh", ".rb", ".py"))
