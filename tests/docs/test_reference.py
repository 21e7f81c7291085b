"""The reference pages match the code."""

import re
import tomllib
from dataclasses import MISSING, fields

import click
import yaml

from configdb_sync.basics.common.exit_codes import ExitCode
from configdb_sync.basics.settings.loader import PARSERS, Settings
from configdb_sync.cli.main import cli
from configdb_sync.operations.findings.model import FindingKind
from tests.support.fixtures import ROOT

DOCS = ROOT / "docs"

FUEL_MASTER_PORTS = {
    *(22, 53, 67, 69, 123, 514, 873),  # SSH, DNS, DHCP, TFTP, NTP, syslog and rsync
    *(80, 443, 25151),  # Cobbler
    *(8000, 8001, 8002, 8080, 8443, 8777),  # nginx, Nailgun and OSTF
    *(4369, 5672, 15672, 25672, 61613),  # RabbitMQ
    *(5000, 35357),  # Keystone
    5432,  # PostgreSQL
}


def read_examples() -> str:
    """Return the text of the documentation, the service files and the modules that define ``--help``."""
    paths = [
        *ROOT.glob("*.md"),
        *DOCS.rglob("*.md"),
        *ROOT.glob("services/**/*"),
        *ROOT.glob("configdb_sync/cli/**/*.py"),
    ]
    return "\n".join(path.read_text(encoding="utf-8") for path in paths if path.is_file())


def read_table(page: str, heading: str) -> list[list[str]]:
    """Return the cells of the first table below a heading of a reference page."""
    _, _, section = (DOCS / f"reference/{page}.md").read_text(encoding="utf-8").partition(f"# {heading}\n")
    table = re.search(r"(?m)(^\|.*\n)+", section)
    assert table
    _header, _separator, *rows = table[0].splitlines()
    return [[cell.strip(" `") for cell in row.strip("|").split("|")] for row in rows]


def test_examples_do_not_listen_on_fuel_master_ports() -> None:
    pattern = r"""(?:\blisten:?|\bbind|--(?:admin|public)|\b(?:admin|public):)[ =]+["']?(?:\S*:)?(\d+)(?![\d.])"""
    ports = {int(port) for port in re.findall(pattern, read_examples())}
    assert ports >= {8082, 8083, 8084}
    assert not ports & FUEL_MASTER_PORTS


def test_example_ci_jobs_install_the_command_from_a_commit() -> None:
    """The package is not on PyPI, and a copy of the repository may not have any tags."""
    text = read_examples()
    assert not re.findall(r"""pip[x3]? install (?:-\S+ )*["']?configdb[-_]sync(?![\w/-])""", text)
    blocks = re.findall(r"(?ms)^```yaml\n(.*?)^```$", text)
    pipelines = [yaml.safe_load(block) for block in blocks if re.search(r"(?m)^ +script:", block)]
    jobs = [pipeline.get("default", {}) | job for pipeline in pipelines for job in pipeline.values() if "script" in job]
    assert jobs
    for job in jobs:
        assert job["image"].startswith("python:")
        assert 'pip install "git+$TOOL_REPOSITORY@$TOOL_COMMIT"' in job["before_script"]


def test_exit_codes_are_documented() -> None:
    rows = read_table("commands", "Exit codes")
    assert [(int(code), name) for code, name, _ in rows] == [(code.value, code.name) for code in ExitCode]


def test_commands_are_documented() -> None:
    descriptions = dict(read_table("commands", "Commands"))
    context = click.Context(cli)
    assert sorted(descriptions) == sorted(cli.list_commands(context))
    for name, description in descriptions.items():
        if isinstance(group := cli.get_command(context, name), click.Group):
            assert set(group.list_commands(context)) <= set(re.findall(r"[\w-]+", description)), name


def test_settings_are_documented_with_their_defaults() -> None:
    defaults = {name: default for name, default, _ in read_table("settings", "All settings")}
    assert defaults.keys() == PARSERS.keys()
    for field in fields(Settings):
        if field.name in PARSERS and field.default not in {None, MISSING, ()}:
            assert PARSERS[field.name](defaults[field.name]) == field.default, field.name


def test_findings_are_documented() -> None:
    assert {kind for kind, *_ in read_table("monitoring", "Findings")} == {kind.value for kind in FindingKind}


def test_modules_in_the_design_pages_exist() -> None:
    text = "".join(page.read_text(encoding="utf-8") for page in (DOCS / "design").glob("*.md"))
    paths = re.findall(r"`([\w/]+\.py)`", text)
    assert [path for path in paths if not any((root / path).exists() for root in (ROOT, ROOT / "configdb_sync"))] == []


def test_architecture_page_has_the_layers_of_the_linter() -> None:
    """The linter's contracts are exhaustive, so it compares them with the directories itself."""
    text = (DOCS / "design" / "architecture.md").read_text(encoding="utf-8")
    section = text.partition("## Layers")[2].partition("\n## ")[0]
    rows = re.findall(r"^\| (`.*?) \|(.*?)\|", section, re.MULTILINE)
    cells = [[cell.strip().replace("`", "").replace(",", " |") for cell in row] for row in rows]
    documented = {f"configdb_sync.{layer}": packages.split("; ") for layer, packages in cells if packages}
    documented["configdb_sync"] = ["__main__", *(layer for layer, _ in cells)]
    contracts = tomllib.loads((ROOT / "pyproject.toml").read_text(encoding="utf-8"))["tool"]["importlinter"][
        "contracts"
    ]
    assert documented == {entry["containers"][0]: entry["layers"] for entry in contracts if entry.get("exhaustive")}
