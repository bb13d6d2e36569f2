"""/cluster/mapping: cluster-wide names for the PCI devices, USB devices and directories of the nodes."""

from __future__ import annotations

from functools import partial
from typing import Annotated, Any

import msgspec
from msgspec import Meta

from cluster.control import device_requests as requests
from cluster.errors import NotFound
from cluster.formats.sections import is_true
from cluster.message import Message
from datacenter import gateway
from datacenter.api.call import Call
from datacenter.api.empty_lists import CommonFilters
from datacenter.api.endpoint import Endpoint, OpenRow, Parameters
from datacenter.api.pass_through import deletes, listed
from datacenter.api.permission import Within, perm
from datacenter.api.types import Digest, NodeName, Text, WordList

CHECK_S = 30.0
_FLAGS = ("mdev", "live-migration-capable")
_VIEW = ("Mapping.Audit", "Mapping.Use", "Mapping.Modify")
MappingId = Annotated[
    str,
    Meta(
        pattern=r"\A[A-Za-z][A-Za-z0-9_-]{0,63}\Z",
        description="a name that starts with a letter (letters, digits, - _)",
    ),
]


class MappingFilters(CommonFilters, kw_only=True):
    """With `check-node`, each row has the problems on that node in `checks`; a USB mapping also in `errors`."""

    check_node: NodeName | None = msgspec.field(default=None, name="check-node")


class OneMapping(Parameters, kw_only=True):
    id: MappingId


class MappingProperties(OneMapping, kw_only=True):
    """The two flags apply only to PCI mappings."""

    description: Text | None = None
    mdev: bool | None = None
    live_migration_capable: bool | None = msgspec.field(default=None, name="live-migration-capable")


class NewMapping(MappingProperties, kw_only=True):
    map: list[Text]


class ChangedMapping(MappingProperties, kw_only=True):
    map: list[Text] | None = None
    delete: WordList | None = None
    digest: Digest | None = None


class MappingRow(OpenRow, kw_only=True):
    id: str
    map: list[str]
    digest: str


async def list_mappings(kind: requests.MappingKind, call: Call, params: MappingFilters) -> list[dict[str, Any]]:
    problems = ("checks", "errors") if kind == "usb" else ("checks",)
    return [
        {
            **{key: int(is_true(text)) if key in _FLAGS else text for key, text in row["properties"].items()},
            **(dict.fromkeys(problems, row["checks"]) if params.check_node else {}),
            "id": row["id"],
            "type": kind,
            "map": row["map"],
            "digest": row["digest"],
        }
        for row in await gateway.call(requests.ListMappings(call.user, kind, bool(params.check_node)), CHECK_S)
    ]


async def show(kind: requests.MappingKind, call: Call, params: OneMapping) -> dict[str, Any]:
    for row in await list_mappings(kind, call, MappingFilters()):
        if row["id"] == params.id:
            return row
    raise NotFound(Message("mapping '{name}' not found", name=params.id))


async def create(kind: requests.MappingKind, call: Call, params: NewMapping) -> None:
    await gateway.call(
        requests.SetMapping(call.user, kind, params.id, create=True, map=params.map, properties=_properties(params))
    )


async def change(kind: requests.MappingKind, call: Call, params: ChangedMapping) -> None:
    properties = dict.fromkeys(listed(params.delete or ""), "") | _properties(params)
    await gateway.call(
        requests.SetMapping(
            call.user, kind, params.id, map=params.map, properties=properties, digest=params.digest or ""
        )
    )


def _properties(params: MappingProperties) -> dict[str, str]:
    flags = zip(_FLAGS, (params.mdev, params.live_migration_capable), strict=True)
    text = {} if params.description is None else {"description": params.description.strip()}
    return text | {name: str(int(value)) for name, value in flags if value is not None}


def _endpoints(kind: requests.MappingKind, noun: str) -> tuple[Endpoint, ...]:
    path, acl = f"/cluster/mapping/{kind}", f"/mapping/{kind}"
    one, modify = f"{path}/{{id}}", perm(acl, "Mapping.Modify")
    visible = Within("Lists the mappings on which the user has Mapping.Audit, Mapping.Use or Mapping.Modify.")
    return (
        Endpoint(
            "GET",
            path,
            f"List the {noun} mappings.",
            partial(list_mappings, kind),
            visible,
            MappingFilters,
            list[MappingRow],
            node_parameter="check-node",
        ),
        Endpoint("POST", path, f"Create a {noun} mapping.", partial(create, kind), modify, NewMapping),
        Endpoint(
            "GET",
            one,
            f"Get a {noun} mapping.",
            partial(show, kind),
            perm(f"{acl}/{{id}}", *_VIEW, any=True),
            OneMapping,
            MappingRow,
        ),
        Endpoint(
            "PUT",
            one,
            f"Update a {noun} mapping.",
            partial(change, kind),
            perm(f"{acl}/{{id}}", "Mapping.Modify"),
            ChangedMapping,
        ),
        Endpoint(
            "DELETE", one, f"Delete a {noun} mapping.", deletes(requests.DeleteMapping, kind=kind), modify, OneMapping
        ),
    )


ENDPOINTS = (*_endpoints("pci", "PCI"), *_endpoints("usb", "USB"), *_endpoints("dir", "directory"))
