"""Parsing and editing the HA files, and the timeouts that follow from corosync's."""

import pytest

from cluster.availability import resources, rules, settings, status
from cluster.availability.resources import Resource
from cluster.availability.timing import fence_delay_s
from cluster.corosync import conf
from cluster.model import Link, Node
from cluster.node.availability.membership import timing_of

RESOURCES = "vm: 100\n\tcomment Büro\n\tmax_restart 2\n\tstate enabled\n\nct: 101\n\tafter 100:5432\n\tfailback 0\n"
RULES = "node-affinity: web\n\tcomment a%3A b\n\tnodes alpha:2,beta\n\tresources vm:100\n\tstrict 1\n"
SAVED = {
    "as it is": str.encode,
    "Windows": lambda text: text.replace("\n", "\r\n").encode("utf-8-sig"),
    "UTF-16": lambda text: text.encode("utf-16"),
    "a code page": lambda text: text.encode("cp1252"),
    "blanks and comments": lambda text: ("# ours\n\n" + text.replace("\t", "    ").replace("\n", "  \n")).encode(),
    "capitals": lambda text: text.replace("vm:", "VM:").replace("state enabled", "State Enabled").encode(),
}


@pytest.mark.parametrize("how", SAVED)
def test_files_are_parsed_in_any_encoding(how: str) -> None:
    assert resources.parse(SAVED[how](RESOURCES)) == (
        {"vm:100": Resource(max_restart=2, comment="Büro"), "ct:101": Resource(failback=False, after=((100, 5432),))},
        [],
    )
    rule = rules.Rule("web", "node-affinity", ("vm:100",), {"alpha": 2, "beta": 0}, True, comment="a: b")
    assert rules.parse(SAVED[how](RULES)) == ((rule,), [])


def test_an_unknown_state_is_ignored_with_a_warning() -> None:
    found, notes = resources.parse(b"vm: 100\n\tstate stoped\n\nvm: web\n")
    assert found == {"vm:100": Resource("ignored")} and len(notes) == 2


def test_an_edit_preserves_unknown_keys_and_comments() -> None:
    changed = resources.changed(b"# ours\nvm: 100\n\tcolour red\n\nvm: 101\n", "vm:100", {"state": "Stopped"})
    assert changed == b"# ours\nvm: 100\n\tcolour red\n\tstate stopped\n\nvm: 101\n"


def test_a_rule_is_written_as_proxmox_ve_writes_it() -> None:
    values = {"resources": "vm:101", "nodes": "n2:1, n1:2", "strict": "1", "disable": "1", "comment": "a: ü"}
    assert rules.changed(b"", "web", "node-affinity", values) == (
        b"node-affinity: web\n\tcomment a%3A %C3%BC\n\tdisable\n\tnodes n1:2,n2:1\n\tresources vm:101\n\tstrict 1\n"
    )


def test_groups_become_rules() -> None:
    groups = b"group: east\n\tnodes alpha:2,beta\n\trestricted 1\n\tnofailback 1\n\ngroup: unused\n\tnodes beta\n"
    resources_cfg, rules_cfg = rules.from_groups(groups, b"vm: 100\n\tgroup east\n", b"")
    assert resources_cfg == b"vm: 100\n\tfailback 0\n"
    assert rules.parse(rules_cfg)[0] == (
        rules.Rule("ha-group-east", "node-affinity", ("vm:100",), {"alpha": 2, "beta": 0}, True),
    )


@pytest.mark.parametrize("threshold", ["25", "0.25"])
def test_a_threshold_is_a_percentage_or_a_fraction(threshold: str) -> None:
    read = settings.parse(f"crs: ha=Static,ha-auto-rebalance-threshold={threshold}\nha: shutdown_policy=odd\n".encode())
    assert read == settings.Settings(scheduler="static", threshold=0.25)


@pytest.mark.parametrize("data", [b"", b"{", b"[]", b'{"service_status": 5}', b"\xff"])
def test_a_corrupt_status_reads_as_none(data: bytes) -> None:
    assert status.read(data, status.Status) is None


@pytest.mark.parametrize("count", [3, 16, 32])
def test_a_lease_outlasts_a_change_of_membership_and_its_next_renewal(count: int) -> None:
    document = conf.new("office", Node("n1", 1, 1, (Link(0, "10.0.0.1"),)))
    for number in range(2, count + 1):
        document = conf.add_node(document, Node(f"n{number}", number, 1, (Link(0, f"10.0.0.{number}"),)))
    timing = timing_of(document)
    assert timing.change_s == pytest.approx(2.2 * (3 + 0.125 * (count - 2)))
    assert timing.lease_s > timing.renew_s + timing.change_s + 4
    assert count > 3 or timing.change_s + fence_delay_s(timing.lease_s, 4) < 27
