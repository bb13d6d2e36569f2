"""What one target refused is sent to that one again, for a while, and not once something newer was sent."""

from __future__ import annotations

from cluster.alerts.condition import Condition
from cluster.alerts.dispatch import TRIES_MAX, Mark, Send
from cluster.alerts.notification import Notification
from cluster.alerts.retries import RETRIED_MAX, Retries, Retry
from cluster.formats.sections import Section

OPS = Section("smtp", "ops", {"to": "bob@b.example"})
GONE = Condition("node-gone/gamma", "node-gone", "gamma", "Node gamma is offline.")
RAISED = {GONE.key: Mark(GONE.key, "raised", 0.0)}


def message(word: str = "raised", condition: Condition = GONE) -> Notification:
    return Notification((Send(word, condition, 0.0),))


def test_it_is_tried_again_after_a_wait_that_grows_and_then_given_up() -> None:
    retries, waits, now_s = Retries(), [], 0.0
    assert retries.add(Retry(message(), (OPS,)), now_s)
    while True:
        began_s = now_s
        while not (due := retries.due(now_s, RAISED)):
            now_s += 1
        waits.append(now_s - began_s)
        if not retries.add(due[0], now_s):
            break
    assert waits[:3] == [5, 10, 20] and len(waits) == TRIES_MAX - 1
    assert retries.due(now_s + 10_000, RAISED) == []


def test_nobody_is_told_of_what_is_over_by_then() -> None:
    retries = Retries()
    retries.add(Retry(message(), (OPS,)), 0.0)
    assert retries.due(5, {GONE.key: Mark(GONE.key, "sending-over", 3.0)}) == []
    assert retries.due(5000, RAISED) == []


def test_there_is_an_end_to_how_many_are_kept() -> None:
    retries = Retries()
    assert all(retries.add(Retry(message(), (OPS,)), 0.0) for _ in range(RETRIED_MAX))
    assert not retries.add(Retry(message(), (OPS,)), 0.0)
    assert len(retries.due(5, RAISED)) == RETRIED_MAX
