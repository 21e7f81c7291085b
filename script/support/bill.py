"""Write the plugin's bill of materials (CycloneDX) and collect the license texts of everything that it bundles."""

import json
import re
import shutil
from collections.abc import Iterable, Iterator, Mapping
from dataclasses import dataclass, field
from importlib.metadata import PathDistribution
from pathlib import Path
from typing import Any

import conda_packages

SUPPORT = Path(__file__).parent
# The libraries that wheels bundle as native code: their file names, and how to find their versions.
NATIVE_LIBRARIES: list[dict[str, Any]] = json.loads((SUPPORT / "natives.json").read_text(encoding="utf-8"))
NATIVE_TEXTS = SUPPORT.parents[1] / "third_party/licenses"
BILL = "bom.cdx.json"
LICENSE_DIRECTORY = "licenses"
# SQLite's conda package has no license text. libuuid's package contains the GPL, which applies only to the rest of
# util-linux.
REPLACED_TEXTS = {"libsqlite": "sqlite.txt", "libuuid": "libuuid.txt"}
_LICENSE_FILE_NAME = re.compile(r"licen[sc]e|copying|notice", re.IGNORECASE)


class BillError(Exception):
    """The license of a bundled component is unknown."""


@dataclass(frozen=True)
class BundledComponent:
    """A bundled component. ``package_type`` and ``qualifiers`` are the type and the qualifiers of its package URL."""

    name: str
    version: str | None
    license: str
    license_files: tuple[Path, ...]
    package_type: str = "generic"
    qualifiers: Mapping[str, str] = field(default_factory=dict)

    @property
    def directory(self) -> str:
        """The name of the directory for its license texts."""
        return "-".join(part for part in (self.name.replace(" ", "-"), self.version) if part)


def write(root: Path, runtime_packages: Iterable[Mapping[str, Any]] = ()) -> None:
    """Write the bill of materials and the license texts below ``root``. Requires ``build_tools.load()``.

    ``runtime_packages`` are the conda records of the packages in ``runtime/``. Raises ``BillError``.
    """
    wheel_components = (
        component
        for dist_info in sorted(root.glob("vendor/*.dist-info"))
        for component in iter_wheel_components(dist_info)
    )
    components = {
        (component.name, component.version): component
        for component in (*wheel_components, *map(build_conda_component, runtime_packages))
    }
    for component in components.values():
        if not component.license_files:
            raise BillError(
                f"{component.name} {component.version or ''} lacks the text of its license, {component.license}"
            )
        directory = root / LICENSE_DIRECTORY / component.directory
        directory.mkdir(parents=True)
        for license_file in component.license_files:
            shutil.copyfile(license_file, directory / license_file.name)
    version_match = re.search(
        r"^version: '(.+)'$", (root / "metadata.yaml").read_text(encoding="utf-8"), flags=re.MULTILINE
    )
    assert version_match
    plugin = BundledComponent("configdb-sync", version_match[1], "Apache-2.0", ())
    (root / BILL).write_text(_render_cyclonedx(plugin, components.values()), encoding="utf-8")


def iter_wheel_components(dist_info: Path) -> Iterator[BundledComponent]:
    """Yield a component for an unpacked wheel, and one for each of the native libraries in it. Raises ``BillError``."""
    metadata = PathDistribution(dist_info).metadata
    classifiers = [line.rpartition(" :: ")[2] for line in metadata.get_all("Classifier", []) if "License ::" in line]
    declarations = [*metadata.get_all("License-Expression", []), *metadata.get_all("License", []), *classifiers]
    license_names = [text for text in declarations if text and "\n" not in text]
    if not license_names:
        raise BillError(f"{metadata['Name']} declares no license")
    license_files = tuple(
        path for path in sorted(dist_info.rglob("*")) if path.is_file() and _LICENSE_FILE_NAME.search(path.name)
    )
    name = re.sub(r"[-_.]+", "-", metadata["Name"]).lower()
    yield BundledComponent(name, metadata["Version"], license_names[0], license_files, "pypi")
    versions = dict(_read_sbom_versions(dist_info / "sboms"))
    yield from _iter_native_components(
        dist_info.parent.glob(f"{dist_info.name.partition('-')[0]}.libs/*.so*"), versions
    )
    for library in NATIVE_LIBRARIES:
        if name in library.get("wheels", ()):
            yield _build_native_component(library, versions.get(library.get("package", "")))


def _read_sbom_versions(directory: Path) -> Iterator[tuple[str, str]]:
    """Yield the name and version of each component in the SBOM files that a wheel includes (PEP 770)."""
    for path in sorted(directory.glob("*.json")):
        for component in json.loads(path.read_text(encoding="utf-8")).get("components", []):
            if "version" in component:
                yield component["name"], component["version"]


def _iter_native_components(paths: Iterable[Path], versions: Mapping[str, str]) -> Iterator[BundledComponent]:
    """Yield the libraries in files like ``libpq-e9b5c9ac.so.5.18``. ``versions`` maps source packages to versions."""
    paths_by_library: dict[str, list[Path]] = {}
    for path in sorted(paths):
        name = re.sub(r"-[0-9a-f]{8}$", "", path.name.partition(".so")[0])
        library_name = next((library["name"] for library in NATIVE_LIBRARIES if name in library["libraries"]), None)
        if library_name is None:
            raise BillError(f"{path.name} is bundled but unknown; add it and its license to natives.json")
        paths_by_library.setdefault(library_name, []).append(path)
    for library in NATIVE_LIBRARIES:
        if files := paths_by_library.get(library["name"]):
            matches = [re.search(library["stamp"].encode(), path.read_bytes()) for path in files if "stamp" in library]
            embedded_version = next((match[1].decode() for match in matches if match), None)
            file_version = files[0].name.partition(".so")[2].strip(".")
            version = versions.get(library.get("package", "")) or embedded_version or file_version or None
            yield _build_native_component(library, version)


def build_conda_component(record: Mapping[str, Any]) -> BundledComponent:
    """Return the component for an installed conda package, given its record. Raises ``BillError``."""
    name = record["name"]
    if not record.get("license"):
        raise BillError(f"{name} declares no license")
    if name in REPLACED_TEXTS:
        license_files = [NATIVE_TEXTS / REPLACED_TEXTS[name]]
    else:
        license_files = [
            path for path in Path(record["extracted_package_dir"], "info/licenses").rglob("*") if path.is_file()
        ]
    if name == "python":
        license_files.append(NATIVE_TEXTS / "cpython.txt")  # adds the notices of the code that CPython incorporates
    qualifiers = {
        "build": record["build"],
        "channel": conda_packages.CHANNEL,
        "subdir": record["subdir"],
        "checksum": f"sha256:{record['sha256']}",
    }
    return BundledComponent(name, record["version"], record["license"], tuple(license_files), "conda", qualifiers)


def _build_native_component(library: Mapping[str, Any], version: str | None) -> BundledComponent:
    return BundledComponent(
        library["name"], version, library["license"], tuple(NATIVE_TEXTS / name for name in library["texts"])
    )


def _render_cyclonedx(plugin: BundledComponent, components: Iterable[BundledComponent]) -> str:
    # These are build tools, which are installed on demand.
    from cyclonedx.contrib.license.factories import LicenseFactory
    from cyclonedx.model.bom import Bom
    from cyclonedx.model.component import Component, ComponentType
    from cyclonedx.output import make_outputter
    from cyclonedx.schema import OutputFormat, SchemaVersion
    from packageurl import PackageURL

    def convert_to_cyclonedx(
        component: BundledComponent, component_type: ComponentType = ComponentType.LIBRARY
    ) -> Component:
        url = PackageURL(component.package_type, None, component.name, component.version, dict(component.qualifiers))
        return Component(
            name=component.name,
            version=component.version,
            type=component_type,
            bom_ref=str(url),
            purl=url,
            licenses=[LicenseFactory().make_from_string(component.license)],
        )

    bom = Bom(components=map(convert_to_cyclonedx, components))
    bom.metadata.component = root_component = convert_to_cyclonedx(plugin, ComponentType.APPLICATION)
    bom.register_dependency(root_component, bom.components)
    return str(make_outputter(bom, OutputFormat.JSON, SchemaVersion.V1_6).output_as_string(indent=2))
