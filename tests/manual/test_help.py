"""Every page and dialog has a section of the manual, and a node serves the manual's files and nothing else."""

from __future__ import annotations

import re
from pathlib import Path
from typing import Any

import pytest
from markdown.extensions.toc import slugify

from datacenter.help.topics import TOPICS, section_for
from tests.datacenter.conftest import Visitor, daemon, text, visitor
from tests.manual.pages import FENCE, ROOT
from tests.security.urls import FOR_STRANGERS, PAGES, filled

__all__ = ["daemon", "visitor"]
NO_PAGES = ("session/", "menus/", "manual")


def has_heading(section: str) -> bool:
    name, _, anchor = section.partition("#")
    prose = FENCE.sub("", (ROOT / f"docs/tasks/{name}.md").read_text(encoding="utf-8"))
    return not anchor or anchor in {slugify(title, "-") for title in re.findall(r"^#+ (.+)", prose, re.MULTILINE)}


def test_every_url_of_the_web_ui_has_a_section() -> None:
    urls = [url for url in PAGES if url and url not in FOR_STRANGERS and not url.startswith(NO_PAGES)]
    assert [url for url in urls if not section_for(filled(url))] == [], "add them to datacenter/help/topics.py"


def test_every_section_exists() -> None:
    assert {each for area in TOPICS.values() for each in area.values() if not has_heading(each)} == set()


def test_every_dialog_has_the_header_that_receives_the_help_link() -> None:
    for template in (ROOT / "templates").rglob("*.html"):
        source = template.read_text(encoding="utf-8")
        dialogs = re.findall(r'<dialog (?!class="dialog palette")', source)
        assert len(re.findall(r'class="dialog-head">\s*<h2', source)) >= len(dialogs), template


@pytest.mark.parametrize(
    ("path", "section"),
    [
        ("/datacenter/cluster/create", "tasks/cluster.html#create-a-cluster"),
        ("/machines/100/hardware/grow", "tasks/disks.html#resize-a-disk"),
        ("/nodes/shell", "tasks/nodes.html"),
        ("/datacenter/api", "reference/api.html"),
        ("/no/such/page", "index.html"),
    ],
)
async def test_a_help_link_redirects_to_its_section(visitor: Visitor, path: str, section: str) -> None:
    assert (await visitor.get(f"/manual/for?path={path}"))["Location"] == f"/manual/{section}"


async def test_only_the_files_of_the_manual_are_served(visitor: Visitor, settings: Any, tmp_path: Path) -> None:
    settings.MANUAL_DIR = folder = tmp_path / "manual"
    assert "The manual is not installed" in text(await visitor.get("/manual/index.html"))
    (folder / "tasks").mkdir(parents=True)
    (folder / "index.html").write_text("Contents")
    (tmp_path / "other.html").write_text("Other")
    assert text(await visitor.get("/manual/index.html")) == "Contents"
    for name in ("../other.html", tmp_path / "other.html", "tasks", "missing.html", "%00.html", "a" * 300 + ".html"):
        assert (await visitor.get(f"/manual/{name}")).status_code == 404, name
