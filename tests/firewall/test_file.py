"""A firewall's file: read as people save it, written again, and changed."""

import ipaddress
import random

import pytest

from cluster.errors import InvalidInput
from cluster.firewall.addresses import Names
from cluster.firewall.edits import Edit, apply
from cluster.firewall.file import parse, render
from cluster.firewall.findings import findings
from tests.firewall.world import World

TEXT = (
    "[OPTIONS]\n\nenable: 1\n\n[ALIASES]\n\noffice 192.0.2.0/24 # Büro\n\n[IPSET some] # few\n\noffice\n!192.0.2.7\n\n"
    "[RULES]\n\nIN SSH(ACCEPT) -source +some -log info\n|OUT DROP -p tcp -dport 25,587 # mail\nGROUP web -i vmbr0\n\n"
    "[group web]\n\nIN Web(ACCEPT)\n\n"
)
SAVED = {
    **{name: TEXT.encode(name) for name in ("utf-8", "utf-8-sig", "utf-16", "cp1252")},
    "pasted": TEXT.replace(" ", "\N{NO-BREAK SPACE}").encode(),
    "crlf": TEXT.replace("\n", " \r\n\t").encode(),
    "typed": TEXT.replace("[RULES]", "[ rules ]")
    .replace("OUT DROP -p", "out drop --proto")
    .replace(",", ", ")
    .encode(),
}


@pytest.mark.parametrize("how", SAVED)
def test_however_it_was_saved_it_is_written_the_same(how: str) -> None:
    assert render(parse(SAVED[how])).decode() == TEXT


def test_a_line_that_cannot_be_read_is_told_and_not_lost() -> None:
    file = parse(b"[RULES]\nIN ACCEPT -sorce 192.0.2.7\nIN DROP\n")
    assert file.notes == ["Line 2 is invalid and is ignored."]
    assert render(file) == b"# IN ACCEPT -sorce 192.0.2.7\n[RULES]\n\nIN DROP\n\n"


@pytest.mark.parametrize(("rule", "field"), [
    ("IN ACCEPT -source gone", "source"), ("IN ACCEPT -dport 22", "proto"), ("IN SSH(ACCEPT) -dport 23", "dport"),
    ("IN ACCEPT -p tcp -dport 9:1", "dport"), ('IN ACCEPT -i x";flush', "iface"), ("GROUP gone", "action"),
    ("IN ACCEPT -source 192.0.2.7 -dest ::1", "dest"), ("IN Nothing(ACCEPT)", "macro"),
    ("IN ACCEPT -p tcp -dport 65536", "dport"),
])  # fmt: skip
def test_a_wrong_rule_lets_nothing_through_and_its_field_is_named(rule: str, field: str) -> None:
    filters, file = World({"cluster.fw": f"[RULES]\n{rule}"}).filters, parse(f"[RULES]\n{rule}".encode())
    assert [list(each.errors) for each in findings(file, filters.context("cluster", file))] == [[field]]
    assert not any(step.rule for step in filters.of_node("in"))


def test_of_a_set_the_smallest_network_around_an_address_decides() -> None:
    for chance in map(random.Random, range(100)):
        networks = (ipaddress.ip_network((chance.randrange(64), chance.randint(26, 32)), False) for _ in range(8))
        signs = {each: chance.choice(("", "!")) for each in sorted(networks, key=lambda each: -each.prefixlen)}
        text = "[IPSET a]\n" + "".join(f"{sign}{each}\n" for each, sign in signs.items())
        found = [n for first, last in Names(parse(text.encode())).resolve("+a").four for n in range(first, last + 1)]
        around = {n: [sign for each, sign in signs.items() if ipaddress.ip_address(n) in each] for n in range(64)}
        assert found == [n for n, its in around.items() if its[:1] == [""]]


def test_what_is_typed_stays_in_its_field() -> None:
    file, rule = parse(b""), {"type": "in", "action": "drop"}
    apply(file, "cluster", Edit("rules", "add", rule | {"dport": "“80; 90 - 99”", "comment": "a\nIN ACCEPT"}))
    assert render(file) == b"[RULES]\n\n|IN DROP -dport 80,90-99 # a IN ACCEPT\n\n"
    with pytest.raises(InvalidInput):
        apply(file, "cluster", Edit("rules", "add", rule | {"source": "a#b"}))


@pytest.mark.parametrize(
    ("position", "to", "order"), [(0, 2, "out in group"), (2, 0, "group in out"), (0, 9, "out group in")]
)
def test_a_rule_is_moved_before_the_one_that_stood_there(position: int, to: int, order: str) -> None:
    apply(file := parse(TEXT.encode()), "cluster", Edit("rules", "change", {"moveto": str(to)}, str(position)))
    assert [rule["type"] for rule in file.rules] == order.split()
