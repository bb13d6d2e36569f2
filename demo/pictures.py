"""The manual's screenshots: the steps of the tutorial, done in the web UI, and the showcase's dialogs and Summary."""

from __future__ import annotations

import contextlib
import tempfile
import time
from collections.abc import Iterator
from pathlib import Path

from playwright.sync_api import Browser, Locator, Page, ViewportSize, expect

from demo import ceph, dialog_pictures, pages
from demo.availability import runs_on
from demo.browser import chromium, visitor_context
from demo.visitor import Visit, Visited, eventually, visit

WIDTH, HEIGHT = 1440, 900
MEDIUM, LOW = ViewportSize(width=1280, height=720), ViewportSize(width=1280, height=470)
TALL = ViewportSize(width=WIDTH, height=1500)
WAIT_S = 120
SETTLED = "() => !document.querySelector('.htmx-request, .htmx-added, [data-asking]')"
CHARTS = "[data-charts] canvas"
SETTLE_S = 65  # until the charts' current minute has no samples from before the guests started


def take_all(into: Path, first_address: str) -> Iterator[Path]:
    into.mkdir(parents=True, exist_ok=True)
    with chromium() as browser:
        with _demo(first_address, "--nodes", "3") as cluster:
            yield from _create_and_join(browser, cluster, into)
            with _signed_in(browser, cluster["beta"]) as page:
                yield from _add_storage(page, cluster, into)
                yield from _create_vm(page, cluster["beta"], into)
                yield from _back_up(page, cluster["beta"], into)
                yield from _fail_over(page, cluster, into)
        with _demo(first_address, "--showcase") as cluster:
            yield from _showcase(browser, cluster.first, into)
    yield from take_ceph(into, first_address)


def take_ceph(into: Path, first_address: str) -> Iterator[Path]:
    """It needs a demo of its own, because the showcase has Ceph already."""
    with chromium() as browser, _demo(first_address, "--nodes", "3") as cluster:
        cluster.form()
        node = cluster.first
        with _signed_in(browser, node) as page:
            page.goto(f"{node.url}/datacenter/ceph")
            pages.await_live(page)
            dialog = pages.open_dialog(page, "Deploy Ceph")
            forward = dialog.get_by_role("button", name="Continue")
            forward.click()
            for disk in dialog.locator("[data-path='/dev/sdc'], [data-path='/dev/sdd']").all():
                disk.check()
            forward.click()
            forward.click()
            expect(submit := dialog.get_by_role("button", name="Deploy Ceph")).to_be_enabled()
            yield _take(dialog, into / "deploy-ceph.png")
            submit.click()
            expect(dialog).to_have_count(0)
            ceph.finish_operation(node)
        node.task_end(node.post(f"/nodes/{node.name}/qemu", vmid=100, name="web", scsi0="ceph:2048", start=1))
        with _signed_in(browser, node) as page:
            page.set_viewport_size(ViewportSize(width=WIDTH, height=960))
            page.goto(f"{node.url}/datacenter/ceph")
            page.wait_for_timeout(SETTLE_S * 1000)  # for samples in the charts
            yield _take(page, into / "ceph.png")


def take_dialogs(into: Path, first_address: str, only: str) -> Iterator[Path]:
    """Only the task pages' dialogs that have `only` in their name."""
    with chromium() as browser, _demo(first_address, "--showcase") as cluster:
        yield from _dialogs(browser, cluster.first, into, only)


def _dialogs(browser: Browser, node: Visited, into: Path, only: str = "") -> Iterator[Path]:
    with _signed_in(browser, node) as page:
        page.set_viewport_size(TALL)
        for name in dialog_pictures.DIALOGS:
            if only in name:
                dialog = dialog_pictures.open_dialog(page, node.url, name)
                yield _take(dialog, into / f"{name}.png")
                page.keyboard.press("Escape")
                expect(dialog).to_have_count(0)


def _create_and_join(browser: Browser, cluster: Visit, into: Path) -> Iterator[Path]:
    with _signed_in(browser, cluster["alpha"]) as page:
        pages.open_dialog(page, "Create Cluster").get_by_label("Cluster name").fill("office")
        yield _take(pages.dialog(page), into / "create-cluster.png")
        pages.dialog(page).get_by_role("button", name="Create", exact=True).click()
        pages.await_task(page, 60)
        information = pages.copy_join_information(page)
        yield _take(pages.open_dialog(page, "Join Information"), into / "join-information.png")
    with _signed_in(browser, cluster["beta"]) as page:
        pages.paste_invitation(page, information, "office")
        pages.dialog(page).get_by_label("Peer's password").fill(cluster.password)
        yield _take(pages.dialog(page), into / "join-cluster.png")
        pages.dialog(page).get_by_role("button", name="Join ‘office’").click()
        pages.await_task(page, WAIT_S)
        cluster.join("gamma")
        cluster["beta"].sign_in()
        pages.expect_state(page, "gamma", "online", WAIT_S)
        page.set_viewport_size(MEDIUM)
        page.reload()
        yield _take(page, into / "cluster.png")


def _add_storage(page: Page, cluster: Visit, into: Path) -> Iterator[Path]:
    page.goto(f"{cluster['beta'].url}/datacenter/storage")
    pages.await_live(page)
    page.get_by_role("button", name="Add storage").click()
    dialog = pages.open_dialog(page, "NFS")
    for label, text in (("Name", "nas"), ("Server", "192.0.2.19"), ("Export", "/srv/nfs")):
        dialog.get_by_label(label, exact=True).fill(text)
    dialog.get_by_label("Backups", exact=True).check()
    yield _take(dialog, into / "add-storage.png")
    # The demo cannot mount NFS, so a directory stands in for the share.
    path, content = cluster.state / "nas", "images,rootdir,backup"
    cluster.first.post("/storage", storage="nas", type="dir", path=path, shared=1, content=content)

    def is_available() -> bool:
        rows = cluster["beta"].get("/cluster/resources", type="storage")
        return [row["status"] for row in rows if row["storage"] == "nas"] == ["available"] * 3

    eventually("the storage is available", is_available, WAIT_S)


def _create_vm(page: Page, node: Visited, into: Path) -> Iterator[Path]:
    page.goto(f"{node.url}/datacenter/machines")
    pages.await_live(page)
    page.locator("#create-button").click()
    page.locator(":popover-open").get_by_role("button", name="Create VM").click()
    dialog = pages.dialog(page)
    dialog.get_by_label("Name").first.fill("web")
    dialog.get_by_label("Node", exact=True).select_option("alpha")
    dialog.get_by_label("User").fill("alice")
    dialog.get_by_label("Password").fill("change-me")
    dialog.get_by_label("Storage", exact=True).select_option("nas")
    page.set_viewport_size(TALL)
    yield _take(dialog, into / "create-vm.png")
    dialog.get_by_label("Image", exact=True).select_option(label="None (empty disk)")  # download nothing
    dialog.get_by_role("button", name="Create", exact=True).click()
    eventually("the VM runs", lambda: _running_on(node) == "alpha", WAIT_S)


def _back_up(page: Page, node: Visited, into: Path) -> Iterator[Path]:
    page.goto(f"{node.url}/datacenter/backup")
    pages.await_live(page)
    page.get_by_role("button", name="Add job").first.click()
    dialog = pages.dialog(page)
    dialog.get_by_label("Name").first.fill("nightly")
    dialog.get_by_label("Storage", exact=True).select_option("nas")
    yield _take(dialog, into / "add-backup-job.png")
    dialog.get_by_role("button", name="Add", exact=True).click()
    expect(dialog).to_have_count(0)
    page.set_viewport_size(LOW)
    pages.open_dialog(page, "Run now").locator("[type=submit]").click()
    eventually("the backup exists", lambda: node.get("/cluster/backup-info/guests")[0].get("good"), WAIT_S)
    page.goto(f"{node.url}/machines/100/backup")
    yield _take(page, into / "backups.png")


def _fail_over(page: Page, cluster: Visit, into: Path) -> Iterator[Path]:
    node = cluster["beta"]
    page.goto(f"{node.url}/machines/100/availability")
    pages.await_live(page)
    pages.open_dialog(page, "Enable HA").get_by_role("button", name="Enable HA").click()
    eventually("HA protects the VM", lambda: runs_on(node, 100), WAIT_S)
    page.goto(f"{node.url}/datacenter/availability")
    yield _take(page, into / "ha.png")
    cluster["alpha"].kill()
    eventually("the VM fails over", lambda: _running_on(node) in ("beta", "gamma"), WAIT_S)
    eventually("HA protects the VM again", lambda: runs_on(node, 100), WAIT_S)
    page.reload()
    yield _take(page, into / "failover.png")


def _running_on(node: Visited) -> str:
    rows = node.get("/cluster/resources", type="vm")
    return next((str(row["node"]) for row in rows if row["status"] == "running"), "")


def _showcase(browser: Browser, node: Visited, into: Path) -> Iterator[Path]:
    settled_at = time.monotonic() + SETTLE_S
    yield from _dialogs(browser, node, into)
    time.sleep(max(0.0, settled_at - time.monotonic()))
    for theme in ("light", "dark"):
        with _signed_in(browser, node, theme) as page:
            page.goto(f"{node.url}/datacenter/summary")
            expect(page.locator(CHARTS).first).to_be_visible()
            yield _take(page, into / f"summary-{theme}.png")


def _take(subject: Page | Locator, path: Path) -> Path:
    page = subject if isinstance(subject, Page) else subject.page
    pages.await_live(page)
    page.mouse.move(0, 0)
    page.wait_for_timeout(1000)  # dialogs check their input after a pause
    page.wait_for_function(SETTLED)
    if isinstance(subject, Locator):
        subject.evaluate("dialog => { dialog.style.maxHeight = 'none'; }")
    subject.screenshot(path=path, animations="disabled")
    return path


@contextlib.contextmanager
def _demo(first_address: str, *options: str) -> Iterator[Visit]:
    with (
        tempfile.TemporaryDirectory(prefix="quire-p") as state,
        visit(Path(state), first_address=first_address, options=options) as cluster,
    ):
        yield cluster


@contextlib.contextmanager
def _signed_in(browser: Browser, node: Visited, theme: str = "light") -> Iterator[Page]:
    viewport = {"width": WIDTH, "height": HEIGHT}
    with contextlib.closing(visitor_context(browser, viewport=viewport, color_scheme=theme)) as context:
        page = context.new_page()
        pages.sign_in(page, node.url, node.user, node.password)
        yield page
