"""The manual builds as a site, as `script/docs` builds it, with complete references and nothing from other hosts."""

from __future__ import annotations

import html
import json
import re
import subprocess
import sys
from pathlib import Path

import pytest

from cluster.access.privileges import BUILT_IN, PRIVILEGES
from cluster.cli.main import COMMANDS
from datacenter.api.table import ENDPOINTS
from tests.manual.pages import ROOT

pytestmark = [pytest.mark.slow, pytest.mark.timeout(300)]


@pytest.fixture(scope="module")
def site(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """A strict build fails on a broken link or anchor, and on a page that the navigation lacks."""
    folder = tmp_path_factory.mktemp("site")
    command = [sys.executable, "-m", "mkdocs", "build", "--strict", "--site-dir", str(folder)]
    built = subprocess.run(command, cwd=ROOT, capture_output=True, text=True, timeout=280)
    assert built.returncode == 0, built.stderr
    return folder


def text_of(page: Path) -> str:
    return html.unescape(re.sub(r"<[^>]*>", "", page.read_text(encoding="utf-8")))


def test_the_references_list_every_endpoint_command_and_privilege(site: Path) -> None:
    endpoints = [f"{each.method} {each.path}" for each in ENDPOINTS]
    expected = {
        "api-endpoints": [*endpoints, "clustername"],
        "commands": [*(f"pvecm {name}" for name in COMMANDS), "qm create", "pct create", "--token-coefficient"],
        "permissions": [*endpoints, *BUILT_IN, *PRIVILEGES],
        "guest-settings": ["scsihw", "rootfs"],
    }
    for page, names in expected.items():
        text = text_of(site / f"reference/{page}.html")
        assert [name for name in names if name not in text] == [], page


def test_the_search_finds_written_and_generated_sections(site: Path) -> None:
    entries = json.loads((site / "search/search_index.json").read_text(encoding="utf-8"))["docs"]
    locations = {entry["location"] for entry in entries}
    assert {"tutorial.html#8-test-a-failover", "reference/commands.html#qm-migrate"} <= locations


def test_every_code_block_is_rendered(site: Path) -> None:
    assert [page.name for page in site.rglob("*.html") if "<p>```" in page.read_text(encoding="utf-8")] == []


def test_the_site_loads_nothing_from_other_hosts(site: Path) -> None:
    external = re.compile(r"""<(?:script|link|img|iframe)\b[^>]*(?:src|href)="(?:https?:)?//|url\(["']?https?:""")
    files = [*site.rglob("*.html"), *site.rglob("*.css")]
    assert [file.name for file in files if external.search(file.read_text(encoding="utf-8"))] == []


def test_no_page_needs_what_the_content_security_policy_forbids(site: Path) -> None:
    inline = re.compile(r"<script(?! src=)|<style|<\w[^<>]* (?:style|on[a-z]+)=")
    assert [page.name for page in site.rglob("*.html") if inline.search(page.read_text(encoding="utf-8"))] == []
