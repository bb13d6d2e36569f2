"""Messages survive encoding, older readers ignore their table, and a hostile table does no harm."""

import json
import sys
from typing import Literal

import msgpack
import msgspec
import pytest

from cluster import codec, message_table
from cluster.control import failures, protocol
from cluster.control.framing import FRAME_SIZE_MAX, HEADER
from cluster.errors import InvalidInput
from cluster.message import Message, listed
from cluster.model import Change
from cluster.node.status import messages as status
from datacenter.live.snapshot import parse_change
from datacenter.web.forward import Forwarder

TEXT = Message("{nodes} are offline: {reason}", nodes=listed(["a", "b", "{c}"]), reason=Message("timeout"))


class Record(msgspec.Struct):
    text: str
    by_id: dict[int, tuple[str, ...]] = {}
    data: bytes = b"\xff"
    kind: Literal["timeout"] = "timeout"


class Row(Record, array_like=True, tag=True):
    pass


def tree(text: str) -> object:
    if not isinstance(text, Message):
        return text
    return text.template, {name: tree(value) for name, value in text.params.items()}


@pytest.mark.parametrize("kind", [Record, Row])
def test_messages_survive_and_older_readers_see_english(kind: type[Record]) -> None:
    record, decoder = kind(TEXT, {1: (Message("timeout"), "plain")}), msgspec.msgpack.Decoder(kind)
    as_json, as_msgpack = codec.pack_json(record), codec.pack_msgpack(record)
    for read in (codec.unpack_json(as_json, kind), codec.unpack_msgpack(as_msgpack, decoder)):
        assert read == record
        assert tree(read.text) == tree(TEXT)
        assert [type(text) for text in read.by_id[1]] == [Message, str]
    assert msgspec.json.decode(as_json, type=kind) == decoder.decode(as_msgpack) == record


def test_a_record_without_messages_is_encoded_as_before() -> None:
    record = Record("plain")
    assert codec.pack_json(record) == codec.to_json(record)
    assert codec.pack_msgpack(record) == codec.to_msgpack(record)
    assert codec.unpack_json(codec.to_json(record), Record) == record


def test_records_in_a_container_carry_their_own_tables() -> None:
    data = codec.pack_json([Record(TEXT)])
    assert msgspec.json.decode(data, type=list[Record]) == [Record(TEXT)]
    assert tree(codec.unpack_json(data, list[Record])[0].text) == tree(TEXT)
    data = codec.to_json({"job": codec.pack(Record(TEXT))})
    assert tree(codec.unpack_json(data, dict[str, Record])["job"].text) == tree(TEXT)


def test_an_error_keeps_its_messages_in_plain_json() -> None:
    error = failures.from_wire(json.loads(json.dumps(failures.to_wire(InvalidInput(TEXT, fields={"name": TEXT})))))
    assert tree(error.message) == tree(error.fields["name"]) == tree(TEXT)


def test_the_control_socket_keeps_messages_unless_they_overfill_the_frame() -> None:
    def received(text: str) -> str:
        return protocol.read_response(protocol.result_frame(1, {"text": text})[HEADER.size :]).result["text"]

    assert tree(received(TEXT)) == tree(TEXT)
    large = Message("Output: {text}", text="x" * (FRAME_SIZE_MAX // 2))
    assert tree(received(large)) == large


def test_a_message_survives_the_status_group() -> None:
    working = status.encode(status.Working((status.WorkingTask("UPID:…", 1, TEXT),)))
    trouble, tasks = status.messages(status.encode(status.Together((status.encode(status.Trouble(TEXT)), working))))
    assert tree(trouble.sentence) == tree(tasks.tasks[0].status) == tree(TEXT)


def test_a_message_survives_the_channel_layer() -> None:
    forwarder = Forwarder(layer=None)
    forwarder.offer(Change(1, "task", {"steps": (TEXT,)}, 0.0))
    change = parse_change(msgpack.unpackb(msgpack.packb(forwarder._pending[0])))
    assert tree(change.value["steps"][0]) == tree(TEXT)


def nested(template: str, depth: int) -> object:
    return [template, {"a": nested(template, depth - 1)}] if depth else "x"


@pytest.mark.parametrize(
    "table",
    [None, 7, [None], [[1, {}]], [["{a}", {"a": 1}]], [["y", {}]], [nested("{a}", 40)], [nested("{a}" * 100, 10)]],
)
def test_a_malformed_deep_or_huge_table_is_ignored(table: object) -> None:
    restored = message_table.restore({"text": "x", message_table.KEY: table})
    assert restored == {"text": "x"}
    assert type(restored["text"]) is str


@pytest.mark.parametrize("template", ["{a.__class__}", "{a[0]}", "{a:>999999999}", "{a!r}", "{", "{other}"])
def test_an_untrusted_template_is_never_evaluated(template: str) -> None:
    assert Message.from_template(template, {"a": "x"}) == template


# The first depth passes the decoder and fails in the message table. Python 3.12 and later reach deeper.
@pytest.mark.parametrize("depth", [900 if sys.version_info < (3, 12) else 1_000, 100_000])
def test_a_document_that_is_too_deep_is_a_decode_error(depth: int) -> None:
    with pytest.raises(msgspec.DecodeError):
        codec.unpack_json(b'{"$messages":[],"a":' + b"[" * depth + b"]" * depth + b"}")
