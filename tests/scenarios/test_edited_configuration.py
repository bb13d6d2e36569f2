"""corosync.conf edited by hand at /etc/pve, on real corosync: what every engine runs, and what becomes of mistakes."""

from __future__ import annotations

import re
import urllib.request
from pathlib import Path

import pytest

from demo.visitor import TRUSTING, Visited, eventually
from tests.scenarios.healing import await_one_store
from tests.scenarios.office import Office

pytestmark = [pytest.mark.corosync, pytest.mark.slow, pytest.mark.timeout(300)]
SOON_S = 90.0
EARLIER_RELEASE = {"PYTHONPATH": str(Path(__file__).with_name("earlier_release"))}
PAGES = ("/", "/datacenter/cluster", "/datacenter/config", "/nodes/gamma", "/account")
# As administrators are used to: a copy is edited, and takes the place of the file in one step.
EDIT = "cd /etc/pve && sed '{change}' corosync.conf > corosync.conf.new && mv corosync.conf.new corosync.conf"


def engine_says(node: Visited, key: str) -> str:
    return node.command("corosync-cmapctl", "-g", key).stdout.rpartition("= ")[2].strip()


def version(node: Visited) -> int:
    return int(engine_says(node, "totem.config_version"))


def edit(node: Visited, change: str) -> str:
    """Change the file with sed, and raise its version; returns what mv said."""
    now = int(node.get("/cluster/config/totem")["config_version"])
    raised = f"s/config_version: {now}$/config_version: {now + 1}/;{change}"
    return node.command("sh", "-c", EDIT.format(change=raised)).stderr


def page(node: Visited, path: str) -> str:
    request = urllib.request.Request(f"{node.url}{path}", headers={"Cookie": "=".join(node.browser_cookie())})
    with urllib.request.urlopen(request, context=TRUSTING, timeout=30) as answer:
        return str(answer.read().decode())


def test_who_edits_the_configuration_at_the_mount_has_every_engine_read_it(office: Office) -> None:
    now = version(office["alpha"])
    assert edit(office["beta"], "") == ""
    for node in office.nodes:
        eventually("its engine runs it", lambda at=node: version(at) == now + 1, SOON_S)
    await_one_store(office.nodes, SOON_S)


def test_a_comment_behind_secauth_cannot_switch_encryption_off(office: Office) -> None:
    alpha = office["alpha"]
    now = version(alpha)
    assert "Bad message" in edit(alpha, "s/secauth: on/secauth: on  # note/")
    log = " ".join(row["msg"] for row in alpha.get("/cluster/log", max=20))
    assert re.search(r"rejected a change to corosync\.conf .* Line \d+ gives secauth the value “on  # note”", log)
    for node in office.nodes:
        assert (version(node), engine_says(node, "totem.secauth")) == (now, "on")
        assert "\nSecure auth:      on\n" in node.pvecm("status").stdout


def test_a_member_with_an_unreadable_configuration_says_so_everywhere_and_stays_a_member(office: Office) -> None:
    alpha, gamma = office["alpha"], office["gamma"]
    sound = alpha.command("cat", "/etc/pve/corosync.conf").stdout
    gamma.kill()
    gamma.start_again(EARLIER_RELEASE)
    eventually("it can write again", lambda: gamma.command("touch", "/etc/pve/datacenter.cfg").returncode == 0, SOON_S)
    assert edit(gamma, "s/^totem {/totem/") == "", "an earlier release takes it"
    gamma.kill()
    gamma.start_again()  # it holds to its own copy from now on, the others to what they have read
    wrong = re.compile(
        r"corosync\.conf, line \d+: expected a section.* Version \d+ stays in effect until the file is fixed\."
    )
    for node in (alpha, gamma):
        eventually("it says so", lambda at=node: wrong.search(at.pvecm("status").stderr.replace("\n", " ")), SOON_S)
        assert "Name:             office" in node.pvecm("status").stdout
        for path in PAGES:
            shown = page(node, path)
            assert wrong.search(shown), f"{node.name}{path}"
            assert "Standalone node" not in shown
        [button] = re.findall(r"<button[^>]*hx-get=\"[^\"]*create[^>]*>", page(node, "/datacenter/cluster"))
        assert " disabled " in button
        assert "already a member of the cluster office" in node.pvecm("create", "another").stderr
    eventually("all are members", lambda: alpha.online() == {"alpha", "beta", "gamma"}, SOON_S)
    mended = re.sub(r"config_version: (\d+)", lambda found: f"config_version: {int(found[1]) + 2}", sound)
    alpha.command("sh", "-c", 'printf %s "$1" > /etc/pve/corosync.conf', "sh", mended)
    for node in office.nodes:
        eventually("it is content", lambda at=node: "corosync.conf" not in at.pvecm("status").stderr, SOON_S)
    await_one_store(office.nodes, SOON_S)


def test_a_misspelt_name_that_was_corrected_lets_the_node_back(office: Office) -> None:
    alpha, gamma = office["alpha"], office["gamma"]
    assert edit(alpha, "s/name: gamma/name: gama/") == ""
    said = "corosync.conf lists gamma under a different name, gama. Correct the name in the file."
    for node in (alpha, gamma):
        eventually("it says so", lambda at=node: said in at.pvecm("status").stderr.replace("\n", " "), SOON_S)
    assert edit(gamma, "s/name: gama/name: gamma/") == "", "it can write as before"
    for node in office.nodes:
        eventually("it is content", lambda at=node: "gama" not in at.pvecm("status").stderr, SOON_S)
    await_one_store(office.nodes, SOON_S)


def test_a_node_whose_entry_was_gone_comes_back_with_it(office: Office) -> None:
    alpha, gamma = office["alpha"], office["gamma"]
    entry = r"/^  node {/{:a;N;/\n  }/!ba;/name: gamma/d}"
    before = alpha.command("cat", "/etc/pve/corosync.conf").stdout
    assert edit(alpha, entry) == ""
    left_out = "corosync.conf no longer lists gamma, although the node was not removed."
    eventually("gamma says so", lambda: left_out in page(gamma, "/"), SOON_S)
    now = int(alpha.get("/cluster/config/totem")["config_version"])  # its engine may not have read that yet
    again = re.sub(r"config_version: \d+", f"config_version: {now + 1}", before)
    assert alpha.command("sh", "-c", 'printf %s "$1" > /etc/pve/corosync.conf', "sh", again).returncode == 0
    eventually("gamma is back", lambda: alpha.online() == gamma.online() == {"alpha", "beta", "gamma"}, SOON_S)
    await_one_store(office.nodes, SOON_S)
