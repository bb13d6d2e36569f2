"""Running a cluster from a real Chromium: the shell, updates, certificates, removing a node and adding a witness."""

import re
from urllib.parse import urlsplit

import pytest
from playwright.sync_api import expect

from cluster.control.pinned import probe_fingerprint
from cluster.version import VERSION
from demo import pages
from demo.machines import COUNTER, Machine, lab_of
from demo.visitor import eventually
from lab import libvirt, pebble
from tests.browser.actions import SOON_S, at, opened, opened_by, run_task, send
from tests.browser.life import signed_in_again
from tests.browser.menus import action
from tests.browser.site import go
from tests.scenarios.conftest import hosts_with_libvirt
from tests.scenarios.consoles import heard, shell

pytestmark = [pytest.mark.browser, pytest.mark.corosync, pytest.mark.slow, pytest.mark.timeout(400)]
REFUSAL = """path => new Promise((resolve) => {
  new WebSocket(`wss://${location.host}${path}`).onmessage = (event) => resolve(JSON.parse(event.data).code);
})"""


@pytest.fixture(scope="module")
def hosts():
    with hosts_with_libvirt(3) as here:
        yield here


@pytest.fixture(scope="module")
def counter(hosts):
    """A VM that writes to a local disk on gamma."""
    return Machine(hosts.first, 100).create(image=COUNTER, name="web").migrate(hosts["gamma"])


def test_root_gets_a_shell_on_another_node_and_the_cluster_log_records_it(hosts, visitor):
    page = at(visitor, hosts, "alpha", "/nodes/beta/shell")
    frame = page.frame_locator("iframe")
    screen, keyboard = frame.locator(".xterm-rows"), frame.get_by_label("Terminal input")
    expect(screen).to_contain_text("root@beta")
    keyboard.press_sequentially("unset HISTFILE; echo $(id -un)-$(hostname)-$(stty size); head -1 | od -tx1\n")
    expect(screen).to_contain_text(f"root-beta-{screen.locator('> div').count()} ")
    keyboard.press_sequentially("ü\n")
    expect(screen).to_contain_text("c3 bc 0a")
    keyboard.press_sequentially("exit\n")
    expect(frame.locator("#console-note")).to_contain_text("The shell has ended.")
    log = go(page, f"{hosts.first.url}/datacenter/log").locator("#content")
    expect(log).to_contain_text("opened a root shell on beta")
    expect(log).to_contain_text("closed the root shell on beta")
    with shell(hosts.first, "gamma") as line:
        heard(line, b"# ")
        line.send(b"1:132:43:0:26:unset HISTFILE; stty size\r")
        heard(line, b"43 132")


def test_another_user_needs_the_privilege_and_then_gets_a_login_prompt(hosts, visitor):
    alpha, page, grant = hosts.first, visitor(), {"path": "/nodes/beta", "roles": "PVESysAdmin", "users": "alice@pve"}
    alpha.post("/access/users", userid="alice@pve", password="alice's password")
    alpha.put("/access/acl", path="/", roles="PVEAuditor", users="alice@pve")
    form = {"username": "alice", "realm": "pve", "password": "alice's password"}
    page.request.post(f"{alpha.url}/session/sign-in", form=form, max_redirects=0)
    expect(go(page, f"{alpha.url}/nodes/beta/shell").locator("#content")).to_contain_text("Requires Sys.Console")
    assert page.evaluate(REFUSAL, "/shells/beta") == "forbidden"

    alpha.put("/access/acl", **grant)
    eventually("it is allowed", lambda: page.goto(f"{alpha.url}/shells/beta").ok, SOON_S)
    expect(page.locator(".xterm-rows")).to_contain_text("beta login:")
    alpha.put("/access/acl", delete=1, **grant)
    expect(page.locator("#console-note")).to_contain_text("no longer have access")
    eventually("login ends", lambda: hosts["beta"].command("pgrep", "-x", "login").returncode, SOON_S)


@pytest.mark.exhaustive
def test_notes_and_time_zone_are_edited_and_a_reboot_shows_its_effect(hosts, counter, visitor):
    page = at(visitor, hosts, "alpha", "/nodes/gamma/options")
    for label, typed, shown in (
        ("Notes", "Rack 4\n<b>100%</b>", "<b>100%</b>"),
        ("Time zone", "asia/tokyo", "Asia/Tokyo"),
    ):
        row = page.get_by_role("row", name=label)
        dialog = opened_by(row.get_by_role("button"))
        dialog.get_by_label(label).fill(typed)
        send(dialog)
        expect(row).to_contain_text(shown)
    expect(go(page, f"{hosts.first.url}/nodes/gamma").get_by_role("region", name="Notes")).to_contain_text("Rack 4")
    dialog = opened_by(action(page.locator(".page-head"), "Reboot"))
    expect(dialog).to_contain_text("The cluster keeps quorum")
    expect(dialog).to_contain_text("100 web Shuts down and stays off.")
    send(dialog)


@pytest.mark.exhaustive
def test_the_cluster_is_updated_while_a_vm_keeps_running(hosts, counter, visitor):
    count, _ = counter.check()
    page = at(visitor, hosts, "alpha", "/datacenter/updates")
    expect(page.get_by_text("Security updates")).to_have_count(3)
    dialog = opened(page, "Update cluster")
    expect(dialog).to_contain_text("gamma · 3 packages · 1 guest migrates")
    send(dialog)
    expect(page.locator("#rolling-update").get_by_role("status")).to_have_text("Completed", timeout=1000 * SOON_S)
    expect(page.get_by_text("Up to date")).to_have_count(3)
    expect(opened_by(action(page.locator("#turn-beta"), "Install updates"))).to_contain_text("Setting up openssl")
    later, lost = counter.check()
    assert later > count and not lost


def test_updates_shows_the_version_of_quire_and_not_the_compatibility_string(hosts, visitor):
    versions = at(visitor, hosts, "alpha", "/nodes/beta/updates").locator("#sheet-versions")
    expect(versions).to_contain_text(VERSION)
    expect(versions).to_contain_text(hosts.first.get("/nodes/beta/status")["kversion"])
    expect(versions).not_to_contain_text("pve-manager")


@pytest.mark.exhaustive
def test_a_certificate_is_issued_and_renewed(hosts, visitor, tmp_path_factory):
    lab, alpha = lab_of(hosts), hosts.first
    enter = ["nsenter", "--net", "--target", str(lab.init_pid("alpha"))]
    with pebble.pebble(tmp_path_factory.mktemp("ca"), enter) as trusted:
        lab.path("alpha", "/etc/ssl/certs/ca-certificates.crt").write_bytes(trusted.read_bytes())
        page = at(visitor, hosts, "alpha", "/datacenter/acme")
        dialog = opened(page, "Register account")
        dialog.get_by_label("Email").fill("admin@example.com")
        dialog.get_by_label("Certificate authority").select_option("custom")
        dialog.get_by_label("Directory URL").fill(pebble.DIRECTORY)
        page.keyboard.press("Tab")
        dialog.get_by_label("I accept the terms of service").check()
        run_task(dialog)
        expect(page.locator("#sheet-accounts")).to_contain_text("admin@example.com")

        dialog = opened(go(page, f"{alpha.url}/datacenter/acme/plugins"), "Add plugin")
        typed = {"Name": "office", "Server": "127.0.0.1", "Port": pebble.DNS_PORT, "Validation delay (seconds)": 0}
        for label, value in (typed | {"TSIG key name": pebble.KEY_NAME, "TSIG secret": pebble.KEY_SECRET}).items():
            dialog.get_by_label(label, exact=True).fill(str(value))
        send(dialog)
        send(opened(page, "Edit"))  # which must keep the secret

        go(page, f"{alpha.url}/nodes/alpha/certificates")
        for name, plugin in (("alpha", "standalone"), ("typo", "standalone"), ("inner", "office")):
            dialog = opened(page, "Add domain")
            dialog.get_by_label("Domain", exact=True).fill(f"{name}.{pebble.ZONE}")
            dialog.get_by_label("Challenge").select_option(plugin)
            send(dialog)
        send(opened_by(page.get_by_role("button", name=re.compile("^Remove: typo"))))
        served = []
        for button in ("Order certificate", "Renew"):
            run_task(opened(page, button))
            served.append(probe_fingerprint(urlsplit(alpha.url).hostname))
            expect(page.get_by_role("row", name="pveproxy-ssl.pem")).to_contain_text(served[-1])
    issued = alpha.get("/nodes/alpha/certificates/info")[-1]
    assert served[0] != served[1] and "Pebble" in issued["issuer"]
    assert sorted(issued["san"]) == [f"alpha.{pebble.ZONE}", f"inner.{pebble.ZONE}"]


@pytest.mark.exhaustive
def test_a_node_with_a_running_guest_is_removed_and_returns_as_a_witness(hosts, counter, visitor):
    alpha, gamma, lab = hosts.first, hosts["gamma"], lab_of(hosts)
    gamma.post("/nodes/gamma/storage/local/content", vmid=999, filename="vm-999-disk-0.raw", size="1M")
    count, _ = counter.check()
    page = at(visitor, hosts, "alpha", "/nodes/gamma")
    dialog = opened(page, "Remove from cluster")
    plan, evacuate = dialog.locator("#evacuation"), dialog.get_by_label("Migrate guests")
    evacuate.uncheck()
    expect(plan).to_contain_text("vm-100-disk-0")
    evacuate.check()
    expect(plan).to_contain_text("100 web →")
    expect(plan.locator(".plan-list code")).to_have_text(["local:999/vm-999-disk-0.raw"])
    dialog.get_by_label("Type gamma to confirm").fill("gamma")
    dialog.locator("[type=submit]").click()
    expect(dialog).to_contain_text("VM 100 is now on", timeout=1000 * SOON_S)
    signed_in_again(page, hosts.password)
    pages.await_task(page, SOON_S)
    eventually("gamma is removed", lambda: len(alpha.sign_in().get("/nodes")) == 2, SOON_S)
    page.close()
    (home,) = (name for name in hosts.nodes if 100 in libvirt.machines(lab, name))
    later, lost = Machine(hosts[home], 100).check()
    assert home != "gamma" and later > count and not lost

    assert gamma.pvecm("leave", timeout_s=SOON_S).returncode == 0
    page = at(visitor, hosts, "alpha", "/datacenter/cluster")
    expect(page.locator("#two-nodes")).to_contain_text("no automatic failover")
    information = opened(page, "Add witness node").locator("textarea").first.input_value()
    dialog = opened(at(visitor, hosts, "gamma", "/datacenter/cluster"), "Join Cluster")
    dialog.get_by_label("Information", exact=True).fill(information)
    expect(dialog.locator("#join-caption")).to_contain_text("office")
    dialog.locator("[name=password]").fill(hosts.password)
    dialog.get_by_label("Role").select_option("witness")
    dialog.locator("footer [type=submit]").click()
    expect(page.locator("#node-state-gamma")).to_contain_text("Witness node", timeout=1000 * SOON_S)
