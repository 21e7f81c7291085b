"""Report content that must not be committed.

This covers machine-specific paths, conflict markers, large files, binary files other than the documentation's images,
references to documents outside the repository, and duplicate class names in the package.
"""

from __future__ import annotations

import re
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
MAX_FILE_BYTES = 400_000
MAX_IMAGE_BYTES = 100_000
PNG_SIGNATURE = b"\x89PNG\r\n\x1a\n"
PACKAGE = "configdb_sync/"
CLASS = re.compile(r"^class (\w+)", flags=re.MULTILINE)
# The brackets keep these patterns from matching this file.
MACHINE_PATH = re.compile(r"(?<![\w./~>)}*-])/(?:wor[k]|hom[e]/[a-z][\w-]*|User[s]/\w+|roo[t])/[\w.-]+")
CONFLICT = re.compile(r"^(?:<{7}|>{7}) ", flags=re.MULTILINE)
PAGE = re.compile(r"(?<![\w./:*{}<>-])(?:[\w-]+/|\.\./)*[\w-]+\.md\b")
"""A reference to a Markdown page. Parts of URLs and glob patterns do not match."""
PAGE_DIRECTORIES = ("", "docs", "docs/design", "docs/how-to", "docs/reference")
EXTERNAL_CITATION = re.compile(
    r"\b[Ii]ssue[s]? (?:\d|\"[\w ])|\bfact[s] \d|\(fact[s](?::(?! [A-Z]\w*[,)])|/| of )|\bfact[s]/\w|``fact[s]``"
)
"""Citations of notes and trackers that aren't in the repository."""


def check_file(path: str, content: bytes) -> Iterator[str]:
    """Yield the problems in one file, each as ``path:line: message``."""
    if len(content) > MAX_FILE_BYTES:
        yield f"{path}: bigger than {MAX_FILE_BYTES} bytes"
    if path.startswith("docs/") and path.endswith(".png") and content.startswith(PNG_SIGNATURE):
        if len(content) > MAX_IMAGE_BYTES:
            yield f"{path}: an image bigger than {MAX_IMAGE_BYTES} bytes"
        return
    try:
        text = content.decode("utf-8")
    except UnicodeDecodeError:
        yield f"{path}: neither ASCII nor UTF-8"
        return
    for match in (*MACHINE_PATH.finditer(text), *CONFLICT.finditer(text)):
        line_number = text.count("\n", 0, match.start()) + 1
        yield f"{path}:{line_number}: {match[0].strip()} is a machine-specific path or a conflict marker"
    for match in (*PAGE.finditer(text), *EXTERNAL_CITATION.finditer(text)):
        if not page_exists(path, match[0]):
            line_number = text.count("\n", 0, match.start()) + 1
            yield f"{path}:{line_number}: cites {match[0]}, which isn't in the project"


def find_duplicate_classes(modules: dict[str, str]) -> Iterator[str]:
    """Yield a problem for each class name that is defined twice. ``modules`` maps paths to source code."""
    paths_by_class: dict[str, str] = {}
    for path, source in sorted(modules.items()):
        for match in CLASS.finditer(source):
            first_path = paths_by_class.setdefault(match[1], path)
            if first_path != path:
                yield f"{path}: class {match[1]} is also defined in {first_path}; give one of them a more specific name"


def page_exists(citing_path: str, page: str) -> bool:
    """Return whether ``page`` exists relative to the project, the documentation or the file ``citing_path``."""
    directories = (*PAGE_DIRECTORIES, str(Path(citing_path).parent))
    return page.endswith(".md") and any((ROOT / directory / page).is_file() for directory in directories)


def list_project_files() -> list[str]:
    """Return the files that git does not ignore or, without git, those that no tool generated."""
    command = ["git", "ls-files", "-z", "--cached", "--others", "--exclude-standard"]
    try:
        names = subprocess.run(command, cwd=ROOT, capture_output=True, check=True).stdout.decode().split("\0")
    except (OSError, subprocess.CalledProcessError):
        paths = (path.relative_to(ROOT) for path in ROOT.rglob("*"))
        return sorted(str(path) for path in paths if (ROOT / path).is_file() and not any(map(is_generated, path.parts)))
    return [name for name in names if name and (ROOT / name).is_file()]


def is_generated(directory_name: str) -> bool:
    """Return whether a directory with this name holds generated files."""
    return directory_name in {".git", ".venv", ".cache", "build", "dist", "__pycache__"} or directory_name.endswith(
        ("_cache", ".egg-info")
    )


def main() -> int:
    paths = list_project_files()
    problems = [problem for path in paths for problem in check_file(path, (ROOT / path).read_bytes())]
    module_paths = [path for path in paths if path.startswith(PACKAGE) and path.endswith(".py")]
    problems += find_duplicate_classes({path: (ROOT / path).read_text(encoding="utf-8") for path in module_paths})
    print("\n".join(problems) if problems else f"{len(paths)} files checked")
    return 1 if problems else 0


if __name__ == "__main__":
    sys.exit(main())
