"""The FORWARD chain's verdict on bridged traffic. `tests/node/checks/test_host_facts.py` compares with real packets."""

import pytest

from cluster.health.hosts.iptables import ForwardChain

DOCKER = """*filter
:FORWARD DROP [0:0]
:DOCKER-USER - [0:0]
-A FORWARD -j DOCKER-USER
-A FORWARD -j DOCKER-ISOLATION-STAGE-1
-A FORWARD -o docker0 -m conntrack --ctstate RELATED,ESTABLISHED -j ACCEPT
-A FORWARD -i docker0 ! -o docker0 -j ACCEPT
-A FORWARD -d 172.17.0.2/32 ! -i docker0 -o docker0 -p tcp -m tcp --dport 80 -j ACCEPT
-A DOCKER-ISOLATION-STAGE-1 -j RETURN
{}
-A DOCKER-USER -j RETURN
COMMIT
"""


@pytest.mark.parametrize(
    ("rule", "verdict"),
    [
        ("", "dropped"),
        ("-j ACCEPT", "accepted"),
        ("-i vmbr0 -o vmbr0 -j ACCEPT", "accepted"),
        ("-i vmbr+ -m physdev --physdev-is-bridged -j ACCEPT", "accepted"),
        ("! -i docker0 ! -o docker0 -j ACCEPT", "accepted"),
        ('-i vmbr0 -m comment --comment "say \\"-j DROP\\" here" -j ACCEPT', "accepted"),
        ("-i vmbr0 -m comment --comment -j -j ACCEPT", "accepted"),
        ("-i vmbr1 -j ACCEPT", "dropped"),
        ("-i vmbr0 ! -o vmbr0 -j ACCEPT", "dropped"),
        ("-m physdev ! --physdev-is-bridged -j ACCEPT", "dropped"),
        ("-m conntrack --ctstate RELATED,ESTABLISHED -j ACCEPT", "dropped"),
        ("-m conntrack --ctstate NEW -j ACCEPT", "dropped"),
        ("-m state --state NEW,ESTABLISHED -j ACCEPT", "accepted"),
        ("-p icmp -j ACCEPT", "dropped"),
        ('-i vmbr0 -j LOG --log-prefix "x"', "dropped"),
        ("-j RETURN\n-A DOCKER-USER -j ACCEPT", "dropped"),
        ("-g DOCKER-ISOLATION-STAGE-1\n-A DOCKER-USER -j ACCEPT", "dropped"),
        ("-j DOCKER-ISOLATION-STAGE-1\n-A DOCKER-USER -j ACCEPT", "accepted"),
        ("-j DOCKER-USER", "dropped"),
        ("-s 10.0.0.0/24 -j ACCEPT", "restricted"),
        ("-i vmbr0 -p tcp -m tcp --dport 22 -j ACCEPT", "restricted"),
    ],
)
def test_a_rule_of_the_administrator_in_dockers_chains(rule, verdict):
    assert ForwardChain(DOCKER.format(rule and f"-A DOCKER-USER {rule}")).verdict("vmbr0") == verdict


@pytest.mark.parametrize(
    ("saved", "verdict"),
    [
        ("", "accepted"),
        (":INPUT DROP [0:0]\n:FORWARD ACCEPT [0:0]\n-A FORWARD -s 10.0.0.9/32 -j DROP", "accepted"),
        (":FORWARD ACCEPT [0:0]\n-A FORWARD -j REJECT --reject-with icmp-host-prohibited", "dropped"),
    ],
)
def test_without_a_drop_policy_only_a_rule_for_all_traffic_counts(saved, verdict):
    assert ForwardChain(saved).verdict("vmbr0") == verdict
