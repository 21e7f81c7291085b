import sys
from pathlib import Path

# The benchmarks and script/lab import this package without pytest, which would add this directory itself.
sys.path.append(str(Path(__file__).resolve().parents[1] / "script/support"))
