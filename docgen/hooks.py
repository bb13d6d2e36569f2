"""MkDocs hooks: insert the generated references, and adapt pages that were written to be read in the repository."""

from __future__ import annotations

import os
import posixpath
import re
import struct
import sys
from importlib import import_module
from pathlib import Path

import django
from mkdocs.config.defaults import MkDocsConfig
from mkdocs.structure.files import File, Files
from mkdocs.structure.pages import Page

ROOT = Path(__file__).resolve().parent.parent
ROOT_PAGES = ("CHANGELOG.md", "CONTRIBUTING.md", "SECURITY.md")
UI_FILES = ("static/css/tokens.css", "static/favicon.svg")
UNUSED_FILES = ("sitemap.xml", "sitemap.xml.gz", "search/main.js")
IMAGE = re.compile(r'<img [^>]*src="[./]*(screenshots/[^"]+\.png)"')
# In the repository, this line points readers to the generator. On the site, the generator's output replaces it.
PLACEHOLDER = re.compile(r"^\*`script/docs` generates .* `docgen/(\w+)\.py`\.\*$", re.MULTILINE)
LINK = re.compile(r"(!?\[([^\]]*)\])\((?!\w+:)([^)#\s]+)([^)\s]*)\)")


def on_startup(**_: object) -> None:
    sys.path.insert(0, str(ROOT))
    os.environ.setdefault("DJANGO_SETTINGS_MODULE", "datacenter.settings")
    django.setup()


def on_files(files: Files, config: MkDocsConfig) -> Files:
    for name in (*ROOT_PAGES, *UI_FILES):
        files.append(File.generated(config, posixpath.basename(name), abs_src_path=str(ROOT / name)))
    return files


def on_page_markdown(markdown: str, page: Page, **_: object) -> str:
    markdown = LINK.sub(lambda link: _site_link(link, page.file.src_uri), markdown)
    markdown = markdown.replace("```console example\n", "```console\n")
    return PLACEHOLDER.sub(lambda line: "\n".join(import_module(f"docgen.{line[1]}").lines()), markdown)


def on_page_content(html: str, **_: object) -> str:
    return IMAGE.sub(_with_size, html)


def on_post_build(config: MkDocsConfig) -> None:
    for name in UNUSED_FILES:
        Path(config.site_dir, name).unlink(missing_ok=True)


def _with_size(image: re.Match[str]) -> str:
    """Without a size, an image that loads late pushes the linked section out of view."""
    file = ROOT / "docs" / image[1]
    if not file.is_file():
        return image[0]  # MkDocs reports it
    width, height = struct.unpack_from(">II", file.read_bytes(), 16)
    return f'{image[0]} width="{width}" height="{height}"'


def _site_link(link: re.Match[str], page: str) -> str:
    """The site has the root pages among those of docs/. A link to a source file becomes plain text."""
    label, text, target, anchor = link.groups()
    source = page if page in ROOT_PAGES else f"docs/{page}"
    path = posixpath.normpath(posixpath.join(posixpath.dirname(source), target))
    if (ROOT / path / "README.md").is_file():
        path += "/README.md"
    is_on_site = path in ROOT_PAGES or (path.startswith("docs/") and not (ROOT / path).is_dir())
    if not is_on_site:
        return text
    return f"{label}({posixpath.relpath(path.removeprefix('docs/'), posixpath.dirname(page) or '.')}{anchor})"
