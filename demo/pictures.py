"""The README's screenshots: Create Cluster and Join Cluster on standalone nodes, and pages of the showcase."""

from __future__ import annotations

import contextlib
import tempfile
from collections.abc import Iterator
from pathlib import Path

from playwright.sync_api import Browser, Locator, Page, expect

from demo import pages
from demo.browser import chromium, visitor_context
from demo.visitor import Visit, Visited, visit

WIDTH, HEIGHT = 1440, 900
SETTLED = "() => !document.querySelector('.htmx-request, .htmx-added, [data-asking]')"
CHARTS = "[data-charts] canvas"
SETTLE_MS = 65_000  # until the charts' current minute has no samples from before the guests started


def take_all(into: Path, first_address: str) -> Iterator[Path]:
    into.mkdir(parents=True, exist_ok=True)
    with chromium() as browser:
        with _demo(first_address, "--nodes", "2") as cluster:
            yield from _create_and_join(browser, cluster, into)
        with _demo(first_address, "--showcase") as cluster:
            yield from _showcase(browser, cluster.first, into)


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


def _showcase(browser: Browser, node: Visited, into: Path) -> Iterator[Path]:
    with _signed_in(browser, node) as page:
        page.goto(f"{node.url}/datacenter/machines")
        page.wait_for_timeout(SETTLE_MS)
        yield _take(page, into / "guests.png")
        page.goto(f"{node.url}/datacenter/cluster")
        yield _take(page, into / "cluster.png")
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
