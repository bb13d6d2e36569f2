"""What a node says to all: what comes together is one message, heard as what it was."""

from __future__ import annotations

import asyncio

import pytest

from cluster.errors import Unavailable
from cluster.model import LinkState, MachineState, StorageState
from cluster.node.status.messages import (
    Announcement,
    Linked,
    Machines,
    Sampled,
    Stored,
    Together,
    Trouble,
    encode,
    messages,
)
from cluster.node.status.schedule import REPORT_AFTER_S
from cluster.node.status.sender import PARTS_BYTES_MAX, StatusSender

HERE = Announcement("alpha", "10.0.0.1", 8006, "AA:BB", "0.1.0")


async def a_turn() -> None:
    await asyncio.sleep(0)


async def test_what_is_said_in_one_turn_is_one_message_in_its_order() -> None:
    sent: list[bytes] = []
    saying = StatusSender(sent.append)
    for message in (HERE, Trouble(""), Trouble("The disk is full.")):
        saying.say(encode(message))
    assert sent == []
    await a_turn()
    assert len(sent) == 1
    assert list(messages(sent[0])) == [HERE, Trouble(""), Trouble("The disk is full.")]


async def test_what_is_said_alone_is_not_wrapped() -> None:
    sent: list[bytes] = []
    saying = StatusSender(sent.append)
    saying.say(encode(HERE))
    await a_turn()
    saying.say(encode(Trouble("")))
    await a_turn()
    assert sent == [encode(HERE), encode(Trouble(""))]


async def test_more_than_a_message_holds_goes_in_several() -> None:
    sent: list[bytes] = []
    saying = StatusSender(sent.append)
    large = b"." * (PARTS_BYTES_MAX // 2)
    for payload in (large, large, b"last"):
        saying.say(payload)
    await a_turn()
    await a_turn()
    assert [sent[0], sent[1:]] == [encode(Together((large, large))), [b"last"]]


async def test_what_cannot_be_said_now_is_not_said_later() -> None:
    def refuse(_: bytes) -> None:
        raise Unavailable("The engine is not connected.")

    saying = StatusSender(refuse)
    saying.say(encode(HERE))
    await a_turn()
    sent: list[bytes] = []
    saying._multicast = sent.append
    saying.say(encode(Trouble("")))
    await a_turn()
    assert sent == [encode(Trouble(""))]


def test_a_message_of_messages_holds_no_further_one_and_nonsense_is_left_out() -> None:
    nested = encode(Together((encode(Together((encode(HERE),))), b"nonsense", encode(HERE))))
    assert list(messages(nested)) == [HERE]


def reports(figure):
    return [
        Sampled(figure, {"cpu": figure}),
        Linked((LinkState(2, 0, True, figure),), None),
        Stored((StorageState("local", True, 0, used=figure),)),
        Machines((MachineState(100, "running", 0, figure),)),
    ]


async def after_first_reports(now_s):
    """A sender whose clock stands at `now_s`, and a queue with the messages of each further multicast."""
    sent = asyncio.Queue()
    sender = StatusSender(lambda payload: sent.put_nowait(list(messages(payload))), lambda: now_s)
    for each in reports(1):
        sender.send(each)
    await a_turn()
    assert sent.get_nowait() == reports(1)
    return sender, sent


@pytest.fixture
async def timers(monkeypatch):
    """The callbacks of the timers that the test has started. They do not expire."""
    started = []
    monkeypatch.setattr(asyncio.get_running_loop(), "call_later", lambda _delay_s, callback: started.append(callback))
    yield started
    monkeypatch.undo()


async def test_the_figures_of_one_beat_are_one_multicast(timers):
    sender, sent = await after_first_reports(0)
    for each in reports(2):
        sender.send(each)
        await a_turn()
    for expire in timers:
        expire()
    assert sent.get_nowait() == reports(2) and sent.empty()


async def test_a_late_measurement_does_not_wait_for_the_next_beat(timers):
    sender, sent = await after_first_reports(2 * REPORT_AFTER_S)
    sender.send(late := reports(2)[0])
    await a_turn()
    assert sent.get_nowait() == [late]


@pytest.mark.parametrize(
    "news",
    [
        Trouble("The disk is full."),
        Linked((LinkState(2, 0, False),), None),
        Stored((StorageState("local", False, 0),)),
        Machines((MachineState(100, "paused", 0),)),
    ],
    ids=lambda each: type(each).__name__,
)
async def test_a_change_of_state_is_sent_at_once_and_after_the_older_figures(timers, news):
    sender, sent = await after_first_reports(0)
    for each in (*reports(2), news):
        sender.send(each)
    await a_turn()
    assert sent.get_nowait() == [*reports(2), news]
