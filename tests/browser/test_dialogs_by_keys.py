"""The dialogs of lists, files and the session by keyboard alone: gone through, refused, mended, sent again, closed.

What is refused keeps what was typed and goes to the field that is wrong; Escape closes and gives the focus back; every
control is reached. Over a real daemon with something in every list. Which template is walked where is said in
`keyed.py`; those that change the cluster are walked in `test_cluster_dialogs_by_keys.py`.
"""

from __future__ import annotations

import re
import time
from collections.abc import Iterator

import pyotp
import pytest
from django.template.loader import render_to_string
from playwright.sync_api import Browser, Page, Route, expect

from datacenter.account import tables as account
from datacenter.alerts import tables as alerts
from datacenter.machines import views as machines
from datacenter.nodes.actions import ACTIONS
from datacenter.options import tables as options
from datacenter.permissions import views as permissions
from datacenter.storage import tables as storage
from demo.browser import visitor_context
from tests.browser.conftest import Visitor
from tests.browser.furnished import CHARLIE, add_authenticator, administrator, furnish_accounts, furnished_node
from tests.browser.keyed import DIALOGS, STANDING, Keyed, enter
from tests.browser.menus import action, create_item
from tests.browser.services import Services
from tests.browser.site import await_live, go, signed_in
from tests.browser.walk import OPENERS, PAGES, dialog_of, navigate
from tests.datacenter.fake_daemon import PASSWORD

pytestmark = [pytest.mark.browser, pytest.mark.slow, pytest.mark.timeout(600)]

RUBBISH, NEW_PASSWORD = "no such! thing", "battery staple"
ELSEWHERE = {title for walk in ("cluster", "file") for title in DIALOGS[walk].values()}
REFUSED_ONLY = {"/account/sessions/end-all", "/account/me/password"}  # they would end the walk
# The list changes by itself a moment after these: they are opened and left.
TURNS = {f"/datacenter/machines/removed/{name}" for name in ("restore", "purge")}
# These would stop or migrate the guests: `test_real_machine.py` and tests/datacenter/test_node_pages.py send them.
TURNS |= {f"/nodes/*/actions/{name}" for name in ACTIONS}
TURNS |= {"/datacenter/ceph/cluster/deploy"}  # needs three nodes: `test_ceph.py` submits it
OF_A_NODE = {"/datacenter/machines/foreign/adopt"}
OF_A_NODE |= {f"/datacenter/machines/missing-disks/{name}" for name in ("replica", "restore")}  # need a replaced node
# These take a file: `test_real_machine.py` and `test_release_upload.py` send one.
UPLOADS = ("/datacenter/images/library/upload", "/datacenter/updates/upload")
# What is right in each field; a select takes letters, a moment the keys of its parts, a tick is ticked.
RIGHT = {
    "userid": "carol", "password": "correct horse", "again": "correct horse", "email": "carol@example.org",
    "groupid": "cellar", "roleid": "Cellar", "tokenid": "cd", "port": "636", "server1": "127.0.0.1",
    "base_dn": "dc=example,dc=org", "user_attr": "uid", "domain": "example.org", "client-id": "quire",
    "issuer-url": "https://127.0.0.1:9/", "confirmation-password": PASSWORD, "path": "/nodes", "who": "G",
    "id": "there", "url": "http://127.0.0.1:9/", "server": "127.0.0.1", "mailfrom": "a@example.org",
    "mailto": "b@example.org", "until": "01012099 1200A", "threshold": "", "local": "1", "description": "a description",
    "comment": "a comment", "storage": "there", "export": "/srv", "poolid": "cellar", "vms": "",
    "name": "there", "keys": f"ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAI{'A' * 43} carol",
    "firstname": "Carol", "lastname": "Example", "privs": "1",
}  # fmt: skip


@pytest.fixture(scope="module")
def node(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Services]:
    with furnished_node(tmp_path_factory.mktemp("keys")) as here:
        furnish_accounts(here)
        yield here


@pytest.mark.exhaustive
def test_the_dialogs_of_every_list(node: Services, browser: Browser) -> None:
    context = visitor_context(browser, locale="en-GB")
    page = context.new_page()
    page.goto(f"{node.url}/datacenter/cluster")
    keyed = Keyed(enter(page))
    seen: dict[str, str] = {}
    for path in (each for each in PAGES if each != "/datacenter/networks"):  # `test_networks.py` has its dialogs
        every_dialog(keyed, node.url, path, seen)
    context.close()
    own_dialogs(node, browser, keyed, seen)
    for name, became in seen.items():
        print(f"{became:10} {name}")
    assert keyed.problems == [], "\n".join(keyed.problems)
    assert sorted(declared_dialogs() - OF_A_NODE - set(seen)) == [], "these were not offered"
    assert set(DIALOGS["lists"].values()) - keyed.walked == set()


def every_dialog(keyed: Keyed, url: str, path: str, seen: dict[str, str]) -> None:
    """Those of a page that no other has shown."""
    navigate(keyed.page, url, path)
    while address := unseen(keyed.page, seen):
        seen[dialog_of(address)] = one_of_a_list(keyed, address)


def own_dialogs(node: Services, browser: Browser, walked: Keyed, seen: dict[str, str]) -> None:
    """Of an account whose password is kept here: of its authenticator, and of the password, which ends the session."""
    context = visitor_context(browser, locale="en-GB")
    page = context.new_page()
    page.goto(f"{node.url}/datacenter/cluster")
    keyed = Keyed(page, walked.problems, walked.walked)
    sign_in_by_keys(page, PASSWORD)
    await_live(page)
    add_authenticator(administrator(node), CHARLIE)
    every_dialog(keyed, node.url, "/account", seen)
    keyed.open(page.get_by_role("button", name="Change password"), "change my password")
    keyed.fill({"password": NEW_PASSWORD, "again": NEW_PASSWORD, "confirmation-password": PASSWORD})
    assert keyed.send() == 204
    keyed.closed()
    context.clear_cookies()
    page.goto(f"{node.url}/datacenter/cluster")
    sign_in_by_keys(page, NEW_PASSWORD)
    expect(page.get_by_label("TOTP code")).to_be_focused()
    context.close()


def sign_in_by_keys(page: Page, password: str) -> None:
    """The form begins in its password, after the name and the realm."""
    expect(page.locator("[type=password]")).to_be_focused()  # with the first frame, which may come after `load`
    for key in ("Shift+Tab", "Shift+Tab"):
        page.keyboard.press(key)
    page.keyboard.type(CHARLIE)
    for key in ("Tab", "Tab"):
        page.keyboard.press(key)
    page.keyboard.type(password)
    page.keyboard.press("Enter")


def declared_dialogs() -> set[str]:
    modules = (permissions, options, alerts, machines, storage)
    tabs = [(f"/datacenter/{module.PAGE.name}", module.PAGE.tabs) for module in modules]
    return {
        dialog_of(f"{prefix}/{table.name}/{action.name}")
        for prefix, tables in [*tabs, ("/account", account.TABLES.values())]
        for table in tables
        for action in (*table.actions, *table.row_actions)
        if not action.immediate
    }


def unseen(page: Page, seen: dict[str, str]) -> str:
    """The address of the first dialog offered here that was not walked and is not walked elsewhere."""
    every = page.locator(OPENERS).evaluate_all("all => all.map((one) => one.getAttribute('hx-get'))")
    return next((one for one in every if one and dialog_of(one) not in seen), "")


def one_of_a_list(keyed: Keyed, address: str) -> str:
    """→ what became of it."""
    page = keyed.page
    opener = page.locator(f'{OPENERS}[hx-get="{address}"]').first
    keyed.open(opener, address)
    changes_membership = address.startswith("/datacenter/cluster/") and keyed.title() == "act-title"
    if keyed.title() in ELSEWHERE or changes_membership:
        keyed.escape(opener)
        return "elsewhere"
    if address in UPLOADS:
        expect(keyed.dialog.locator("[type=submit]")).to_be_enabled()  # its script is there
    typed = keyed.fill({}, RUBBISH)
    became = "closed"
    if dialog_of(address) not in {*TURNS, *UPLOADS} and page.locator("dialog[open] form [type=submit]").count():
        became = "done" if keyed.send() < 400 else "refused"
        if became == "refused" and keyed.is_refused(typed) and dialog_of(address) not in REFUSED_ONLY:
            typed = keyed.correct({**RIGHT, "realm": f"new-{address.rpartition('-')[2]}", **_path(address)}, "")
            became = "mended" if keyed.send() < 400 else "refused"
            if became == "refused":
                keyed.is_refused(typed)
                print(address, page.evaluate(STANDING)["said"])
    answered(keyed)
    if page.locator("dialog[open]").count():
        keyed.escape(opener)
    return became


def _path(address: str) -> dict[str, str]:
    """A storage's folder is made where it is missing: this one cannot be."""
    return {"path": "/proc/there"} if address.startswith("/datacenter/storage/") else {}


def answered(keyed: Keyed) -> None:
    """A dialog in place of the first, which begins at the button that closes it."""
    page = keyed.page
    if page.locator("dialog[open][aria-labelledby=act-title]").count() == 0 and page.locator("dialog[open]").count():
        keyed.arrived()
        if keyed.title() in ("secret-title", "recovery-title", "tested-title"):
            page.keyboard.press("Enter")
            keyed.closed()


def test_chosen_machines_get_a_tag(node: Services, visitor: Visitor) -> None:
    page = signed_in(visitor(viewport={"width": 1440, "height": 900}), f"{node.url}/datacenter/machines")
    keyed = Keyed(page)
    tick = page.get_by_label("Select web (100)")  # the walk above has restored another `web`
    tick.focus()
    page.keyboard.press("Space")
    keyed.open(page.get_by_role("button", name="Add tags", include_hidden=True), "tags")
    keyed.fill({"tags": "cellar"})
    assert keyed.send() < 400
    keyed.closed()
    expect(page.locator("tr", has=tick)).to_contain_text("cellar")
    assert keyed.problems == []


def test_a_vm_is_created_and_configured(node: Services, visitor: Visitor) -> None:
    page, api = signed_in(visitor(), f"{node.url}/machines/102/hardware"), administrator(node)
    keyed = Keyed(page)
    keyed.open(create_item(page, "Create VM"), "create a VM")
    keyed.dialog.get_by_label("Disk size").fill("1")
    keyed.dialog.get_by_label("OS type").select_option("win11")
    expect(keyed.dialog.get_by_label("Memory")).to_have_value("4096")
    expect(keyed.dialog.get_by_label("Disk size")).to_have_value("1")  # a preset replaces nothing that was typed
    expect(keyed.dialog.get_by_label("VirtIO drivers")).to_be_visible()
    expect(keyed.dialog.get_by_label("SSH public key")).to_be_hidden()
    keyed.escape()

    keyed.open(action(page, "CD/DVD drive"), "add a drive")
    assert keyed.send() == 200
    keyed.open(action(page, "Network device"), "add a NIC")
    advanced = keyed.dialog.get_by_text("Advanced")
    advanced.click()
    typed = keyed.fill({"tag": "20", "mtu": "jumbo"})
    advanced.click()
    assert keyed.send() == 422 and keyed.is_refused(typed)
    expect(keyed.dialog.get_by_label("MTU")).to_be_focused()
    keyed.correct({"mtu": "9000"})
    assert keyed.send() == 200
    expect(page.get_by_role("row", name="net0")).to_contain_text("VLAN 20")

    go(page, f"{node.url}/machines/102/options")
    keyed.open(action(page, "Edit: boot"), "boot order")
    expect(keyed.dialog.locator("[data-order=ready]")).to_be_visible()
    for key in ("Alt+ArrowDown", "Shift+Tab", "Shift+Tab", "Shift+Tab", "Space"):  # the new drive is selected
        page.keyboard.press(key)
    assert keyed.send() == 200
    assert api.get("/nodes/alpha/qemu/102/config")["boot"] == "order=net0;ide0"
    assert keyed.problems == []


def test_a_file_is_written_changed_and_compared(node: Services, visitor: Visitor) -> None:
    page = signed_in(visitor(), f"{node.url}/datacenter/config")
    keyed = Keyed(page)
    content = page.get_by_label("Content of datacenter.cfg")
    for text in ("keyboard: de\n", "keyboard: fr\n"):
        keyed.open(page.get_by_role("button", name=re.compile("^(New file|Edit)$")).first, "edit a file")
        typed = keyed.fill({"path": "datacenter.cfg", "text": text})
        assert typed["text"] == text
        assert keyed.send() == 200
        expect(page.get_by_text("Review the changes, then save.")).to_be_visible()
        page.keyboard.press("Tab")
        expect(page.get_by_role("button", name="Save")).to_be_focused()
        page.keyboard.press("Enter")
        keyed.closed()
        expect(content).to_have_text(text)
    compare = page.get_by_role("button", name=re.compile("^Compare")).first
    keyed.open(compare)
    keyed.fill({})
    keyed.escape(compare)
    keyed.open(page.get_by_role("button", name=re.compile("^Restore revision")).first)
    keyed.fill({})
    assert keyed.send() == 200
    keyed.closed()
    expect(content).to_have_text("keyboard: de\n")
    assert keyed.problems == [] and keyed.walked == set(DIALOGS["file"].values())


def test_a_change_that_was_not_kept_is_made_again(node: Services, visitor: Visitor) -> None:
    """The page has none to show; the dialog is put on it as its own template makes it."""
    page = signed_in(visitor(), node.url)
    keyed = Keyed(page)
    operations = [{"what": "write", "path": "a.cfg", "data": b"mine", "text": "mine"}]
    one = {"id": "c1", "user": "alice@pve", "node": "beta", "operations": operations}

    def shown(route: Route) -> None:
        made = "4.7" if route.request.method == "POST" else ""
        preview = None if made else {"paths": ["a.cfg"]}
        route.fulfill(body=render_to_string("configs/_conflict.html", {"one": one, "made": made, "preview": preview}))

    page.route("**/config/conflicts/**", shown)
    page.evaluate(
        "() => { const button = document.createElement('button'); button.textContent = 'Show'; button.id = 'shows';"
        " button.dataset.dialog = ''; button.setAttribute('hx-get', '/datacenter/config/conflicts/c1');"
        " button.setAttribute('hx-target', '#dialog-slot');"
        " document.querySelector('#content').prepend(button); htmx.process(button); }"
    )
    opener = page.locator("#shows")
    keyed.open(opener)
    keyed.fill({})
    keyed.send()
    expect(keyed.dialog).to_contain_text("The change was reapplied")
    keyed.escape(opener)
    assert keyed.problems == [] and keyed.walked == set(DIALOGS["conflict"].values())


# --- the session ------------------------------------------------------------------------------------------------------


@pytest.mark.exhaustive
def test_a_session_that_ended_is_begun_anew_over_the_page_with_a_second_factor(
    node: Services, browser: Browser
) -> None:
    context = visitor_context(browser, locale="en-GB")
    page = context.new_page()
    page.goto(f"{node.url}/datacenter/cluster")
    keyed = Keyed(enter(page))
    go(page, f"{node.url}/account")
    opener = page.get_by_role("button", name="Add TOTP")
    keyed.open(opener, "authenticator")
    secret = page.get_by_label("Secret", exact=True).input_value()
    typed = keyed.fill({"value": "000000", "description": "my phone", "password": PASSWORD})
    assert keyed.send() == 422 and keyed.is_refused(typed)
    keyed.fill({"value": pyotp.TOTP(secret).now(), "description": "my phone", "password": PASSWORD})
    assert keyed.send() == 200
    keyed.closed()
    go(page, f"{node.url}/datacenter/cluster")
    context.clear_cookies()
    page.get_by_role("button", name="Join Information").focus()
    page.keyboard.press("Enter")
    again = page.get_by_role("dialog", name="Sign in again")
    expect(again).to_be_visible(timeout=30_000)
    keyed.arrived()
    keyed.what = "sign in again"
    typed = keyed.fill({"again-password": "wrong horse", "password": "wrong horse"})
    keyed.send()
    assert keyed.is_refused({})
    page.keyboard.press("Escape")
    expect(again).to_be_visible()
    keyed.fill({"password": PASSWORD})
    keyed.send()
    second = page.get_by_role("dialog", name="Two-factor authentication")
    expect(second).to_be_visible()
    keyed.what = "second factor"
    later = pyotp.TOTP(secret).at(int(time.time()) + 30)
    keyed.fill({"code": "000000", "password": "000000"})
    keyed.send()
    assert keyed.is_refused({})
    keyed.fill({"code": later, "password": later})
    keyed.send()
    expect(second).to_have_count(0)
    context.close()
    assert keyed.problems == [], "\n".join(keyed.problems)
    assert set(DIALOGS["session"].values()) <= keyed.walked
