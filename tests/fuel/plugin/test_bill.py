"""The build stops unless it knows the name, version and license of everything that it bundles."""

import json
from pathlib import Path

import bill
import pytest
from bill import BillError

METADATA = "Metadata-Version: 2.1\nName: {}\nVersion: 1.2\n{}\n"


def create_wheel(vendor: Path, name: str, license_metadata: str, *file_names: str) -> Path:
    dist_info = vendor / f"{name}-1.2.dist-info"
    dist_info.mkdir(parents=True)
    (dist_info / "METADATA").write_text(METADATA.format(name, license_metadata))
    for file_name in file_names:
        (dist_info / file_name).parent.mkdir(exist_ok=True)
        (dist_info / file_name).write_text("a licence")
    return dist_info


@pytest.mark.parametrize(
    ("declaration", "expected"),
    [
        ("License-Expression: MIT OR Apache-2.0", "MIT OR Apache-2.0"),
        ("License: BSD-2-Clause", "BSD-2-Clause"),
        ("Classifier: License :: OSI Approved :: MIT License", "MIT License"),
        ("License: a whole\n        text\nClassifier: License :: OSI Approved :: BSD License", "BSD License"),
    ],
)
def test_license_is_read_from_the_metadata(declaration: str, expected: str, tmp_path: Path) -> None:
    dist_info = create_wheel(tmp_path, "Some_Thing", declaration, "licenses/LICENSE.txt", "NOTICE", "RECORD")
    (component,) = bill.iter_wheel_components(dist_info)
    assert (component.name, component.version, component.license, component.package_type) == (
        "some-thing",
        "1.2",
        expected,
        "pypi",
    )
    assert {path.name for path in component.license_files} == {"LICENSE.txt", "NOTICE"}


def test_missing_license_or_text_is_an_error(tmp_path: Path) -> None:
    with pytest.raises(BillError, match="thing declares no license"):
        list(bill.iter_wheel_components(create_wheel(tmp_path / "a", "thing", "Summary: x")))
    create_wheel(tmp_path / "vendor", "thing", "License: MIT")
    with pytest.raises(BillError, match=r"thing 1\.2 lacks the text"):
        bill.write(tmp_path)


def test_shared_objects_are_identified_by_name(tmp_path: Path) -> None:
    dist_info = create_wheel(tmp_path, "thing", "License: MIT", "LICENSE")
    libraries = tmp_path / "thing.libs"
    libraries.mkdir()
    (libraries / "libcrypto-3a0647ea.so.3").write_bytes(b"\x7fELF..OpenSSL 3.5.9 29 Sep 2026..")
    (libraries / "libssl-6a9b88ec.so.3").write_bytes(b"\x7fELF")
    (libraries / "libpq-e9b5c9ac.so.5.18").write_bytes(b"\x7fELF")
    (libraries / "libsasl2-84219a89.so.3.0.0").write_bytes(b"\x7fELF")
    (dist_info / "sboms").mkdir()
    package = {"name": "cyrus-sasl-lib", "version": "2.1.26"}
    (dist_info / "sboms/auditwheel.cdx.json").write_text(json.dumps({"components": [package]}))
    versions = {component.name: component.version for component in bill.iter_wheel_components(dist_info)}
    assert versions == {"thing": "1.2", "OpenSSL": "3.5.9", "libpq": "5.18", "Cyrus SASL": "2.1.26"}
    (libraries / "libnew-00000000.so.1").write_bytes(b"\x7fELF")
    with pytest.raises(BillError, match=r"libnew-00000000\.so\.1 is bundled"):
        list(bill.iter_wheel_components(dist_info))


def test_statically_linked_library_gets_its_version_from_the_sbom(tmp_path: Path) -> None:
    dist_info = create_wheel(tmp_path, "cryptography", "License-Expression: Apache-2.0", "LICENSE")
    (dist_info / "sboms").mkdir()
    components = [{"name": "openssl", "version": "4.0.3"}, {"name": "unversioned"}]
    (dist_info / "sboms/sbom.json").write_text(json.dumps({"components": components}))
    assert {component.name: component.version for component in bill.iter_wheel_components(dist_info)} == {
        "cryptography": "1.2",
        "OpenSSL": "4.0.3",
    }


def test_conda_package_without_a_license_is_an_error() -> None:
    with pytest.raises(BillError, match="libnew declares no license"):
        bill.build_conda_component({"name": "libnew"})


def test_every_native_library_has_its_license_text() -> None:
    for library in bill.NATIVE_LIBRARIES:
        assert library["texts"]
        assert library["libraries"]
        assert all((bill.NATIVE_TEXTS / name).stat().st_size for name in library["texts"])
    text_names = {name for library in bill.NATIVE_LIBRARIES for name in library["texts"]} | {
        "cpython.txt",
        *bill.REPLACED_TEXTS.values(),
    }
    assert {path.name for path in bill.NATIVE_TEXTS.iterdir()} == text_names
