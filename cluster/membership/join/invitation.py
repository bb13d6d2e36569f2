"""The join string, in Proxmox VE's format: a small JSON object in base64, optionally with a join token.

It is unsigned, so every value is validated. Text that mail and chat programs add is dropped, the size is limited before
decoding, and unknown keys are ignored. Errors name the field `invitation`."""

from __future__ import annotations

import base64
import binascii
import json
import math
import re
from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import Any, NoReturn

from cluster.control.membership_requests import DecodedInvitation, JoinInformation
from cluster.corosync import names
from cluster.corosync.conf.document import link_number
from cluster.errors import InvalidInput, NotFound, Unavailable
from cluster.formats.pasted import STANDARD, is_twice, read_code, without_surroundings
from cluster.membership.join.tokens import TOKEN
from cluster.message import Message, joined
from cluster.model import LINKS_MAX

FIELD = "invitation"
SIZE_MAX = 4096  # characters of base64
PASTED_MAX = 4 * SIZE_MAX  # characters, including surrounding text
DEPTH_MAX = 8
AGAIN = Message("Copy it again from Join Information on a member of the cluster.")
NOT_A_JOIN_STRING = joined([Message("This is not a join string."), AGAIN])
INCOMPLETE = joined([Message("The join string is incomplete or was changed."), AGAIN])
_UUID = re.compile(r"[0-9a-f]{8}(?:-[0-9a-f]{4}){3}-[0-9a-f]{12}")
_NUMBER = re.compile(r"[0-7]")


@dataclass(frozen=True, slots=True)
class Invitation:
    """`links` are the link numbers with the peer's address, which is None if the string lacks it."""

    address: str
    fingerprint: str
    cluster_name: str
    links: tuple[tuple[int, str | None], ...]
    token: str = field(default="", repr=False)
    cluster_uuid: str = ""

    @property
    def warnings(self) -> tuple[str, ...]:
        if all(peer_address is not None for _, peer_address in self.links):
            return ()
        return (Message("The join information lacks the peer's address on some links. Choose the networks carefully."),)


def describe(invitation: Invitation, likely: Mapping[int, str]) -> DecodedInvitation:
    """`likely` is this node's default address on each link."""
    return {
        "address": invitation.address,
        "fingerprint": invitation.fingerprint,
        "cluster_name": invitation.cluster_name,
        "links": [
            {"number": number, "peer_address": address, "address": likely.get(number, "")}
            for number, address in invitation.links
        ],
        "warnings": list(invitation.warnings),
        "token": invitation.token,
        "cluster_uuid": invitation.cluster_uuid,
    }


def encode(join_info: JoinInformation, token: str = "", cluster_uuid: str = "") -> str:
    """Raises NotFound, Unavailable."""
    preferred = join_info["preferred_node"]
    node = next((node for node in join_info["nodelist"] if node.get("name") == preferred), None)
    if node is None:
        raise NotFound(Message("No node named {name} is part of the cluster.", name=preferred))
    if not node.get("pve_fp") or not node.get("pve_addr"):
        raise Unavailable(f"The address or the certificate's fingerprint of {preferred} is not known yet.")
    numbered = sorted((number, address) for key, address in node.items() if (number := link_number(key)) is not None)
    content: dict[str, object] = {
        "ipAddress": node["pve_addr"],
        "fingerprint": node["pve_fp"],
        "peerLinks": {str(number): address for number, address in numbered},
        "ring_addr": [address for _, address in numbered],
        "totem": join_info["totem"],
    }
    if token:
        content |= {"quireToken": token, "quireCluster": cluster_uuid}
    text = base64.b64encode(json.dumps(content, separators=(",", ":"), allow_nan=False).encode()).decode()
    decode(text)  # never show a string that cannot be decoded
    return text


def decode(text: object) -> Invitation:
    """Raises InvalidInput."""
    content = _read_json(_read_base64(text))
    if not isinstance(content, dict) or "totem" not in content:
        _refuse(NOT_A_JOIN_STRING)
    totem = _typed(content, "totem", dict, {})
    links = _read_links(content, totem)
    try:
        return Invitation(
            address=names.link_address(_typed(content, "ipAddress", str, ""), FIELD, allow_loopback=True),
            fingerprint=names.fingerprint(_typed(content, "fingerprint", str, ""), FIELD),
            cluster_name=names.cluster_name(_typed(totem, "cluster_name", str, ""), FIELD),
            links=links,
            token=_matching(content, "quireToken", TOKEN),
            cluster_uuid=_matching(content, "quireCluster", _UUID),
        )
    except InvalidInput as error:
        _damaged(error.message)


def _read_base64(text: object) -> str:
    if not isinstance(text, str) or not text:
        _refuse(joined([Message("A join string is needed."), AGAIN]))
    code = read_code(without_surroundings(text[:PASTED_MAX]), STANDARD)
    if len(text) <= PASTED_MAX and is_twice(code):
        _refuse(Message("The join information was pasted twice. Remove the duplicate."))
    if len(text) > PASTED_MAX or len(code) > SIZE_MAX:
        _refuse(Message("A join string has at most {limit} characters; this one has more.", limit=SIZE_MAX))
    try:
        return base64.b64decode(code + "=" * (-len(code) % 4), validate=True).decode()
    except (binascii.Error, UnicodeDecodeError):
        _refuse(INCOMPLETE)


def _read_json(text: str) -> object:
    if _depth(text) > DEPTH_MAX:
        _refuse(NOT_A_JOIN_STRING)
    try:
        return json.loads(text, object_pairs_hook=_unique_keys, parse_constant=_no_number, parse_float=_finite)
    except ValueError:
        _refuse(INCOMPLETE)


def _depth(text: str) -> int:
    """The nesting depth outside strings. It is checked first because the JSON parser recurses."""
    deepest = depth = 0
    for bracket in re.findall(r"[\[\]{}]", re.sub(r'"(?:[^"\\]|\\.)*"', "", text)):
        depth += 1 if bracket in "[{" else -1
        deepest = max(deepest, depth)
    return deepest


def _unique_keys(pairs: list[tuple[str, object]]) -> dict[str, object]:
    found = dict(pairs)
    if len(found) != len(pairs):
        raise ValueError("a key appears twice")
    return found


def _no_number(text: str) -> NoReturn:
    raise ValueError(f"{text} is no JSON")


def _finite(text: str) -> float:
    number = float(text)
    if not math.isfinite(number):
        raise ValueError("a number is too large")
    return number


def _read_links(content: dict[str, object], totem: dict[str, object]) -> tuple[tuple[int, str | None], ...]:
    peers = _read_peer_links(content)
    interfaces = _typed(totem, "interface", dict, {})
    numbers = sorted(_link_numbers(interfaces) or peers or {0})
    listed = _read_ring_addresses(content)
    if not peers and len(listed) == len(numbers):
        peers = dict(zip(numbers, listed, strict=True))  # older strings only list the addresses, in the links' order
    return tuple((number, peers.get(number)) for number in numbers)


def _link_numbers(interfaces: dict[str, object]) -> set[int]:
    numbers = []
    for key, interface in interfaces.items():
        if not isinstance(interface, dict):
            _damaged("totem.interface has an entry of the wrong type.")
        numbers.append(_link(interface.get("linknumber", key), "totem.interface"))
    if len(set(numbers)) != len(numbers):
        _damaged("totem.interface has a link twice.")
    return set(numbers)


def _read_peer_links(content: dict[str, object]) -> dict[int, str]:
    given = _typed(content, "peerLinks", dict, {})
    return {_link(key, "peerLinks"): _address(value, "peerLinks") for key, value in given.items()}


def _read_ring_addresses(content: dict[str, object]) -> list[str]:
    given = _typed(content, "ring_addr", list, [])
    if len(given) > LINKS_MAX:
        _damaged(f"ring_addr has more than {LINKS_MAX} addresses.")
    return [_address(value, "ring_addr") for value in given]


def _link(value: object, key: str) -> int:
    if not isinstance(value, str) or not _NUMBER.fullmatch(value):
        _damaged(f"{key} names a link that is not 0 to {LINKS_MAX - 1}.")
    return int(value)


def _address(value: object, key: str) -> str:
    try:
        return names.link_address(value, FIELD, allow_loopback=True)
    except InvalidInput as error:
        _damaged(f"{key} has a bad address. {error.message}")


def _typed(content: Mapping[str, object], key: str, type_: type, default: Any) -> Any:
    value = content.get(key, default)
    if not isinstance(value, type_):
        _damaged(f"{key} has the wrong type.")
    return value


def _matching(content: Mapping[str, object], key: str, pattern: re.Pattern[str]) -> str:
    text = str(_typed(content, key, str, ""))
    if text and not pattern.fullmatch(text):
        _damaged(f"{key} is malformed.")
    return text


def _damaged(detail: str) -> NoReturn:
    _refuse(Message("The join string is damaged: {detail}", detail=detail))


def _refuse(message: str) -> NoReturn:
    raise InvalidInput(message, fields={FIELD: message})
