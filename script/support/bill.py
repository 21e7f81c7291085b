"""Lists what is bundled in the plugin, with versions and licences (CycloneDX), and lays the licences' texts beside it.

Standard library, and ``cyclonedx-python-lib``, which is fetched for the build alone (``bill.txt``).
"""

from __future__ import annotations

import json
import re
import shutil
import sys
from collections.abc import Iterable, Iterator, Mapping
from dataclasses import dataclass, field
from importlib.metadata import PathDistribution
from pathlib import Path
from typing import Any

import conda_packages

PINS = Path(__file__).with_name("bill.txt")
# Libraries in the wheels' native code: under which names they come, and what tells their version.
NATIVES: list[dict[str, Any]] = json.loads(Path(__file__).with_name("natives.json").read_text(encoding="utf-8"))
NATIVE_TEXTS = Path(__file__).with_name("licences")
BILL = "bom.cdx.json"
TEXTS = "licences"
# conda packages whose own texts don't do: SQLite has none, and libuuid has the GPL of the rest of util-linux.
REPLACED_TEXTS = {"libsqlite": "sqlite.txt", "libuuid": "libuuid.txt"}
_TEXT = re.compile(r"licen[sc]e|copying|notice", re.IGNORECASE)


class BillError(Exception):
    """Something is bundled whose licence isn't known; the text names it."""


@dataclass(frozen=True)
class Bundled:
    """One thing in the plugin. ``kind`` and ``qualifiers``: the first and the last part of its package URL."""

    name: str
    version: str | None
    licence: str
    texts: tuple[Path, ...]
    kind: str = "generic"
    qualifiers: Mapping[str, str] = field(default_factory=dict)

    @property
    def directory(self) -> str:
        """The name of the directory with its texts."""
        return "-".join(part for part in (self.name.replace(" ", "-"), self.version) if part)


def write(top: Path, library: Path, runtime_packages: Iterable[Mapping[str, Any]] = ()) -> None:
    """Make the bill and the directory of texts below ``top``; ``library`` has ``cyclonedx-python-lib``.

    ``runtime_packages``: the conda records of what is in ``runtime/``. Raises ``BillError``.
    """
    found = {(one.name, one.version): one for one in (*bundled(top), *map(describe_conda_package, runtime_packages))}
    texts = top / TEXTS
    texts.mkdir()
    for one in found.values():
        if not one.texts:
            raise BillError(f"{one.name} {one.version or ''}: there is no text of its licence, {one.licence}")
        (texts / one.directory).mkdir()
        for text in one.texts:
            shutil.copyfile(text, texts / one.directory / text.name)
    version = re.search(r"^version: '(.+)'$", (top / "metadata.yaml").read_text(encoding="utf-8"), flags=re.MULTILINE)
    assert version
    product = Bundled("configdb-sync", version[1], "Apache-2.0", ())
    (top / BILL).write_text(_cyclonedx(product, found.values(), library), encoding="utf-8")


def bundled(top: Path) -> Iterator[Bundled]:
    """Yield what is bundled in ``vendor/``. Raises ``BillError``."""
    for info in sorted((top / "vendor").glob("*/*.dist-info")):
        yield from of_wheel(info)


def of_wheel(info: Path) -> Iterator[Bundled]:
    """Yield a package, by the directory of its metadata, and the libraries in its native code."""
    metadata = PathDistribution(info).metadata
    classified = [one.rpartition(" :: ")[2] for one in metadata.get_all("Classifier", []) if "License ::" in one]
    said = [*metadata.get_all("License-Expression", []), *metadata.get_all("License", []), *classified]
    licences = [text for text in said if text and "\n" not in text]
    if not licences:
        raise BillError(f"{metadata['Name']} doesn't say under which licence it is")
    texts = tuple(path for path in sorted(info.rglob("*")) if path.is_file() and _TEXT.search(path.name))
    name = re.sub(r"[-_.]+", "-", metadata["Name"]).lower()
    yield Bundled(name, metadata["Version"], licences[0], texts, "pypi")
    packages = dict(_packages(info / "sboms"))
    yield from of_libraries(info.parent.glob(f"{info.name.partition('-')[0]}.libs/*.so*"), packages)
    for one in NATIVES:
        if name in one.get("wheels", ()):
            yield _native(one, packages.get(one.get("package", "")))


def _packages(directory: Path) -> Iterator[tuple[str, str]]:
    """Yield names and versions in the bills that a wheel brings along (PEP 770)."""
    for path in sorted(directory.glob("*.json")):
        for one in json.loads(path.read_text(encoding="utf-8")).get("components", []):
            if "version" in one:
                yield one["name"], one["version"]


def of_libraries(paths: Iterable[Path], packages: Mapping[str, str]) -> Iterator[Bundled]:
    """Yield what bundled libraries are, such as ``libpq-e9b5c9ac.so.5.18``.

    ``packages``: versions of the packages that they were taken from, as far as they are known. Raises ``BillError`` for
    an unknown one.
    """
    found: dict[str, list[Path]] = {}
    for path in sorted(paths):
        name = re.sub(r"-[0-9a-f]{8}$", "", path.name.partition(".so")[0])
        entry = next((one["name"] for one in NATIVES if name in one["libraries"]), None)
        if entry is None:
            raise BillError(f"{path.name} is bundled, and natives.json doesn't say what it is and under which licence")
        found.setdefault(entry, []).append(path)
    for one in NATIVES:
        if files := found.get(one["name"]):
            stamps = [re.search(one["stamp"].encode(), path.read_bytes()) for path in files if "stamp" in one]
            stamped = next((stamp[1].decode() for stamp in stamps if stamp), None)
            number = files[0].name.partition(".so")[2].strip(".")
            yield _native(one, packages.get(one.get("package", "")) or stamped or number or None)


def describe_conda_package(record: Mapping[str, Any]) -> Bundled:
    """Return the entry for an installed conda package, given its record. Raises ``BillError``."""
    name = record["name"]
    if not record.get("license"):
        raise BillError(f"{name} doesn't say under which licence it is")
    if name in REPLACED_TEXTS:
        texts = [NATIVE_TEXTS / REPLACED_TEXTS[name]]
    else:
        texts = [path for path in Path(record["extracted_package_dir"], "info/licenses").rglob("*") if path.is_file()]
    if name == "python":
        texts.append(NATIVE_TEXTS / "cpython.txt")  # adds the notices of the code that CPython incorporates
    qualifiers = {
        "build": record["build"],
        "channel": conda_packages.CHANNEL,
        "subdir": record["subdir"],
        "checksum": f"sha256:{record['sha256']}",
    }
    return Bundled(name, record["version"], record["license"], tuple(texts), "conda", qualifiers)


def _native(one: Mapping[str, Any], version: str | None) -> Bundled:
    return Bundled(one["name"], version, one["licence"], tuple(NATIVE_TEXTS / name for name in one["texts"]))


def _cyclonedx(product: Bundled, found: Iterable[Bundled], library: Path) -> str:
    if str(library) not in sys.path:
        sys.path.append(str(library))
    from cyclonedx.contrib.license.factories import LicenseFactory
    from cyclonedx.model.bom import Bom
    from cyclonedx.model.component import Component, ComponentType
    from cyclonedx.output import make_outputter
    from cyclonedx.schema import OutputFormat, SchemaVersion
    from packageurl import PackageURL

    def component(one: Bundled, kind: ComponentType = ComponentType.LIBRARY) -> Component:
        url = PackageURL(one.kind, None, one.name, one.version, dict(one.qualifiers))
        return Component(
            name=one.name,
            version=one.version,
            type=kind,
            bom_ref=str(url),
            purl=url,
            licenses=[LicenseFactory().make_from_string(one.licence)],
        )

    bom = Bom(components=map(component, found))
    bom.metadata.component = top = component(product, ComponentType.APPLICATION)
    bom.register_dependency(top, bom.components)
    return str(make_outputter(bom, OutputFormat.JSON, SchemaVersion.V1_6).output_as_string(indent=2))
