"""Every action reports its result, and the activity log records it. The guests are on alpha, the browser on beta."""

from __future__ import annotations

import re
from collections.abc import Callable, Iterator
from datetime import UTC, datetime
from pathlib import Path

import pytest
from playwright.sync_api import Browser, Locator, Page, expect

from cluster.control.container_requests import CheckContainer, TrimContainer
from cluster.control.store_requests import StoreWrite
from cluster.events.task_types import GUEST_ACTIONS
from demo.browser import visitor_context
from demo.places import Place
from demo.sample_images import TEMPLATE, add_placeholder
from demo.visitor import Visit, Visited, eventually
from tests.browser import failing_node
from tests.browser.actions import opened, opened_by, send
from tests.browser.failing_node import STEP, reason
from tests.browser.menus import action, create_item
from tests.browser.site import POLL_MS, go, go_again, signed_in
from tests.browser.walk import ARRIVED
from tests.cheap import EXHAUSTIVE
from tests.forked_demo import ForkedDemo
from tests.scenarios.conftest import demo_of
from tests.scenarios.evidence import ask

pytestmark = [pytest.mark.browser, pytest.mark.slow, pytest.mark.timeout(300)]

VM, RUNNING_VM, PAUSED_VM, ADOPTED_VM, LOST_VM, HA_VM, HA_PARTNER, STOPPED_HA_VM = range(100, 108)
CT, RUNNING_CT, PAUSED_CT, ADOPTED_CT = range(200, 204)
FOLLOW_LINK = """(href) => {
  const link = document.getElementById('content').appendChild(Object.assign(document.createElement('a'), { href }));
  htmx.process(link);
  link.click();
}"""
ANNOUNCE = """(notices) => notices.forEach((notice) => {
  const xhr = Object.assign(new EventTarget(), { getResponseHeader: () => JSON.stringify(notice) });
  document.dispatchEvent(new CustomEvent('htmx:beforeSend', { detail: { xhr, requestConfig: { verb: 'post' } } }));
  xhr.dispatchEvent(new Event('load'));
})"""
Clicks = Callable[[Page], None]


@pytest.fixture(scope="module")
def switch(tmp_path_factory: pytest.TempPathFactory) -> Path:
    path = tmp_path_factory.mktemp("tasks") / "failing"
    path.touch()
    return path


@pytest.fixture(scope="module")
def cluster(switch: Path) -> Iterator[Visit]:
    launch = ForkedDemo._launch

    def launch_failing(demo: ForkedDemo, place: Place, command: tuple[str, ...]) -> int:
        return launch(demo, place, (command[0], "-m", failing_node.__name__, str(switch), *command[1:]))

    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(ForkedDemo, "_launch", launch_failing)
        with demo_of("loopback", 3) as visit:
            visit.form()
            for name in visit.nodes:
                add_placeholder(visit.state / name / "vz")
            visit.first.post(
                "/storage",
                storage="spare",
                type="dir",
                path=visit.state / "spare",
                content="images,rootdir",
                nodes="alpha",
            )
            add_guests(visit.first)
            yield visit


def add_guests(alpha: Visited) -> None:
    def run(path: str, **params: object) -> None:
        assert alpha.task_end(alpha.post(f"/nodes/alpha/{path}", **params)).startswith(("OK", "WARNINGS"))

    def write(path: str, text: str) -> None:
        ask(alpha, StoreWrite(path, text.encode()))

    for vmid in (RUNNING_VM, PAUSED_VM, HA_VM, HA_PARTNER, STOPPED_HA_VM):
        run("qemu", vmid=vmid, name=f"guest-{vmid}", vmstatestorage="local", start=int(vmid != STOPPED_HA_VM))
    for vmid in (HA_VM, HA_PARTNER, STOPPED_HA_VM):
        alpha.post("/cluster/ha/resources", sid=f"vm:{vmid}", state="stopped" if vmid == STOPPED_HA_VM else "started")
    together = {"type": "resource-affinity", "affinity": "positive", "resources": f"vm:{HA_VM},vm:{HA_PARTNER}"}
    alpha.post("/cluster/ha/rules", rule="together", **together)
    run("qemu", vmid=VM, name=f"guest-{VM}", scsi0="local:0.01,format=qcow2")
    run("qemu", vmid=LOST_VM, name=f"guest-{LOST_VM}", scsi0="local:0.01,format=qcow2")
    alpha.post("/cluster/replication", id=f"{LOST_VM}-0", type="local", target="beta")
    for vmid in (CT, RUNNING_CT, PAUSED_CT):
        run("lxc", vmid=vmid, hostname=f"guest-{vmid}", ostemplate=TEMPLATE, rootfs="local:0.01", start=int(vmid != CT))
    for kind, stopped, paused in (("qemu", VM, PAUSED_VM), ("lxc", CT, PAUSED_CT)):
        run(f"{kind}/{paused}/status/suspend")
        run(f"{kind}/{stopped}/snapshot", snapname="before")
    alpha.put("/cluster/jobs/drill", schedule="2100-01-01")
    alpha.post("/cluster/backup", id="nightly", schedule="2100-01-01", vmid=f"{VM},{CT}", storage="local")
    assert alpha.task_end(alpha.post("/cluster/backup/nightly/run")[0]["upid"]) == "OK"
    adopted = "\n[special:adopted]\n"
    write(f"nodes/alpha/qemu-server/{ADOPTED_VM}.conf", f"name: guest-{ADOPTED_VM}\n{adopted}libvirt-uuid: 1\n")
    write(f"nodes/alpha/lxc/{ADOPTED_CT}.conf", f"hostname: guest-{ADOPTED_CT}\n{adopted}lxc-name: old\n")
    eventually("beta has a replica", lambda: alpha.get("/nodes/alpha/replication")[0].get("last_sync"), 60)
    (Path(alpha.socket).parent / f"vz/images/{LOST_VM}/vm-{LOST_VM}-disk-0.qcow2").unlink()

    def is_managed() -> bool:
        rows = alpha.get("/cluster/ha/status/current")
        return sorted(row.get("state") for row in rows if row["type"] == "service") == ["started", "started", "stopped"]

    eventually("HA manages the guests", is_managed, 90)


@pytest.fixture(scope="module")
def shared_page(cluster: Visit, browser: Browser) -> Iterator[Page]:
    with visitor_context(browser, viewport={"width": 1440, "height": 900}, timezone_id="Europe/Vienna") as context:
        yield signed_in(context.new_page(), f"{cluster['beta'].url}/datacenter/machines", cluster.password)


@pytest.fixture
def page(shared_page: Page, switch: Path) -> Iterator[Page]:
    yield shared_page
    switch.write_text("")
    shared_page.evaluate("() => document.querySelectorAll('dialog[open]').forEach((each) => each.close())")
    shared_page.locator(".notice-dismiss").evaluate_all("(all) => all.forEach((each) => each.click())")


def visit(page: Page, path: str) -> Page:
    """Follows a link, which is cheaper than loading the page. Those of the tree would keep the current section."""
    if not page.url.endswith(path):
        page.evaluate(FOLLOW_LINK, path)
        page.wait_for_function(ARRIVED, arg=path, polling=POLL_MS)
    return page


def submit(dialog: Locator, values: dict[str, str]) -> None:
    for name, value in values.items():
        field = dialog.locator(f"[name={name}]")
        (field.select_option if field.evaluate("(field) => field.localName") == "select" else field.fill)(value)
    dialog.locator("[type=submit]").click()


def button(vmid: int, label: str) -> Clicks:
    return lambda page: action(visit(page, f"/machines/{vmid}").locator("#guest-heading"), label).click()


def dialog(where: int | str, label: str, **values: str) -> Clicks:
    path = str(where) if str(where).startswith("/") else f"/machines/{where}"
    return lambda page: submit(opened(visit(page, path), label), values)


def create(label: str, **values: str) -> Clicks:
    return lambda page: submit(opened_by(create_item(page, label)), values)


def of_both(prefix: str, stopped: int, running: int, paused: int) -> dict[str, Clicks]:
    return {
        f"{prefix}start": button(stopped, "Start"),
        f"{prefix}clone": dialog(stopped, "Clone"),
        f"{prefix}destroy": dialog(stopped, "Delete"),
        f"{prefix}snapshot": dialog(stopped, "Take snapshot", snapname="now"),
        f"{prefix}rollback": dialog(f"{stopped}/snapshots", "Roll back"),
        f"{prefix}delsnapshot": dialog(f"{stopped}/snapshots", "Delete: before"),
        f"{prefix}restore": dialog(f"{stopped}/backup", "Restore"),
        f"{prefix}resume": button(paused, "Resume"),
        f"{prefix}shutdown": dialog(running, "Shut down"),
        f"{prefix}stop": dialog(running, "Stop"),
        f"{prefix}reboot": dialog(running, "Reboot"),
    }


BY_CLICKS = {
    **of_both("qm", VM, RUNNING_VM, PAUSED_VM),
    "qmreset": dialog(RUNNING_VM, "Reset"),
    "qmpause": dialog(RUNNING_VM, "Pause"),
    "qmsuspend": dialog(RUNNING_VM, "Hibernate"),
    "qmigrate": dialog(RUNNING_VM, "Migrate"),
    "qmtemplate": dialog(LOST_VM, "Convert to template"),
    "vzdump": dialog(VM, "Back up now"),
    "vzdrill": dialog(f"{VM}/backup", "Test restore"),
    "resize": dialog(f"{VM}/hardware", "Resize", size="1"),
    "qmmove": dialog(f"{VM}/hardware", "Move storage", storage="spare"),
    **of_both("vz", CT, RUNNING_CT, PAUSED_CT),
    "vzsuspend": dialog(RUNNING_CT, "Pause"),
    "vzmigrate": dialog(RUNNING_CT, "Migrate"),
    "move_volume": dialog(f"{CT}/hardware", "Move storage", storage="spare"),
    "qmgiveback": dialog(ADOPTED_VM, "Release to libvirt"),
    "vzgiveback": dialog(ADOPTED_CT, "Release to LXC"),
    "replicarecover": dialog("/datacenter/machines/missing-disks", "Use replica"),
    "hastart": button(STOPPED_HA_VM, "Start"),
    "hastop": dialog(STOPPED_HA_VM, "Shut down"),  # HA has started it despite the failed hastart
    "hamigrate": dialog(HA_VM, "Migrate", target="beta"),
    "qmcreate": create("Create VM", name="guest-new", system=""),
    "vzcreate": create("Create container", hostname="guest-new", ostemplate=TEMPLATE, password="long enough"),
}
# The web UI has no button for these.
BY_COMMAND: dict[str, tuple[int, Callable[[Visited], object]]] = {
    "qmconfig": (VM, lambda alpha: alpha.post(f"/nodes/alpha/qemu/{VM}/config", cores=2)),
    "vzfsck": (CT, lambda alpha: ask(alpha, CheckContainer(CT))),
    "vzfstrim": (CT, lambda alpha: ask(alpha, TrimContainer(CT))),
}


def test_every_type_of_guest_task_has_a_case() -> None:
    """vncproxy is an API client's console connection, and changes nothing."""
    assert {*BY_CLICKS, *BY_COMMAND, "vncproxy"} == set(GUEST_ACTIONS)


@pytest.mark.parametrize("type_", list(BY_CLICKS)[:: 1 if EXHAUSTIVE else 6])
def test_the_reason_of_a_failure_appears_without_a_further_click(page: Page, switch: Path, type_: str) -> None:
    switch.write_text(type_)
    BY_CLICKS[type_](page)
    report = page.locator(".notice.level-bad, .dialog-task").filter(has_text=reason(type_))
    expect(report.get_by_text(reason(type_)).first).to_be_in_viewport()
    expect(report).to_contain_text("guest" if GUEST_ACTIONS[type_].name in ("create", "restore") else "guest-")
    expect(page.locator("dialog[open]:not(.dialog-task)")).to_have_count(0)


@pytest.mark.parametrize("type_", BY_COMMAND)
def test_a_failed_command_appears_on_the_guests_page(page: Page, cluster: Visit, switch: Path, type_: str) -> None:
    vmid, run = BY_COMMAND[type_]
    switch.write_text(type_)
    visit(page, f"/machines/{vmid}")
    run(cluster.first)
    expect(page.locator("#guest-failure").get_by_text(reason(type_))).to_be_in_viewport()


def test_a_start_through_ha_reports_why_the_guest_did_not_start(page: Page, cluster: Visit, switch: Path) -> None:
    cluster.first.put(f"/cluster/ha/resources/vm:{STOPPED_HA_VM}", max_restart=0, max_relocate=0)
    switch.write_text("qmstart")
    button(STOPPED_HA_VM, "Start")(page)
    expect(page.locator(".notice.level-bad")).to_contain_text(reason("qmstart"))


def test_a_start_without_its_disk_is_reported_until_it_is_dismissed(page: Page) -> None:
    button(LOST_VM, "Start")(page)
    notice, banner = page.locator(".notice.level-bad"), page.locator("#guest-failure")
    expect(notice).to_be_visible()
    go_again(page)
    for report in (notice, banner):
        expect(report).to_contain_text(re.compile(r"Start of guest-104 \(104\) failed.*vm-104-disk-0"))
    expect(page.locator("#task-list")).to_contain_text("Start VM 104 (guest-104)")
    expect(opened_by(notice.get_by_role("link", name="Show log"))).to_contain_text("TASK ERROR")
    page.keyboard.press("Escape")
    for report in (notice, banner):
        report.get_by_role("button", name="Dismiss").click()
    go_again(page)
    expect(notice).to_have_count(0)
    expect(banner).to_be_hidden()


def test_a_reload_does_not_prolong_a_success(page: Page) -> None:
    success = {"id": "done", "level": "good", "title": "Finished earlier", "details": []}
    failure = {"id": "failed", "level": "bad", "title": "Failed earlier", "details": []}
    page.evaluate(ANNOUNCE, [success, failure])
    expect(page.locator("#notices")).to_contain_text("Failed earlier")
    with page.context.new_page() as later:
        later.add_init_script("{ const now = Date.now; Date.now = () => now() + 60000; }")
        notices = go(later, page.url).locator("#notices")
        expect(notices).to_contain_text("Failed earlier")
        assert "Finished earlier" not in notices.inner_text()


def test_progress_is_shown_and_a_hidden_task_still_reports_its_failure(page: Page, switch: Path) -> None:
    switch.write_text("qmigrate later")
    dialog(RUNNING_VM, "Migrate", target="beta")(page)
    notice = page.locator(".notice", has_text="Migration of guest-101 (101) from alpha to beta")
    expect(notice).to_contain_text(STEP)
    expect(notice.get_by_role("progressbar")).to_have_attribute("value", "0.4")
    notice.get_by_role("button", name="Dismiss").click()
    expect(notice).to_have_count(0)
    switch.write_text("")
    expect(notice).to_contain_text(reason("qmigrate"))


def test_a_pending_change_offers_a_reboot_in_every_section(page: Page, cluster: Visit) -> None:
    banner = visit(page, f"/machines/{RUNNING_VM}/snapshots").locator("#guest-pending")
    cluster.first.put(f"/nodes/alpha/qemu/{RUNNING_VM}/config", cores=3)
    expect(banner).to_contain_text("1 pending change (cores)")
    send(opened_by(banner.get_by_role("button", name="Reboot")))
    notice = page.locator(".notice.level-good", has_text="Rebooted guest-101 (101)")
    expect(banner).to_have_count(0)
    notice.get_by_role("link", name="Open").click()
    expect(page).to_have_url(re.compile("/machines/101$"))
    page.mouse.move(0, 0)
    expect(notice).to_have_count(0)


def test_the_activity_log_names_guests_and_causes_and_hides_file_operations(page: Page, cluster: Visit) -> None:
    alpha = cluster.first
    assert alpha.task_end(alpha.post(f"/nodes/alpha/qemu/{RUNNING_VM}/migrate", target="gamma", online=1)) == "OK"
    alpha.put(f"/cluster/ha/resources/vm:{HA_PARTNER}", state="stopped")
    rows = visit(page, "/datacenter/events").locator(".table-events tbody tr")
    expect(rows.filter(has_text="Migrated guest-101 (101) from alpha to gamma")).to_contain_text("root@pam")
    expect(rows.filter(has_text="Shut down guest-106 (106)")).to_contain_text("Requested by HA")
    expect(rows.filter(has_text="Backup on alpha finished")).to_contain_text("Backup job nightly")
    expect(rows.filter(has_text="was written")).to_have_count(0)
    assert page.evaluate("() => document.documentElement.scrollHeight - innerHeight") == 0
    page.locator("#events-filter").get_by_label("Search").fill("GUEST-101 migrated")
    expect(rows).to_have_count(1)
    page.locator("#events-filter").get_by_label("Search").fill("")
    page.get_by_label("Type", exact=True).select_option(label="File operations")
    expect(rows.filter(has_text="was written").first).to_be_visible()


def test_times_are_entered_and_shown_in_the_browsers_named_zone(page: Page, cluster: Visit) -> None:
    cluster.first.post(
        "/access/users", userid="alice@pve", expire=int(datetime(2090, 1, 1, 11, tzinfo=UTC).timestamp())
    )
    form = opened(visit(page, "/datacenter/permissions"), "Edit: alice@pve")
    expires = form.get_by_label("Expires (Europe/Vienna)")
    expect(expires).to_have_value("2090-01-01T12:00")
    expires.fill("2090-07-01T12:00")
    send(form)
    expect(page.locator("#shown")).to_contain_text("2090-07-01 12:00")
    assert cluster["beta"].get("/access/users/alice@pve")["expire"] == datetime(2090, 7, 1, 10, tzinfo=UTC).timestamp()
    expect(page.locator("#drawer")).to_contain_text("Europe/Vienna")

    go(page, f"{cluster['beta'].url}/datacenter/events?since=2020-01-01T11:00")
    expect(page.get_by_label("From", exact=True)).to_have_value("2020-01-01T12:00")
    page.get_by_label("Until").fill("2020-01-02T12:00")
    expect(page).to_have_url(re.compile("since=2020-01-01T11%3A00&until=2020-01-02T11%3A00"))
