"""The failure simulator's report where votes, and not nodes, decide."""

from cluster.health.what_if import report, scenario
from cluster.health.what_if.outcome import Configured, simulate
from cluster.health.what_if.quorum import Options
from cluster.model import Node


def test_the_level_the_spare_votes_and_the_next_step():
    for votes, options, typed, levels, words in [
        ((1, 1, 1, 1, 1), {}, {}, "good good", "2 more votes"),
        ((1, 1, 1, 1, 1), {}, {"off": "e"}, "warning good", "1 more vote "),
        ((1, 1, 1, 1, 1), {}, {"off": "e", "split": "d"}, "warning good bad", "Start e and repair the links to d"),
        ((1, 1, 1), {}, {"off": "c"}, "warning good", "do not take another node offline"),
        ((1, 1, 2, 3), {}, {"off": "b,c,d"}, "bad bad", "Bring d back"),
        ((1, 1, 1, 1), {}, {"off": "a,b,c,d"}, "bad", "Bring a, b and c back"),
        ((1, 1, 3), {}, {"split": "c"}, "warning good bad", "c keeps quorum"),
        ((1, 1), {"two_node": True}, {"off": "b"}, "bad warning", "1 of the 2 required"),
        ((1, 1, 1), {"wait_for_all": True}, {"off": "c", "anew": True}, "warning warning", "no corosync quorum"),
    ]:
        nodes = tuple(Node("abcde"[n], n + 1, count, ()) for n, count in enumerate(votes))
        outcome = simulate(configured := Configured(nodes, Options(**options)), scenario.read(nodes, **typed))
        found = report.describe(configured, outcome)
        assert [found.level, *map(report.level_of, outcome.sides)] == levels.split() and words in str(found), typed
