"""Look up and validate the options of an installed service. This module runs on a node, under Python 2.7 or 3.

``fuel/nodes/option_definitions.py`` documents the requests and replies. Replies never include option values from a
request or a configuration file.
"""

import collections
import difflib
import re
import sys

from cinder_scopes import find_scopes
from ini_file import IniFile, fold_section
from oslo_config import cfg
from safe_files import read_lines
from texts import RefusalError, encode

# Always load the options of these libraries. Services import them late, so their use cannot be detected.
LATE_LIBRARIES = ("oslo", "keystonemiddleware", "osprofiler")
BACKEND_SECTIONS = ("backend_defaults", "DEFAULT")
MIN_SIMILARITY = 0.8

Declaration = collections.namedtuple("Declaration", "section option")


def list_names(declaration):
    """Return an option's current and deprecated names as (section, name) pairs, highest precedence first."""
    section, option = declaration
    names = [(section, option.dest)]
    for alias in option.deprecated_opts:
        names.append((fold_section(alias.group or section), alias.name or option.dest))
    return list(collections.OrderedDict.fromkeys(names))


def list_entry_points(group):
    """Return the top-level package, the name and the loader of each entry point."""
    if sys.version_info[0] == 2:
        import pkg_resources  # Python 3 may lack it.

        # Unlike load(), resolve() does not check dependency versions, which a Linux distribution may have changed.
        entries = [
            (entry.module_name, entry.name, getattr(entry, "resolve", entry.load))
            for entry in pkg_resources.iter_entry_points(group)
        ]
    else:
        from importlib import metadata  # Python 2 lacks it.

        entries = [(entry.module, entry.name, entry.load) for entry in metadata.entry_points(group=group)]
    entries.sort(key=lambda entry: entry[1])
    return [(module.split(".")[0], name, load) for module, name, load in entries if "tests." not in module]


class OptionCatalog(object):
    """The options that a service and its libraries declare, by section and by current or deprecated name."""

    def __init__(self):
        self.sections = {}
        self.failed_entry_points = []

    def load(self, project):
        """Import the options of a service and its libraries. Return False if the service does not list any."""
        entry_points = list_entry_points("oslo.config.opts")
        for package, name, load in entry_points:
            if package == project:
                self._add_entry_point(name, load)
        if not self.sections:
            return False
        for package, name, load in list_entry_points("oslo.config.opts.defaults"):
            if package == project:
                self._add_entry_point(name, load)
        prefixes = LATE_LIBRARIES + (project + "_",)
        for package, name, load in entry_points:
            if package != project and (package in sys.modules or package.startswith(prefixes)):
                self._add_entry_point(name, load)
        self._add_registered_options()
        self._add_auth_plugins()
        return True

    def get(self, section, name):
        """Return all declarations of an option. Each of a service's programs may declare it separately."""
        declarations = self.sections.get(section, {}).get(name, [])
        return sorted(declarations, key=lambda declaration: list_names(declaration)[0] != (section, name))

    def _add(self, group, options):
        for option in options:
            declaration = Declaration(fold_section(group), option)
            for section, name in list_names(declaration):
                self.sections.setdefault(section, {}).setdefault(name, []).append(declaration)

    def _add_entry_point(self, name, load):
        try:
            for group, options in load()() or ():
                self._add(group, options)
        except (Exception, SystemExit):
            self.failed_entry_points.append(name)

    def _add_registered_options(self):
        """Add the options that imported modules registered without listing them in an entry point.

        oslo.config has no public API for this.
        """
        groups = dict(vars(cfg.CONF).get("_groups", {}), DEFAULT=cfg.CONF)
        for name, group in groups.items():
            self._add(name, [entry["opt"] for entry in vars(group).get("_opts", {}).values()])

    def _add_auth_plugins(self):
        """Add the keystoneauth plugin options, which a service registers only after it has read ``auth_type``."""
        sections = [section for section, names in self.sections.items() if {"auth_type", "auth_plugin"} & set(names)]
        for _, name, _ in list_entry_points("keystoneauth1.plugin") if sections else ():
            try:
                from keystoneauth1 import loading  # Not every node has it.

                options = loading.get_auth_plugin_conf_options(name)
            except Exception:  # noqa: S112  # the service cannot use this plugin either
                continue
            for section in sections:
                self._add(section, options)


def list_named_sections(file_lines, queries):
    """Return the sections that are referenced by options such as ``enabled_backends`` and ``auth_section``."""
    lines = [line.rstrip() for line in file_lines]
    lines += [title.partition("/")[2] + "=" + text for title, texts in queries for text in texts]
    matches = filter(None, (re.match(r"\w+_(?:backends|section)\s*[=:](.*)", line) for line in lines))
    return {fold_section(name.strip(" \t\r\"'")) for match in matches for name in match.group(1).split(",")}


def find_declarations(catalog, section, name):
    """Return the declarations of an option.

    The operator chooses the name of a storage backend's section, so the service cannot declare options there. A
    backend's options are looked up in ``backend_defaults`` and ``DEFAULT`` instead.
    """
    has_backends = catalog.get("DEFAULT", "enabled_backends")
    if not has_backends or find_similar(section.lower(), [known.lower() for known in catalog.sections]):
        return catalog.get(section, name)
    return [Declaration(section, option) for shared in BACKEND_SECTIONS for _, option in catalog.get(shared, name)]


def find_similar(word, candidates):
    """Return the candidate that is most similar to ``word`` as a one-element list, or an empty list."""
    return difflib.get_close_matches(word, sorted(candidates), 1, MIN_SIMILARITY)


def suggest_title(catalog, section, name):
    """Suggest a valid ``SECTION/OPTION`` name for an unknown option, or return None."""
    # Options can move between releases, for example from DEFAULT/quota_instances to quota/instances.
    moved_names = [("DEFAULT", section + "_" + name), name.partition("_")[::2]]
    sections = find_similar(section, catalog.sections) + sorted(catalog.sections)
    all_names = {known for names in catalog.sections.values() for known in names}
    spellings = [name] + find_similar(name.lower(), all_names)
    for candidate in moved_names + [(other, spelling) for spelling in spellings for other in sections]:
        for declaration in catalog.get(*candidate):
            return "/".join(list_names(declaration)[0])
    return None


def list_references(texts):
    """Return the ``$name`` references in option values, which oslo.config replaces with other options' values."""
    pattern = cfg.ConfigOpts.Template.pattern
    matches = [match for text in texts for match in pattern.finditer(text.replace("\\$", "$$"))]
    return list(filter(None, (match.group("named") or match.group("braced") for match in matches)))


def is_resolvable(catalog, section, reference):
    """Return whether a ``$name`` reference in ``section`` matches the current name of a declared option."""
    names = [tuple(reference.split(".", 1))] if "." in reference else [(section, reference), ("DEFAULT", reference)]
    return any(
        list_names(declaration)[0] == (fold_section(group), name)
        for group, name in names
        for declaration in catalog.get(fold_section(group), name)
    )


def is_accepted(option, texts):
    """Return whether oslo.config accepts the given values for an option, by parsing a temporary file."""
    lines = ["[trial]"] + [option.dest + " = " + text for text in texts]
    with open("trial.conf", "wb") as stream:
        stream.write(encode("\n".join(lines)))
    config = cfg.ConfigOpts()
    try:
        config(["--config-file", "trial.conf"], project="configdb-sync-trial", default_config_files=[])
        config.register_opt(option, "trial")
        _ = config.trial[option.dest]
    except UnicodeError:
        pass  # The service runs with a different locale, so the value may still be valid.
    except (ValueError, cfg.ConfigFileValueError, cfg.ConfigFileParseError):
        return False
    return True


def format_default(value):
    """Format a value in configuration file syntax."""
    if isinstance(value, dict):
        value = ["%s:%s" % item for item in sorted(value.items())]
    if isinstance(value, (list, tuple, set)):
        return ",".join(map(format_default, value))
    return "%s" % (value,)


def describe_type(option):
    """Return a description of an option's type, such as ``Integer, min 1``."""
    parts = [getattr(option.type, "__name__", type(option.type).__name__)]
    for limit in ("min", "max"):
        if getattr(option.type, limit, None) is not None:
            parts.append("%s %s" % (limit, getattr(option.type, limit)))
    if getattr(option.type, "choices", None):
        parts.append("one of " + " | ".join(map(format_default, option.type.choices)))
    return ", ".join(parts)


def describe_option(catalog, named_sections, scopes, title, texts):
    """Look up one option, validate its proposed values, and return the fields of an ``OptionDescription``."""
    section, _, name = title.partition("/")
    section = fold_section(section)
    declarations = find_declarations(catalog, section, name)
    references = list_references(texts)
    home_section = declarations[0].section if declarations else section
    result = {"has_unknown_reference": not all(is_resolvable(catalog, home_section, word) for word in references)}
    if not declarations:
        # Drivers read sections such as [ml2_mech_cisco_nexus:192.0.2.1] without declaring them.
        if section not in catalog.sections and (section in named_sections or re.search("[:.]", section)):
            return result
        return dict(result, is_unknown=True, suggestion=suggest_title(catalog, section, name))
    options = [declaration.option for declaration in declarations]
    option = options[0]
    # A declared section such as [database] is not a backend, even if it shares an option name with a driver.
    if home_section == "DEFAULT" or home_section not in catalog.sections:
        result["scope"] = scopes.get(option.dest)
    if option.default is not None:
        is_repeated = option.multi and isinstance(option.default, (list, tuple))
        result["default"] = list(map(format_default, option.default if is_repeated else [option.default]))
    # Do not validate values that contain a $reference or Hiera's %{...}, because they expand differently per node.
    if texts and not references and not any("%{" in text for text in texts):
        result["is_rejected"] = not any(is_accepted(candidate, texts) for candidate in options)
    return dict(
        result,
        titles=[title if pair == (section, name) else "/".join(pair) for pair in list_names(declarations[0])],
        type=describe_type(option),
        help=" ".join((option.help or "").split()),
        is_secret=any(candidate.secret for candidate in options),
        is_repeatable=bool(option.multi),
    )


def describe(request):
    """Return an ``OptionDescription`` for each requested option in one configuration file."""
    queries, catalog = request["upload"][request["type"]], OptionCatalog()
    if not catalog.load(request["project"]):
        raise RefusalError(request["project"] + " is not installed, or cannot list its options")
    named_sections = list_named_sections(read_lines(request["path"], request["project"]), queries)
    scopes = find_scopes(sys.modules["cinder"].__path__[0]) if request["project"] == "cinder" else {}
    results = [describe_option(catalog, named_sections, scopes, title, texts) for title, texts in queries]
    return [dict(result, failed_entry_points=catalog.failed_entry_points) for result in results]


def has_type(option, value):
    """Return whether an option's type accepts a value that oslo.config has parsed."""
    try:
        option.type(value)
    except UnicodeError:
        pass  # The service runs with a different locale, so the value may still be valid.
    except ValueError:
        return False
    return True


def find_fault(catalog, line):
    """Return the reason why the service would reject a configuration line, or None.

    Undeclared options are never rejected, because the service does not read them.
    """
    declarations = find_declarations(catalog, *line.name)
    references = list_references([line.value])
    if not declarations:
        return None
    if not all(is_resolvable(catalog, declarations[0].section, reference) for reference in references):
        return "contains a $ reference to an unknown option"
    if not references and not any(has_type(option, line.value) for _, option in declarations):
        return "is not a valid " + describe_type(declarations[0].option)
    return None


def lint(request):
    """Return a ``RejectedLine`` for each invalid value in the daemons' configuration files."""
    catalog, rejected = OptionCatalog(), []
    catalog.load(request["project"])
    for paths in request["readers"]:
        files = [IniFile(path, read_lines(path, request["project"])) for path in paths]
        # If an option is set more than once, only the last line takes effect.
        last_lines = {line.name: (file.path, line) for file in files for line in file.assignments}
        for path, line in sorted(last_lines.values(), key=lambda pair: (pair[0], pair[1].start)):
            fault = find_fault(catalog, line)
            if fault:
                rejected.append({"path": path, "number": line.start + 1, "title": "/".join(line.name), "fault": fault})
    return rejected
