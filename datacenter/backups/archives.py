"""The backups that lie on the storages of all nodes, also of guests that are gone, and what is done with one.

A backup may lie on another node than its guest. So its dialogs have addresses of their own, whichever page lists it.
"""

from __future__ import annotations

import asyncio
import re
from dataclasses import replace
from typing import Any

from django.urls import reverse
from django.utils.translation import gettext_noop as _

from cluster import codec
from cluster.errors import QuireError
from cluster.message import Message, joined
from datacenter.api import internal_call
from datacenter.api.internal_call import NODES_AT_ONCE
from datacenter.backups import guests, restore_check
from datacenter.backups.fields import storage_choices, storages
from datacenter.cells import guest_cell
from datacenter.guest_forms.pools import POOL, pool_choices
from datacenter.pages import load_snapshot
from datacenter.sheets.actions import Action, ApiCall, Dialog, Guard
from datacenter.sheets.context import bind_action, etag_of
from datacenter.sheets.fields import ADVANCED, Field, Values
from datacenter.sheets.privileges import Privileges
from datacenter.sheets.tables import Column, EmptyState, Notes, TableView

CONTENT = "/nodes/{node}/storage/{storage}/content"
KEYS = ("node", "volume")
ROWS_MAX = 500
_OWNER = re.compile(r"vzdump-[a-z]+-([0-9]+)-")
_DISK = re.compile(r"(?m)^((?:ide|sata|scsi|virtio|efidisk|tpmstate)[0-9]+): (?!.*(?:media=cdrom|backup=0))(.*)$")
_NEW = ("new", _("New guest, with new MAC addresses"))
_OVER = ("over", _("Overwrite the existing guest (its current data is lost)"))
_DAMAGED = _("A damaged backup cannot be restored. Its intact disks and files still can.")
_FORMER = ("former", _("Original guest ID"))


async def _found(request: Any) -> tuple[list[dict[str, Any]], list[str]]:
    """→ the backups, newest first, and a sentence for each storage that could not be asked. Asked once a request."""
    if not hasattr(request, "found_backups"):
        request.found_backups = await _search(request, request.resolver_match.kwargs.get("vmid"))
    found: tuple[list[dict[str, Any]], list[str]] = request.found_backups
    return found


async def _search(request: Any, vmid: int | None) -> tuple[list[dict[str, Any]], list[str]]:
    every, turn = await storages(request, "backup"), asyncio.Semaphore(NODES_AT_ONCE)
    if (cluster := (await load_snapshot()).cluster).engine == "simulated":  # the other nodes have no daemon
        every = [each for each in every if each["node"] == cluster.local_node]
    if "volume" in request.GET:  # a dialog about one
        wanted = (request.GET.get("node"), request.GET["volume"].partition(":")[0])
        every = [each for each in every if (each["node"], each["storage"]) == wanted]
    if "storage" in (page := request.resolver_match.kwargs):  # a storage's own page
        every = [each for each in every if each["storage"] == page["storage"]]
        every = [each for each in every if each.get("shared") or each["node"] == page["node"]]
        every.sort(key=lambda each: each["node"] != page["node"])
    places: dict[tuple[str, str], list[str]] = {}  # one that is shared is asked once
    for each in sorted(every, key=lambda each: each["status"] != "available"):
        places.setdefault((each["storage"], "" if each.get("shared") else each["node"]), []).append(each["node"])
    rows: list[dict[str, Any]] = []
    notes: list[str] = []

    async def ask(storage: str, nodes: list[str]) -> None:
        asked = {"node": nodes[0], "storage": storage, "content": "backup"} | ({"vmid": vmid} if vmid else {})
        try:
            async with turn:
                told = codec.to_builtins(await internal_call.ask(request, "GET", CONTENT, asked))
            rows.extend(each | {"nodes": nodes, "storage": storage} for each in told)
        except QuireError as error:
            notes.append(joined((f"{storage}@{nodes[0]}", error.message), ": "))

    await asyncio.gather(*(ask(storage, nodes) for (storage, _node), nodes in places.items()))
    return sorted(rows, key=lambda row: (-row["ctime"], row["volid"], row["nodes"])), sorted(notes)


def _row(told: Values, guest: Values | None, privs: Privileges) -> dict[str, Any]:
    node = guest["node"] if guest and guest["node"] in told["nodes"] else told["nodes"][0]
    proof = guest.get("proof") if guest else None
    row = {
        "node": node, "volume": told["volid"], "label": told["volid"].rpartition("/")[2], "vmid": told.get("vmid", 0),
        "type": told.get("subtype") or ("lxc" if ".tar" in told["volid"] else "qemu"), "ctime": told["ctime"],
        "size": told["size"], "notes": told.get("notes", ""), "protected": told.get("protected", 0),
        "is_there": guest is not None, "is_here": guest is not None and guest["node"] == node,
        "place": told["storage"] if len(told["nodes"]) > 1 else f"{told['storage']} ({node})",
    }  # fmt: skip
    restore, *menu = (_button(action, privs, row) for action in ACTIONS if action.applies(row))
    if damaged := told.get("damaged", ""):
        restore |= {"allowed": False, "action": restore["action"] | {"guard": {"reason": _DAMAGED}}}
    return row | {
        "guest": guest_cell(row["vmid"], guest["name"], "backup", row["type"])
        if guest
        else {"template": "backups/_deleted_guest.html", "vmid": row["vmid"]},
        "marks": {
            "template": "backups/_marks.html",
            "notes": row["notes"],
            "protected": row["protected"],
            "proven": bool(proof and proof["volid"] == row["volume"] and not damaged),
            "damaged": damaged,
        },
        "actions": {
            "template": "backups/_actions.html",
            "address": reverse("backup-sheet", args=["archives"]),
            "id": "backup-" + etag_of([node, told["volid"]]),
            "name": row["label"],
            "buttons": [restore],
            "menu": menu,
        },
    }


def _button(action: Action, privs: Privileges, row: Values) -> dict[str, Any]:
    """Plain values only: rows are hashed to detect changes."""
    bound, guard = bind_action(action, privs, row), {"reason": action.guard.reason}
    plain = {"name": action.name, "label": action.label, "dangerous": action.dangerous, "guard": guard}
    return {"action": plain, "allowed": bound.allowed, "query": bound.query}


async def rows(request: Any) -> list[dict[str, Any]]:
    """Of too many, the newest of each guest comes first."""
    found, privs = (await _found(request))[0], await Privileges.of(request)
    there = {each["vmid"]: each for each in await guests.standings(request, request.resolver_match.kwargs.get("vmid"))}
    if "volume" in request.GET:
        found = [each for each in found if each["volid"] == request.GET["volume"]]
    newest = {each.get("vmid"): each["volid"] for each in reversed(found)}
    shown = sorted(found, key=lambda each: newest[each.get("vmid")] != each["volid"])[: max(ROWS_MAX, len(newest))]
    shown.sort(key=lambda each: -each["ctime"])
    return [_row(each, there.get(each.get("vmid")), privs) for each in shown]


async def notes(request: Any, _privs: Privileges) -> list[str]:
    found, silent = await _found(request)
    more = Message("Older backups are hidden. Open a guest's Backup section to see all of its backups.")
    return [*silent, *([more] if len(found) > ROWS_MAX and "vmid" not in request.resolver_match.kwargs else [])]


def _may(privs: Privileges, row: Values) -> bool:
    storage = f"/storage/{row['volume'].partition(':')[0]}"
    return privs.holds("Datastore.Allocate", storage) or privs.holds("VM.Backup", f"/vms/{row['vmid']}")


def _on_storage(typed: dict[str, Any]) -> dict[str, Any]:
    return typed | {"storage": typed["volume"].partition(":")[0]}


def _of_guest(typed: dict[str, Any]) -> dict[str, Any]:
    owner = _OWNER.search(typed["volume"])
    return typed | {"vmid": owner[1] if owner else ""}


def _as(key: str, typed: dict[str, Any]) -> dict[str, Any]:
    """With the backup under the name that this call has for it, and without what is switched off."""
    return {key if name == "volume" else name: value for name, value in typed.items() if value != "0"}


def _restored(key: str, typed: dict[str, Any]) -> dict[str, Any]:
    where = typed.pop("where")
    if where == "new":
        return _as(key, typed | {"unique": "1"})
    return _as(key, _of_guest(typed) | {"force": str(int(where == "over"))})


async def _targets(request: Any, row: Values) -> Values:
    content = "rootdir" if row["type"] == "lxc" else "images"
    places = (_NEW, _OVER) if row["is_here"] else (_NEW,) if row["is_there"] or not row["vmid"] else (_FORMER, _NEW)
    targets = (("", _("From backup configuration")), *await storage_choices(request, content, row["node"]))
    return {"targets": targets, "places": places, "pools": await pool_choices(request), "vmid": ""}


async def _disks(request: Any, row: Values) -> Values:
    asked = {key: row[key] for key in KEYS}
    text = await internal_call.ask(request, "GET", "/nodes/{node}/vzdump/extractconfig", asked)
    return {
        **await _targets(request, row),
        "disks": tuple((key, f"{key}: {said}") for key, said in _DISK.findall(text)),
    }


GUARD = Guard(_may, guests.DENIED)
_TARGET = Field("storage", _("Storage"), "choice", choices="targets", optional=True)
_RESTORE = (
    Field("where", _("Restore as"), "choice", choices="places"),
    replace(POOL, when=("where", "new", "former")),
    _TARGET,
    Field("start", _("Start after restore"), "check"),
    Field(
        "vmid",
        _("New guest ID"),
        "number",
        placeholder=_("auto"),
        optional=True,
        layout=ADVANCED,
        when=("where", "new"),
    ),
)
_LIVE = Field("live-restore", _("Live restore"), "check", layout=ADVANCED)
ACTIONS = (
    Action(
        "restore", _("Restore"),
        ApiCall("POST", "/nodes/{node}/qemu", convert=lambda typed: _restored("archive", typed)), (*_RESTORE, _LIVE),
        KEYS, title=_("Restore VM"), dialog=Dialog(load=_targets), guard=GUARD, check=restore_check.check,
        applies=lambda row: row["type"] == "qemu",
    ),
    Action(
        "restore-container", _("Restore"),
        ApiCall("POST", "/nodes/{node}/lxc", fixed={"restore": "1"},
                convert=lambda typed: _restored("ostemplate", typed)), _RESTORE, KEYS, title=_("Restore container"),
        dialog=Dialog(load=_targets), guard=GUARD, check=restore_check.check,
        applies=lambda row: row["type"] != "qemu",
    ),
    Action(
        "disk", _("Restore disk"),
        ApiCall("POST", "/nodes/{node}/qemu/{vmid}/restore-disk",
                convert=lambda typed: _as("archive", _of_guest(typed))),
        (
            Field("disk", _("Disk"), "choice", choices="disks"), _TARGET,
            Field("replace", _("Replace the current disk (the VM must be stopped)"), "check"),
        ),
        KEYS,
        dialog=Dialog(
            intro=_("No data is overwritten. The disk that is not attached appears under Hardware as unused."),
            load=_disks,
        ),
        guard=GUARD,
        applies=lambda row: row["type"] == "qemu" and row["is_here"],
    ),
    Action(
        "files", _("File restore"),
        ApiCall("GET", "/nodes/{node}/storage/{storage}/file-restore/list"), keys=KEYS,
        dialog=Dialog(template="backups/_files.html"), guard=GUARD,
    ),
    Action(
        "edit", _("Edit"), ApiCall("PUT", f"{CONTENT}/{{volume}}", convert=_on_storage),
        (Field("notes", _("Notes"), "textarea"), Field("protected", _("Protect from deletion and pruning"), "check")),
        KEYS, title=_("Edit backup"), guard=GUARD,
    ),
    Action(
        "remove", _("Delete"), ApiCall("DELETE", f"{CONTENT}/{{volume}}", convert=_on_storage), keys=KEYS,
        title=_("Delete backup"), dangerous=True, dialog=Dialog(intro=_("This cannot be undone.")), guard=GUARD,
        applies=lambda row: not row["protected"],
    ),
)  # fmt: skip
COLUMNS = (
    Column("ctime", _("Date"), "datetime"), Column("place", _("Storage")), Column("size", _("Size"), "size"),
    Column("marks", _("Notes"), "template"), Column("actions", _("Actions"), "template"),
)  # fmt: skip
ARCHIVES = TableView(
    "archives", _("Backups"), (Column("guest", _("Guest"), "template"), *COLUMNS), rows,
    EmptyState("backup", _("No backups"), _("Backups on all storages appear here, including those of deleted guests.")),
    notes=Notes(notes, _("This list is incomplete:")),
)  # fmt: skip
