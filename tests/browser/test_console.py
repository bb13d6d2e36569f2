"""Consoles in a real Chromium: typed into, watched while the machine ends and starts, and reached by keys."""

from __future__ import annotations

from collections.abc import Iterator

import pytest
from playwright.sync_api import Page, expect

from demo.visitor import Visit
from tests.browser.conftest import Visitor
from tests.browser.looked import AXE, BY_AXE
from tests.browser.site import authenticate, go
from tests.scenarios.conftest import demo_of

pytestmark = [pytest.mark.browser, pytest.mark.slow, pytest.mark.timeout(300)]

MACHINE = "/nodes/alpha/qemu/100"


@pytest.fixture(scope="module")
def here() -> Iterator[Visit]:
    with demo_of("loopback", 1, hypervisor="simulated") as visiting:
        alpha = visiting["alpha"]
        made = alpha.post("/nodes/alpha/qemu", vmid=100, name="web", memory=64, serial0="socket", start=1)
        assert alpha.task_end(made) == "OK"
        yield visiting


@pytest.fixture
def signed_in(here: Visit, visitor: Visitor) -> Page:
    return authenticate(visitor(), here["alpha"].url, here.password)


def opened(page: Page, here: Visit, kind: str) -> Page:
    page.goto(f"{here['alpha'].url}/consoles/100/{kind}")
    expect(page.get_by_role("status")).to_have_text("Connected")
    return page


def test_a_command_typed_into_the_text_console_is_answered(signed_in: Page, here: Visit) -> None:
    page = opened(signed_in, here, "text")
    terminal = page.locator(".xterm-rows")
    expect(terminal).to_contain_text("login:")
    page.keyboard.type("root\n")
    expect(terminal).to_contain_text("$")
    page.keyboard.type("echo good morning\n")
    expect(terminal).to_contain_text("$ echo good morning")
    expect(terminal.locator("div", has_text="good morning")).to_have_count(2)


def test_by_keys_alone_a_text_is_typed_as_a_whole_and_the_menu_of_keys_is_reached(signed_in: Page, here: Visit) -> None:
    page = opened(signed_in, here, "text")
    for key in ("Control+Alt+k", "Tab", "Enter"):
        page.keyboard.press(key)
    page.keyboard.type("echo one\necho two\n")
    for key in ("Tab", "Tab", "Enter"):
        page.keyboard.press(key)
    expect(page.locator(".xterm-rows")).to_contain_text("two")
    page.keyboard.press("Control+Alt+k")
    page.keyboard.press("ArrowDown")
    expect(page.get_by_role("button", name="Ctrl+C")).to_be_focused()
    page.keyboard.press("Escape")
    expect(page.get_by_label("Terminal input")).to_be_focused()


def test_the_screen_is_drawn_and_what_it_cannot_type_is_said_before(signed_in: Page, here: Visit) -> None:
    page = opened(signed_in, here, "screen")
    expect(page.locator("#console-place canvas")).to_be_visible()
    page.evaluate(AXE)
    assert page.evaluate(BY_AXE, "body") == []
    page.get_by_role("button", name="Send text").click()
    page.get_by_label("Text", exact=True).fill("Grüße")
    page.get_by_role("button", name="Send", exact=True).click()
    expect(page.get_by_role("alert")).to_have_text("The character ü cannot be sent with the US keyboard layout.")


def test_the_guests_page_embeds_the_console_and_keeps_it_through_live_updates(signed_in: Page, here: Visit) -> None:
    page = go(signed_in, f"{here['alpha'].url}/machines/100")
    expect(page.get_by_alt_text("Screenshot of the console")).to_be_visible()
    page.locator("#guest-heading").get_by_role("link", name="Console", exact=True).click()
    console = page.frame_locator("iframe")
    console.get_by_role("link", name="Serial").click()
    expect(console.get_by_label("Terminal input")).to_be_focused()  # "Connected" may still be the screen's status
    here["alpha"].put(f"{MACHINE}/config", tags="shop")
    expect(page.locator("#guest-heading")).to_contain_text("shop")
    page.keyboard.type("still here")
    expect(console.locator(".xterm-rows")).to_contain_text("still here")
    page.keyboard.press("Enter")


def test_a_console_says_why_it_ended_and_is_there_when_the_machine_is(signed_in: Page, here: Visit) -> None:
    page, alpha = opened(signed_in, here, "text"), here["alpha"]
    assert alpha.task_end(alpha.post(f"{MACHINE}/status/stop")) == "OK"
    expect(page.get_by_role("alert")).to_contain_text("The guest has stopped or is restarting")
    expect(page.get_by_role("alert")).to_contain_text("VM 100 not running.")
    assert alpha.task_end(alpha.post(f"{MACHINE}/status/start")) == "OK"
    expect(page.get_by_role("status")).to_have_text("Connected")
    expect(page.get_by_role("alert")).to_be_hidden()
