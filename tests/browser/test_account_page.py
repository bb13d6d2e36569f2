"""One's own account in a real Chromium: a security key (Chromium's own pretended one) and an authenticator."""

from __future__ import annotations

import time
from collections.abc import Iterator

import pyotp
import pytest
from playwright.sync_api import Browser, Page, Playwright, expect

from demo import pages
from demo.browser import started, visitor_context
from tests.browser.actions import sign_out
from tests.scenarios.conftest import NETWORK, demo_of

pytestmark = [pytest.mark.browser, pytest.mark.slow, pytest.mark.timeout(300)]

ADDRESS, HOST = f"{NETWORK}.111", "alpha.test"
USER, PASSWORD = "alice@pve", "correct horse"
KEY = {
    "protocol": "ctap2", "transport": "usb", "hasResidentKey": False, "hasUserVerification": False,
    "automaticPresenceSimulation": True,
}  # fmt: skip


@pytest.fixture(scope="module")
def browser(playwright: Playwright) -> Iterator[Browser]:
    """Security keys are bound to a host's name, and are not used where the certificate is not trusted."""
    with started(playwright, f"--host-resolver-rules=MAP {HOST} {ADDRESS}", "--ignore-certificate-errors") as running:
        yield running


def sign_in(page: Page, url: str) -> None:
    page.goto(f"{url}/account")
    page.get_by_label("User name").fill("alice")
    page.get_by_label("Realm").select_option("pve")
    page.get_by_label("Password").fill(PASSWORD)
    page.keyboard.press("Enter")


def arrive(page: Page) -> None:
    """The page is there, and its scripts listen."""
    expect(pages.heading(page, "Two-factor authentication")).to_be_visible()
    pages.await_live(page)


def test_a_key_and_an_authenticator_are_added_and_asked_for(browser: Browser) -> None:
    with demo_of("loopback", 1, ADDRESS) as here:
        here["alpha"].post("/access/users", userid=USER, password=PASSWORD)
        context = visitor_context(browser)
        page = context.new_page()
        tools = context.new_cdp_session(page)
        tools.send("WebAuthn.enable")
        tools.send("WebAuthn.addVirtualAuthenticator", {"options": KEY})
        url = here["alpha"].url.replace(ADDRESS, HOST)
        sign_in(page, url)
        arrive(page)
        add_key(page)
        sign_out(page)
        sign_in(page, url)
        expect(page.get_by_role("button", name="Use a security key")).to_be_visible()
        page.wait_for_load_state()  # and with it the script that asks for the key
        page.get_by_role("button", name="Use a security key").click()
        arrive(page)
        secret = add_authenticator(page)
        sign_out(page)
        sign_in(page, url)
        page.get_by_label("TOTP code").fill(
            pyotp.TOTP(secret).at(int(time.time()) + 30)
        )  # the next one: good for longer
        page.keyboard.press("Enter")
        expect(pages.heading(page, "Sessions")).to_be_visible()
        context.close()


def add_key(page: Page) -> None:
    dialog = pages.open_dialog(page, "Add security key")
    dialog.get_by_label("Description").fill("blue key")
    dialog.get_by_label("Your current password").fill(PASSWORD)
    dialog.get_by_role("button", name="Continue").click()
    expect(page.get_by_role("row", name="Security key")).to_contain_text("blue key")
    expect(pages.dialog(page)).to_have_count(0)


def add_authenticator(page: Page) -> str:
    """→ its secret. A wrong code is told beside the field."""
    dialog = pages.open_dialog(page, "Add TOTP")
    secret = dialog.get_by_label("Secret", exact=True).input_value()
    dialog.get_by_label("Your current password").fill(PASSWORD)
    dialog.get_by_label("Verification code").fill("000000")
    page.keyboard.press("Enter")
    expect(dialog.get_by_text("The verification code is incorrect.")).to_be_visible()
    dialog.get_by_label("Verification code").fill(pyotp.TOTP(secret).now())
    page.keyboard.press("Enter")
    expect(page.get_by_role("row", name="totp")).to_be_visible()
    return secret
