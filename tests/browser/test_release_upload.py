"""Uploading a release on the Updates page, in a real Chromium."""

import pytest
from playwright.sync_api import expect

from tests.browser.test_administration import run_task
from tests.browser.test_real_machine import at, opened, send
from tests.packages.publisher import NEXT, publishing
from tests.scenarios.conftest import demo_of
from tests.scenarios.test_release_upload import root_of

pytestmark = [pytest.mark.browser, pytest.mark.slow, pytest.mark.timeout(300)]


def test_a_release_is_refused_without_a_keyring_and_then_uploaded_and_deleted(visitor):
    with publishing() as publisher, demo_of("loopback", 1, hypervisor="simulated") as here:
        page = at(visitor, here, "alpha", "/datacenter/updates")
        dialog = opened(page, "Upload release")
        dialog.locator("[type=submit]").click()
        expect(dialog.get_by_role("alert")).to_have_text("Select a release archive.")
        dialog.get_by_label("Release archive").set_input_files(publisher.release())
        dialog.locator("[type=submit]").click()
        expect(dialog.get_by_role("alert")).to_contain_text("Install quire-archive-keyring.")

        publisher.install_keyring(root_of(here.first))
        run_task(dialog)
        expect(page.get_by_text(f"(uploaded: {NEXT})")).to_be_visible()
        send(opened(page, "Delete release"))
        expect(page.get_by_text(NEXT)).to_have_count(0)
        page.close()
