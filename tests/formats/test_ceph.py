"""Ceph's configuration syntax and its lists of monitors."""

import pytest

from cluster.formats import ceph_conf, ceph_monitors


def test_comments_quotes_escapes_and_continued_lines_are_read_as_ceph_does():
    text = "FSID=x\nfsid = AB\n[ osd ] ; c\na b = 1\na-b = '2' # c\nc = x\\;y;z\nd = 1,\\\n2\n[global]\ne = \"3\"\n"
    found = ceph_conf.parse(text)
    assert found == {"global": {"FSID": "x", "fsid": "AB", "e": "3"}, "osd": {"a_b": "2", "c": "x;y", "d": "1,2"}}
    assert ceph_conf.fsid_of(found) == "ab"
    assert [ceph_conf.invalid_line(text + more) for more in ("", "word\n", "[open\n", "= 1\n")] == [0, 11, 11, 11]


def test_the_most_specific_section_names_a_clients_monitors():
    names = ["client.admin", "client", "global"]
    for first, expected in enumerate(names):
        sections = {name: {"mon_host": name} for name in ("client.other", *names[first:])}
        assert ceph_conf.monitors_of(sections | {"mon.a": {"mon_addr": "a"}}, "admin") == expected


def test_monitors_are_written_as_cephs_tools_take_them():
    for given, written in {
        "10.0.0.1 10.0.0.2:6789;mon.example, 10.0.0.1": "10.0.0.1,10.0.0.2:6789,mon.example",
        "FD00:0::1 [fd00::2]:65535": "[fd00::1],[fd00::2]:65535",
        "[v2:10.0.0.1:3300/0,v1:10.0.0.1:6789/0],v1:10.0.0.2:6789": "10.0.0.1:3300,10.0.0.2:6789",
        "[v2:[fd00::1]:3300/0,v1:[fd00::1]:6789/0]": "[fd00::1]:3300",
    }.items():
        assert ceph_monitors.mon_host(given) == written
    for wrong in ("", "10.0.0.256", "a:65536", "-a", "[10.0.0.1]", " ".join(f"m{number}" for number in range(33))):
        with pytest.raises(ValueError):
            ceph_monitors.monitors(wrong)
