"""MkDocs hooks that give the site the layout of the repository, so that the same relative links work in both.

Each source file or folder that the manual links to gets a page, because the site has no repository URL to refer to.
"""

import posixpath
import re
from pathlib import Path

from mkdocs.config.defaults import MkDocsConfig
from mkdocs.structure.files import File, Files, InclusionLevel
from mkdocs.structure.pages import Page

REPOSITORY = Path(__file__).resolve().parent.parent
MANUAL = ("*.md", "docs/**/*.md", "docs/images/*")
SERVED_SUFFIXES = (".md", ".gif", ".jpg", ".png", ".svg", ".webp")
"""MkDocs renders or copies these files. All others are shown as source code."""
LINK_TARGET = re.compile(r"(?<=\]\()[\w.][\w./-]*(?=[#)])")


def on_files(files: Files, config: MkDocsConfig) -> Files:
    """Returns the theme's files, the manual, and everything that the manual links to."""
    site = Files(file for file in files if file.src_dir != config.docs_dir)
    for pattern in MANUAL:
        for path in sorted(REPOSITORY.glob(pattern)):
            site.append(_file(path.relative_to(REPOSITORY).as_posix(), config, InclusionLevel.INCLUDED))
    unread = list(site.documentation_pages())
    while unread:
        page = unread.pop()
        for link in LINK_TARGET.findall(page.content_string):
            name = _resolve(link, page)
            if name and _site_name(name) not in site.src_uris:
                linked = _file(name, config, InclusionLevel.NOT_IN_NAV)
                site.append(linked)
                if name.endswith(".md"):
                    unread.append(linked)
    return site


def on_page_markdown(markdown: str, page: Page, **_: object) -> str:
    """Redirects links to source files to their pages. Broken links stay, so that MkDocs reports them."""
    return LINK_TARGET.sub(lambda link: _site_name(link[0]) if _resolve(link[0], page.file) else link[0], markdown)


def _resolve(link: str, page: File) -> str | None:
    """Returns the target's path in the repository, or None if it does not exist there."""
    name = posixpath.normpath(posixpath.join(posixpath.dirname(page.src_uri), link))
    return name if not name.startswith("..") and (REPOSITORY / name).exists() else None


def _site_name(name: str) -> str:
    return name if name.endswith(SERVED_SUFFIXES) else f"{name.rstrip('/')}.source.md"


def _file(name: str, config: MkDocsConfig, inclusion: InclusionLevel) -> File:
    if name.endswith(SERVED_SUFFIXES):
        return File(name, str(REPOSITORY), config.site_dir, config.use_directory_urls, inclusion=inclusion)
    return File.generated(config, _site_name(name), content=_source_page(name), inclusion=inclusion)


def _source_page(name: str) -> str:
    """Returns Markdown with the text of a file, or the names in a folder."""
    path = REPOSITORY / name
    if path.is_dir():
        text = "\n".join(sorted(child.name for child in path.iterdir() if child.name != "__pycache__"))
    else:
        text = path.read_text(encoding="utf-8")
    return f"---\nsearch: {{exclude: true}}\n---\n# `{name}`\n\n`````{path.suffix[1:]}\n{text}\n`````\n"
