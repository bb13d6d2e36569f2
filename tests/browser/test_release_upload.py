"""Uploading a release on the Updates page, in a real Chromium."""

import pytest
from django.conf import settings
from playwright.sync_api import expect

from cluster import codec
from cluster.control.update_requests import RollingUpdate, Turn
from cluster.node.updates.local import SOURCES_FAILED
from cluster.updates import rolling
from demo.visitor import Refused
from tests.browser.actions import at, opened, run_task, send
from tests.packages.publisher import NEXT, publishing, upload
from tests.scenarios.conftest import demo_of
from tests.scenarios.steps import root_of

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


def test_a_node_whose_sources_failed_has_a_warning_and_is_not_called_up_to_date(visitor):
    turns = (Turn("beta", "done", warning=SOURCES_FAILED), Turn("alpha", "skipped", warning=SOURCES_FAILED))
    record = codec.pack_json(RollingUpdate("1", "root@pam", 0, 0, turns, "done")).decode()
    with demo_of("loopback", 1, hypervisor="simulated") as here:
        here.first.sign_in().put("/quire/store/file", path=rolling.PATH, content=record)
        page = at(visitor, here, "alpha", "/datacenter/updates")
        expect(page.locator("#rolling-update .note-warning")).to_have_text(f"beta, alpha: {SOURCES_FAILED}")
        expect(page.locator("#turn-alpha")).to_contain_text("Skipped")
        page.close()


def test_refusals_are_in_the_language_of_the_page_but_english_for_api_clients(visitor):
    with publishing() as publisher, demo_of("loopback", 1, hypervisor="simulated") as here:
        with pytest.raises(Refused, match="Install quire-archive-keyring"):
            upload(here.first.sign_in(), b"", **{"Accept-Language": "de"})
        page = at(visitor, here, "alpha", "/datacenter/updates")
        page.context.add_cookies([{"name": settings.LANGUAGE_COOKIE_NAME, "value": "de", "url": here.first.url}])
        page.reload()
        dialog = opened(page, "Release hochladen")
        (archive := publisher.release()).write_bytes(b"incomplete")
        dialog.locator("[type=file]").set_input_files(archive)
        dialog.locator("[type=submit]").click()
        expect(dialog.get_by_role("alert")).to_contain_text("keinen Schlüssel")

        publisher.install_keyring(root_of(here.first))
        dialog.locator("[type=submit]").click()
        expect(dialog).to_contain_text("kein vollständiges")
        page.close()
