"""Datacenter → Alerts in a real Chromium, over a real daemon: a rule, a target that is tried, and a silence."""

from __future__ import annotations

import http.server
import json
import threading
from collections.abc import Iterator
from typing import Any

import pytest
from playwright.sync_api import Page, expect

from tests.browser.actions import row, submit
from tests.browser.conftest import Visitor
from tests.browser.keyed import Keyed
from tests.browser.menus import action
from tests.browser.services import Services
from tests.browser.site import authenticate, go

pytestmark = [pytest.mark.browser, pytest.mark.slow]


@pytest.fixture(scope="module")
def node(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Services]:
    here = Services(tmp_path_factory.mktemp("alerts"))
    here.start("whole")
    yield here
    here.stop("whole")


@pytest.fixture
def hook() -> Iterator[tuple[str, list[Any]]]:
    """A webhook on this host, and what it was sent."""
    sent: list[Any] = []

    class Taking(http.server.BaseHTTPRequestHandler):
        def do_POST(self) -> None:
            sent.append(json.loads(self.rfile.read(int(self.headers["Content-Length"]))))
            self.send_response(200)
            self.end_headers()
            self.wfile.write(b"thank you")

        def log_message(self, *_: Any) -> None:
            pass

    server = http.server.ThreadingHTTPServer(("127.0.0.1", 0), Taking)
    thread = threading.Thread(target=server.serve_forever)
    thread.start()
    yield f"http://127.0.0.1:{server.server_port}/alerts", sent
    server.shutdown()
    thread.join()
    server.server_close()


@pytest.fixture
def page(node: Services, visitor: Visitor) -> Page:
    return authenticate(visitor(), node.url)


def test_a_target_is_added_tried_and_removed(node: Services, page: Page, hook: tuple[str, list[Any]]) -> None:
    address, sent = hook
    go(page, f"{node.url}/datacenter/alerts/targets")
    action(page, "Webhook").click()
    form = page.locator("dialog[open]")
    form.get_by_label("Name").fill("here")
    form.get_by_label("URL").fill("ftp://nowhere")
    form.locator("[type=submit]").click()
    expect(form.locator("[data-error-for=url]")).to_contain_text("http://")  # what is wrong stands at its field
    form.get_by_label("URL").fill(address)
    form.get_by_label("Allow loopback").check()
    form.get_by_label("Severity").select_option("critical")
    form.get_by_label("Guest tags").fill("prod")
    submit(page)
    expect(row(page, "here")).to_contain_text("Critical Tags: prod")
    expect(row(page, "here")).to_contain_text(address)
    keyed, button = Keyed(page), row(page, "here").get_by_role("button", name="Test")
    keyed.open(button)
    expect(keyed.dialog).to_contain_text("Test notification sent")
    assert sent and "Test notification" in json.dumps(sent)
    keyed.fill({})
    keyed.escape(button)
    assert keyed.problems == []
    action(row(page, "here"), "Remove").click()
    submit(page)
    expect(page.locator("#content")).to_contain_text("No notification targets")


def test_a_rule_is_given_another_threshold_and_switched_off(node: Services, page: Page) -> None:
    go(page, f"{node.url}/datacenter/alerts/rules")
    row(page, "High link latency").get_by_role("button", name="Edit").click()
    page.locator("dialog[open]").get_by_label("Threshold").fill("25")
    page.locator("dialog[open]").get_by_label("Disabled").check()
    submit(page)
    expect(row(page, "High link latency")).to_contain_text("25")
    expect(row(page, "High link latency")).to_contain_text("No")


def test_a_silence_is_in_force_until_it_is_removed(node: Services, page: Page) -> None:
    go(page, f"{node.url}/datacenter/alerts/silences")
    page.get_by_role("button", name="Add silence").click()
    form = page.locator("dialog[open]")
    form.get_by_label("Alert", exact=True).select_option("link-down")
    submit(page)
    expect(row(page, "silence-")).to_contain_text("Active")
    row(page, "silence-").get_by_role("button", name="Remove").click()
    submit(page)
    expect(page.locator("#content")).to_contain_text("No silences")
