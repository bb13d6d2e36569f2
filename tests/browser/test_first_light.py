"""The main path: Create Cluster and Join Cluster in Chromium, writes, and a failover. As root, on real corosync."""

from __future__ import annotations

import os
from collections.abc import Callable
from functools import partial

import pytest
from playwright.sync_api import Page

from demo import pages
from demo.availability import SOON_S, runs_on
from demo.browser import Painted, changes_painted, percentile, record_changes
from demo.noise import Noise, noise
from demo.sample_guests import Guest, create_all
from demo.visitor import DEMO, Visit, eventually
from lab import Lab
from tests.browser.conftest import Visitor
from tests.scenarios.conftest import demo_of
from tests.waiting import wait_until

NAMES = ["alpha", "beta", "gamma"]
SHOWN_S = 60.0

ON_COROSYNC = [
    pytest.param("corosync", marks=pytest.mark.corosync),
    pytest.param("loopback", marks=pytest.mark.exhaustive),
]

pytestmark = [pytest.mark.main_path, pytest.mark.browser, pytest.mark.timeout(400)]


@pytest.mark.parametrize("engine", ON_COROSYNC if os.geteuid() == 0 else ["loopback"])
def test_create_join_write_fail_over_and_rejoin(engine: str, visitor: Visitor, tell: Callable[[str], None]) -> None:
    with demo_of(engine, 3, program=DEMO) as here:
        shown = form_a_cluster_by_hand(here, visitor)
        shown.pop("gamma").close()
        write_through_every_node(here)
        create_ha_guest_on_gamma(here)
        for page in shown.values():
            page.evaluate("() => { window.sameDocument = true; }")
        with noise(f"QUIRE_DEMO={here.state}") as during:
            painted = kill_and_watch(here, shown)
            eventually("the VM fails over", lambda: runs_on(here.first, 100) in shown, SOON_S, pause_s=0.5)
            painted += restart_and_watch(here, shown)
        assert all(page.evaluate("() => window.sameDocument") for page in shown.values()), "a page was reloaded"
        tell_figures(painted, during, tell)


def form_a_cluster_by_hand(here: Visit, visitor: Visitor) -> dict[str, Page]:
    shown = {name: visitor("about:blank") for name in NAMES}
    for name, page in shown.items():
        pages.sign_in(page, here[name].url, here.user, here.password)
        assert page.get_by_text("Standalone node - no cluster defined").is_visible()
    pages.create(shown["alpha"], "office")
    for name in NAMES[1:]:
        text = pages.copy_join_information(shown["alpha"])
        pages.join(shown[name], text, "office", here.password)
    for page in shown.values():
        pages.expect_nodes(page, NAMES, 30)
        for name in NAMES:
            pages.expect_state(page, name, "online", 30)
    return shown


def write_through_every_node(here: Visit) -> None:
    for name in NAMES:
        here[name].sign_in().post("/pools", poolid=f"from-{name}")
    expected = {f"from-{name}" for name in NAMES}
    for node in here.nodes.values():
        wait_until(lambda node=node: {row["poolid"] for row in node.get("/pools")} == expected, f"pools on {node.name}")


def create_ha_guest_on_gamma(here: Visit) -> None:
    here.first.post("/storage", storage="shared", type="dir", path=here.state / "shared", content="images", shared=1)
    wait_until(lambda: any(row["active"] for row in here["gamma"].get("/nodes/gamma/storage", storage="shared")))
    guest = Guest(100, "web", "qemu", storage="shared", node=2, cores=1, memory_mib=64, disk_gib=1, tags="test")
    create_all(here, NAMES, [guest])
    here.first.post("/cluster/ha/resources", sid="vm:100")
    wait_until(lambda: runs_on(here.first, 100) == "gamma", "HA manages the VM")


def kill_and_watch(here: Visit, watching: dict[str, Page]) -> list[Painted]:
    """gamma dies; every watching page shows it offline, without a reload."""
    for page in watching.values():
        record_changes(page)
    if here["gamma"].enter:
        Lab.at(str(here.state / "lab")).kill("gamma")
    else:
        here["gamma"].kill()
    return await_shown(watching, "offline")


def restart_and_watch(here: Visit, watching: dict[str, Page]) -> list[Painted]:
    for page in watching.values():
        record_changes(page)
    if here["gamma"].enter:
        lab = Lab.at(str(here.state / "lab"))
        lab.start("gamma")
        here["gamma"].enter = lab.enter("gamma")
    here["gamma"].start_again()
    return await_shown(watching, "online")


def await_shown(watching: dict[str, Page], state: str) -> list[Painted]:
    """How soon is told, not judged: other tests keep the processors busy."""
    painted: list[Painted] = []
    for page in watching.values():
        pages.expect_state(page, "gamma", state, SHOWN_S)
        painted += eventually("the frame is painted", partial(painted_with, page, state), SHOWN_S)
    return painted


def painted_with(page: Page, state: str) -> list[Painted]:
    recorded = changes_painted(page)
    return recorded if any(change.shows("gamma", state) for change in recorded) else []


def tell_figures(painted: list[Painted], during: Noise, tell: Callable[[str], None]) -> None:
    membership = [change.took_ms for change in painted if change.membership]
    everything = [change.took_ms for change in painted]
    tell(
        f"from the daemon's membership event to the painted frame p99 {percentile(membership, 0.99):.0f} ms"
        f" ({len(membership)} readings, median {percentile(membership, 0.5):.0f} ms);"
        f" any change p99 {percentile(everything, 0.99):.0f} ms ({len(everything)} readings);"
        f" others used {during.foreign_share:.0%} of the machine"
    )
