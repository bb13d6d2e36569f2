"""The types of parameters: what each accepts, and the words in which it refuses.

Every name is matched in full, every address is parsed, every text has a length. What makes sense together is for the
daemon to say. `description` completes the sentence "must be …" and is the API's documentation as well.
"""

from __future__ import annotations

import ipaddress
import re
from typing import Annotated, Any, Literal

from msgspec import Meta

from cluster.formats.addresses import unbracketed

_LABEL = r"[A-Za-z0-9](?:[A-Za-z0-9-]{0,61}[A-Za-z0-9])?"
HOST_NAME = re.compile(rf"{_LABEL}(?:\.{_LABEL})*")
HOST_LENGTH_MAX = 253
PRIORITY_MAX = 255


def is_address(text: str) -> bool:
    """A literal IP address, without a zone."""
    try:
        ipaddress.ip_address(text)
    except ValueError:
        return False
    return "%" not in text


def is_host(text: str) -> bool:
    """A literal address, as in a URL or without brackets, or a host name."""
    if is_address(unbracketed(text)):
        return True
    # What looks like an address and is none (10.0.0.256, 10.0.1) is no name either.
    is_name = len(text) <= HOST_LENGTH_MAX and HOST_NAME.fullmatch(text) is not None
    return is_name and not text.rpartition(".")[2].isdecimal()


def is_priority(text: str) -> bool:
    return text.isascii() and text.isdecimal() and len(text) <= 3 and int(text) <= PRIORITY_MAX


def is_link(text: str) -> bool:
    """`[address=]ADDRESS[,priority=N]`, in any order."""
    seen: set[str] = set()
    for position, part in enumerate(text.split(",")):
        key, is_pair, value = part.partition("=")
        if not is_pair and position == 0:
            key, value = "address", part
        check = {"address": is_host, "priority": is_priority}.get(key)
        if check is None or key in seen or not check(value):
            return False
        seen.add(key)
    return "address" in seen


def plain_link(text: str) -> str:
    """A link as the daemon takes it: `ADDRESS[,priority=N]`."""
    parts = {key: value for key, _, value in (part.rpartition("=") for part in text.split(","))}
    address = parts.get("address") or parts[""]
    return f"{address},priority={int(parts['priority'])}" if "priority" in parts else address


def _text(description: str, length_max: int, pattern: str | None = None, check: Any = None, minimum: int = 1) -> Meta:
    return Meta(
        description=description,
        min_length=minimum,
        max_length=length_max,
        pattern=None if pattern is None else rf"\A(?:{pattern})\Z",
        extra=None if check is None else {"check": check},
    )


def _list(names: str, length_max: int | None, characters: str | None = None) -> Meta:
    """A text of `names` with commas; clients may send the items one by one instead."""
    return Meta(
        description=f"a comma-separated list of {names}",
        max_length=length_max,
        pattern=None if characters is None else rf"\A[{characters},; ]*\Z",
        extra={"list": True},
    )


Flag = Literal[0, 1]  # a truth in an answer, as clients expect it

_NAME = r"[a-zA-Z0-9](?:[a-zA-Z0-9-]*[a-zA-Z0-9])?"

NodeName = Annotated[str, _text("a node name of at most 63 letters, digits and dashes", 63, _NAME)]
ClusterName = Annotated[str, _text("a cluster name of at most 15 letters, digits and dashes", 15, _NAME)]
Address = Annotated[str, _text("an IP address", 45, check=is_address)]
Host = Annotated[str, _text("an IP address or a host name", 253, check=is_host)]
LinkText = Annotated[str, _text("an address with an optional priority, like 10.0.0.1,priority=20", 300, check=is_link)]
LinkWish = Annotated[
    str, _text("an address for each node (alpha=10.0.0.1,beta=10.0.0.2,priority=20) or the word remove", 8192)
]
Fingerprint = Annotated[
    str,
    _text("a SHA-256 fingerprint (32 colon-separated hex pairs)", 95, r"[A-Fa-f0-9]{2}(?::[A-Fa-f0-9]{2}){31}"),
]
Password = Annotated[str, _text("a password of at most 128 characters", 128, minimum=0)]
TicketOrPassword = Annotated[str, _text("a password or a ticket", 4096, minimum=0)]
UserName = Annotated[str, _text("a user name of at most 64 characters", 64)]
Realm = Annotated[str, _text("a realm name", 32, r"[A-Za-z][A-Za-z0-9.\-_]+")]
_USER_ID = r"(?!@)[^\s:/!,;]+@[A-Za-z][A-Za-z0-9.\-_]+"
UserId = Annotated[str, _text("a user ID (name@realm) of at most 64 characters", 64, _USER_ID, minimum=3)]
_TOKEN_NAME = r"[A-Za-z][A-Za-z0-9.\-_]+"
TokenName = Annotated[str, _text("a token name (letters, digits, . - _)", 64, _TOKEN_NAME)]
AuthId = Annotated[
    str, _text("a user ID (name@realm) or an API token ID (name@realm!token)", 130, rf"{_USER_ID}(?:!{_TOKEN_NAME})?")
]
AuthIdList = Annotated[str, _list("users or tokens", 4096)]
GroupName = Annotated[str, _text("a group name (letters, digits, . - _)", 64, r"[A-Za-z0-9.\-_]+")]
RoleName = Annotated[str, _text("a role name (letters, digits, . - _)", 64, r"[A-Za-z0-9.\-_]+")]
NameList = Annotated[str, _list("names", 4096, r"A-Za-z0-9.\-_")]
ObjectPath = Annotated[str, _text("an ACL path, like /nodes/alpha", 256, r"/[A-Za-z0-9.\-_/]*")]
NewPassword = Annotated[str, _text("a password of 8 to 64 characters", 64, minimum=8)]
Text = Annotated[str, _text("text of at most 2048 characters", 2048, minimum=0)]
LongText = Annotated[str, _text("text of at most 8192 characters", 8192, minimum=0)]
RemoveVanished = Annotated[
    str,
    _text(
        "none, or one or more of acl;properties;entry",
        64,
        r"none|(?:acl|properties|entry)(?:;(?:acl|properties|entry))*",
    ),
]
FactorId = Annotated[str, _text("an ID (letters, digits, - _)", 64, r"[A-Za-z0-9_\-]+")]
WordList = Annotated[str, _list("setting names", 1024, r"A-Za-z0-9_\-")]
Digest = Annotated[
    str,
    Meta(
        description="a digest of at most 64 characters",
        min_length=1,
        max_length=64,
        pattern=r"\A[0-9a-fA-F]+\Z",
        extra={"omitted_if_empty": True},  # some clients send every field
    ),
]
Upid = Annotated[
    str,
    _text(
        "a task ID (UPID:…)",
        256,
        r"UPID:[a-zA-Z0-9-]+:[0-9A-Fa-f]{8}:[0-9A-Fa-f]{8,9}:[0-9A-Fa-f]{8}:[^:\s/]+:[^:\s/]*:[^:\s/]+:",
    ),
]
Token = Annotated[str, _text("the token returned when the node was added", 256, r"[A-Za-z0-9_\-.:=+/]+")]
Words = Annotated[str, _list("words", 200, "a-z")]
Filter = Annotated[str, _text("text of at most 64 characters", 64)]

StorePath = Annotated[str, _text("a path in the configuration", 4096, minimum=0)]
Revision = Annotated[str, _text("a revision, for instance 4194304.17", 40, r"[0-9]+(?:\.[0-9]+)?")]
FileDigest = Annotated[str, _text("a hexadecimal SHA-1 digest, or empty", 40, r"(?:[0-9a-f]{40})?", minimum=0)]
Supposed = Annotated[
    str, _text("comma-separated names or numbers, with / between groups", 4096, r"[A-Za-z0-9.\-:,/ ]*", minimum=0)
]
RequestId = Annotated[
    str, _text("an ID of 8 to 64 letters, digits and dashes", 64, r"[A-Za-z0-9._:-]{8,64}", minimum=8)
]
ConflictId = Annotated[str, _text("a conflict ID of 16 hex digits", 16, r"[0-9a-f]{16}")]
Content = Annotated[str, _text("text, or a base64-encoded file of at most 1 MiB", 1_400_000, minimum=0)]

NodeId = Annotated[int, Meta(ge=1, le=2**31 - 1, description="a whole number of at least 1")]
Votes = Annotated[int, Meta(ge=0, le=255, description="a whole number from 0 to 255")]
VotesAtLeastOne = Annotated[int, Meta(ge=1, le=255, description="a whole number from 1 to 255")]
Coefficient = Annotated[int, Meta(ge=0, le=60000, description="a number of milliseconds from 0 to 60000")]
Count = Annotated[int, Meta(ge=0, le=2**31 - 1, description="a whole number of at least 0")]
Time = Annotated[int, Meta(ge=0, le=2**40, description="a Unix timestamp in seconds")]
GuestId = Annotated[int, Meta(ge=100, le=999_999_999, description="a guest ID of at least 100")]
OptionText = Annotated[str, _text("text of at most 64 KiB", 64 << 10, minimum=0)]
TextList = Annotated[str, _list("values", None)]
OptionList = Annotated[str, _list("values", 64 << 10)]
TagList = Annotated[
    str, Meta(description="tags separated by semicolons", max_length=64 << 10, extra={"list": True, "separator": ";"})
]
Pem = Annotated[str, _text("PEM text of at most 64 KiB", 64 << 10)]
StorageId = Annotated[str, _text("a storage ID", 100, r"[A-Za-z][A-Za-z0-9.\-_]*[A-Za-z0-9]")]
PoolId = Annotated[str, _text("a pool name", 200, r"[A-Za-z0-9.\-_]+(?:/[A-Za-z0-9.\-_]+){0,2}")]
Moment = Annotated[
    str,
    _text(
        "a date with an optional time in the host's time zone, like 2026-01-31 or 2026-01-31 23:59:59",
        19,
        r"\d{4}-\d{2}-\d{2}(?: \d{2}:\d{2}(?::\d{2})?)?",
    ),
]
Cursor = Annotated[str, _text("a cursor returned by the journal", 500, r"[A-Za-z0-9=;]*", minimum=0)]
ServiceName = Annotated[str, _text("a service name", 64, r"[a-z0-9@.\-_]+")]
InterfaceName = Annotated[str, _text("an interface name", 20, r"[A-Za-z0-9.\-_:@]+")]
AcmeName = Annotated[
    str, _text("a name that starts with a letter (letters, digits, - _)", 64, r"[A-Za-z][A-Za-z0-9_\-]*")
]
HttpsUrl = Annotated[str, _text("a URL that starts with https://", 2048, r"https://[!-~]+")]
EmailList = Annotated[str, _list("email addresses", 2048)]
