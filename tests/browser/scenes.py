"""Screenshots of every page, dialog and state, for review: `script/screenshots --states --into DIR`.

Pages and dialogs come from demos. States that a demo does not reach easily (names of 63 characters, no quorum, a lost
daemon) come from the tests' fake daemon. Each is taken at every width, in light English and dark German, or with
`every` in all four combinations.
"""

from __future__ import annotations

import contextlib
import re
import tempfile
from collections.abc import Iterator
from pathlib import Path

from playwright.sync_api import Page, expect

from demo.browser import chromium
from demo.visitor import Visit, visit
from tests.browser.crawl import Crawl, settle
from tests.browser.furnished import furnished_node
from tests.browser.gallery import SIZES, Gallery, enter, named
from tests.browser.site import Site, await_live, served
from tests.browser.walk import PAGES
from tests.datacenter.fake_daemon import LONG_NAME, PASSWORD

STORAGE = "/storage/alpha/shared"
LEAVE = "[data-dialog][hx-get$='/leave']"
SCRIPT = re.compile(r"/(js/app|vendor/quire)\.js$")
FORBIDDEN = '<p class="note note-bad">This is not allowed. You may not do this. It takes Sys.Modify on /.</p>'


def take_states(into: Path, first_address: str, every: bool = False, only: str = "", widths: str = "") -> Iterator[str]:
    """Yields the path of each screenshot, then each fault that was found."""
    into.mkdir(parents=True, exist_ok=True)
    wanted = [one for one in SCENES if not only or re.search(only, one.__name__)]
    with chromium() as browser:
        gallery = Gallery(
            browser, into, first_address, every, [int(width) for width in widths.split(",") if width] or list(SIZES)
        )
        for scene in wanted:
            scene(gallery)
        gallery.sheets()
        yield from map(str, gallery.taken)
        yield from gallery.faults


# --- demos ------------------------------------------------------------------------------------------------------------


def full(gallery: Gallery) -> None:
    """Every page and dialog of the showcase."""
    with _demo(gallery, "--showcase") as cluster:
        for crawl in _crawls(gallery, "full", cluster.first.url, cluster.password):
            crawl.site(["/datacenter/summary", "/nodes/alpha", "/machines/103", STORAGE, "/account"])
            crawl.seen.clear()  # a container's dialogs have the same URLs as a VM's
            crawl.scene = "full-container"
            crawl.site(["/machines/110"])
        cluster["gamma"].kill()
        for crawl in _crawls(gallery, "failover", cluster.first.url, cluster.password):
            for path in ("/datacenter/summary", "/datacenter/machines", "/datacenter/availability", "/machines/106"):
                crawl.visit(path)


def guest_list(gallery: Gallery) -> None:
    """A stopped VM, a selection with its bulk actions, and the lists behind the Guests filter."""
    with _demo(gallery, "--showcase") as cluster:
        for crawl in _crawls(gallery, "guests", cluster.first.url, cluster.password):
            crawl.visit("/machines/100")
            crawl.dialogs()
            crawl.visit("/datacenter/machines")
            lists = crawl.page.locator("#content a[href^='/datacenter/machines/']")
            paths = lists.evaluate_all("(links) => links.map((each) => each.pathname)")
            for box in crawl.page.locator("[data-guest] [type=checkbox]").all()[:3]:
                box.check()
            gallery.take(crawl.page, "guests-selection", crawl.look)
            crawl.dialogs()
            for path in paths:
                crawl.visit(path)


def empty(gallery: Gallery) -> None:
    """Every page and dialog of a new node."""
    with _demo(gallery, "--nodes", "1") as cluster:
        for crawl in _crawls(gallery, "empty", cluster.first.url, cluster.password):
            crawl.site(["/datacenter/summary", "/nodes/alpha"])


def many_nodes(gallery: Gallery) -> None:
    with _demo(gallery, "--simulated", "30", "--no-faults", "--guests", "300") as cluster:
        for crawl in _crawls(gallery, "many", cluster.first.url, cluster.password):
            for name in ("summary", "machines", "cluster", "storage", "what-if", "events"):
                crawl.visit(f"/datacenter/{name}")


def accounts_and_alerts(gallery: Gallery) -> None:
    """Realms, tokens and notification targets, which the showcase does not have."""
    with tempfile.TemporaryDirectory(prefix="quire-s") as folder, furnished_node(Path(folder)) as node:
        for crawl in _crawls(gallery, "lists", node.url, PASSWORD):
            for path in PAGES:
                if re.search("permissions|alerts|removed", path):
                    crawl.visit(path)
                    crawl.dialogs()


@contextlib.contextmanager
def _demo(gallery: Gallery, *options: str) -> Iterator[Visit]:
    with (
        tempfile.TemporaryDirectory(prefix="quire-s") as state,
        visit(Path(state), first_address=gallery.first_address, options=options) as cluster,
    ):
        yield cluster


def _crawls(gallery: Gallery, scene: str, url: str, password: str) -> Iterator[Crawl]:
    """A signed-in page for each look."""
    for look in gallery.looks:
        page = gallery.page(url, look)
        enter(page, password)
        yield Crawl(gallery, page, url, scene, look)
        page.context.close()


# --- the fake daemon --------------------------------------------------------------------------------------------------


def long_names(gallery: Gallery) -> None:
    with _fake(gallery, "long") as site:
        site.do("form", count=3, name="c" * 15, long_names=True)
        name, long_nodes = "alpha", [f"{LONG_NAME[:-2]}{number:02}" for number in (2, 3)]
        paths = [
            "/datacenter/summary",
            "/datacenter/cluster",
            "/datacenter/what-if",
            "/datacenter/events",
            f"/nodes/{name}",
            f"/nodes/{long_nodes[0]}",
        ]
        site.do("hear_of_task", upid=f"UPID:{LONG_NAME[:-2]}02:00001267:00000009:68A1B6C3:clusterjoin::root@pam:")
        _each(gallery, site, "long", paths)
        for crawl in _crawls(gallery, "long", site.url, PASSWORD):
            # The fake daemon has no settings for memory balancing.
            crawl.seen.update(f"/nodes/{each}/actions/balancing" for each in ("any", *long_nodes))
            crawl.dialogs()


def in_trouble(gallery: Gallery) -> None:
    with _fake(gallery, "trouble") as site:
        site.do("form", count=3)
        site.do("tell_of_a_split")
        site.do("set_online", name="gamma", online=False)
        _each(gallery, site, "offline", ["/datacenter/summary", "/datacenter/cluster", "/nodes/gamma"])
        site.do("set_online", name="beta", online=False)
        _each(gallery, site, "no-quorum", ["/datacenter/summary", "/datacenter/cluster", "/datacenter/events"])
        site.do("set_online", name="beta", online=None)
        _each(gallery, site, "unknown", ["/datacenter/summary", "/nodes/beta", "/nodes/nobody", "/datacenter/nothing",
                                         "/nodes/gamma/network", "/datacenter/options"])  # fmt: skip


def refused(gallery: Gallery) -> None:
    with _fake(gallery, "refused") as site:
        site.do("form", count=3)
        for look in gallery.looks:
            page = gallery.page(site.url, look)
            gallery.take(page, "sign-in", look)
            page.locator("[type=password]").fill("wrong")
            page.locator("form [type=submit]").first.click()
            page.wait_for_load_state()
            gallery.take(page, "sign-in-refused", look)
            enter(page)
            site.do("hold_nothing")
            for path in ("/", "/datacenter/cluster", "/datacenter/permissions"):
                page.goto(site.url + path)
                gallery.take(page, named("forbidden", path), look)
            site.do("hold_everything")
            page.context.close()


def _live_summary(gallery: Gallery, site: Site, look: str) -> Page:
    site.do("form", count=3)
    page = gallery.page(site.url, look)
    enter(page)
    page.goto(f"{site.url}/datacenter/summary")
    await_live(page)
    return page


def lost(gallery: Gallery) -> None:
    """The process that answers is gone under an open page."""
    for look in gallery.looks:
        with _fake(gallery, f"lost-{look}") as site:
            page = _live_summary(gallery, site, look)
            site.do("stop")
            page.wait_for_timeout(2500)
            gallery.take(page, "daemon-gone", look)
            page.goto(f"{site.url}/datacenter/cluster")
            gallery.take(page, "daemon-gone-anew", look)
            site.stop()
            page.goto("about:blank")
            page.context.close()
        with _fake(gallery, f"socket-{look}") as site:
            page = _live_summary(gallery, site, look)
            site.stop()
            page.wait_for_timeout(2500)
            gallery.take(page, "socket-lost", look)
            page.context.close()
        with _fake(gallery, f"script-{look}") as site:
            page = _live_summary(gallery, site, look)
            page.route(SCRIPT, lambda route: route.abort())
            page.reload()
            expect(page.locator("#script-bar")).to_be_visible()
            gallery.take(page, "script-lost", look)
            page.context.close()


def problems(gallery: Gallery) -> None:
    """What is shown instead: broken, no such thing, no answer, not allowed, no network, the session ended."""
    with _fake(gallery, "problems") as site:
        site.do("form", count=3)
        site.do("talk_nonsense", request="ClusterLog")
        upid = "UPID:beta:00001267:00000009:68A1B6C3:clusterjoin::root@pam:"
        paths = [
            "/datacenter/log",
            "/datacenter/nothing",
            "/nodes/beta/network",
            "/nodes/beta/journal",
            f"/tasks/{upid}",
        ]
        _each(gallery, site, "problem", paths)
        for look in gallery.looks:
            page = gallery.page(site.url, look)
            enter(page)
            page.locator(LEAVE).first.dispatch_event("click")
            page.locator("dialog[open] [name=confirm]").fill("alpha")
            page.route("**/cluster/leave", lambda route: route.fulfill(status=403, body=FORBIDDEN))
            page.locator("dialog[open] [type=submit]").click()
            expect(page.locator("dialog[open] .form-error, #failure-bar:visible").first).to_be_visible()
            gallery.take(page, "forbidden-in-a-dialog", look)
            page.keyboard.press("Escape")
            page.unroute("**/cluster/leave")
            page.context.set_offline(True)
            page.locator(LEAVE).first.dispatch_event("click")
            expect(page.locator("#failure-bar")).to_be_visible()
            gallery.take(page, "no-network", look)
            page.context.set_offline(False)
            page.context.clear_cookies()
            page.goto("about:blank")
            page.goto(site.url)
            enter(page)
            page.context.clear_cookies()
            page.locator(LEAVE).first.dispatch_event("click")
            expect(page.locator("#again-slot dialog")).to_be_visible()
            gallery.take(page, "session-ended", look)
            page.context.close()


def windows(gallery: Gallery) -> None:
    """What opens over a page: the palette, the keys, the menu, the tree on a phone, a task under way."""
    with _fake(gallery, "windows") as site:
        site.do("form", count=3)
        site.do("run_task", steps=["Check this node", "Back up the configuration", "Start corosync"])
        for look in gallery.looks:
            page = gallery.page(site.url, look)
            enter(page)
            for name, key in (("palette", "/"), ("keys", "?")):
                page.keyboard.press(key)
                expect(page.locator("dialog[open]")).to_be_visible()
                gallery.take(page, name, look)
                page.keyboard.press("Escape")
                expect(page.locator("dialog[open]")).to_have_count(0)
                settle(page)
            page.set_viewport_size({"width": 1440, "height": 900})
            page.locator(".user-button").click()
            gallery.take(page, "menu", look)
            page.keyboard.press("Escape")
            page.locator("html").evaluate("node => { node.dataset.drawer = 'open'; }")
            gallery.take(page, "drawer", look)
            page.context.close()


SCENES = (
    full, guest_list, empty, many_nodes, accounts_and_alerts, long_names, in_trouble, refused, problems, lost,
    windows,
)  # fmt: skip


def _fake(gallery: Gallery, name: str):  # type: ignore[no-untyped-def]
    folder = gallery.into / f".{name}"
    folder.mkdir(exist_ok=True)
    return served(folder)


def _each(gallery: Gallery, site: Site, name: str, paths: list[str]) -> None:
    for look in gallery.looks:
        page = gallery.page(site.url, look)
        enter(page)
        for path in paths:
            page.goto(site.url + path)
            page.wait_for_timeout(500)
            gallery.take(page, named(name, path), look)
        page.context.close()
