"""The table of limits matches the code."""

import re

from configdb_sync.basics.common import jsonvalues, names, private_files, yaml_input
from configdb_sync.basics.hiera import block_parser, builder, scalars, splitter
from configdb_sync.basics.settings import loader
from configdb_sync.configdb.server import contents, messages
from configdb_sync.core.inventory import keys
from configdb_sync.core.overrides.model import history_entries
from configdb_sync.core.overrides.parse import file
from configdb_sync.core.overrides.validate import limits, values
from configdb_sync.fuel.nodes import node_files
from configdb_sync.infrastructure.policy import files as policy_files
from configdb_sync.infrastructure.web import keystone_access, requests, server
from configdb_sync.tenant_service import nodes
from configdb_sync.tenant_service.context import ApiLimits
from configdb_sync.tenants import lifecycle, status
from tests.support.fixtures import ROOT

LIMITS = {
    "size of a value": values.MAX_VALUE_BYTES,
    "nesting of a value": values._MAX_DEPTH,
    "length of a key": values.MAX_KEY_LENGTH,
    "segments of a key": keys._MAX_SEGMENTS,
    "length of a reason": values._MAX_REASON_LENGTH,
    "rules in an environment": limits.MAX_RULES,
    "total size of an environment's rules": limits.MAX_TOTAL_BYTES,
    "rule sets in an environment": limits.MAX_RULE_SETS,
    "name of a rule set": file._MAX_NAME_LENGTH,
    "changes that can be undone": history_entries.MAX_HISTORY,
    "total size of the changes that can be undone": history_entries.MAX_HISTORY_BYTES,
    "changes in the history": history_entries.MAX_KEPT_CHANGES,
    "overrides file or value file": private_files._MAX_TEXT_BYTES,
    "keys and values in a YAML text": yaml_input.MAX_YAML_VALUES,
    "expanded aliases in a YAML text": yaml_input.MAX_ALIAS_BYTES,
    "policy file": policy_files._MAX_FILE_BYTES,
    "file on a node": splitter.MAX_DOCUMENT_BYTES,
    "file on a node, as JSON": block_parser.MAX_JSON_BYTES,
    "expanded aliases in a file on a node": builder.MAX_ALIAS_EXPANSION_CHARS,
    "`hiera.yaml` on a node": node_files.MAX_HIERA_YAML_BYTES,
    "nesting of a file, document or request body": jsonvalues.MAX_DEPTH,
    "digits of an integer in a file on a node": scalars.MAX_DIGITS,
    "name of a data source or level, or a level value": names.MAX_NAME_LENGTH,
    "environment ID": loader.MAX_ENVIRONMENT_ID,
    "tenants": lifecycle.MAX_TENANTS,
    "tenant ID": names.MAX_TENANT_ID_LENGTH,
    "metadata keys of a tenant": lifecycle.MAX_METADATA_KEYS,
    "metadata key": lifecycle.MAX_METADATA_KEY_LENGTH,
    "metadata value": lifecycle.MAX_METADATA_VALUE_LENGTH,
    "status details": status.MAX_DETAILS_LENGTH,
    "request body of the tenant API": ApiLimits.max_body_bytes,
    "`key` or `role` parameters of a request": nodes._MAX_NAMES,
    "items on a page of the tenant API": ApiLimits.max_page_size,
    "request body of the ConfigDB API": messages.ServerLimits.max_body_bytes,
    "values in a body of the ConfigDB API": contents.MAX_VALUES,
    "top-level keys of a document": contents.MAX_KEYS,
    "`X-Configdb-Comment` header": messages._MAX_COMMENT_LENGTH,
    "`If-Match` or `If-None-Match` header": requests._MAX_CONDITION_LENGTH,
    "token in a request": keystone_access._MAX_TOKEN_LENGTH,
    "URL of a request": server._MAX_TARGET_LENGTH,
    "headers of a request": server._MAX_HEADER_COUNT,
    "total size of a request's headers": server._MAX_HEAD_BYTES,
    "time for a TLS handshake, or for a request's headers": server.GRACE_SECONDS,
    "slowest transfer of a body, per second": server.MIN_BYTES_PER_SECOND,
    "idle connection": server.IDLE_SECONDS,
}


def test_table_has_the_limits_of_the_code() -> None:
    text = (ROOT / "docs/reference/limits.md").read_text(encoding="utf-8")
    rows = re.findall(r"(?m)^\| (.+?) \| ([0-9,]+) ?(\w*) \|", text)
    factors = {"KiB": 1 << 10, "MiB": 1 << 20}
    assert {name: int(number.replace(",", "")) * factors.get(unit, 1) for name, number, unit in rows} == LIMITS


def test_example_of_the_largest_list_fits() -> None:
    values.check_value(("servers",), ["192.168.10.20"] * 19_000)
