"""Replacing a dead node, on real corosync."""

import shutil

import pytest
from playwright.sync_api import expect

from cluster.control.status_requests import Status
from demo import pages
from demo.availability import boot
from demo.machines import LOCAL, Machine, furnish, lab_of
from demo.visitor import Refused, eventually
from lab import corosync
from tests.browser.actions import at, opened_by
from tests.browser.life import SOON_MS, SOON_S, asked_to_join, look, opened
from tests.scenarios.conftest import demo_of, form_quietly
from tests.scenarios.evidence import ask
from tests.scenarios.office import quicker

pytestmark = [pytest.mark.corosync, pytest.mark.slow, pytest.mark.timeout(600)]


def swap_installation(hosts, name, *, save_as, restore=""):
    """Cuts the node's power, and boots it with an empty or a saved installation. Its guests' disks stay."""
    lab, state = lab_of(hosts), hosts.state / name
    lab.kill(name)
    lab.start(name)
    for part, folder in {"state": state, "corosync": lab.path(name, "/etc/corosync")}.items():
        saved = hosts.state / save_as / part
        saved.mkdir(parents=True)
        for pattern in ("store*", "tls", "*.json", "tasks") if folder == state else ("*",):
            for path in list(folder.glob(pattern)):
                shutil.move(path, saved)
        if restore:
            shutil.copytree(hosts.state / restore / part, folder, dirs_exist_ok=True)
    lab.kill(name)


def start_plain(hosts, name):
    lab_of(hosts).start(name)
    hosts[name].enter = lab_of(hosts).enter(name)
    hosts[name].start_again()


@pytest.mark.browser
@pytest.mark.exhaustive
def test_a_reinstalled_host_keeps_its_guests_and_recovers_those_without_disks(visitor):
    with demo_of("corosync", 3, hypervisor="libvirt") as hosts:
        form_quietly(hosts)
        quicker(hosts)
        furnish(hosts)
        alpha, beta, _ = hosts.nodes.values()
        alpha.put("/storage/shared", content="images,backup")
        guests = surviving, replicated, backed_up = [Machine(alpha, vmid).create() for vmid in (100, 101, 102)]
        for each in guests:
            each.ask(f"note{each.vmid}")
            each.do("status/stop")
        backed_up.done(alpha.post("/nodes/alpha/vzdump", vmid=102, storage="shared"))
        alpha.post("/cluster/replication", id="101-0", type="local", target="beta")
        eventually("a replica", lambda: alpha.get("/nodes/alpha/replication/101-0/status")["last_sync"], SOON_S)
        alpha.post("/access/groups", groupid="ops")
        alpha.put("/access/acl", path="/nodes/alpha", roles="PVEAuditor", groups="ops")
        alpha.post("/cluster/backup", node="alpha", all=1, storage="shared", schedule="2100-01-01")
        settings = {path: alpha.get(path) for path in ("/access/acl", "/cluster/backup")}
        for vmid in 101, 102:
            shutil.rmtree(lab_of(hosts).path("alpha", f"{LOCAL}/images/{vmid}"))
        swap_installation(hosts, "alpha", save_as="old")
        boot(hosts, "alpha")
        eventually("alpha is offline", lambda: "alpha" not in beta.online(), SOON_S)

        member, page = opened(hosts, visitor, "beta"), opened(hosts, visitor, "alpha")
        dialog = asked_to_join(member, page, hosts.password)
        member.close()
        dialog.get_by_label("Role").select_option("replace")
        look(page, "replace-join", "#join-role")
        dialog.get_by_role("button", name="Join ‘office’").click()
        expect(dialog.locator(".task-step")).to_contain_text("WARNINGS", timeout=SOON_MS)
        expect(dialog).to_contain_text("1 of 3 guests have all of their local volumes.")
        look(page, "replace-task")
        page.close()
        hosts.await_online(3, list(hosts.nodes.values()), SOON_S)
        assert {path: alpha.get(path) for path in settings} == settings
        refused = alpha.post("/nodes/alpha/missing-disks/100/recover", target="beta")
        assert alpha.task_end(refused) == "Guest 100 has all of its disks."
        alpha.post("/nodes/alpha/replication/101-0/schedule_now")
        eventually("a failed run", lambda: alpha.get("/nodes/alpha/replication/101-0/status")["fail_count"], SOON_S)

        page = at(visitor, hosts, "gamma", "/datacenter/machines/missing-disks")
        look(page, "missing-disks")
        for action in "Use replica", "Restore backup":
            dialog = opened_by(page.locator("#content").get_by_role("button", name=action))
            dialog.get_by_role("button", name=action).click()
            pages.await_task(page, SOON_S)
        expect(page.get_by_text("No missing disks found")).to_be_visible(timeout=SOON_MS)
        page.close()
        for each in surviving, Machine(beta, replicated.vmid), backed_up:
            each.do("status/start")
            assert each.ask()[0] == f"note{each.vmid}"


def test_one_of_two_nodes_is_replaced_and_the_old_installation_stays_out():
    with demo_of("corosync", 2) as hosts:
        form_quietly(hosts)
        quicker(hosts)
        lab, (alpha, beta) = lab_of(hosts), hosts.nodes.values()
        old_key, address = lab.path("beta", corosync.KEY).read_bytes(), lab.management_address("beta")
        with pytest.raises(Refused, match="beta is online"):
            alpha.post("/cluster/config/nodes/beta/retire", address=address, link0=address)
        swap_installation(hosts, "beta", save_as="old")
        start_plain(hosts, "beta")
        eventually("beta is offline", lambda: alpha.online() == {"alpha"}, SOON_S)
        with pytest.raises(Refused, match=f"beta still responds at {address}"):
            alpha.post("/cluster/config/nodes/beta/retire", address="192.0.2.9", link0="192.0.2.9")

        alpha.post("/cluster/config/nodes/beta/retire", address=address, link0=address)  # an interrupted first attempt
        alpha.sign_in()
        hosts.join("beta", replace=1)
        alpha.sign_in()  # the replacement has rotated the ticket key again
        assert [row["nodeid"] for row in alpha.get("/cluster/config/nodes")] == ["1", "3"]
        assert lab.path("alpha", corosync.KEY).read_bytes() != old_key
        assert "nothing to undo" in alpha.pvecm("undo", "removal", "beta").stderr

        assert "removed" not in ask(beta, Status())["cluster"]["problem"]
        swap_installation(hosts, "beta", save_as="new", restore="old")
        start_plain(hosts, "beta")
        assert "beta was removed from the cluster" in ask(beta, Status())["cluster"]["problem"]
        assert not corosync.running(lab, "beta")
