"""The sections of a guest's page, in menu order."""

from __future__ import annotations

from collections.abc import Awaitable, Callable
from dataclasses import dataclass, replace
from typing import Any

from django.utils.translation import gettext
from django.utils.translation import gettext_noop as _

from cluster.errors import NotFound
from datacenter.availability import guests as availability
from datacenter.availability import rules as ha_rules
from datacenter.backups import of_guest as backups
from datacenter.firewall import views as firewall
from datacenter.guest_forms.sections import SECTIONS
from datacenter.machines import tasks
from datacenter.machines.containers import of_containers
from datacenter.machines.history import HISTORY
from datacenter.machines.inventory import Guest
from datacenter.machines.rights import PERMISSIONS
from datacenter.machines.snapshots import CONTAINER_SNAPSHOTS, SNAPSHOTS
from datacenter.replication import tables as replication
from datacenter.sheets.fields import Values
from datacenter.sheets.privileges import Privileges
from datacenter.sheets.tables import TableView

CONFIGURE, PROTECT, ACTIVITY = _("Configure"), _("Protect"), _("Activity")


@dataclass(frozen=True, slots=True)
class GuestSection:
    """A section shows its `tables`, or its own `template` with what `content` returns. The menu lists it if it
    `applies` to the guest and the user."""

    name: str
    label: str
    group: str = ""
    tables: tuple[TableView, ...] = ()
    template: str = "machines/_section.html"
    content: Callable[[Any, Values, Privileges], Awaitable[dict[str, Any]]] | None = None
    applies: Callable[[Guest, Privileges], bool] = lambda guest, privs: True


def _has_console(guest: Guest, privs: Privileges) -> bool:
    return not guest.template and privs.holds("VM.Console", f"/vms/{guest.vmid}")


def _has_ha(guest: Guest, privs: Privileges) -> bool:
    return not guest.template and privs.holds("Sys.Audit")


def _sections(type_: str) -> tuple[GuestSection, ...]:
    snapshots = SNAPSHOTS if type_ == "qemu" else CONTAINER_SNAPSHOTS
    shared = (
        GuestSection("firewall", _("Firewall"), CONFIGURE, firewall.OF_GUEST),
        GuestSection("permissions", _("Permissions"), CONFIGURE, (PERMISSIONS,)),
        GuestSection(
            "snapshots", _("Snapshots"), PROTECT, (snapshots,), applies=lambda guest, privs: not guest.template
        ),
        GuestSection("backup", _("Backup"), PROTECT, backups.TABLES),
        GuestSection("replication", _("Replication"), PROTECT, (replication.OF_GUEST,)),
        GuestSection(
            "availability", _("High Availability"), PROTECT, (availability.OF_GUEST, ha_rules.OF_GUEST), applies=_has_ha
        ),
        GuestSection("tasks", _("Tasks"), ACTIVITY, template="machines/_tasks.html", content=tasks.content),
        GuestSection(
            "history", HISTORY.title, ACTIVITY, (HISTORY,), applies=lambda guest, privs: privs.holds("Sys.Audit")
        ),
    )
    return (
        GuestSection("summary", _("Summary"), template="machines/_summary.html"),
        GuestSection("console", _("Console"), template="machines/_console.html", applies=_has_console),
        *(GuestSection(table.name, table.title, CONFIGURE, (table,)) for table in SECTIONS[type_]),
        *(each if type_ == "qemu" else replace(each, tables=tuple(map(of_containers, each.tables))) for each in shared),
    )


SECTIONS_OF = {type_: _sections(type_) for type_ in ("qemu", "lxc")}


def named(name: str, type_: str) -> GuestSection:
    """Raises NotFound."""
    found = next((each for each in SECTIONS_OF[type_] if each.name == name), None)
    if found is None:
        raise NotFound(gettext("Page not found."))
    return found
