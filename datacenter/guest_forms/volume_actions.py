"""The dialogs that resize, move, detach and delete a VM's disks and a container's volumes."""

from __future__ import annotations

from typing import Any

from django.utils.translation import gettext_noop as _

from cluster.control.preview_requests import Consequence
from cluster.guests.keys import Kind
from datacenter.guest_forms import config, dialogs
from datacenter.guest_forms.config import Guest
from datacenter.guest_forms.volumes import gib, size_field, storage_field, volume_of
from datacenter.sheets.actions import Action, ApiCall, Dialog
from datacenter.sheets.fields import Field, Values

DELETE = dialogs.removing(
    "delete", _("Delete"), _("The disk and all its data are deleted permanently."), "unused", dangerous=True
)


def detaching(*forms: str) -> Action:
    return dialogs.removing("detach", _("Detach"), _("The disk is kept as an unused disk."), *forms)


def resizing(*forms: str) -> Action:
    async def resize(request: Any, guest: Guest, key: str, values: Values) -> None:
        parameters = {"disk": key, "size": f"+{gib(values)}G", "digest": guest.digest}
        await config.call(request, guest, "PUT", "resize", parameters)

    increment = size_field("", _("Size increment (GiB)"))
    return _on_volume("grow", _("Resize"), (increment,), resize, forms)


def moving(content: str, *forms: str, fields: tuple[Field, ...] = (), intro: str = "") -> Action:
    async def move(request: Any, guest: Guest, key: str, values: Values) -> None:
        what = "disk" if guest.kind is Kind.MACHINE else "volume"
        parameters = {name: values[name] for name in ("storage", "format", "delete") if values.get(name)}
        await config.call(request, guest, "POST", f"move_{what}", {**parameters, what: key, "digest": guest.digest})

    async def check(request: Any, guest: Guest, key: str, values: Values) -> list[Consequence]:
        moved = guest.config[key].replace(volume_of(guest.config[key]), f"{values['storage']}:1", 1)
        return await config.preview(request, guest, {key: moved})

    delete = Field("delete", _("Delete source"), "check", _("Otherwise the source is kept as an unused disk."))
    fields = (storage_field(content, _("Target storage")), *fields, delete)
    return _on_volume("move", _("Move storage"), fields, move, forms, intro, check)


def _on_volume(
    name: str,
    label: str,
    fields: tuple[Field, ...],
    perform: dialogs.Perform,
    forms: tuple[str, ...],
    intro: str = "",
    check: dialogs.Check | None = None,
) -> Action:
    action = Action(
        name,
        label,
        ApiCall("PUT", ""),
        fields,
        dialog=Dialog(intro=intro),
        applies=lambda row: row["form"] in forms and row["exists"] and row["is_on_storage"],
        guard=dialogs.permission("unused0"),
    )
    return dialogs.operating(action, perform, check=check)
