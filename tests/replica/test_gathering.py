"""While a message of its own is not committed, a node gathers what it is asked for the next one, and not for long."""

from __future__ import annotations

from cluster.replica.effects import Done, NotSent, SetTimer
from cluster.replica.events import Expired
from cluster.replica.messages import Append
from cluster.replica.operations import Write
from cluster.replica.proposals import BATCH_BYTES_MAX
from cluster.replica.writes import BATCH_DELAY_MS, BATCH_TIMER
from tests.replica.table import ALPHA, BETA, GAMMA, Table


def with_one_under_way() -> Table:
    """Alpha's message is in everybody's log, and on no disk but its own."""
    table = Table(ALPHA, BETA, GAMMA)
    table.form()
    table[BETA].disk_works = table[GAMMA].disk_works = False
    table.propose(ALPHA, Write("motd", b"first"))
    table.settle()
    return table


def ask(table: Table, count: int, size: int = 1) -> list[str]:
    return [table.propose(ALPHA, Write(f"file-{number}", bytes(size))) for number in range(count)]


def to_be_sent(table: Table) -> list[int]:
    return [len(message.bodies) for message in table[ALPHA].said() if isinstance(message, Append)]


def test_a_lone_change_leaves_at_once_and_sets_no_timer() -> None:
    assert SetTimer(BATCH_TIMER, BATCH_DELAY_MS) not in with_one_under_way()[ALPHA].effects


def test_what_is_asked_meanwhile_leaves_together_when_the_last_message_is_committed() -> None:
    table = with_one_under_way()
    ask(table, 5)
    assert to_be_sent(table) == []
    table.flush(BETA)
    table.deliver_one(BETA)
    assert to_be_sent(table) == [5]


def test_on_slow_links_it_leaves_when_the_time_for_gathering_is_over() -> None:
    table = with_one_under_way()
    ask(table, 5)
    assert table[ALPHA].effects.count(SetTimer(BATCH_TIMER, BATCH_DELAY_MS)) == 1  # later changes do not put it off
    table.stop_gathering(ALPHA)
    assert to_be_sent(table) == [5]


def test_what_fills_a_message_is_not_kept_back() -> None:
    table = with_one_under_way()
    ask(table, 1, BATCH_BYTES_MAX)
    assert to_be_sent(table) == [1]


def test_what_the_engine_had_no_room_for_is_not_forgotten() -> None:
    table = with_one_under_way()
    for _ in range(3):
        ask(table, 1)
        table.stop_gathering(ALPHA)
    assert to_be_sent(table) == [1, 1]
    table[ALPHA].effects.clear()
    table.settle()
    assert SetTimer(BATCH_TIMER, BATCH_DELAY_MS) in table[ALPHA].effects
    table.stop_gathering(ALPHA)
    assert to_be_sent(table) == [1]


def test_another_nodes_message_keeps_nothing_back() -> None:
    table = with_one_under_way()
    table.propose(BETA, Write("motd", b"second"))
    assert len(table[BETA].outbox) == 1


def test_what_was_gathered_is_sent_in_the_next_view() -> None:
    table = with_one_under_way()
    asked = ask(table, 3)
    table[BETA].disk_works = True
    table.form(ALPHA, BETA)
    assert all(isinstance(table[ALPHA].answers[request_id], Done) for request_id in asked)


def test_what_was_only_gathered_when_its_asker_gave_up_has_certainly_not_happened() -> None:
    table = with_one_under_way()
    (request_id,) = ask(table, 1)
    table[ALPHA].step(Expired(request_id))
    table.stop_gathering(ALPHA)
    assert isinstance(table[ALPHA].answers[request_id], NotSent) and to_be_sent(table) == []
