"""Only the committed nodelist decides which nodes may write, regardless of corosync's expected votes."""

from __future__ import annotations

from cluster.health.what_if import quorum
from cluster.health.what_if.quorum import Options
from cluster.replica.effects import NotSent
from cluster.replica.replica import Phase
from tests.replica.harness import ALPHA, BETA, GAMMA, Cluster


def test_lowering_the_expected_votes_allows_no_write() -> None:
    cluster = Cluster(ALPHA, BETA, GAMMA)
    cluster.form()
    cluster.change_view((ALPHA,), (BETA, GAMMA))
    cluster.settle()
    forced = quorum.decide({ALPHA: 1, BETA: 1, GAMMA: 1}, {ALPHA}, Options(expected_votes=1))
    assert forced.quorate  # for corosync, after `pvecm expected 1`
    outcome = cluster.write(ALPHA, "user.cfg", b"forced")
    assert isinstance(outcome, NotSent) and outcome.code == "no-quorum"
    assert cluster[ALPHA].phase is Phase.READ_ONLY and cluster[ALPHA].read("user.cfg") is None
    assert "1 of the 2 votes needed to write are present" in outcome.message
