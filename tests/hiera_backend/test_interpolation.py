"""Hiera evaluates ``%{...}`` in the backend's data as it does in the files."""

from pathlib import Path

import pytest

from configdb_sync.basics.hiera.writer import render_new_file
from tests.basics.hiera.interpolation_cases import KEYS, OLD_EXPRESSIONS, VARIABLES, generate_document
from tests.hiera_backend.backend import require_programs, run_hiera3
from tests.hiera_backend.real_nodes import RealNode
from tests.support.command_line import CommandLine
from tests.support.service import run_configdb_server


@pytest.mark.slow
def test_generated_expressions_give_the_same_values_as_the_files(cli: CommandLine, tmp_path: Path) -> None:
    require_programs("ruby", "hiera")
    astute = {**generate_document(0, OLD_EXPRESSIONS), "uid": "1", "deployment_id": 5, "fqdn": "node-1"}
    astute |= {f"{key}{seed}": generate_document(seed, OLD_EXPRESSIONS)[key] for seed in range(200) for key in KEYS}
    node = RealNode(5, tmp_path / "trees/node-1/etc/hiera", {"astute": astute})
    node.datadir.mkdir(parents=True)
    (node.datadir / "astute.yaml").write_bytes(render_new_file(astute))
    token = tmp_path / "state/configdb.token"
    with run_configdb_server("--state", str(token.parent)) as (url, _):
        server_options = ("--configdb", url, "--configdb-token-file", token)
        assert cli("sync", "--env", 5, "--from", tmp_path / "trees", *server_options).code == 0
        case = node.create_hiera3_case(tmp_path, url=url, auth="token", token_file=str(token))
        report = run_hiera3(
            [{**case, "scope": VARIABLES, "keys": [key for key in astute if key.startswith(KEYS)]}], compare=True
        )
    assert (report["differences"], report["warnings"]) == ([], [])
    assert report["lookups"] > 400
