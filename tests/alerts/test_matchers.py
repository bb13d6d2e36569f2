"""Which targets receive an alert, by Proxmox VE's matchers."""

from datetime import datetime

import pytest

from cluster.alerts import lists, matchers, settings
from cluster.alerts.condition import Condition
from cluster.alerts.dispatch import Send
from cluster.alerts.routing import Subject, routed, targets_of
from cluster.formats.sections import Section

FRIDAY_NOON = datetime(2027, 1, 8, 12).timestamp()
BACKUP = Condition("backup-failed/pve1/daily", "backup-failed", "pve1", "")


def receivers(text, condition=BACKUP):
    return [each.name for each in targets_of(condition, Subject(), settings.read(text.encode()), FRIDAY_NOON)]


@pytest.mark.parametrize(
    ("rules", "is_match"),
    [
        ("", True), ("invert-match 1", True), ("disable 1", False),
        ("match-severity warning, error", True), ("match-severity warning", False),
        ("match-field exact:type=fencing, vzdump", True), ("match-field exact:job-id=dai", False),
        ("match-field regex:job-id=^dai", True), ("match-field regex:hostname=^pve[2-9]$", False),
        ("match-field regex:other=.*", False), ("match-field nonsense", False),
        ("match-calendar mon..fri 9-17", True), ("match-calendar 8:00-12:00", False), ("match-calendar 12-12:01", True),
        ("match-calendar sat..thu 0-24", False), ("match-calendar Sun,Thursday..Sat 0-24", True),
        ('match-severity ["error", "info"]', False), ('match-severity ["error", "info"];mode any', True),
        ("match-severity info;invert-match 1", True), ("match-severity error;invert-match 1", False),
    ],
)  # fmt: skip
def test_rules(rules, is_match):
    matcher = "".join(f"\t{line}\n" for line in rules.split(";"))
    assert receivers(f"ntfy: a\nmatcher: m\n\ttarget a\n{matcher}") == ["a"] * is_match


def test_a_target_without_a_matcher_keeps_its_own_routing_and_one_with_a_matcher_needs_both():
    targets = "ntfy: own\nntfy: idle\n\tmatchers-only 1\nntfy: twice\nntfy: pager\n\tmin-severity critical\n"
    rules = "matcher: a\n\ttarget twice,pager\nmatcher: b\n\ttarget twice\nmatcher: c\n\ttarget twice\n\tdisable\n"
    assert receivers(targets + rules) == ["own", "twice"]


def test_failed_backups_are_errors_unless_their_rule_has_a_severity():
    config = "ntfy: a\nmatcher: m\n\ttarget a\n\tmatch-severity error\n\tmatch-field exact:type=vzdump\n"
    for task, expected in (("vzdump", ["a"]), ("qmstart", [])):
        key = f"task-failed/UPID:pve1:1:1:1:{task}:100:root@pam:"
        assert receivers(config, Condition(key, "task-failed", "pve1", "")) == expected
    assert receivers(config + "rule: backup-failed\n\tseverity warning\n") == []


def test_a_resolution_at_night_follows_its_alert_of_the_day():
    current = settings.read(b"ntfy: a\nmatcher: m\n\ttarget a\n\tmatch-calendar 9-17\n")
    due = [Send(word, BACKUP, FRIDAY_NOON) for word in ("raised", "over")]
    routes = routed(due, current, lambda _: Subject(), FRIDAY_NOON + 10 * 3600)
    assert [(each.word, len(targets)) for each, targets in routes] == [("raised", 0), ("over", 1)]


def test_rules_that_cannot_be_applied_are_refused():
    patterns = ("(", r"(a)\1", "(?=a)", "a*+", "[[:digit:]]", "(?a)(?u)", "(a+){9999}")
    for key, texts in {
        "match-field": ("type=a", *(f"regex:type={each}" for each in patterns)),
        "match-severity": ("critical", "error,"),
        "match-calendar": ("22-6", "mon", "9-25", "9:60-10", "noon 9-10"),
    }.items():
        assert [text for text in texts if not matchers.fault(key, lists.packed([text]))] == []
    usual = [f"regex:type={each}" for each in (r"^.+\.example\.com$", "(?i)^(web|db)-[0-9]+(-test)?$", "^.*a.*b.*$")]
    settings.check(Section("matcher", "m", {"match-field": lists.packed(usual)}))
