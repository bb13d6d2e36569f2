"""Membership changes on real corosync while the firewall drops everything that it can."""

import json
import sys

import pytest

from cluster.control.store_requests import StoreWrite
from cluster.control.token_requests import TokenCreate
from demo.visitor import eventually
from lab.hosts import Lab
from tests.scenarios.conftest import demo_of
from tests.scenarios.evidence import ask
from tests.scenarios.office import quicker
from tests.scenarios.steps import SOON_S, enable_firewall

pytestmark = [pytest.mark.corosync, pytest.mark.slow, pytest.mark.timeout(400)]
SEND = (
    "import socket, sys; s = socket.socket(socket.AF_INET, socket.SOCK_DGRAM); s.bind((sys.argv[1], 0));"
    " s.sendto(b'x', (sys.argv[2], 5405))"
)


def reaches_corosync(sender, source, receiver, dest):
    """Whether a packet passes the receiver's firewall, by counters before and after it."""
    commands = ["add table inet probe"]
    for name, priority in (("before", -10), ("after", 10)):
        commands += [
            f"add chain inet probe {name} {{ type filter hook input priority {priority}; }}",
            f"add rule inet probe {name} ip saddr {source} udp dport 5405 udp length 9 counter",
        ]
    assert receiver.command("nft", "; ".join(commands)).returncode == 0

    def counted(chain):
        return "packets 1 " in receiver.command("nft", f"list chain inet probe {chain}").stdout

    try:
        assert sender.command(sys.executable, "-c", SEND, source, dest).returncode == 0
        eventually("the packet arrives", lambda: counted("before"), SOON_S)
        return counted("after")
    finally:
        receiver.command("nft", "delete table inet probe")


def test_a_node_joins_and_links_change_while_strangers_cannot_reach_corosync():
    with demo_of("corosync", 2) as visit:
        lab, alpha, beta = Lab.at(str(visit.state / "lab")), visit["alpha"], visit["beta"]
        own, other = lab.address("alpha"), lab.address("beta")
        visit.create(link0=own)
        quicker(visit)
        for node in (alpha, beta):
            enable_firewall(node)
        assert not reaches_corosync(beta, other, alpha, own)

        for command, output in (("restart", ""), ("status", "Status: enabled/running")):
            alpha.command("nft", "delete table inet quire_firewall")
            assert alpha.tool("pve-firewall", command).strip() == output
            assert not reaches_corosync(beta, other, alpha, own)

        invitation = ask(alpha, TokenCreate("rack"))["invitation"]
        ran = beta.pvecm("check", "join", invitation, f"--link0={other}", "--output-format", "json", timeout_s=SOON_S)
        assert {row["severity"] for row in json.loads(ran.stdout) if row["code"] == "udp"} == {"ok"}, ran.stdout
        visit.join("beta", link0=other, may_warn=True)
        eventually("a member's link is open", lambda: reaches_corosync(beta, other, alpha, own), SOON_S)

        moved = f"alpha={lab.address('alpha', 1)},beta={lab.address('beta', 1)}"
        ran = alpha.pvecm("links", "set", f"--link1={moved}", "--at-once", timeout_s=SOON_S)
        assert ran.returncode == 0, ran.stdout + ran.stderr
        ask(beta, StoreWrite("after", b"the change"))

        beta.command("ip", "addr", "add", "10.77.0.99/24", "dev", "link0")
        assert not reaches_corosync(beta, "10.77.0.99", alpha, own)
