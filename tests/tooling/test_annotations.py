"""Annotations are evaluated on first use, so a broken one fails only in a user's ``inspect.signature`` or mock."""

import annotationlib
import importlib
import inspect
import pkgutil

import configdb_sync


def iter_definitions(namespace, module_name):
    for member in list(vars(namespace).values()):
        definition = member.fget if isinstance(member, property) else getattr(member, "__func__", member)
        if (inspect.isfunction(definition) or inspect.isclass(definition)) and definition.__module__ == module_name:
            yield definition
            if inspect.isclass(definition) and not inspect.isclass(namespace):
                yield from iter_definitions(definition, module_name)


def test_annotations_can_be_evaluated():
    failures = []
    for module in pkgutil.walk_packages(configdb_sync.__path__, "configdb_sync."):
        for definition in iter_definitions(importlib.import_module(module.name), module.name):
            try:
                annotationlib.get_annotations(definition)
            except Exception as error:
                # Internal modules may import a type under TYPE_CHECKING.
                if not isinstance(error, NameError) or module.name.startswith("configdb_sync.api."):
                    failures.append(f"{module.name}.{definition.__qualname__}: {error}")
    assert failures == []
