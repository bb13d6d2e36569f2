"""What each part of a rule matches. test_kernel.py shows that the kernel agrees with these verdicts."""

import pytest

from cluster.firewall.protocols import TCP, UDP
from cluster.firewall.verdicts import Packet
from tests.firewall.world import ON, World

PACKET = {"source": "10.1.0.1", "dest": "10.2.0.1", "proto": TCP, "port": 80}


@pytest.mark.parametrize(
    ("condition", "other_nic", "difference"),
    [
        ("-i net0", "tap100i1", {}),
        ("-source 10.1.0.0/16", "tap100i0", {"source": "10.3.0.1"}),
        ("-dest 10.2.0.0/16", "tap100i0", {"dest": "10.3.0.1"}),
        ("-p tcp", "tap100i0", {"proto": UDP}),
        ("-p tcp -dport 80", "tap100i0", {"port": 81}),
    ],
)
def test_a_rule_accepts_only_what_meets_its_condition(condition, other_nic, difference):
    world = World({"100.fw": f"{ON}policy_in: DROP\n[RULES]\nIN ACCEPT {condition}\n"})
    assert world.verdict("outside", "tap100i0", Packet(*PACKET.values())) == "ACCEPT"
    assert world.verdict("outside", other_nic, Packet(*(PACKET | difference).values())) == "DROP"
