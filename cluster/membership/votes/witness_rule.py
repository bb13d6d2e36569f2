"""The stored record of the witness (QDevice), and the rule for when it votes.

The record includes the certificate, so nodes that join later get it too. An ffsplit witness is inactive while the node
count is odd or a node has other than one vote. A witness that was forced for an odd count uses lms and stays active. A
device that was added to corosync.conf manually has no record, and is left alone."""

from __future__ import annotations

import base64
import binascii
import ipaddress
from typing import NoReturn

import msgspec

from cluster import codec
from cluster.corosync import conf
from cluster.corosync.conf.device_edits import device_errors, device_of, with_device, without_device
from cluster.errors import Conflict, InvalidInput, QuireError
from cluster.formats.pasted import URL_SAFE, is_twice, read_code
from cluster.membership.host import BaseHost, Host
from cluster.message import Message

PATH = "priv/witness.json"
PREFIX = "quire-witness:"
PASTED_MAX = 2000  # characters


class WitnessRecord(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """`ca` is the witness's CA certificate, and `bundle` the cluster's certificate and key (PKCS #12)."""

    id: str
    host: str
    algorithm: str
    cluster: str
    ca: bytes
    bundle: bytes
    user: str
    time_s: float


class WitnessInvitation(msgspec.Struct, frozen=True):
    """The content of the line that script/witness prints."""

    address: str
    port: int
    fingerprint: str
    token: str

    def __repr__(self) -> str:
        return f"WitnessInvitation({self.address!r}, {self.port})"


def encode(record: WitnessRecord) -> bytes:
    return codec.to_json(record)


def decode(data: bytes | None) -> WitnessRecord | None:
    """None if there is no readable record."""
    if data is None:
        return None
    try:
        return msgspec.json.decode(data, type=WitnessRecord)
    except msgspec.DecodeError:
        return None


async def read_witness(host: BaseHost) -> WitnessRecord | None:
    stored = await host.store_read(PATH)
    return decode(stored.data) if stored is not None else None


def read_invitation(text: str) -> WitnessInvitation:
    """Raises InvalidInput for the field `invitation`."""
    code = read_code(text[:PASTED_MAX], URL_SAFE | {":"})
    if is_twice(code):
        _refuse(Message("This line was pasted twice. Remove the duplicate."))
    _, found, body = code.partition(PREFIX)
    try:
        if not found or len(text) > PASTED_MAX:
            raise ValueError
        payload = base64.b64decode(body + "=" * (-len(body) % 4), altchars=b"-_", validate=True)
        invitation = msgspec.json.decode(payload, type=WitnessInvitation)
        ipaddress.ip_address(invitation.address)
        whole = len(invitation.fingerprint) == 95 and 16 <= len(invitation.token) <= 200
        if not (0 < invitation.port < 65536 and whole):
            raise ValueError
    except (ValueError, binascii.Error, msgspec.DecodeError):
        _refuse(
            Message("This is not the whole line that script/witness printed. It begins with {prefix}", prefix=PREFIX)
        )
    return invitation


def _refuse(message: str) -> NoReturn:
    raise InvalidInput(message, fields={"invitation": message}) from None


def algorithm_for(nodes: int, force: bool) -> str:
    """Raises Conflict if a witness would reduce availability."""
    if nodes < 2:
        raise Conflict(Message("A QDevice needs at least two nodes."))
    if nodes % 2 == 0:
        return "ffsplit"
    if not force:
        raise Conflict(
            Message(
                "With an odd number of nodes ({count}), a QDevice does not improve availability. With force it gets "
                "{votes} votes and becomes a single point of failure.",
                count=nodes,
                votes=nodes - 1,
            )
        )
    return "lms"


def fitted(document: conf.Document, record: WitnessRecord | None) -> conf.Document:
    """Adds or removes the device to suit the node count, without changing the version."""
    if record is None:
        return document
    count = len(document.nodes())
    with_witness = with_device(document, record.host, record.algorithm)
    if count < 2 or (record.algorithm == "ffsplit" and count % 2) or any(device_errors(with_witness)):
        return without_device(document) if device_of(document) is not None else document
    return with_witness


def rests(record: WitnessRecord | None, count: int) -> str:
    """A notice if the witness is inactive with this node count, or ""."""
    if record is None or count < 2 or record.algorithm != "ffsplit" or count % 2 == 0:
        return ""
    return Message(
        "The QDevice becomes inactive while the node count ({count}) is odd, and is reactivated automatically.",
        count=count,
    )


async def check_votes(host: Host, document: conf.Document, votes: int) -> None:
    """Raises Conflict if a joining node's votes are incompatible with the witness."""
    if votes != 1 and (device_of(document) is not None or await host.store_read(PATH) is not None):
        message = "This cluster has a witness, so every node must have exactly one vote."
        raise Conflict(message, fields={"votes": message})


async def fit(host: Host, document: conf.Document) -> conf.Document:
    """Like `fitted`, with the stored record."""
    return fitted(document, await read_witness(host))


def advice(document: conf.Document, record: WitnessRecord | None) -> str:
    """Recommends adding or removing a witness, or returns ""."""
    try:
        count, has = len(document.nodes()), device_of(document) is not None
    except QuireError:
        return ""
    if has and count % 2:
        return Message(
            "With an odd node count ({count}), the QDevice is a single point of failure. Remove it.", count=count
        )
    if has or count % 2 or count == 0:
        return ""
    if count == 2:
        return Message("With two nodes, a QDevice keeps one node quorate when the other fails.")
    return Message("With {count} nodes, a QDevice keeps one half quorate after an even split.", count=count)
