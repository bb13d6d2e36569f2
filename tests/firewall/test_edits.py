"""API changes to a firewall config, and the lines that are reported as ignored."""

import pytest

from cluster.errors import Conflict, InvalidInput, NotFound
from cluster.firewall.addresses import Names
from cluster.firewall.edits import Edit, apply
from cluster.firewall.file import parse
from cluster.firewall.findings import skipped_lines
from cluster.firewall.matches import ip_version
from tests.firewall.world import World

TEXT = b"[ALIASES]\none ::1\ntwo ::2\n[IPSET a] # few\n10.0.0.1\n10.0.0.2\n[RULES]\nIN DROP -p tcp\nOUT DROP\n"


def test_each_edit_changes_only_its_own_row():
    for edit, old, new in (
        (Edit("rules", "add", {"type": "in", "action": "accept"}), b"IN DROP", b"|IN ACCEPT\nIN DROP"),
        (Edit("rules", "change", {"proto": "", "enable": "0"}, "0"), b"IN DROP -p tcp", b"|IN DROP"),
        (Edit("rules", "remove", {}, "1"), b"OUT DROP", b""),
        (Edit("aliases", "change", {"cidr": "::3"}, "ONE"), b"::1", b"::3"),
        (Edit("entries", "remove", {}, "10.0.0.1/32", "A"), b"10.0.0.1", b""),
        (Edit("sets", "change", {"name": "b"}, "a"), b"IPSET a", b"IPSET b"),
    ):
        apply(file := parse(TEXT), "cluster", edit)
        assert file == parse(TEXT.replace(old, new)), edit
    for edit, error in (
        (Edit("rules", "remove", {}, "2"), NotFound),
        (Edit("sets", "remove", {}, "a"), Conflict),
        (Edit("aliases", "change", {"name": "Two"}, "one"), InvalidInput),
        (Edit("options", "change", {"policy_forward": "REJECT"}), InvalidInput),
    ):
        with pytest.raises(error):
            apply(parse(TEXT), "cluster", edit)


def test_enabled_lines_without_an_effect_are_reported():
    text = b"[OPTIONS]\ntcpflags: 1\nsmurfs: 0\n[RULES]\nFORWARD DROP\n|FORWARD ACCEPT\nIN DROP -i eno1\n"
    lines = skipped_lines(text, "guest", World({}).filters)
    assert all(words in line for words, line in zip(("tcpflags", "FORWARD DROP", "-i eno1"), lines, strict=True))


def test_a_rule_with_a_missing_alias_has_the_ip_version_of_its_other_address():
    assert ip_version({"source": "gone", "dest": "192.0.2.0/24"}, Names(parse(TEXT))) == 4
