"""What the cluster keeps of its witness, and when it has a vote: in an even number of nodes it has, in an odd one not.

The record lies in the tree with the certificate every node needs, so a node that comes later has it too, and the
witness can rest without being set up again: while the number of nodes is odd, or one of them has other votes than one.
One that was set up for an odd number, on demand, uses lms and stays. A device that somebody wrote into corosync.conf by
hand has no record and is left alone. What nodes do about it is `cluster/node/membership/witness.py`.
"""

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
from cluster.membership.host import Host
from cluster.message import Message

PATH = "priv/witness.json"
PREFIX = "quire-witness:"
PASTED_MAX = 2000  # characters


class WitnessRecord(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """`ca` is the certificate of the witness's authority, `bundle` the cluster's certificate with its key (PKCS 12)."""

    id: str
    host: str
    algorithm: str
    cluster: str
    ca: bytes
    bundle: bytes
    user: str
    time_s: float


class WitnessInvitation(msgspec.Struct, frozen=True):
    """What the program on the witness printed: where it listens, the certificate it shows, and its token."""

    address: str
    port: int
    fingerprint: str
    token: str

    def __repr__(self) -> str:
        return f"WitnessInvitation({self.address!r}, {self.port})"


def encode(record: WitnessRecord) -> bytes:
    return codec.to_json(record)


def decode(data: bytes | None) -> WitnessRecord | None:
    """None where there is none, or what there is cannot be read."""
    if data is None:
        return None
    try:
        return msgspec.json.decode(data, type=WitnessRecord)
    except msgspec.DecodeError:
        return None


def read_invitation(text: str) -> WitnessInvitation:
    """Raises InvalidInput for the field `invitation`."""
    code = read_code(text[:PASTED_MAX], URL_SAFE | {":"})
    if is_twice(code):
        _refuse(Message("This line was pasted twice. Remove the duplicate."))
    _, found, body = code.partition(PREFIX)
    try:
        if not found or len(text) > PASTED_MAX:
            raise ValueError
        told = base64.b64decode(body + "=" * (-len(body) % 4), altchars=b"-_", validate=True)
        invitation = msgspec.json.decode(told, type=WitnessInvitation)
        ipaddress.ip_address(invitation.address)
        whole = len(invitation.fingerprint) == 95 and 16 <= len(invitation.token) <= 200
        if not (0 < invitation.port < 65536 and whole):
            raise ValueError
    except (ValueError, binascii.Error, msgspec.DecodeError):
        _refuse(
            Message("This is not the whole line that script/witness printed. It begins with {prefix}", prefix=PREFIX)
        )
    return invitation


def _refuse(sentence: str) -> NoReturn:
    raise InvalidInput(sentence, fields={"invitation": sentence}) from None


def algorithm_for(nodes: int, force: bool) -> str:
    """Raises Conflict where a witness does more harm than good."""
    if nodes < 2:
        raise Conflict(Message("A QDevice needs at least two nodes."))
    if nodes % 2 == 0:
        return "ffsplit"
    if not force:
        raise Conflict(
            f"With {nodes} nodes, an odd number, a witness gains nothing: halves cannot be alike. With force it gets "
            f"{nodes - 1} votes, and becomes what everything depends on."
        )
    return "lms"


def fitted(document: conf.Document, record: WitnessRecord | None) -> conf.Document:
    """The document with the witness's vote or without it, as its number of nodes asks for. The version stays."""
    if record is None:
        return document
    count = len(document.nodes())
    beside = with_device(document, record.host, record.algorithm)
    if count < 2 or (record.algorithm == "ffsplit" and count % 2) or any(device_errors(beside)):
        return without_device(document) if device_of(document) is not None else document
    return beside


def rests(record: WitnessRecord | None, count: int) -> str:
    """A sentence where the witness has no vote among so many nodes; else empty."""
    if record is None or count < 2 or record.algorithm != "ffsplit" or count % 2 == 0:
        return ""
    return Message(
        "The QDevice becomes inactive while the node count ({count}) is odd, and is reactivated automatically.",
        count=count,
    )


async def check_votes(host: Host, document: conf.Document, votes: int) -> None:
    """For a node that comes. Raises Conflict where it would have other votes than a witness can be counted beside."""
    if votes != 1 and (device_of(document) is not None or await host.store_read(PATH) is not None):
        sentence = "This cluster has a witness, beside which every node has exactly one vote."
        raise Conflict(sentence, fields={"votes": sentence})


async def fit(host: Host, document: conf.Document) -> conf.Document:
    """As `fitted`, with the record that lies in the tree."""
    stored = await host.store_read(PATH)
    return fitted(document, decode(stored.data) if stored is not None else None)


def advice(document: conf.Document, record: WitnessRecord | None) -> str:
    """One sentence where a witness would help, or does not; else empty."""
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
