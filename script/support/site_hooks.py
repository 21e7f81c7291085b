"""MkDocs hooks that build the site from pages which are written to be read in the repository.

The site has the same layout as the repository, so a relative link means the same in both and is never rewritten.
"""

import re
from pathlib import Path

from mkdocs.config.defaults import MkDocsConfig
from mkdocs.structure.files import File, Files

ROOT = Path(__file__).resolve().parents[2]
PUBLISHED_FILES = (
    "*.md",
    "LICENSE",
    "docs/**/*.*",
    "examples/*.*",
    "services/checks/*",
    "services/monitoring/*",
    "configdb_sync/**/overrides.schema.json",
)
"""Patterns for the pages, and for the other files that a page may link to."""


def on_config(config: MkDocsConfig) -> None:
    """Build the navigation from ``docs/README.md``.

    Each heading becomes a section, and each list item that starts with a link becomes a page.
    """
    index = ROOT / "docs/README.md"
    config.nav = [{"Overview": "README.md"}, {"Contents": "docs/README.md"}]
    _introduction, *sections = index.read_text(encoding="utf-8").split("\n## ")
    for section in sections:
        heading, _, body = section.partition("\n")
        pages = []
        for title, target in re.findall(r"(?m)^- \[(.+?)\]\((.+?)\)", body):
            path = (index.parent / target).resolve()
            pages.append({title: str(path.relative_to(ROOT))})
        config.nav.append({heading: pages})


def on_files(files: Files, config: MkDocsConfig) -> None:
    """Replace the files that MkDocs found in ``docs`` with ``PUBLISHED_FILES``, keeping their repository paths."""
    for file in list(files):
        if file.src_dir == config.docs_dir:
            files.remove(file)
    for pattern in PUBLISHED_FILES:
        for path in sorted(ROOT.glob(pattern)):
            files.append(File(str(path.relative_to(ROOT)), str(ROOT), config.site_dir, config.use_directory_urls))
