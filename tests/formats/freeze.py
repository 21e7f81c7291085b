"""Add a generation of the frozen state. Run ``script/freeze-state``."""

import argparse
import json
import shutil
import sys
import tempfile
from pathlib import Path

from configdb_sync.basics.common.package import __version__
from tests.formats.frozen import GENERATIONS_DIRECTORY, list_generations
from tests.formats.scenario import build_generation
from tests.formats.shapes import describe_formats, find_unversioned_changes, read_frozen_formats


def main() -> int:
    parser = argparse.ArgumentParser(prog="script/freeze-state", description="Freeze the state of a new release.")
    parser.parse_args()
    target = GENERATIONS_DIRECTORY / __version__
    if target.exists():
        parser.error(f"release {__version__} has its state; raise the version first, if this is a new release")
    with tempfile.TemporaryDirectory() as directory:
        scratch = Path(directory)
        generation = scratch / "generation"
        build_generation(generation, scratch)
        descriptions = describe_formats(generation, scratch)
        if changes := find_unversioned_changes(read_frozen_formats(list_generations()[-1]), descriptions):
            print(*changes, sep="\n", file=sys.stderr)
            return 1
        (generation / "formats.json").write_text(json.dumps(descriptions, indent=1) + "\n")
        shutil.copytree(generation, target)
    print(f"wrote {target}")
    return 0


if __name__ == "__main__":
    sys.exit(main())
