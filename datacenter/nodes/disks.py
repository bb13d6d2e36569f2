"""A node's Disks page: its disks and their health, and the dialogs that wipe one or create a storage."""

from __future__ import annotations

from dataclasses import replace
from typing import Any

from django.utils.translation import gettext
from django.utils.translation import gettext_noop as _

from cluster.errors import InvalidInput
from datacenter.api import internal_call
from datacenter.ceph import tips
from datacenter.nodes import tables
from datacenter.sheets.actions import MODIFY_CLUSTER, Action, ApiCall, Button, Dialog, Guard
from datacenter.sheets.fields import ADVANCED_INLINE, Choices, Field, Values
from datacenter.sheets.tables import Column, EmptyState, Notes, TableView
from datacenter.templatetags.quire import size

_DISKS = "/nodes/{node}/disks"
TYPES = {"hdd": "HDD", "ssd": "SSD", "nvme": "NVMe", "usb": "USB"}
RAID_LEVELS: Choices = (
    ("single", _("Single disk")),
    ("mirror", _("Mirror")),
    ("raid10", "RAID10"),
    ("raidz", "RAIDZ"),
    ("raidz2", "RAIDZ2"),
    ("raidz3", "RAIDZ3"),
)


async def _rows(request: Any) -> list[dict[str, Any]]:
    found = await tables.read(request, "disks/list", {"include-partitions": "1"}) or []
    return [
        _row(disk, [each for each in found if each.get("parent") == disk["devpath"]])
        for disk in found
        if "parent" not in disk
    ]


def _row(disk: dict[str, Any], partitions: list[dict[str, Any]]) -> dict[str, Any]:
    known = {key: "" if disk[key] == "unknown" else disk[key] for key in ("model", "serial")}
    wear = f"{100 - disk['wearout']} %" if isinstance(disk["wearout"], int) else ""
    note = disk.get("in_use") or disk.get("former_osd")
    return {
        **disk,
        **known,
        "disk": disk["devpath"],
        "kind": TYPES.get(disk["type"], ""),
        "partitions": partitions,
        "use": {"template": "nodes/_disk_use.html", "used": disk.get("used"), "note": note},
        "smart": {"template": "nodes/_disk_health.html", "health": disk["health"]},
        "wear": wear,
    }


async def _choices(request: Any) -> dict[str, Choices]:
    empty = (row for row in await _rows(request) if "used" not in row)
    details = (
        (row["disk"], ", ".join(filter(None, (size(row["size"]), row["model"], row["serial"])))) for row in empty
    )
    return {"empty": tuple((path, f"{path} ({text})") for path, text in details)}


async def _smart(request: Any, row: Values) -> Values:
    given = {"node": tables.node_of(request), "disk": row["disk"]}
    return {"report": await internal_call.ask(request, "GET", f"{_DISKS}/smart", given)}


def _confirmed(values: dict[str, Any], expected: str) -> dict[str, Any]:
    if values.pop("confirm") != expected:
        reason = gettext("Type {name} to confirm.").format(name=expected)
        raise InvalidInput(reason, fields={"confirm": reason})
    return values


def _creating(name: str, label: str, title: str, *fields: Field) -> Action:
    return Action(
        f"create-{name}",
        label,
        ApiCall("POST", f"{_DISKS}/{name}", convert=lambda values: _confirmed(values, values["name"])),
        title=title,
        fields=(
            Field(
                "name",
                _("Name"),
                hint=_("Use the same name on every node to migrate guests between them."),
                required=True,
            ),
            *fields,
            Field("add_storage", _("Add as storage"), "check", value=True),
            Field("confirm", _("Confirm the name"), hint=_("The selected disks are formatted.")),
        ),
        dialog=Dialog(
            intro=_("Only empty disks are listed. Wipe a disk that holds old data first."), submit=_("Create")
        ),
        button=Button(menu=_("Create")),
        guard=MODIFY_CLUSTER,
    )


_DEVICE = Field("device", _("Disk"), "choice", choices="empty", required=True)
DISKS = TableView(
    "disks",
    _("Disks"),
    columns=(
        Column("disk", _("Device"), "name"),
        Column("kind", _("Type")),
        Column("size", _("Size"), "size"),
        Column("use", _("Usage"), "template"),
        Column("model", _("Model")),
        Column("serial", _("Serial number")),
        Column("smart", "SMART", "template"),
        Column("wear", _("Wear")),
    ),
    rows=_rows,
    empty=EmptyState("storage", _("No disks"), _("The node reports no physical disks.")),
    actions=(
        _creating(
            "zfs",
            _("ZFS pool"),
            _("Create ZFS pool"),
            replace(_DEVICE, name="devices", label=_("Disks"), kind="multiple"),
            Field("raidlevel", _("RAID level"), "choice", choices=RAID_LEVELS, value="mirror"),
            Field(
                "compression",
                _("Compression"),
                "choice",
                choices=tuple((each, each) for each in ("on", "off", "lz4", "zstd")),
                layout=ADVANCED_INLINE,
            ),
            Field("ashift", "ashift", "number", value="12", layout=ADVANCED_INLINE),
        ),
        _creating("lvmthin", _("LVM thin pool"), _("Create LVM thin pool"), _DEVICE),
        _creating(
            "directory",
            _("Directory"),
            _("Create directory storage"),
            _DEVICE,
            Field("filesystem", _("File system"), "choice", choices=(("ext4", "ext4"), ("xfs", "XFS"))),
        ),
    ),
    row_actions=(
        Action(
            "smart",
            "SMART",
            ApiCall("GET", f"{_DISKS}/smart"),
            title=_("SMART values"),
            keys=("disk",),
            dialog=Dialog(load=_smart, template="nodes/_disk_smart.html"),
            applies=lambda row: row["health"] != "UNKNOWN",
        ),
        Action(
            "wipe",
            _("Wipe"),
            ApiCall("PUT", f"{_DISKS}/wipedisk", convert=lambda values: _confirmed(values, values["disk"])),
            title=_("Wipe disk"),
            fields=(Field("confirm", _("Type the device name to confirm"), placeholder="/dev/…"),),
            keys=("disk",),
            dangerous=True,
            dialog=Dialog(template="nodes/_disk_wipe.html"),
            applies=lambda row: "used" in row and "in_use" not in row,
            guard=Guard(lambda privs, row: privs.is_root, _("Only root@pam can do this.")),
        ),
    ),
    choices=_choices,
    notes=Notes(tables.notes),
    tip=tips.DISKS,
)
