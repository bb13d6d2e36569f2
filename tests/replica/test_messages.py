"""The encoding of messages and log entries, and the rejection of malformed input."""

from __future__ import annotations

import random

import msgspec
import pytest

from cluster.errors import InvalidInput
from cluster.model import Member, RingId
from cluster.replica.messages import (
    FRAGMENT_BYTES,
    VERSION,
    Ack,
    AnyMessage,
    Append,
    Barrier,
    Confirm,
    Fragment,
    Point,
    Proceed,
    Promise,
    Resync,
    State,
    VoterSet,
    decode,
    encode,
    split,
    view_id,
)
from cluster.replica.operations import Command, ElectorateChange, EpochStart, Write, decode_body, encode_body

MESSAGES = [
    State(b"view", "uuid", True, Point(3, 7, b"h"), 9, Point(2, 5, b"g"), (VoterSet(0, {1: 2, 3: 1}),), "contact"),
    Proceed(b"view"),
    Promise(b"view", 1 << 40),
    Append(b"view", 4 << 20, (b"", b"body")),
    Ack(b"view", 4 << 20, 17),
    Barrier(b"view", 4 << 20, 3),
    Confirm(b"view", 4 << 20, 2, 3, 17),
    Resync(b"view", 4 << 20, 2),
    Fragment(b"view", b"piece", False),
]


@pytest.mark.parametrize("message", MESSAGES, ids=lambda message: type(message).__name__)
def test_messages_survive_encoding(message: AnyMessage) -> None:
    assert decode(encode(message)) == message


@pytest.mark.parametrize("message", MESSAGES, ids=lambda message: type(message).__name__)
def test_a_later_version_may_add_to_the_end(message: AnyMessage) -> None:
    fields = msgspec.msgpack.decode(encode(message)[1:])
    assert decode(bytes([VERSION]) + msgspec.msgpack.encode([*fields, "more", {"and": "more"}])) == message


def test_another_version_is_rejected() -> None:
    with pytest.raises(InvalidInput, match="version 02"):
        decode(b"\x02" + encode(MESSAGES[1])[1:])


def test_truncated_or_corrupt_input_decodes_or_raises_invalid_input() -> None:
    dice = random.Random(1)
    for message in MESSAGES:
        payload = encode(message)
        for _ in range(2000):
            broken = bytearray(payload[: dice.randrange(len(payload) + 1)])
            for _ in range(dice.randrange(3)):
                if broken:
                    broken[dice.randrange(len(broken))] ^= 1 << dice.randrange(8)
            try:
                decode(bytes(broken))
            except InvalidInput as error:
                assert error.message


def test_noise_is_malformed() -> None:
    dice = random.Random(2)
    for _ in range(3000):
        with pytest.raises(InvalidInput):
            decode(b"\x01" + dice.randbytes(dice.randrange(60)))


@pytest.mark.parametrize("number", [-1, 1 << 63, (1 << 62) + 1])
def test_numbers_out_of_range_are_malformed(number: int) -> None:
    for fields in (["Promise", b"v", number], ["Ack", b"v", 1, number], ["Append", b"v", number, []]):
        with pytest.raises(InvalidInput):
            decode(b"\x01" + msgspec.msgpack.encode(fields))


# --- fragments --------------------------------------------------------------------------------------------------------


def test_a_small_message_is_not_fragmented() -> None:
    assert split(MESSAGES[3]) == [encode(MESSAGES[3])]


@pytest.mark.parametrize("size", [FRAGMENT_BYTES, FRAGMENT_BYTES * 2 - 30, FRAGMENT_BYTES * 3, 4 << 20])
def test_a_large_message_is_fragmented_and_reassembled(size: int) -> None:
    message = Append(b"view", 1, (random.Random(size).randbytes(size),))
    parts = [decode(payload) for payload in split(message)]
    assert all(isinstance(part, Fragment) and len(part.data) <= FRAGMENT_BYTES for part in parts)
    assert [part.last for part in parts if isinstance(part, Fragment)] == [False] * (len(parts) - 1) + [True]
    assert decode(b"".join(part.data for part in parts if isinstance(part, Fragment))) == message


# --- views ------------------------------------------------------------------------------------------------------------


def test_a_view_is_named_by_its_ring_and_its_processes() -> None:
    members = (Member(1, 100), Member(2, 200))
    names = {
        view_id(RingId(4, 1), members),
        view_id(RingId(8, 1), members),
        view_id(RingId(4, 2), members),
        view_id(RingId(4, 1), members[:1]),
        view_id(RingId(4, 1), (Member(1, 100), Member(2, 201))),
    }
    assert len(names) == 5 and view_id(RingId(4, 1), members) in names


# --- bodies -----------------------------------------------------------------------------------------------------------


def test_bodies_are_encoded_and_decoded() -> None:
    for body in (
        Command("r", 1, 2, "alice@pve", "cli", (Write("motd", b"\0\xff"),)),
        EpochStart(4 << 20),
        ElectorateChange({1: 1}, {1: 1, 2: 1}),
    ):
        assert decode_body(encode_body(body)) == body


@pytest.mark.parametrize(
    "fields",
    [
        ["Command", "r", 1, 1 << 60, "u", "d", []],
        ["Command", "r", -1, 0, "u", "d", []],
        ["Command", "r", 1, 0, "u", "d", [["Touch", "motd", 1 << 62]]],
        ["Command", "r", 1, 0, "u", "d", [["Chmod", "motd", 1]]],
        ["Command", "r", 1, 0, "u"],
        ["ElectorateChange", {1: -1}, {}],
        ["EpochStart", "four"],
    ],
    ids=str,
)
def test_bodies_with_values_out_of_range_are_malformed(fields: list[object]) -> None:
    with pytest.raises(ValueError):
        decode_body(msgspec.msgpack.encode(fields))
