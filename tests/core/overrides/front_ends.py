"""Write one key on node 2 through each front end, and read the result with real Hiera."""

import json
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from configdb_sync.basics.common.masking import is_secret_path
from configdb_sync.basics.hiera.keys import KeyPath, format_key
from configdb_sync.core.overrides.model.raw_documents import build_mapping
from configdb_sync.errors import SettingsError
from tests.hiera_backend.backend import require_programs, run_ruby
from tests.support.admin_endpoint import AdminEndpoint
from tests.support.cloud import Cloud
from tests.support.configdb_server import Api

RULE_FRONT_ENDS = ("command", "python", "file", "rules route")
FRONT_ENDS = (*RULE_FRONT_ENDS, "raw put", "raw keys")
FQDN = "node-2.example.com"
HIERA_CONFIG = """\
:backends: [yaml]
:hierarchy: ['override/node/%{::fqdn}', globals, astute]
:merge_behavior: deeper
:yaml:
  :datadir: /etc/hiera
"""
_LOOK_UP = """
require 'json'
require 'hiera'
require 'yaml'

def YAML.load(text, **) = unsafe_load(text)

def mark_types(value, is_key = false)
  case value
  when Hash then value.to_h { |key, child| [mark_types(key, true), mark_types(child)] }
  when Array then value.map { |item| mark_types(item) }
  when Symbol then ":#{value}"
  when String then value.start_with?(':') || (is_key && value =~ /\\A\\d+\\z/) ? "string #{value}" : value
  else value
  end
end

request = JSON.parse($stdin.read)
hiera = Hiera.new(:config => request['config'])
Hiera.logger = 'noop'
results = request['keys'].to_h do |key|
  first = hiera.lookup(key, nil, request['scope'], nil, :priority)
  merged = first.is_a?(Hash) ? hiera.lookup(key, nil, request['scope'], nil, :hash) : first
  [key, [mark_types(first), mark_types(merged)]]
end
puts JSON.generate(results)
"""


@dataclass(frozen=True)
class FrontEnds:
    """The ways to write to a cloud whose server is embedded."""

    cloud: Cloud
    admin: AdminEndpoint
    configdb: Api

    def write(self, front_end: str, key: KeyPath, value: Any, source: str = "astute", **flags: bool) -> str | None:
        """Set a key on node 2, and return the refusal, if any. A raw write goes to ``source``, and has no flags."""
        entry = {"key": list(key), "value": value, "node": 2, **flags}
        url = f"/environments/5/nodes/2/resources/{source}/overrides"
        match front_end:
            case "command":
                options = [f"--{name.replace('_', '-')}" for name in flags]
                if isinstance(value, dict) and "password" in value:
                    key, value = (*key, "password"), value["password"]
                is_secret = isinstance(value, str) and is_secret_path(key)
                assignment = (
                    f"--from-file={format_key(key)}=-" if is_secret else f"{format_key(key)}={json.dumps(value)}"
                )
                return self._run("override", "set", assignment, "--node", 2, *options, stdin=f"{value}\r\n")
            case "file":
                text = json.dumps({"version": 2, "name": key[0], "overrides": [entry]})
                return self._run("override", "apply", "-", stdin=text)
            case "rules route":
                reply = self.admin("PUT", f"/environments/5/rules/{key[0]}", {"overrides": [entry]})
                assert reply.status in {200, 400}, reply.json
                return None if reply.status == 200 else json.dumps(reply.json, ensure_ascii=False).replace('\\"', '"')
            case "raw put" | "raw keys":
                response = (
                    self.configdb.put(url, self.configdb.get(url).json | build_mapping({key: value}))
                    if front_end == "raw put"
                    else self.configdb.put(f"{url}/keys/set", [[*key, value]])
                )
                assert response.status_code in {204, 409}, response.text
                return None if response.status_code == 204 else response.text.replace('\\"', '"')
        try:
            self.cloud.env.overrides.set(key, value, node=2, **flags)
        except SettingsError as error:
            return str(error)
        return None

    def _run(self, *arguments: object, stdin: str = "") -> str | None:
        result = self.cloud.cli(*arguments, stdin=stdin)
        assert result.code in {0, 2}, result.err
        return result.err if result.code else None


def look_up_with_hiera(cloud: Cloud, keys: list[str], scratch: Path) -> dict[str, list[Any]]:
    """Return the first match and the merge of each top-level key on node 2. A string cannot pass for a Symbol."""
    require_programs("ruby", "hiera")
    config, script = scratch / "hiera.yaml", scratch / "look_up.rb"
    config.write_text(HIERA_CONFIG.replace("/etc/hiera", str(cloud.path(2).parent)))
    script.write_text(_LOOK_UP)
    return run_ruby(script, {"config": str(config), "keys": keys, "scope": {"fqdn": FQDN, "::fqdn": FQDN}})
