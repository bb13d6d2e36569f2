"""A backup job in a real Chromium, on real libvirt and LXC: made, run, proven by the drill, and one file taken back."""

from __future__ import annotations

import re
from pathlib import Path

import pytest
from playwright.sync_api import expect

from demo.containers import Container
from demo.machines import Machine
from tests.browser.actions import at, opened, send
from tests.browser.conftest import Visitor
from tests.browser.site import go
from tests.scenarios.conftest import hosts_with_libvirt

pytestmark = [
    pytest.mark.browser,
    pytest.mark.corosync,
    pytest.mark.slow,
    pytest.mark.timeout(600),
    pytest.mark.exhaustive,
]

WORK_MS = 180_000


def test_a_job_is_made_and_run_its_drill_is_seen_and_a_single_file_is_restored(visitor: Visitor) -> None:
    with hosts_with_libvirt(1) as hosts:
        alpha = hosts["alpha"]
        Machine(alpha, 100).create(name="web")
        notes = Container(alpha, 101).make(hostname="notes")
        notes.sh("echo 'buy milk' > '/etc/my notes'")
        page = at(visitor, hosts, "alpha", "/datacenter/summary")
        expect(page.locator("#summary-attention")).to_contain_text("web (100), notes (101) are not in any backup job.")

        dialog = opened(go(page, f"{alpha.url}/datacenter/backup"), "Add job")
        dialog.get_by_label("Name").fill("nightly")
        dialog.get_by_label("Schedule").fill("25:00")
        expect(dialog).to_contain_text("goes from 0 to 23")
        expect(dialog.locator(".month")).to_have_count(0)
        dialog.get_by_label("Schedule").fill("daily")
        expect(dialog).to_contain_text("17 backups per guest")
        dialog.get_by_label("Schedule").fill("2100-01-01 21:00")
        expect(dialog).to_contain_text("Fri 2100-01-01 21:00")
        send(dialog)
        job = page.locator("#sheet-jobs tr", has_text="nightly")
        expect(job).to_contain_text("All guests (2)")
        dialog = opened(page, "Run now")
        dialog.locator("[type=submit]").click()
        expect(dialog).to_contain_text("alpha Backup started")
        page.keyboard.press("Escape")
        expect(job.locator('[data-column="last"]')).to_contain_text(re.compile("OK|Failed"), timeout=WORK_MS)
        expect(job).to_contain_text("OK")

        send(opened(go(page, f"{alpha.url}/machines/100/backup"), "Test restore"))
        (drill,) = alpha.get("/nodes/alpha/tasks", source="all", typefilter="vzdrill")
        assert alpha.task_end(drill["upid"], WORK_MS / 1000) == "OK", alpha.task_log(drill["upid"])
        expect(page.locator("#sheet-standing")).to_contain_text(re.compile(r"Restore time: \d+ \w+, tested"))
        expect(page.locator("#sheet-archives")).to_contain_text("Verified")
        photograph = opened(page, "Last restore test").get_by_alt_text("Screenshot at the end of the restore test")
        expect(photograph).to_have_js_property("naturalWidth", 720)

        notes.sh("rm '/etc/my notes'")
        dialog = opened(go(page, f"{alpha.url}/machines/101/backup"), "File restore")
        dialog.get_by_role("button", name="etc", exact=True).click(timeout=WORK_MS)
        with page.expect_download() as download:
            dialog.get_by_role("link", name="Download: my notes").click()
        assert download.value.suggested_filename == "my notes"
        assert Path(download.value.path()).read_text() == "buy milk\n"
        page.close()  # before its node ends
