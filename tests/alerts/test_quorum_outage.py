"""The delayed alert about a loss of quorum."""

from cluster.alerts.quorum_outage import QuorumOutage


def alerts(*lost_each_second, sent_at=None):
    outage = QuorumOutage()
    found = (
        outage.update("alpha", bool(lost), second, is_sent=second == sent_at)
        for second, lost in enumerate(lost_each_second)
    )
    return [each.sentence for each in found if each]


def test_an_outage_is_reported_once_after_quorum_returns():
    assert alerts(0, 1, 1, 1, 1, 1) == []
    assert alerts(0, 1, 1, 1, 1, 1, 0, 0) == [
        "alpha had no quorum from 00:00:01 UTC to 00:00:06 UTC. This notification was delayed."
    ]


def test_the_short_loss_of_quorum_during_a_join_raises_no_alert():
    assert alerts(0, 1, 0, 0, 0, 1, 1, 0) == []


def test_an_outage_that_was_reported_in_time_is_not_reported_again():
    (second_outage,) = alerts(1, 1, 1, 1, 1, 0, 1, 1, 1, 1, 1, 0, sent_at=3)
    assert "from 00:00:06" in second_outage
