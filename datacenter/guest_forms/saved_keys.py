"""The user's saved SSH public keys: their fields in the Create dialogs, and their table under My account."""

from __future__ import annotations

from typing import Any

from django.utils.translation import gettext
from django.utils.translation import gettext_noop as _

from cluster.control.ssh_key_requests import RemoveSavedKey, SavedKeys, SaveKeys
from cluster.errors import wrong_field
from datacenter import gateway
from datacenter.sheets.actions import Action, ApiCall, Button, Dialog, Guard
from datacenter.sheets.fields import Choices, Field, Select, Values
from datacenter.sheets.tables import Column, EmptyState, TableView

SAVED = Field("saved-keys", _("Saved SSH keys"), "multiple", choices="saved_keys", select=Select(hide_if_empty=True))
REMEMBER = Field("save-keys", _("Save this key for future guests"), "check")


def entry_field(name: str) -> Field:
    return Field(
        name, _("SSH public key"), "textarea", optional=True, placeholder="ssh-ed25519 AAAA…", parameter="keys"
    )


async def choices(request: Any) -> Choices:
    return tuple((each["fingerprint"], f"{each['label']} ({each['type']})") for each in await _rows(request))


async def resolved(request: Any, values: Values) -> dict[str, Any]:
    """The input with the selected keys' text in place of their fingerprints. Raises InvalidInput."""
    selected = [each for each in values.get(SAVED.name, "").split(",") if each]
    lines = {each["fingerprint"]: each["line"] for each in await _rows(request)} if selected else {}
    if not lines.keys() >= set(selected):
        raise wrong_field(SAVED.name, gettext("This item no longer exists."))
    others = {name: value for name, value in values.items() if name != REMEMBER.name}
    return others | {SAVED.name: "\n".join(lines[each] for each in selected)}


async def remember(request: Any, values: Values, name: str) -> None:
    """Saves the keys in the field `name`, if the user has selected that."""
    if values.get(REMEMBER.name) == "1":
        await _add(request, {"keys": values.get(name, "")})


async def _rows(request: Any) -> list[dict[str, Any]]:
    keys = await gateway.call(SavedKeys(request.quire_user.username))
    return [{**each, "label": each["comment"][:64] or each["fingerprint"][:20]} for each in keys]


async def _add(request: Any, values: dict[str, Any]) -> None:
    await gateway.call(SaveKeys(request.quire_user.username, values.get("keys", "")))


async def _remove(request: Any, values: dict[str, Any]) -> None:
    await gateway.call(RemoveSavedKey(request.quire_user.username, values["fingerprint"]))


TABLE = TableView(
    "ssh-keys",
    _("Saved SSH keys"),
    (Column("label", _("Name")), Column("type", _("Type")), Column("fingerprint", _("Fingerprint"), "name")),
    _rows,
    EmptyState("lock", _("No saved SSH keys"), _("Saved keys are preselected when you create a guest.")),
    actions=(
        Action(
            "add",
            _("Add SSH key"),
            ApiCall("POST", ""),
            (entry_field("keys"),),
            guard=Guard(lambda privs, row: privs.holds_within("VM.Allocate"), _("Requires the VM.Allocate privilege.")),
            button=Button("plus"),
            dialog=Dialog(submit=_("Add")),
            run=_add,
        ),
    ),
    row_actions=(
        Action(
            "remove",
            _("Remove"),
            ApiCall("DELETE", ""),
            keys=("fingerprint",),
            dangerous=True,
            dialog=Dialog(intro=_("Existing guests keep the key.")),
            run=_remove,
        ),
    ),
)
