"""/cluster/notifications: Proxmox VE's endpoints and matchers. They are the targets of /cluster/alerts."""

from __future__ import annotations

from functools import partial
from typing import Annotated, Any, Literal

import msgspec
from msgspec import UNSET, Meta, UnsetType

from cluster.control import notification_requests as requests
from cluster.secret import Secret
from datacenter import gateway
from datacenter.api.call import Call
from datacenter.api.endpoint import Endpoint, Parameters, Row
from datacenter.api.monitoring.alerts import Id
from datacenter.api.pass_through import asks, listed
from datacenter.api.permission import both, either, perm
from datacenter.api.types import Digest, Flag, Text, UserId, WordList

BASE, MATCHER, TEST_TIMEOUT_S = "/cluster/notifications", "matcher", 60
AUDIT, USE, MODIFY = (perm("/mapping/notifications", f"Mapping.{each}") for each in ("Audit", "Use", "Modify"))
READ, LIST = either(MODIFY, AUDIT), either(MODIFY, AUDIT, USE)
CONNECT = both(MODIFY, either(perm("/", "Sys.Audit", "Sys.Modify"), perm("/", "Sys.AccessNetwork")))

NewName = Annotated[
    str,
    Meta(
        max_length=64,
        pattern=r"\A[A-Za-z][A-Za-z0-9_-]+\Z",
        description="a name of at least two characters that starts with a letter (letters, digits, - _)",
    ),
]
Port = Annotated[int, Meta(ge=1, le=65535, description="a port from 1 to 65535")]
Pair = Annotated[str, Meta(max_length=8192, pattern=r"\A[ -~]*\Z")]
Origin = Literal["user-created", "builtin", "modified-builtin"]

_MAIL = {"mailto": list[Text], "mailto-user": list[UserId], "from-address": Text, "author": Text}
_SMTP = {"server": Text, "port": Port, "mode": Literal["insecure", "starttls", "tls"], "username": Text}
_WEBHOOK = {"url": Text, "method": Literal["post", "put", "get"], "header": list[Pair], "body": str}
_RULES = dict.fromkeys(("match-field", "match-severity", "match-calendar", "target"), list[Text])
# For each type: its settings, and those that a new one requires.
TYPES: dict[str, tuple[dict[str, Any], tuple[str, ...]]] = {
    "sendmail": (_MAIL, ()),
    "smtp": ({**_SMTP, "password": Text, **_MAIL}, ("server", "from-address")),
    "gotify": ({"server": Text, "token": Text}, ("server", "token")),
    "webhook": ({**_WEBHOOK, "secret": list[Pair]}, ("url", "method")),
    MATCHER: ({**_RULES, "mode": Literal["all", "any"], "invert-match": bool}, ()),
}
WRITE_ONLY = ("password", "token")


class Named(Parameters, kw_only=True):
    name: Id


class TargetRow(Row, kw_only=True):
    name: str
    type: Literal["sendmail", "gotify", "smtp", "webhook", "ntfy"]
    origin: Origin
    comment: str | UnsetType = UNSET
    disable: Flag | UnsetType = UNSET


class MatcherField(Row):
    name: str


async def _config(call: Call) -> requests.NotificationConfig:
    return await gateway.call(requests.Notifications(call.user))


async def targets(call: Call, _params: Parameters) -> list[dict[str, Any]]:
    return [
        {key: value for key, value in each["values"].items() if key in TargetRow.__struct_fields__}
        | {"type": each["type"], "origin": each["origin"]}
        for each in (await _config(call))["entries"]
        if each["type"] != MATCHER
    ]


async def fields(_call: Call, _params: Parameters) -> list[dict[str, str]]:
    return [{"name": name} for name in ("type", "hostname", "job-id")]


async def index(kind: str, call: Call, _params: Parameters) -> list[dict[str, Any]]:
    entries = (await _config(call))["entries"]
    return [{**each["values"], "origin": each["origin"]} for each in entries if each["type"] == kind]


async def read(kind: str, call: Call, params: Named) -> dict[str, Any]:
    config = await gateway.call(requests.Notifications(call.user, kind, params.name))
    return {**config["entries"][0]["values"], "digest": config["digest"]}


async def write(kind: str, create: bool, call: Call, params: Parameters) -> None:
    given: dict[str, Any] = {
        key.replace("_", "-"): int(value) if isinstance(value, bool) else value
        for key, value in msgspec.structs.asdict(params).items()
        if value is not None
    }
    name, delete, digest = given.pop("name"), listed(given.pop("delete", "")), given.pop("digest", "")
    value = next((Secret(given.pop(key)) for key in WRITE_ONLY if key in given), None)
    secrets = Secret("\n".join(filter(None, given.pop("secret")))) if "secret" in given else None
    await gateway.call(requests.NotificationSet(kind, name, call.user, create, given, value, secrets, delete, digest))


def _struct(title: str, base: type, required: dict[str, Any], optional: dict[str, Any]) -> Any:
    absent, default = (UnsetType, UNSET) if base is Row else (None, None)
    members = [(key.replace("-", "_"), kind) for key, kind in required.items()]
    others = [(key.replace("-", "_"), kind | absent, default) for key, kind in optional.items() if key not in required]
    return msgspec.defstruct(title, [*members, *others], bases=(base,), kw_only=True, rename="kebab")


def _returned(kind: Any) -> Any:
    """Without the limits of a parameter, which a hand-edited file may exceed."""
    if getattr(kind, "__origin__", None) is list:
        return list[str]
    return Flag if kind is bool else int if kind is Port else str


def _endpoints(kind: str) -> tuple[Endpoint, ...]:
    own, needed = TYPES[kind]
    settings, title = {**own, "comment": Text, "disable": bool}, f"Notification{kind.capitalize()}"
    new = _struct(f"New{title}", Parameters, {"name": NewName, **{key: own[key] for key in needed}}, settings)
    changed = _struct(f"Changed{title}", Parameters, {"name": Id}, {**settings, "delete": WordList, "digest": Digest})
    returned = {key: _returned(each) for key, each in settings.items() if key not in WRITE_ONLY}
    row = _struct(f"{title}Row", Row, {"name": str, "origin": Origin}, returned)
    one = _struct(title, Row, {"name": str, "digest": str}, returned)
    path, noun = (f"{BASE}/matchers", kind) if kind == MATCHER else (f"{BASE}/endpoints/{kind}", f"{kind} target")
    item, change = f"{path}/{{name}}", MODIFY if kind == MATCHER else CONNECT
    listing = LIST if kind == MATCHER else AUDIT if kind in ("gotify", "webhook") else READ
    return (
        Endpoint("GET", path, f"List the {noun}s.", partial(index, kind), listing, returns=list[row]),  # type: ignore[valid-type]
        Endpoint("POST", path, f"Create a new {noun}.", partial(write, kind, True), change, new),
        Endpoint("GET", item, f"Return the {noun}.", partial(read, kind), READ, Named, one),
        Endpoint("PUT", item, f"Update the {noun}.", partial(write, kind, False), change, changed),
        Endpoint("DELETE", item, f"Delete the {noun}.", asks(requests.NotificationRemove, type=kind), MODIFY, Named),
    )


ENDPOINTS = (
    *(endpoint for kind in TYPES for endpoint in _endpoints(kind)),
    Endpoint("GET", f"{BASE}/targets", "List the notification targets.", targets, LIST, returns=list[TargetRow]),
    Endpoint(
        "POST",
        f"{BASE}/targets/{{name}}/test",
        "Send a test notification to a target.",
        asks(requests.NotificationTest, TEST_TIMEOUT_S),
        LIST,
        Named,
    ),
    Endpoint(
        "GET",
        f"{BASE}/matcher-fields",
        "List the fields that a matcher can test.",
        fields,
        READ,
        returns=list[MatcherField],
    ),
    Endpoint(
        "GET",
        f"{BASE}/matcher-field-values",
        "List the known values of the fields that a matcher can test.",
        asks(requests.NotificationFieldValues),
        READ,
        returns=list[requests.FieldValue],
    ),
)
