"""The alert rules and the dashboard that the project ships."""

import json
from pathlib import Path

ROOT = Path(__file__).resolve().parents[3]
RULES = ROOT / "services/monitoring/configdb-sync.rules.yml"
DASHBOARD = json.loads((ROOT / "services/monitoring/configdb-sync-dashboard.json").read_text("utf-8"))
QUERIES = [target["expr"] for panel in DASHBOARD["panels"] for target in panel["targets"]]
