"""The dialogs that change the cluster by keyboard alone: refused, mended, sent, and seen to their end.

Over a fake daemon. What is refused keeps what was typed and goes to the field that is wrong; Escape closes and gives
the focus back.
"""

from __future__ import annotations

import base64
import json
import re

import pytest
from playwright.sync_api import Locator, expect

from tests.browser.conftest import Visitor
from tests.browser.keyed import DIALOGS, Keyed, enter
from tests.browser.site import Site, go, go_again, signed_in
from tests.browser.walk import navigate
from tests.datacenter.fake_daemon import FINGERPRINT, PASSWORD

pytestmark = [pytest.mark.browser, pytest.mark.slow]


@pytest.mark.exhaustive
def test_the_dialogs_that_change_the_cluster(site: Site, visitor: Visitor) -> None:
    page = visitor(site.url)
    keyed = Keyed(enter(page))
    job(site, keyed, "Create Cluster", {"clustername": "my_cluster"}, {"clustername": "office"})
    site.do("form", count=3)
    go(page, site.url)
    invitation(keyed)
    site.do("refuse", request="Rename", field="name", sentence="There is one of that name.")
    rename_refusal_is_shown_once(site, keyed)
    job(site, keyed, "Rename cluster", {"name": "taken"}, {"name": "works"}, "Rename")
    navigate(page, site.url, "/nodes/beta")
    job(site, keyed, "Rename$", {"name": "gamma"}, {"name": "delta"}, "Rename")
    job(site, keyed, "Remove from cluster", {"confirm": "bet"}, {"confirm": "beta"})
    navigate(page, site.url, "/datacenter/cluster")
    job(site, keyed, "Leave cluster", {"confirm": ""}, {"confirm": "alpha"})
    job(site, keyed, "Edit links", {}, {"link0-beta": "10.0.0.77"})
    expected = keyed.page.get_by_role("button", name="Set expected votes", include_hidden=True)
    refused(keyed, expected, {"expected": "many"})
    keyed.fill({"expected": "1", "sure": "1", "minutes": "5"})
    assert keyed.send() == 200
    keyed.closed(expected)
    site.do("run_corosync")
    job(site, keyed, "Set up QDevice", {"invitation": ""}, {"invitation": "quire-witness:e30"})
    site.do("run_corosync", witness="10.0.0.9")
    job(site, keyed, "Remove QDevice", {"confirm": "10.0.0.8"}, {"confirm": "10.0.0.9"})
    site.do("remember_join")
    go_again(page)
    job(site, keyed, "Undo join", {"confirm": "beta"}, {"confirm": "alpha"})
    assert keyed.problems == [], "\n".join(keyed.problems)
    assert set(DIALOGS["cluster"].values()) <= keyed.walked


def test_a_cluster_is_joined_after_a_wrong_text_and_a_wrong_password(site: Site, visitor: Visitor) -> None:
    keyed = Keyed(signed_in(visitor(), site.url))
    button = keyed.page.get_by_role("button", name="Join Cluster")
    refused(keyed, button, {"invitation": "rubbish"})
    text = join_information()
    keyed.fill({"invitation": text}, grows=True)
    expect(keyed.page.get_by_role("button", name="Join ‘office’")).to_be_visible()
    typed = keyed.fill({"password": "wrong horse"})
    assert keyed.send() == 422 and keyed.is_refused(typed)
    keyed.fill({"password": PASSWORD})
    assert keyed.send() == 200
    followed(site, keyed)
    assert keyed.problems == [], "\n".join(keyed.problems)
    assert keyed.walked == {"act-title", "task-title"}


def rename_refusal_is_shown_once(site: Site, keyed: Keyed) -> None:
    site.do("refuse", request="Plan", field="name", sentence="The name is reserved.")
    opener = keyed.page.get_by_role("button", name="Rename cluster", include_hidden=True).first
    keyed.open(opener)
    typed = keyed.fill({"name": "reserved"})
    shown = keyed.dialog.get_by_text("The name is reserved.").locator("visible=true")
    expect(shown).to_have_count(1)
    assert keyed.send() == 422 and keyed.is_refused(typed), keyed.what
    expect(shown).to_have_count(1)
    keyed.escape(opener)
    site.do("allow", request="Plan")


def job(site: Site, keyed: Keyed, button: str, wrong: dict[str, str], right: dict[str, str], name: str = "") -> None:
    """Refused, closed, refused again, mended and seen to its end in the window of its task."""
    opener = keyed.page.get_by_role("button", name=re.compile(f"^{button}"), include_hidden=True).first
    if name:
        site.do("refuse", request=name, field="name", sentence="There is one of that name.")
    refused(keyed, opener, wrong)
    keyed.escape(opener)
    keyed.open(opener)
    typed = keyed.correct(wrong)
    assert keyed.send() == 422 and keyed.is_refused(typed), keyed.what
    if name:
        site.do("allow", request=name)
    keyed.correct(right)
    assert keyed.send() == 200, keyed.what
    followed(site, keyed)


def refused(keyed: Keyed, opener: Locator, wrong: dict[str, str]) -> None:
    expect(opener).to_be_enabled()  # once the page has heard of what makes it possible
    keyed.open(opener)
    typed = keyed.fill(wrong)
    assert keyed.send() == 422 and keyed.is_refused(typed), keyed.what


def followed(site: Site, keyed: Keyed) -> None:
    """The task's window begins at the button that closes it."""
    expect(keyed.page.locator(".dialog-task")).to_be_visible()
    keyed.arrived()
    keyed.what = "a task's window"
    keyed.fill({})
    site.do("go_on", steps=8)
    expect(keyed.dialog.locator(".task-step")).to_have_text("Done")
    expect(keyed.dialog.locator("footer [data-close]")).to_be_focused()
    keyed.page.keyboard.press("Enter")
    keyed.closed()


def invitation(keyed: Keyed) -> None:
    """Join Information: read, and a token made in it."""
    button = keyed.page.get_by_role("button", name="Join Information")
    keyed.open(button)
    expect(keyed.dialog.get_by_role("button", name=re.compile("token", re.IGNORECASE)).first).to_be_visible()
    keyed.fill({"name": "rack 4"})
    keyed.send()
    expect(keyed.dialog.locator(".token-made")).to_be_visible()
    expect(keyed.dialog.locator("[data-copy=token-text]")).to_be_focused()
    keyed.page.keyboard.press("Enter")
    expect(keyed.dialog.get_by_role("status")).to_have_text("Copied to the clipboard")
    keyed.escape(button)


def join_information() -> str:
    content = {
        "ipAddress": "10.0.0.9",
        "fingerprint": FINGERPRINT,
        "peerLinks": {"0": "10.0.0.9"},
        "ring_addr": ["10.0.0.9"],
        "totem": {
            "cluster_name": "office",
            "config_version": "3",
            "version": "2",
            "interface": {"0": {"linknumber": "0"}},
        },
    }
    return base64.b64encode(json.dumps(content).encode()).decode()
