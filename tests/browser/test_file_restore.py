"""The file restore dialog with a large directory and a sparse file, in a real Chromium."""

import tarfile

import pytest
from playwright.sync_api import expect

from tests.backup import trees
from tests.browser.actions import at, opened
from tests.scenarios.conftest import demo_of
from tests.scenarios.downloads import store

pytestmark = [pytest.mark.browser, pytest.mark.slow, pytest.mark.timeout(300)]

WORK_MS = 60_000


def test_a_large_directory_is_paged_and_filtered(visitor, tmp_path):
    for number in range(1050):
        (tmp_path / f"file-{number:04}").touch()
    trees.write_sparse(tmp_path / "lastlog", trees.LASTLOG_BYTES, [0])
    with demo_of("loopback", 1, hypervisor="simulated") as here:
        store(here["alpha"], tmp_path)
        page = at(visitor, here, "alpha", "/datacenter/backup/archives")
        expect(page.locator("#sheet-archives .backup-acts")).to_be_visible(timeout=WORK_MS)
        dialog = opened(page, "File restore")
        names = dialog.locator(".folder-name")
        expect(names).to_have_count(1000, timeout=WORK_MS)
        dialog.locator("#folder-next").click()
        expect(names.first).to_have_text("file-1000", timeout=WORK_MS)
        expect(dialog.locator("#folder-next")).to_be_disabled()
        expect(dialog.locator("#folder-previous")).to_be_focused()
        dialog.locator("#folder-previous").click()
        expect(names.last).to_have_text("file-0999", timeout=WORK_MS)
        expect(dialog.locator("#folder-previous")).to_be_disabled()

        dialog.locator(".folder-filter").fill("LAST")
        expect(names).to_have_text(["lastlog"], timeout=WORK_MS)
        expect(dialog.locator(".folder-filter")).to_be_focused()
        with page.expect_download(timeout=WORK_MS) as download:
            dialog.get_by_role("link", name="Download: lastlog").click()
        assert download.value.suggested_filename == "lastlog.tar"
        with tarfile.open(download.value.path()) as tar:
            assert [(each.name, each.size) for each in tar] == [("lastlog", trees.LASTLOG_BYTES)]
        page.close()  # before its node ends
