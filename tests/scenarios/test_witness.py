"""A witness on real corosync and real corosync-qnetd: set up from the program on its host, watched, at work, removed.

Four hosts: a cluster of alpha and beta, gamma that comes and goes, and delta, whose daemon is idle and which is the
witness. What Quire tells is held against corosync's own tools on the same host.
"""

from __future__ import annotations

import json
import re
import subprocess
from collections.abc import Iterator
from typing import Any

import pytest
from playwright.sync_api import expect

from cluster.control.status_requests import Status
from cluster.control.store_requests import StoreRead
from demo import pages
from demo.pages import open_dialog
from demo.visitor import Visited, eventually
from tests.browser.conftest import Visitor, browser, visitor
from tests.scenarios.conftest import IDLE_TURNS, demo_of, set_totem
from tests.scenarios.evidence import ask
from tests.scenarios.qdevice_site import ROOT, Site

__all__ = ["browser", "visitor"]
pytestmark = [pytest.mark.corosync, pytest.mark.slow, pytest.mark.timeout(300)]
SETTLES_S = 60.0  # corosync-qdevice's own timers, on a slow machine


@pytest.fixture(scope="module")
def shared_site() -> Iterator[Site]:
    with demo_of("corosync", 4) as visit:
        here = Site(visit)
        links = {name: {f"link{n}": here.lab.address(name, n) for n in (0, 1)} for name in ("alpha", "beta")}
        visit.create(**links["alpha"])
        set_totem(visit, IDLE_TURNS)
        visit.join("beta", **links["beta"])
        yield here


@pytest.fixture
def site(shared_site: Site) -> Iterator[Site]:
    """A test ends what it began on the witness's host, however it ends: nothing waits there, nothing is shut."""
    yield shared_site
    shared_site.end_agent()
    shared_site.lab.output("delta", ["nft", "delete table inet shut"])


def quorumtool(node: Visited) -> dict[str, str]:
    said = node.command("corosync-quorumtool", "-s").stdout
    return {key.strip(): value.strip() for key, _, value in (line.partition(":") for line in said.splitlines())}


def told(node: Visited) -> dict[str, Any]:
    return dict(json.loads(node.pvecm("qdevice", "status", "--output-format", "json").stdout))


def connected(node: Visited) -> list[str]:
    return [name for name, seen in told(node)["seen"] if seen["connected"] and seen["tls"]]


def votes_as_corosync_counts(node: Visited) -> tuple[int, int, int] | None:
    """The device's row, the votes that are needed, and all that are present. Expected votes are not compared: corosync
    3.1 leaves the device out of them at times after a node was removed, where as many are needed either way.
    None while corosync does not answer."""
    said = node.command("corosync-quorumtool", "-s").stdout
    row = re.search(r"^\s*0\s+(\d+)\s+Qdevice", said, re.MULTILINE)
    needed, present = (re.search(rf"^{name}:\s+(\d+)", said, re.MULTILINE) for name in ("Quorum", "Total votes"))
    return (int(row[1]) if row else 0, int(needed[1]), int(present[1])) if needed and present else None


def asks_the_witness(node: Visited) -> bool:
    return bool(node.command("pgrep", "-x", "corosync-qdevi").stdout)


def qdevice_folder(site: Site, name: str) -> bool:
    return site.lab.path(name, "/etc/corosync/qdevice").exists()


def test_the_whole_life_of_a_witness(site: Site) -> None:
    before = ask(site.alpha, StoreRead("corosync.conf"))["data"]

    line = site.line()
    ran = site.alpha.command("env", *_pvecm(site.alpha), "qdevice", "setup", line, timeout_s=180)
    assert ran.returncode == 0, ran.stdout + ran.stderr
    assert "The QDevice at" in ran.stdout
    eventually("the program on the witness ends", lambda: "keeps running" in site.said(), 30)
    for node in (site.alpha, site.beta):
        eventually("both count its vote", lambda node=node: votes_as_corosync_counts(node) == (1, 2, 3), SETTLES_S)
        eventually("each has heard from the other", lambda node=node: connected(node) == ["alpha", "beta"], SETTLES_S)
        state = told(node)
        assert (state["host"], state["algorithm"], state["votes"]) == (site.lab.address("delta"), "ffsplit", 1)
    said = site.alpha.command("corosync-qdevice-tool", "-s").stdout
    assert re.search(r"State:\s+Connected", said)
    assert site.alpha.get("/cluster/config/qdevice")["State"] == "Connected"

    site.visit.join("gamma", **{f"link{n}": site.lab.address("gamma", n) for n in (0, 1)})
    eventually("three nodes need no witness", lambda: votes_as_corosync_counts(site.alpha) == (0, 2, 3), SETTLES_S)
    assert told(site.alpha)["resting"]
    eventually("nobody asks it", lambda: not asks_the_witness(site.alpha), SETTLES_S)
    ran = site.alpha.pvecm("delnode", "gamma")
    assert ran.returncode == 0, ran.stdout + ran.stderr
    eventually("two nodes have it again", lambda: votes_as_corosync_counts(site.alpha) == (1, 2, 3), SETTLES_S)
    eventually("beta too", lambda: votes_as_corosync_counts(site.beta) == (1, 2, 3), SETTLES_S)

    site.lab.kill("beta")
    eventually("alpha is alone", lambda: quorumtool(site.alpha).get("Nodes") == "1", SETTLES_S)
    eventually("and stays quorate", lambda: quorumtool(site.alpha).get("Quorate") == "Yes", SETTLES_S)
    eventually("by its vote", lambda: votes_as_corosync_counts(site.alpha) == (1, 2, 2), SETTLES_S)
    eventually("which Quire tells alike", lambda: told(site.alpha)["votes"] == 1, SETTLES_S)
    status = site.alpha.sign_in().get("/cluster/status")  # the removal changed the key of tickets
    assert next(row for row in status if row["type"] == "cluster")["quorate"] == 1
    site.alpha.tool("pvecm", "expected", 1)

    site.lab.start("beta")
    site.beta.enter = site.lab.enter("beta")
    site.beta.start_again()
    eventually("beta is back", lambda: votes_as_corosync_counts(site.beta) == (1, 2, 3), 90)
    eventually("beta writes", lambda: _write(site.beta, "returned").returncode == 0, SETTLES_S)

    site.end_qnetd()
    eventually("it is gone", lambda: not told(site.alpha)["connected"], SETTLES_S)
    assert "Connected" not in site.alpha.command("corosync-qdevice-tool", "-s").stdout.split()

    site.lab.spawn("delta", ["corosync-qnetd", "-f", "-s", "off"], str(site.visit.state / "plain.log"))
    eventually("rather ends than speaks plain text", lambda: not asks_the_witness(site.alpha), SETTLES_S)
    assert not told(site.alpha)["connected"]
    site.end_qnetd()

    ran = site.alpha.pvecm("qdevice", "remove")
    assert ran.returncode == 0, ran.stdout + ran.stderr
    eventually("its vote is gone", lambda: votes_as_corosync_counts(site.alpha) == (0, 2, 2), SETTLES_S)
    for name in ("alpha", "beta"):
        eventually("its certificates too", lambda name=name: not qdevice_folder(site, name), SETTLES_S)
    after = ask(site.alpha, StoreRead("corosync.conf"))["data"]
    assert _unversioned(after) == _unversioned(before)
    eventually("none is told of", lambda: not told(site.alpha)["host"], SETTLES_S)


def test_a_node_declared_gone_for_good_is_gone_and_the_survivor_writes(site: Site) -> None:
    """With the witness alone the survivor is quorate and read-only. Should the machine come back all the same, it says
    what it is, leaves, and joins anew."""
    ran = site.alpha.command("env", *_pvecm(site.alpha), "qdevice", "setup", site.line(), timeout_s=180)
    assert ran.returncode == 0, ran.stdout + ran.stderr
    eventually("the witness counts", lambda: votes_as_corosync_counts(site.alpha) == (1, 2, 3), SETTLES_S)
    assert _write(site.beta, "by-beta").returncode == 0

    site.lab.kill("beta")
    eventually("alpha is alone and quorate", lambda: votes_as_corosync_counts(site.alpha) == (1, 2, 2), SETTLES_S)
    eventually("and read-only", lambda: _write(site.alpha, "too-early").returncode != 0, SETTLES_S)
    refused = site.alpha.pvecm("delnode", "beta")
    assert refused.returncode == 255 and "If beta will not return, remove it as permanently lost." in refused.stderr

    ran = site.alpha.pvecm("delnode", "beta", "--gone-for-good", timeout_s=60)
    assert ran.returncode == 0, ran.stdout + ran.stderr
    assert _write(site.alpha, "after").returncode == 0
    assert [node["name"] for node in site.alpha.sign_in().get("/cluster/config/nodes")] == ["alpha"]
    assert ask(site.alpha, StoreRead("by-beta"))["data"] == b"by-beta"
    eventually("alpha needs nobody", lambda: votes_as_corosync_counts(site.alpha) == (0, 1, 1), SETTLES_S)

    site.lab.start("beta")
    site.beta.enter = site.lab.enter("beta")
    site.beta.start_again()
    eventually("beta says what it is", lambda: "was removed" in ask(site.beta, Status())["cluster"]["problem"], 90)
    left = site.beta.pvecm("leave", timeout_s=90)
    assert left.returncode == 0, left.stdout + left.stderr
    eventually("beta signs in as itself", site.beta.sign_in, 30)
    site.visit.join("beta", may_warn=True, **{f"link{n}": site.lab.address("beta", n) for n in (0, 1)})
    assert ask(site.beta, StoreRead("after"))["data"] == b"after"
    ran = site.alpha.pvecm("qdevice", "remove", timeout_s=90)
    assert ran.returncode == 0, ran.stdout + ran.stderr


def test_a_set_up_that_fails_leaves_everything_as_it_was_and_the_next_one_succeeds(site: Site) -> None:
    """Over the API. The witness's port is not reached: no node connects, and all is taken back, the token too."""
    line = site.line()
    before = ask(site.alpha, StoreRead("corosync.conf"))["data"]
    site.lab.output("delta", ["nft", "add table inet shut"])
    site.lab.output("delta", ["nft", "add chain inet shut in { type filter hook input priority 0 ; }"])
    site.lab.output("delta", ["nft", "add rule inet shut in iifname link0 tcp dport 5403 drop"])
    ended = site.alpha.sign_in().task_end(site.alpha.post("/cluster/config/qdevice", invitation=line), 180)
    assert "All changes were rolled back" in ended, ended
    assert _unversioned(ask(site.alpha, StoreRead("corosync.conf"))["data"]) == _unversioned(before)
    for name in ("alpha", "beta"):
        eventually("no certificates", lambda name=name: not qdevice_folder(site, name), SETTLES_S)
    eventually("it has no vote", lambda: votes_as_corosync_counts(site.alpha) == (0, 2, 2), SETTLES_S)
    assert "the token can be used again" in site.said()

    site.lab.output("delta", ["nft", "delete table inet shut"])
    assert site.alpha.task_end(site.alpha.post("/cluster/config/qdevice", invitation=line), 180) == "OK"
    assert votes_as_corosync_counts(site.alpha) == (1, 2, 3)
    assert site.alpha.get("/cluster/config/qdevice/status")["host"] == site.lab.address("delta")
    assert site.alpha.task_end(site.alpha.delete("/cluster/config/qdevice"), 180) == "OK"
    eventually("its vote is gone", lambda: votes_as_corosync_counts(site.alpha) == (0, 2, 2), SETTLES_S)


@pytest.mark.browser
@pytest.mark.exhaustive
def test_a_witness_is_advised_set_up_watched_and_removed_in_the_browser(site: Site, visitor: Visitor) -> None:  # noqa: F811
    page = visitor("about:blank")
    pages.sign_in(page, site.alpha.sign_in().url, site.visit.user, site.visit.password)
    host, witness = site.lab.address("delta"), page.locator("#cluster-witness")
    expect(page.locator("#cluster-status")).to_contain_text("Recommended with an even node count")
    page.locator("#cluster-more-button").click()
    dialog = open_dialog(page, "Set up QDevice")
    expect(dialog).to_contain_text("a QDevice keeps one node quorate when the other fails.")
    line = site.line()
    dialog.get_by_label("Setup token").fill(line[:-9])
    dialog.get_by_role("button", name="Set up", exact=True).click()
    expect(dialog.locator("#act-invitation-error")).to_contain_text("This is not the whole line")
    dialog.get_by_label("Setup token").fill(line)
    dialog.get_by_role("button", name="Set up", exact=True).click()
    pages.await_task(page, 2 * SETTLES_S)
    expect(witness).to_contain_text(host, timeout=SETTLES_S * 1000)
    expect(witness).to_contain_text("1 of 1", timeout=SETTLES_S * 1000)
    for node in ("alpha", "beta"):
        expect(witness.get_by_role("row", name=node)).to_contain_text("Connected", timeout=SETTLES_S * 1000)
    eventually("corosync counts its vote", lambda: votes_as_corosync_counts(site.alpha) == (1, 2, 3), SETTLES_S)

    site.end_qnetd()
    expect(witness.get_by_role("row", name="alpha")).not_to_contain_text("Connected", timeout=SETTLES_S * 1000)
    dialog = open_dialog(page, "Remove QDevice")
    expect(dialog).to_contain_text("the cluster loses quorum when either node fails.")
    dialog.get_by_label("to confirm").fill("another host")
    dialog.get_by_role("button", name="Remove", exact=True).click()
    expect(dialog.locator(".field-error", has_text=f"The text must match {host}.")).to_be_visible()
    dialog.get_by_label("to confirm").fill(host)
    dialog.get_by_role("button", name="Remove", exact=True).click()
    pages.await_task(page, 2 * SETTLES_S)
    expect(witness).to_be_hidden(timeout=SETTLES_S * 1000)
    eventually("its vote is gone", lambda: votes_as_corosync_counts(site.alpha) == (0, 2, 2), SETTLES_S)


def _write(node: Visited, name: str) -> subprocess.CompletedProcess[str]:
    """A file that says its name."""
    words = " ".join([*_pvecm(node), "store", "write", name])
    return node.command("sh", "-c", f"printf %s {name} | {words}")


def _pvecm(node: Visited) -> list[str]:
    return [str(ROOT / ".venv/bin/pvecm"), "--socket", node.socket]


def _unversioned(text: bytes) -> list[bytes]:
    return [line for line in text.splitlines() if b"config_version" not in line]
