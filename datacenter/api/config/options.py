"""/cluster/options: the options of the data center, kept in `datacenter.cfg`; and the id that a new guest may have.

A change is read, checked and written against what was read: one that somebody else has changed meanwhile is refused by
the store. Comment lines are the description; what this product does not use is kept as well.
"""

from __future__ import annotations

from collections.abc import Collection
from dataclasses import replace
from typing import Annotated, Any

import msgspec
from msgspec import Meta

from cluster import codec
from cluster.control.guest_requests import NextGuestId
from cluster.control.store_requests import StoreRead, StoreWrite
from cluster.errors import InvalidInput, NotFound
from cluster.formats.key_values import KeyValues, read_key_values, write_key_values
from cluster.guests.tags import TagAccess
from datacenter import gateway
from datacenter.api.call import Call
from datacenter.api.config.option_keys import FOR_EVERYBODY, OPTIONS
from datacenter.api.endpoint import Endpoint, NoParameters, OpenRow, Parameters
from datacenter.api.parameters import HEADLINE
from datacenter.api.pass_through import listed
from datacenter.api.permission import AUDIT, SIGNED_IN, perm, permitted
from datacenter.api.types import GuestId, OptionText, TagList, WordList

FILE = "datacenter.cfg"
DEFAULT_MAC_PREFIX = "BC:24:11"
LOWEST, UPPER = 100, 1_000_000


class Changes(Parameters, kw_only=True):
    """Every option by its name; `delete` lists those that get their default back, `digest` guards against others."""

    description: OptionText | None = None
    delete: WordList | None = None
    digest: OptionText | None = None


_TYPES: dict[str, Any] = dict.fromkeys(sorted(OPTIONS), OptionText) | {"registered-tags": TagList}
ChangeParameters: Any = msgspec.defstruct(
    "ChangeParameters",
    [(name.replace("-", "_"), type_ | None, msgspec.field(default=None, name=name)) for name, type_ in _TYPES.items()],
    bases=(Changes,),
    kw_only=True,
)


class Options(OpenRow, kw_only=True):
    """The datacenter options. Callers without Sys.Audit on / receive only `console`, `tag-style` and `allowed-tags`.
    Structured options are returned as objects."""

    allowed_tags: list[str] | msgspec.UnsetType = msgspec.field(default=msgspec.UNSET, name="allowed-tags")
    description: str | msgspec.UnsetType = msgspec.UNSET
    mac_prefix: str | msgspec.UnsetType = msgspec.UNSET


class NextIdParameters(Parameters, kw_only=True):
    vmid: GuestId | None = None


async def options(call: Call, _asked: NoParameters) -> dict[str, Any]:
    kept, _digest = await _read(call)
    shown = {name: OPTIONS[name].value_of(text) for name, text in kept.values.items() if name in OPTIONS}
    tags = await allowed_tags(call, TagAccess.of(kept.values))
    if not await permitted(call, AUDIT):
        return {name: value for name, value in shown.items() if name in FOR_EVERYBODY} | {"allowed-tags": tags}
    defaults = {"mac_prefix": DEFAULT_MAC_PREFIX, "description": kept.description}
    return {**defaults, **shown, "allowed-tags": tags}


async def tag_access(call: Call) -> TagAccess:
    kept, _digest = await _read(call)
    return TagAccess.of(kept.values)


async def allowed_tags(
    call: Call, access: TagAccess, existing: Collection[str] = (), others: Collection[str] = ()
) -> list[str]:
    """The tags that the caller may set, among those that `access` names, those of the caller's guests and `others`."""
    tags = [*existing, *sorted(access.listed | access.registered), *others]
    restricted = access.restricted(tags, existing)
    if restricted and not await permitted(call, perm("/", "Sys.Modify")):
        tags = [each for each in tags if each not in restricted]
    return access.style.arrange(tags)


async def change_options(call: Call, asked: Any) -> None:
    kept, digest = await _read(call)
    given = {name: value for name, value in codec.to_builtins(asked).items() if value is not None}
    if given.pop("digest", digest) != digest:
        raise InvalidInput(HEADLINE, fields={"digest": "the options were changed by somebody else; read them again"})
    removed = listed(given.pop("delete", ""))
    described = given.pop("description", None)
    for name in [name for name, text in given.items() if not text and OPTIONS[name].is_deleted_if_empty]:
        del given[name]
        removed.append(name)
    # A stored value that is repeated or deleted need not be valid.
    given = {name: text for name, text in given.items() if text != kept.values.get(name) or name in removed}
    _check(given, [name for name in removed if name in OPTIONS or name not in kept.values])
    values = {name: value for name, value in kept.values.items() if name not in removed} | given
    description = "" if "description" in removed else kept.description if described is None else described
    text = write_key_values(replace(kept, values=values, description=description))
    await gateway.call(StoreWrite(FILE, text.encode(), digest=digest, check=True, user=call.user, door="api"))


IdText = Annotated[str, Meta(pattern="^[1-9][0-9]{2,8}$", description="The guest ID as a string.")]


async def next_id(call: Call, asked: NextIdParameters) -> str:
    """As text: programs in the field take it for that, unchecked."""
    return str((await gateway.call(NextGuestId(asked.vmid, user=call.user)))["vmid"])


def _check(given: dict[str, str], removed: list[str]) -> None:
    """Raises InvalidInput with every field that is wrong."""
    faults = {name: f"must be {OPTIONS[name].hint}" for name, text in given.items() if not OPTIONS[name].accepts(text)}
    if any(name not in OPTIONS and name != "description" for name in removed):
        faults["delete"] = "names an option that does not exist"
    elif both := given.keys() & set(removed):
        faults["delete"] = f"names {sorted(both)[0]}, which is given a value as well"
    bounds = OPTIONS["next-id"].value_of(given.get("next-id", ""))
    if isinstance(bounds, dict) and bounds.get("lower", LOWEST) > bounds.get("upper", UPPER):
        faults["next-id"] = "must have a lower end that is below the upper one"
    if faults:
        raise InvalidInput(HEADLINE, fields=faults)


async def _read(call: Call) -> tuple[KeyValues, str]:
    """The options and the file's digest; empty when it is not there yet."""
    try:
        read = await gateway.call(StoreRead(FILE, user=call.user))
    except NotFound:
        return KeyValues({}, ""), ""
    return read_key_values(read["data"]), read["digest"]


ENDPOINTS = (
    Endpoint("GET", "/cluster/options", "Get the datacenter options.", options, SIGNED_IN, returns=Options),
    Endpoint(
        "PUT", "/cluster/options", "Update the datacenter options. Omitted options are unchanged.", change_options,
        perm("/", "Sys.Modify"), ChangeParameters,
    ),
    Endpoint("GET", "/cluster/nextid", "Get the next free guest ID.", next_id, SIGNED_IN, NextIdParameters, IdText),
)  # fmt: skip
