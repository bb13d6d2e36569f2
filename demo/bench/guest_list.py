"""The Guests page with 1,000 guests, for `script/bench ui`. They run on the simulated peers, with changing load."""

from __future__ import annotations

import random
import statistics
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor

from playwright.sync_api import Page

from cluster.control.client import BlockingClient
from cluster.control.store_requests import StoreWrite
from demo import browser as chrome
from demo import sample_guests
from demo.bench.pair import Pair
from demo.noise import TICKS_PER_S, used_ticks
from demo.visitor import eventually

GUESTS, LOADS, CHANGES = 1000, 5, 100
SEARCHES = ("web-prod", "10.0", "1500", "db dev", "no such guest")
WATCHED_S, WAIT_S = 20.0, 120.0
PATH = "/datacenter/machines"

Reading = tuple[str, float, str, float, str]

# A task queued from an animation frame runs after that frame has been painted.
PROBES = """
const afterPaint = (done) => requestAnimationFrame(() => setTimeout(done));
window.whenShown = (selector) => new Promise((resolve) => new MutationObserver((_, observer) => {
  if (!document.querySelector(selector)) return;
  observer.disconnect();
  afterPaint(() => resolve(performance.now()));
}).observe(document, {subtree: true, childList: true, attributes: true}));
window.usable = whenShown("[data-guest]");
window.keystrokes = [];
addEventListener("keydown", ({timeStamp}) => afterPaint(() => keystrokes.push(performance.now() - timeStamp)), true);
"""


def create_guests(here: Pair) -> list[tuple[str, sample_guests.Guest]]:
    """Returns each guest with its node."""
    peers = sorted(row["node"] for row in here.node.get("/nodes") if row["node"] != here.node.name)
    guests = [(guest.node_among(peers), guest) for guest in sample_guests.bulk(GUESTS)]
    eventually("the cluster is complete", lambda: len(here.node.online()) > len(peers), WAIT_S)
    with ThreadPoolExecutor(16) as threads:
        list(threads.map(lambda each: _write(here, *each), guests))
    running = sum(guest.running for _node, guest in guests)

    def all_run() -> bool:
        return [row["status"] for row in here.node.get("/cluster/resources", type="vm")].count("running") == running

    eventually("the guests run", all_run, WAIT_S)
    return guests


def measure(here: Pair, page: Page) -> Iterator[Reading]:
    """`page` is signed in and still empty."""
    guests = create_guests(here)
    page.add_init_script(PROBES)
    loads_s = []
    for _ in range(LOADS):
        page.goto(f"{here.node.url}{PATH}")
        loads_s.append(page.evaluate("usable") / 1000)
        page.wait_for_timeout(1000)
    note = f"median of {LOADS} page loads; with an empty cache {loads_s[0]:.2f}"
    yield f"{GUESTS} guests: list usable", statistics.median(loads_s), "s", 0.5, note
    yield _search(page)
    yield from _cpu(here, page)
    yield from _changes(here, page, guests)


def _search(page: Page) -> Reading:
    box = page.get_by_role("searchbox", name="Search guests")
    for text in SEARCHES:
        box.press_sequentially(text, delay=120)
        for _ in text:
            box.press("Backspace", delay=120)
    took = page.evaluate("keystrokes")
    box.blur()  # a blinking caret is painted twice a second
    note = f"{len(took)} keys, median {statistics.median(took):.0f}"
    return f"{GUESTS} guests: key in the search → pixel, p99", chrome.percentile(took, 0.99), "ms", 50, note


def _cpu(here: Pair, page: Page) -> Iterator[Reading]:
    assert page.context.browser is not None
    session = page.context.browser.new_browser_cdp_session()

    def used_s() -> tuple[float, float, float]:
        browser_s = sum(each["cpuTime"] for each in session.send("SystemInfo.getProcessInfo")["processInfo"])
        return here.web_cpu_s(), browser_s, used_ticks(here.daemon) / TICKS_PER_S

    page.wait_for_timeout(2000)
    began_s, before = time.monotonic(), used_s()
    page.wait_for_timeout(WATCHED_S * 1000)
    took_s = time.monotonic() - began_s
    site, browser, daemon = ((now - then) / took_s * 100 for now, then in zip(used_s(), before, strict=True))
    yield f"{GUESTS} guests, list open: site", site, "% of a core", 15, f"daemon with its simulated peers {daemon:.0f}"
    yield f"{GUESTS} guests, list open: browser", browser, "% of a core", 15, "all of its processes"


def _changes(here: Pair, page: Page, guests: list[tuple[str, sample_guests.Guest]]) -> Iterator[Reading]:
    """With and without the commit, whose slowest cases are the simulated network's retransmissions."""
    first = int(page.locator("[data-guest]").first.get_attribute("data-guest") or 0)
    node, guest = next(each for each in guests if each[1].vmid == first)
    from_write, from_commit, dice = [], [], random.Random(1)
    for number in range(CHANGES):
        page.evaluate("(selector) => { window.shown = whenShown(selector); }", f'[data-column=tags][title="t{number}"]')
        page.wait_for_timeout(dice.uniform(300, 500))
        began_ms = time.time() * 1000
        _write(here, node, guest, tags=f"t{number}")
        committed_ms = time.time() * 1000
        shown_ms = page.evaluate("shown.then((at) => performance.timeOrigin + at)")
        from_write.append(shown_ms - began_ms)
        from_commit.append(shown_ms - committed_ms)
    for start, took in (("write", from_write), ("commit", from_commit)):
        note = f"{CHANGES} changes, median {statistics.median(took):.0f}"
        yield f"{GUESTS} guests: config {start} → pixel, p99", chrome.percentile(took, 0.99), "ms", 150, note


def _write(here: Pair, node: str, guest: sample_guests.Guest, **changed: str) -> None:
    text = "".join(f"{key}: {value}\n" for key, value in (guest.settings() | changed).items())
    path = f"nodes/{node}/{'lxc' if guest.kind == 'lxc' else 'qemu-server'}/{guest.vmid}.conf"
    BlockingClient(here.node.socket).call(StoreWrite(path, text.encode(), timeout_s=WAIT_S), WAIT_S)
