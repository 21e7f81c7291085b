"""Add a generation of the frozen state. Run ``script/freeze-state``."""

from __future__ import annotations

import argparse
import json
import shutil
import sys
import tempfile
from pathlib import Path

from tests.formats.frozen import GENERATIONS_DIRECTORY, list_generations
from tests.formats.scenario import build_generation
from tests.formats.shapes import describe_formats, find_unversioned_changes, read_frozen_formats


def main() -> int:
    parser = argparse.ArgumentParser(prog="script/freeze-state", description="Add a generation of the frozen state.")
    parser.add_argument("--replace", action="store_true", help="rewrite the newest generation, which was not released")
    is_replacing = parser.parse_args().replace
    newest = list_generations()[-1]
    if is_replacing and (newest / "RELEASED").exists():
        parser.error(f"generation {newest.name} was released; raise the format's version, and omit --replace")
    target = newest if is_replacing else GENERATIONS_DIRECTORY / str(int(newest.name) + 1)
    with tempfile.TemporaryDirectory() as directory:
        scratch = Path(directory)
        generation = scratch / "generation"
        build_generation(generation, scratch)
        descriptions = describe_formats(generation, scratch)
        earlier = [path for path in list_generations() if path != target]
        if earlier and (changes := find_unversioned_changes(read_frozen_formats(earlier[-1]), descriptions)):
            print(*changes, sep="\n", file=sys.stderr)
            return 1
        (generation / "formats.json").write_text(json.dumps(descriptions, indent=1) + "\n")
        if is_replacing:
            shutil.rmtree(target)
        shutil.copytree(generation, target)
    print(f"wrote {target}")
    return 0


if __name__ == "__main__":
    sys.exit(main())
