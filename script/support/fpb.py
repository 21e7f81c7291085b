"""Run fuel-plugin-builder, which was written for Python 2, on Python 3.

Usage: ``fpb.py --check|--build DIR [--debug]``. The builder is downloaded once and verified against ``fpb.txt``.
"""

import builtins
import logging
import os
import re
import sys
import tarfile
from collections.abc import Callable, Iterable
from pathlib import Path
from typing import Any

import pip_directory

PINS = Path(__file__).with_name("fpb.txt")


def drop_createrepo_requirement() -> None:
    """Let the builder run without ``createrepo``, which Debian lacks, and which only plugins for CentOS nodes use."""
    from fuel_plugin_builder.actions import build

    build.BuildPluginV2.requires.remove("createrepo")


def patch_builtins() -> None:
    """Provide the Python 2 builtins and the old library behavior that the builder expects."""
    # Importing setuptools provides distutils.
    import setuptools  # noqa: F401
    import yaml

    def unicode(text: str, _encoding: str | None = None) -> str:
        return text

    load = yaml.load

    def load_safely(stream: Any, Loader: Any = yaml.SafeLoader) -> Any:  # noqa: N803
        return load(stream, Loader)

    vars(builtins)["unicode"] = unicode
    vars(yaml)["load"] = load_safely
    # The builder imports only `error` from this module, which Python no longer has.
    sys.modules["sre_constants"] = re


def patch_filter() -> None:
    """Make ``filter`` return a list in the builder's modules, as in Python 2."""
    from fuel_plugin_builder import version_mapping
    from fuel_plugin_builder.actions import build

    def filter_to_list(keep: Callable[[Any], bool], items: Iterable[Any]) -> list[Any]:
        return [item for item in items if keep(item)]

    for module in (version_mapping, build):
        vars(module)["filter"] = filter_to_list


def skip_source_compression() -> None:
    """Keep the builder from compressing the archive that it passes to rpmbuild, which takes most of the build's time.

    rpmbuild unpacks the archive at once, and compresses the RPM's payload by itself.
    """
    from fuel_plugin_builder import utils

    def make_tar(directory: str, archive_path: str, prefix: str) -> None:
        with tarfile.open(archive_path, "w") as archive:
            archive.add(directory, arcname=prefix)

    vars(utils)["make_tar_gz"] = make_tar


def decode_message(record: logging.LogRecord) -> bool:
    """Decode a log message from bytes. This logging filter is needed because the builder logs raw command output."""
    if isinstance(record.msg, bytes):
        record.msg = record.msg.decode(errors="replace")
    return True


def main() -> None:
    cache = Path(os.environ.get("CONFIGDB_SYNC_CACHE", Path(__file__).resolve().parents[2] / ".cache"))
    try:
        directory = pip_directory.install(PINS, cache / "fpb", "--no-build-isolation")
    except pip_directory.PipError as error:
        sys.exit(f"fpb: {error}")
    sys.path.append(str(directory))
    patch_builtins()
    patch_filter()
    drop_createrepo_requirement()
    skip_source_compression()
    logging.getLogger("fuel_plugin_builder.utils").addFilter(decode_message)
    from fuel_plugin_builder import cli

    cli.main()


if __name__ == "__main__":
    main()
