"""Search, menus, notes and tags in a real Chromium, on a real daemon with a simulated cluster."""

from __future__ import annotations

import re
from collections.abc import Iterator

import pytest
from playwright.sync_api import Locator, Page, expect

from cluster.control.access_requests import UserAdd
from cluster.control.blocking import BlockingClient
from cluster.control.store_requests import StoreWrite
from demo.visitor import eventually
from tests.browser.conftest import Visitor
from tests.browser.services import Services
from tests.browser.site import authenticate, go
from tests.datacenter.fake_daemon import PASSWORD

pytestmark = [pytest.mark.browser, pytest.mark.slow]

NOTES = """\
# Web server
Owner: **Ann**, see the [runbook](https://wiki.example/web).
ssh <user>@web

- nginx
- `certbot`

| Port | Use |
|---|---|
| 443 | HTTPS |

<div hx-post="/session/sign-out" hx-trigger="load" style="color: red"><img src="/x" alt="Logo" onerror="x()"></div>
"""
FILES = {
    "nodes/alpha/qemu-server/100.conf": "".join(f"#{line}\n" for line in NOTES.splitlines())
    + "name: web\ntags: www;prod\n",
    "nodes/alpha/qemu-server/101.conf": "name: mail\ntags: smtp\nipconfig0: ip=10.0.103.10/24\n",
    "nodes/beta/lxc/102.conf": "hostname: dns\ntags: internal\nnet0: name=eth0,ip=10.0.103.1/24\n",
    "user.cfg": "user:bob@pve:1:0::::::\nuser:carol@pve:1:0:Carol:Miller::::\ntoken:carol@pve!terraform:0:1::\n"
    "pool:sales::101::\nacl:1:/pool/sales:bob@pve:PVEVMAdmin:\nacl:1:/pool/sales:carol@pve:PVEPoolUser:\n",
}


def write(node: Services, path: str, text: str) -> None:
    BlockingClient(node.folder / "control.sock").call(StoreWrite(path, text.encode()))


@pytest.fixture(scope="module")
def node(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Services]:
    node = Services(tmp_path_factory.mktemp("nav"), simulated=3)
    node.start("whole")
    try:
        eventually("the store is writable", lambda: node.status()["cluster"]["store"]["writable"], 60)
        for user in ("bob@pve", "carol@pve"):
            BlockingClient(node.folder / "control.sock").call(UserAdd("root@pam", user, password=PASSWORD))
        for path, text in FILES.items():
            write(node, path, text)
        yield node
    finally:
        node.stop("whole")


@pytest.fixture
def page(node: Services, visitor: Visitor) -> Page:
    return go(authenticate(visitor(), node.url), f"{node.url}/machines/100")


def search(page: Page, text: str) -> Locator:
    page.keyboard.press("Control+k")
    page.locator("#palette input").fill(text)
    return page.locator("#palette .palette-name")


def test_search_finds_addresses_tabs_objects_and_actions(page: Page) -> None:
    for text, best in {
        "10.0.103.1": "102 dns",
        "users": "Users",
        "token": re.compile("API token"),
        "2fa": "2FA",
        "ldap": re.compile("LDAP realm"),
        "iso": "Images",
        "trash": "Trash",
        "miller": "carol@pve",
        "terraform": "carol@pve!terraform",
        "logout": "Sign out",
        "alpha shell": "alpha: Shell",
        "mail hardware": "101 mail: Hardware",
        "web snapshot": re.compile("100 web: .*napshot$"),
        "add storage": "Add directory storage",
    }.items():
        expect(search(page, text).first).to_have_text(best)
    page.keyboard.press("Enter")
    expect(page.get_by_role("dialog", name="Add directory storage")).to_be_visible()
    expect(page.locator("#sections [aria-current]")).to_have_text("Storage")


def test_a_node_s_action_is_listed_before_those_of_its_guests(page: Page) -> None:
    expect(search(page, "alpha options")).to_have_text(["alpha: Options", "100 web: Options", "101 mail: Options"])
    search(page, "alpha reboot")
    page.keyboard.press("Enter")
    expect(page.get_by_role("dialog", name="Reboot: alpha")).to_be_visible()


def test_the_tree_keeps_the_section_where_the_next_resource_has_it(page: Page, node: Services) -> None:
    for selector, path in (
        ("#sections a:text-is('Hardware')", "/machines/100/hardware"),
        ("#tree-101", "/machines/101/hardware"),
        ("#tree-101", "/machines/101"),
        ("#sections a:text-is('Cloud-Init')", "/machines/101/cloud-init"),
        ("#tree-102", "/machines/102"),
        ("#tree-node-alpha", "/nodes/alpha"),
        ("#sections a:text-is('Tasks')", "/nodes/alpha/tasks"),
        ("#tree-node-beta", "/nodes/beta/tasks"),
    ):
        page.locator(selector).click()
        expect(page).to_have_url(node.url + path)


def test_the_menu_lists_rare_pages_below_options(page: Page, node: Services) -> None:
    menu = go(page, node.url).locator("#sections")
    expect(menu).not_to_contain_text(re.compile("ACME|Mappings"))
    for name in ("Options", "ACME", "Mappings"):
        menu.get_by_role("link", name=name).click()
        expect(page.get_by_role("heading", level=1)).to_have_text(name)


def test_restricted_users_are_offered_only_what_they_can_use(node: Services, visitor: Visitor) -> None:
    bob = go(authenticate(visitor(), node.url, user="bob@pve"), f"{node.url}/datacenter/machines")
    expect(bob.locator("#sections")).not_to_contain_text(re.compile("Storage|Networks|Images|Permissions|Mappings"))
    expect(search(bob, "mail").first).to_have_text("101 mail")
    for hidden in ("carol", "100 web", "add storage", "realms"):
        expect(search(bob, hidden)).to_have_count(0)
    assert bob.evaluate("fetch('/menus/tags').then((response) => response.json())")["tags"] == ["smtp"]
    carol = go(authenticate(visitor(), node.url, user="carol@pve"), f"{node.url}/datacenter/permissions")
    expect(carol.locator("#shown")).to_contain_text("sales")
    expect(carol.locator("#content")).not_to_contain_text("Realms")


def test_a_node_s_page_receives_only_its_own_guests(page: Page, node: Services) -> None:
    data = go(page, f"{node.url}/nodes/beta").locator("[data-live='guests/beta']")
    write(node, "nodes/beta/lxc/103.conf", "hostname: cache\n")
    expect(page.locator("[data-guest]")).to_have_count(2)
    expect(data).not_to_contain_text("mail")


def test_notes_are_markdown_without_active_content(page: Page) -> None:
    notes = page.locator("#guest-notes .markdown")
    expect(notes.get_by_role("heading", level=3)).to_have_text("Web server")
    expect(notes.get_by_role("link")).to_have_attribute("href", "https://wiki.example/web")
    expect(notes.get_by_role("cell")).to_have_text(["443", "HTTPS"])
    expect(notes).to_contain_text("ssh <user>@web")
    expect(notes.locator("img, [style], [hx-post]")).to_have_count(0)


def test_tags_follow_the_tag_style_and_are_chosen_from_a_picker(page: Page, node: Services) -> None:
    tags, in_tree = page.locator("#guest-heading quire-tag"), page.locator("#tree-100 [name=prod]")
    expect(tags).to_have_text(["prod", "www"])
    expect(in_tree).to_be_visible()
    write(node, "datacenter.cfg", "tag-style: color-map=prod:000080;www:ffffff:800000,ordering=config,shape=none\n")
    expect(tags).to_have_text(["www", "prod"])
    expect(tags.first).to_have_css("color", "rgb(128, 0, 0)")
    expect(tags.last).to_have_css("background-color", "rgb(0, 0, 128)")
    expect(tags.last).to_have_css("color", "rgb(255, 255, 255)")
    expect(in_tree).to_be_hidden()
    page.get_by_role("button", name="Edit tags").click()
    picker = page.get_by_role("toolbar", name="Suggestions")
    picker.get_by_role("button", name="www", pressed=True).click()
    field = page.locator("dialog [name=tags]")
    expect(field).to_have_value("prod")
    field.fill("prod new int")
    picker.get_by_role("button").click()
    field.press("Enter")
    expect(tags).to_have_text(["prod", "new", "internal"])
