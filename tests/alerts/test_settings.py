"""Rules, targets, silences and templates: what is taken, and what is refused with a reason."""

from __future__ import annotations

import json

import pytest

from cluster.alerts import settings
from cluster.alerts.condition import Condition
from cluster.alerts.settings import check, read
from cluster.alerts.templates import DEFAULT, VALUES, fill
from cluster.errors import InvalidInput
from cluster.formats.sections import Section, render

ROOT = "https://hooks.example/x"


def faults(kind: str, name: str = "ops", **given: str) -> dict[str, str]:
    try:
        check(Section(kind, name, given))
    except InvalidInput as error:
        return dict(error.fields)
    return {}


def test_whole_settings_are_taken() -> None:
    assert faults("webhook", url=ROOT, template=DEFAULT, comment="us") == {}
    assert faults("smtp", server="mail.example", to="a@b.c,d@e.f", mode="tls", **{"from": "q@b.c"}) == {}
    assert faults("rule", "latency", threshold="20") == faults("silence", until="2000000000", about="disk") == {}


@pytest.mark.parametrize(
    "url",
    ["ftp://a/b", "https://user:secret@a/", "https://a/#x", "https:///x", "file:///etc/passwd", "https://a\\b/", "x"],
)
def test_an_address_with_something_hidden_in_it_is_refused(url: str) -> None:
    assert set(faults("webhook", url=url)) == {"url"}


def test_a_line_end_cannot_smuggle_in_a_header_or_a_section() -> None:
    assert set(faults("ntfy", url=ROOT, comment="a\nwebhook: evil")) == {"comment"}
    assert "to" in faults("smtp", server="m.example", to="a@b.c\r\nBcc: x@y.z", **{"from": "q@b.c"})


def test_what_is_missing_or_unknown_is_named() -> None:
    assert set(faults("smtp", server="m")) == {"from", "to"}
    assert set(faults("rule", "nonsense")) == {"id"}
    assert set(faults("gotify", url=ROOT, template="{}")) == {"template"}


def test_a_template_puts_values_in_their_places_and_does_nothing_else() -> None:
    nasty = 'quote " backslash \\ line\nend {{ title }} <b>'
    whole = json.loads(fill(DEFAULT, dict.fromkeys(VALUES, nasty)))
    assert whole["text"] == whole["title"] == nasty
    assert set(faults("webhook", url=ROOT, template='{"a": "{{ password }}"}')) == {"template"}
    assert set(faults("webhook", url=ROOT, template='{"a": {{ title }}')) == {"template"}


def test_a_silence_holds_for_its_kind_and_node_until_it_ends() -> None:
    silence = Section("silence", "s", {"about": "disk", "node": "beta", "until": "1000"})
    kept = read(render([silence]))
    one = Condition("disk/beta", "disk", "beta", "")
    assert kept.is_silenced(one, 999) and not kept.is_silenced(one, 1000)
    assert not kept.is_silenced(Condition("disk/alpha", "disk", "alpha", ""), 1)
    assert not kept.is_silenced(Condition("clock/beta", "clock", "beta", ""), 1)


def test_a_damaged_file_is_no_settings_and_the_usual_thresholds() -> None:
    assert read(b"\x00\xffnonsense").sections == ()
    assert read(None).thresholds["latency"] == 10
    assert read(b"rule: latency\n\tthreshold 25\n").thresholds["latency"] == 25


def test_a_rule_overrides_only_its_own_documented_default():
    found = read(b"rule: guest-cpu\n\tthreshold 80\n\tduration 30\nrule: disk\n\tdisable\n\tseverity info\n")
    assert read(None).thresholds == {
        "latency": 10,
        "disk": 95,
        "storage-full": 90,
        "certificate": 14,
        "clock": 10,
        "node-cpu": 90,
        "node-memory": 95,
        "guest-cpu": 95,
        "guest-memory": 90,
        "guest-filesystem": 90,
    }
    assert found.thresholds == read(None).thresholds | {"guest-cpu": 80}
    assert found.durations == {"node-cpu": 15, "node-memory": 15, "guest-cpu": 30, "guest-memory": 15}
    assert [(found.is_off(kind), found.severity(kind)) for kind in ("disk", "guest-cpu", "quorum-lost")] == [
        (True, "info"), (False, "warning"), (False, "critical"),
    ]  # fmt: skip


def test_each_value_is_checked_at_its_limits():
    for kind, name, key, valid, invalid in (
        ("rule", "node-cpu", "threshold", "100", "101"), ("rule", "node-cpu", "threshold", "1", "0"),
        ("rule", "node-cpu", "duration", "1440", "1441"), ("rule", "latency", "threshold", "500", "5.5"),
        ("rule", "disk", "severity", "critical", "error"), ("silence", "s", "about", "disk", "disks"),
        ("silence", "s", "vmid", "100", "web"), ("smtp", "s", "mode", "insecure", "ssl"),
        ("smtp", "s", "server", "fd00::1", "a/b"), ("smtp", "s", "from", "a@b", "a@b,c@d"),
        ("smtp", "s", "to", "a@b, c@d", "a@b,c"), ("ntfy", "s", "pool", "a/b,c", ","),
        ("ntfy", "s", "min-severity", "info", "all"), ("ntfy", "s", "url", "http://a:1", "http://a:0"),
    ):  # fmt: skip
        assert [key in faults(kind, name, **{key: each}) for each in (valid, invalid)] == [False, True], key
    assert set(faults("rule", "guest-filesystem", duration="5")) == {"duration"}


def test_the_smtp_port_follows_the_encryption():
    for given, mode, port in (
        ({}, "starttls", "587"), ({"mode": "tls"}, "tls", "465"), ({"mode": "insecure"}, "insecure", "25"),
        ({"port": "2525"}, "starttls", "2525"),
    ):  # fmt: skip
        assert settings.addresses(Section("smtp", "s", given | {"server": "M.example"})) == {(mode, "m.example", port)}


def test_a_silence_for_a_guest_covers_no_other_and_is_deleted_with_it():
    other = b"silence: b\n\tuntil 9\n\tvmid 1000\n"
    data = b"silence: a\n\tuntil 9\n\tvmid 100\n\n" + other
    alerts = [Condition(key, "guest-cpu", "beta", "") for key in ("guest-cpu/100", "guest-cpu/101", "node-cpu/beta")]
    assert [read(data).is_silenced(each, 1) for each in alerts] == [True, False, False]
    assert settings.without_guest(data, 100) == other


def test_a_node_that_leaves_disables_only_its_heartbeats():
    assert settings.with_disabled_heartbeats(b"heartbeat: a\nntfy: a\n") == b"heartbeat: a\n\tdisable 1\nntfy: a\n"
