"""Scan each task's manifest, and the classes, defined types, templates and functions that it uses.

Names are resolved by the rules of Puppet 3.
"""

import functools
import posixpath
import re
from collections.abc import Callable, Iterator
from dataclasses import dataclass, field

from configdb_sync.core.readers.files import ManifestFiles, ManifestLocations, UnreadableFileError
from configdb_sync.core.readers.model import HieraCall, ReaderMap, ScannedTask, find_hiera_files
from configdb_sync.core.readers.parsing import FileReferences, parse_manifest, parse_ruby, parse_template
from configdb_sync.core.readers.tasks import HIERA_MENTION, TaskList, TaskSource, describe_old_style_tasks
from configdb_sync.fuel.nodes.node_files import escape_name

_FUNCTION_DIRECTORIES = ("lib/puppet/parser/functions", "lib/puppet/functions")
_MAX_NAME_DEPTH = 20
_SOURCE_COMMAND = re.compile(r"^[ \t]*+(?:source|\.)[ \t]", re.MULTILINE)

type _Parser = Callable[[str], FileReferences]
type _SourceFile = tuple[str, _Parser]


def scan_tasks(files: ManifestFiles, locations: ManifestLocations, task_list: TaskList) -> ReaderMap:
    """Scan the tasks to find out which keys they may read.

    Code that cannot be scanned is reported in the result and does not raise an error.
    """
    scanner = _TaskScanner(files, locations)
    scanned_tasks = tuple(map(scanner.scan, task_list.tasks))
    problems = (*task_list.problems, *describe_old_style_tasks(files, locations), *files.problems)
    return ReaderMap(locations.modules, scanned_tasks, scanner.class_parameters, problems, task_list.late_ids)


@dataclass
class _ResolvedFile:
    """A file's references, resolved against a module path. Names are fully qualified, without a leading ``::``."""

    calls: set[HieraCall] = field(default_factory=set)
    classes: set[str] = field(default_factory=set)
    missing_classes: set[str] = field(default_factory=set)
    resource_types: set[str] = field(default_factory=set)
    used_files: set[_SourceFile] = field(default_factory=set)
    problems: set[str] = field(default_factory=set)
    hiera_files: set[str] = field(default_factory=set)


class _TaskScanner:
    """Scans tasks, and parses each file only once."""

    def __init__(self, files: ManifestFiles, locations: ManifestLocations) -> None:
        self.class_parameters: dict[str, frozenset[str]] = {}
        self._files = files
        self._locations = locations
        self._parse = functools.cache(self._parse_file)
        self._resolve = functools.cache(self._resolve_file)
        self._get_modules = functools.cache(self._list_modules)
        self._get_functions = functools.cache(self._list_functions)

    def scan(self, task: TaskSource) -> ScannedTask:
        if task.manifest is None:
            return self._scan_scripts(task)
        manifest = self._locations.locate(task.manifest)
        if manifest is None:
            problem = f"{escape_name(task.manifest)} belongs neither to the release's modules nor to a plugin"
            return ScannedTask(task.id, task.roles, unscanned=(problem,))
        module_path = tuple(filter(None, map(self._locations.locate, task.module_path)))
        reached_files = list(self._walk(manifest, module_path))
        return ScannedTask(
            task.id,
            task.roles,
            calls=frozenset().union(*(file.calls for file in reached_files)),
            classes=frozenset().union(*(file.classes for file in reached_files)),
            missing_classes=frozenset().union(*(file.missing_classes for file in reached_files)),
            resource_types=frozenset().union(*(file.resource_types for file in reached_files)),
            triggers=task.triggers,
            unscanned=tuple(sorted({problem for file in reached_files for problem in file.problems})),
            hiera_files=frozenset().union(*(file.hiera_files for file in reached_files)),
        )

    def _scan_scripts(self, task: TaskSource) -> ScannedTask:
        problems, hiera_files = [task.problem] if task.problem else [], task.hiera_files
        for path in filter(None, map(self._locations.locate, task.scripts)):
            # Skip paths that do not exist or that are directories.
            directory, _, name = path.rpartition("/")
            if self._files.list_directory(directory).get(name, True):
                continue
            try:
                text = self._files.read_text(path)
            except UnreadableFileError as error:
                problems.append(str(error))
                continue
            hiera_files |= find_hiera_files(text)
            if HIERA_MENTION.search(text):
                problems.append(f"the script {escape_name(path)} may call Hiera")
            elif _SOURCE_COMMAND.search(text):
                problems.append(f"the script {escape_name(path)} sources another script, which may call Hiera")
        return ScannedTask(task.id, task.roles, unscanned=tuple(problems), hiera_files=hiera_files)

    def _walk(self, manifest: str, module_path: tuple[str, ...]) -> Iterator[_ResolvedFile]:
        # Puppet loads the task's manifest first, so its definitions take precedence over definitions in modules.
        site_manifest = manifest if self._parse(manifest, parse_manifest)[0].definitions else None
        pending_files: list[_SourceFile] = [(manifest, parse_manifest)]
        seen_files = set(pending_files)
        while pending_files:
            resolved_file = self._resolve(*pending_files.pop(), module_path, site_manifest)
            pending_files += resolved_file.used_files - seen_files
            seen_files |= resolved_file.used_files
            yield resolved_file

    def _parse_file(self, path: str, parser: _Parser) -> tuple[FileReferences, list[str]]:
        """Return a file's references, and its problems as complete messages."""
        try:
            references = parser(self._files.read_text(path))
        except UnreadableFileError as error:
            return FileReferences(), [str(error)]
        return references, [f"{problem} in {escape_name(path)}:{line}" for problem, line in references.problems.items()]

    def _resolve_file(
        self, path: str, parser: _Parser, module_path: tuple[str, ...], site_manifest: str | None
    ) -> _ResolvedFile:
        references, problems = self._parse(path, parser)
        resolved = _ResolvedFile(references.calls, problems=set(problems), hiera_files=references.hiera_files)
        modules, functions = self._get_modules(module_path), self._get_functions(module_path)
        loaded_paths = [*filter(None, [site_manifest]), *([path] if references.definitions else [])]
        for names, is_class in ((references.classes, True), (references.resource_types, False)):
            for name in names:
                candidates = _list_absolute_names(name.lower(), references)
                self._add_definition(resolved, candidates, loaded_paths, modules, is_class=is_class)
        resolved.used_files.update((functions[name], parse_ruby) for name in references.functions & functions.keys())
        for template in references.templates:
            module, _, relative_path = posixpath.normpath(template).partition("/")
            if module in modules:
                resolved.used_files.add((f"{modules[module]}/templates/{relative_path}", parse_template))
            elif template_path := self._locations.locate(template):
                resolved.used_files.add((template_path, parse_template))
            else:
                resolved.problems.add(f"the template {escape_name(template)} was not found")
        return resolved

    def _add_definition(
        self,
        resolved: _ResolvedFile,
        candidates: list[str],
        loaded_paths: list[str],
        modules: dict[str, str],
        *,
        is_class: bool,
    ) -> None:
        """Add the first defined name in ``candidates`` to ``resolved``.

        If no candidate is defined, the last candidate is recorded as missing.
        """
        problems = []
        for name in candidates:
            for path in (*loaded_paths, *self._list_autoload_paths(name, modules)):
                references, file_problems = self._parse(path, parse_manifest)
                parameters = references.definitions.get(name)
                if name in references.definitions and (parameters is not None) == is_class:
                    resolved.used_files.add((path, parse_manifest))
                    if parameters is None:
                        resolved.resource_types.add(name)
                    else:
                        resolved.classes.add(name)
                        self.class_parameters[name] = self.class_parameters.get(name, frozenset()) | parameters
                    return
                if not references.definitions:
                    problems += file_problems
        name = candidates[-1]
        (resolved.missing_classes if is_class else resolved.resource_types).add(name)
        module = name.partition("::")[0]
        # A type with an unqualified name is usually implemented in Ruby, so a missing manifest is not a problem.
        if is_class or module != name or problems:
            missing = f"the module {module}" if module not in modules else f"the definition of {name}"
            resolved.problems.update(problems or [f"{escape_name(missing)} was not found"])

    def _list_autoload_paths(self, name: str, modules: dict[str, str]) -> Iterator[str]:
        """Yield the manifests that may define ``a::b::c``: ``b/c.pp``, ``b.pp`` and ``init.pp`` of the module."""
        module, *segments = name.split("::", _MAX_NAME_DEPTH)
        if module in modules:
            for length in range(len(segments), -1, -1):
                path = f"{modules[module]}/manifests/{'/'.join(segments[:length]) or 'init'}.pp"
                if self._files.has_entry(path):
                    yield path

    def _list_modules(self, module_path: tuple[str, ...]) -> dict[str, str]:
        """Return each module's directory by name. The first of two modules with the same name hides the other."""
        return {
            name: f"{directory}/{name}"
            for directory in reversed(module_path)
            for name in self._files.list_directory(directory)
        }

    def _list_functions(self, module_path: tuple[str, ...]) -> dict[str, str]:
        """Return the file of each Ruby function by name."""
        return {
            name.removesuffix(".rb"): f"{module}/{directory}/{name}"
            for module in self._get_modules(module_path).values()
            for directory in _FUNCTION_DIRECTORIES
            for name in self._files.list_directory(f"{module}/{directory}")
        }


def _list_absolute_names(name: str, references: FileReferences) -> list[str]:
    """Return the fully qualified names that a name may refer to, in resolution order.

    For example, inside ``a::b``, the name ``c`` may refer to ``a::b::c``, ``a::c`` or ``c``.
    """
    if name.startswith("::"):
        return [name.removeprefix("::")]
    namespace = next(iter(references.definitions)).split("::", _MAX_NAME_DEPTH) if references.definitions else []
    return ["::".join([*namespace[:length], name]) for length in range(len(namespace), -1, -1)]
