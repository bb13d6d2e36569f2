"""The protocol between a loopback engine and the wire: length-prefixed msgpack messages of bounded size. Pure."""

from __future__ import annotations

import struct
from typing import Annotated

import msgspec

from cluster import codec
from cluster.engine.base import MESSAGE_SIZE_MAX
from cluster.errors import InvalidInput

FRAME_SIZE_MAX = MESSAGE_SIZE_MAX + 4096  # bytes; a message and its envelope
NODES_MAX = 1024
_LENGTH = struct.Struct(">I")

NodeId = Annotated[int, msgspec.Meta(ge=1, le=0xFFFFFFFF)]
NodeIds = Annotated[list[NodeId], msgspec.Meta(max_length=NODES_MAX)]
Sequence = Annotated[int, msgspec.Meta(ge=0, lt=1 << 62)]
Pid = Annotated[int, msgspec.Meta(ge=0, lt=1 << 32)]
GroupName = Annotated[str, msgspec.Meta(min_length=1, max_length=64)]
Payload = Annotated[bytes, msgspec.Meta(max_length=MESSAGE_SIZE_MAX)]
ClusterKey = Annotated[bytes, msgspec.Meta(min_length=32, max_length=32)]


class Frame(msgspec.Struct, array_like=True, forbid_unknown_fields=True):
    """Base of all messages; the class name is the tag."""


# --- from an engine to the wire ---------------------------------------------------------------------------------------


class Hello(Frame, tag=True):
    """The first message of a connection."""

    key: ClusterKey
    node_id: NodeId
    pid: Pid
    sequence: Sequence  # the highest ring sequence that the node has seen
    nodes: NodeIds  # from its corosync.conf


class Join(Frame, tag=True):
    group: GroupName


class Leave(Frame, tag=True):
    group: GroupName


class Send(Frame, tag=True):
    group: GroupName
    payload: Payload


class Reload(Frame, tag=True):
    """Make every member load this config_version or a later one."""

    version: int


class Configured(Frame, tag=True):
    """The sender's nodelist has changed."""

    nodes: NodeIds


class Rekeyed(Frame, tag=True):
    """The cluster's key has changed. A node that connects with the old one is in a different cluster."""

    key: ClusterKey


# --- control commands -------------------------------------------------------------------------------------------------


class Split(Frame, tag=True):
    """Partition the nodes. Unlisted nodes form one more side."""

    sides: Annotated[list[NodeIds], msgspec.Meta(max_length=NODES_MAX)]


class Heal(Frame, tag=True):
    pass


class Drop(Frame, tag=True):
    """Disconnect a node."""

    node_id: NodeId


class End(Frame, tag=True):
    """Stop the wire."""


# --- from the wire ----------------------------------------------------------------------------------------------------


class Ring(Frame, tag=True):
    sequence: Sequence
    representative: NodeId
    nodes: NodeIds


class View(Frame, tag=True):
    group: GroupName
    sequence: Sequence
    representative: NodeId
    members: list[tuple[NodeId, Pid]]


class Message(Frame, tag=True):
    group: GroupName
    node_id: NodeId
    pid: Pid
    payload: Payload


class Reloaded(Frame, tag=True):
    version: int


class Refused(Frame, tag=True):
    """The last message before the wire disconnects."""

    reason: str


class Done(Frame, tag=True):
    """Acknowledges a control command."""


FromEngine = Hello | Join | Leave | Send | Reload | Configured | Rekeyed
Control = Split | Heal | Drop | End
FromWire = Ring | View | Message | Reloaded | Refused | Done

_encoder = msgspec.msgpack.Encoder(enc_hook=codec.english)
_to_wire: msgspec.msgpack.Decoder[FromEngine | Control] = msgspec.msgpack.Decoder(FromEngine | Control)
_from_wire: msgspec.msgpack.Decoder[FromWire] = msgspec.msgpack.Decoder(FromWire)


def encode(message: Frame) -> bytes:
    body = _encoder.encode(message)
    return _LENGTH.pack(len(body)) + body


def decode_from_client(body: bytes) -> FromEngine | Control:
    """Raises `InvalidInput`."""
    try:
        return _to_wire.decode(body)
    except msgspec.MsgspecError as error:
        raise InvalidInput(f"An engine sent something the wire does not understand: {error}") from None


def decode_from_wire(body: bytes) -> FromWire:
    """Raises `InvalidInput`."""
    try:
        return _from_wire.decode(body)
    except msgspec.MsgspecError as error:
        raise InvalidInput(f"The wire sent something this engine does not understand: {error}") from None


class Reader:
    """Splits a byte stream into frame bodies."""

    def __init__(self) -> None:
        self._buffer = bytearray()

    def feed(self, data: bytes) -> list[bytes]:
        """Raises `InvalidInput` when a frame is longer than any message can be."""
        self._buffer += data
        bodies = []
        start = 0
        while len(self._buffer) - start >= _LENGTH.size:
            (size,) = _LENGTH.unpack_from(self._buffer, start)
            if size > FRAME_SIZE_MAX:
                raise InvalidInput(f"A frame of {size} bytes is larger than the {FRAME_SIZE_MAX} allowed.")
            end = start + _LENGTH.size + size
            if len(self._buffer) < end:
                break
            bodies.append(bytes(self._buffer[start + _LENGTH.size : end]))
            start = end
        del self._buffer[:start]
        return bodies
