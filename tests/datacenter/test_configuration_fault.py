"""A member whose corosync.conf is damaged says so on every page, and is never offered to found a cluster."""

from __future__ import annotations

import html
import re
from dataclasses import replace

import pytest

from cluster.model import Change
from datacenter.live.render import difference
from datacenter.live.snapshot import apply_change, parse_status
from tests.datacenter.conftest import Visitor, text
from tests.datacenter.fake_daemon import FakeDaemon

PAGES = ["/", "/datacenter/cluster", "/datacenter/summary", "/nodes/alpha"]
FAULT = "corosync.conf, line 12: section totem is not closed. Version 3 stays in effect until the file is fixed."


def bar(page: str) -> str:
    """The bar's text; empty while it is hidden."""
    found = re.search(r'<section class="bar [^>]*id="configuration-fault"([^>]*)>(.*?)</section>', page, re.DOTALL)
    assert found, "the page has no place for the bar"
    words = " ".join(re.sub(r"<[^>]*>", " ", found[2]).split())
    assert ("hidden" in found[1].split()) == (not words)
    return html.unescape(words)


@pytest.mark.parametrize("path", PAGES)
async def test_every_page_says_what_is_wrong_and_where(visitor: Visitor, daemon: FakeDaemon, path: str) -> None:
    daemon.form(3)
    assert bar(text(await visitor.get(path))) == ""
    daemon.show(replace(daemon.cluster, configuration_fault=FAULT))
    assert bar(text(await visitor.get(path))) == f"Invalid corosync.conf. {FAULT} Open file"


@pytest.mark.parametrize("name", ["office", ""])
async def test_no_cluster_can_be_created_there(visitor: Visitor, daemon: FakeDaemon, name: str) -> None:
    """Also where nothing is known of the cluster any more."""
    daemon.form(3)
    daemon.show(replace(daemon.cluster, name=name, configuration_fault=FAULT))
    page = text(await visitor.get("/datacenter/cluster"))
    assert "Standalone node" not in page
    button = re.search(r"<button[^>]*>(?:(?!</button>).)*Create Cluster</button>", page, re.DOTALL)
    assert button is not None and " disabled " in button[0]


async def test_open_pages_are_told_when_it_begins(daemon: FakeDaemon) -> None:
    heard: list[Change] = []
    daemon.form(3)
    before = parse_status(daemon.status())
    daemon.listener = heard.append
    daemon.show(replace(daemon.cluster, configuration_fault=FAULT))
    messages = difference(before, apply_change(before, heard[-1]), [heard[-1]]).messages
    assert any("section totem is not closed" in bar(each) for each in messages if 'id="configuration-fault"' in each)
