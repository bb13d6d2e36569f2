"""Drives the Ceph pages in a signed-in browser, on simulated and on real Ceph. `url` is the site's, without a path."""

from __future__ import annotations

from collections.abc import Mapping, Sequence

from playwright.sync_api import Locator, Page, expect

from tests.browser.site import go

REVIEW_MS, OPERATION_MS = 160_000, 600_000


def deploy(
    page: Page,
    url: str,
    network: str,
    disks: Mapping[str, Sequence[str]],
    *,
    pool: str = "ceph",
    cephfs: bool = False,
    encrypted: bool = False,
) -> str:
    """Start the deployment on these device paths of each node, and return the review's text."""
    go(page, f"{url}/datacenter/ceph").get_by_role("button", name="Deploy Ceph").click()
    dialog = wizard(page)
    dialog.locator(f'[name=network][value="{network}"]').check()
    next_step(dialog)
    select_disks(dialog, disks)
    next_step(dialog)
    dialog.locator("[name=pool]").fill(pool)
    dialog.locator("[name=cephfs]").set_checked(cephfs)
    dialog.locator("[name=encrypted]").set_checked(encrypted)
    return review_and_confirm(dialog)


def replace_disk(page: Page, url: str, osd_id: int, path: str) -> str:
    """Start the replacement with the device `path` of the OSD's node, and return the review's text."""
    go(page, f"{url}/datacenter/ceph/osds")
    osd_action(page, osd_id, "Replace disk")
    dialog = wizard(page)
    dialog.locator(f'[data-path="{path}"]').check()
    return review_and_confirm(dialog)


def await_operation(page: Page, timeout_ms: float = OPERATION_MS) -> None:
    """Wait until the open page shows that the operation has succeeded."""
    ended = page.locator("#ceph-operation:is([data-state=done], [data-state=failed], [data-state=canceled])")
    expect(ended).to_be_attached(timeout=timeout_ms)
    assert ended.get_attribute("data-state") == "done", ended.inner_text()


def await_health(page: Page, state: str = "ok", timeout_ms: float = OPERATION_MS) -> None:
    """`state` is ok, warning, error or unknown."""
    expect(page.locator("#ceph-heading")).to_have_attribute("data-state", state, timeout=timeout_ms)


def osd_action(page: Page, osd_id: int, label: str) -> None:
    page.get_by_role("button", name=f"Actions for osd.{osd_id}", exact=True).click()
    page.locator(":popover-open").get_by_role("button", name=label, exact=True).click()


def wizard(page: Page) -> Locator:
    dialog = page.locator("dialog[open]")
    expect(dialog.locator("[data-forward]")).to_be_enabled(timeout=REVIEW_MS)
    return dialog


def next_step(dialog: Locator) -> None:
    dialog.locator("[data-forward]").click()


def select_disks(dialog: Locator, disks: Mapping[str, Sequence[str]]) -> None:
    for node, paths in disks.items():
        for path in paths:
            dialog.locator(f'[data-disks-of="{node}"] [data-path="{path}"]').check()


def review(dialog: Locator) -> str:
    next_step(dialog)
    result = dialog.locator("[data-reviewed], .form-error, .field-error:not(:empty)")
    expect(result.first).to_be_visible(timeout=REVIEW_MS)
    return dialog.inner_text()


def review_and_confirm(dialog: Locator) -> str:
    text, panel = review(dialog), dialog.page.locator("#ceph-operation")
    assert dialog.locator("[data-reviewed=ok]").count(), text
    previous = panel.get_attribute("data-operation") or ""
    target = dialog.locator("form").get_attribute("action") or ""
    with dialog.page.expect_response(lambda each: each.url.endswith(target), timeout=REVIEW_MS) as sent:
        dialog.locator("[type=submit]").click()
    assert sent.value.ok, sent.value.text()
    expect(panel).not_to_have_attribute("data-operation", previous, timeout=REVIEW_MS)
    return text
