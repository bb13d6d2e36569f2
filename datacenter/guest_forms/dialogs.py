"""The dialogs that edit, add and remove a guest's devices and settings.

Each dialog carries a fingerprint of the settings that it showed. It is refused if one of those has changed since, but
not for a change elsewhere in the config. The write itself carries the digest of the config that was checked.
"""

from __future__ import annotations

import hashlib
from collections.abc import Awaitable, Callable, Iterator, Mapping, Sequence
from contextlib import contextmanager
from dataclasses import replace
from typing import Any, cast

from django.utils.functional import lazy
from django.utils.translation import gettext
from django.utils.translation import gettext_noop as _

from cluster.control.preview_requests import Consequence
from cluster.errors import Changed, InvalidInput, NotFound
from cluster.guests import schema
from cluster.guests.keys import is_drive, is_mount
from cluster.guests.privileges import privileges_for
from datacenter.guest_forms import config, lookups, volumes
from datacenter.guest_forms.config import Guest
from datacenter.guest_forms.form import Addition, Form
from datacenter.guest_forms.inputs import DEVICE, Bound
from datacenter.sheets.actions import Action, ApiCall, Button, Dialog, Guard
from datacenter.sheets.fields import ADVANCED_INLINE, INLINE, Choices, Field, Values
from datacenter.sheets.privileges import Privileges

KEYS = ("key",)
BUSES = {"scsi": "SCSI", "virtio": "VirtIO Block", "sata": "SATA", "ide": "IDE"}
_NUMBER = Field("number", _("Device number"), "number", placeholder=_("auto"), layout=ADVANCED_INLINE)
# Each call of `lazy` defines a class, so all guards share this one.
_requires_text: Callable[[str], str] = lazy(
    lambda privilege: gettext("Requires the privilege {privilege}.").format(privilege=privilege), str
)
Perform = Callable[[Any, Guest, str, Values], Awaitable[Any]]  # takes the request, the guest, the key and the input
Check = Callable[[Any, Guest, str, Values], Awaitable[list[Consequence]]]
_CHECKED_OPTIONS = ("memory", "tags")  # besides devices, these decide about failover and backups
Run = Callable[[Any, dict[str, Any]], Awaitable[Any]]


def editing(form: Form, parent: Form | None = None) -> Action:
    """`parent` is the form whose rows offer this one as a further dialog."""
    owner, label = parent or form, form.label if parent else _("Edit")

    async def prepare(request: Any, action: Action, keys: Values) -> Action:
        guest, key = await config.load(request), keys["key"]
        exists = key in guest.config or not form.series or (form.optional and schema.find(guest.kind, key))
        if not exists or not owner.edits(key, guest.config.get(key, "")):
            raise NotFound(gettext("{key} no longer exists.").format(key=key[:40]))
        inputs = form.bind(guest.kind, key, guest.config)
        choices = await lookups.for_guest(request, guest, (each.input.lookup for each in inputs))

        async def run(request: Any, values: dict[str, Any]) -> None:
            with _errors_of(key if form.series else ""):
                await config.save(request, guest, form.changes(guest.kind, key, guest.config, values))

        async def check(request: Any, values: dict[str, Any]) -> list[Consequence]:
            return await config.preview(request, guest, form.changes(guest.kind, key, guest.config, values))

        if (form.series and not parent) or form.name in _CHECKED_OPTIONS:
            action = replace(action, check=check)
        title = f"{gettext(label)}: {owner.title(key)}"
        fields = tuple(each.field(choices) for each in inputs)
        return _guarded(replace(action, title=title, fields=fields), guest, form.keys_for(key), run)

    return Action(
        f"edit-{form.name}",
        label,
        ApiCall("PUT", ""),
        keys=KEYS,
        prepare=prepare,
        applies=lambda row: row["form"] == owner.name and row["exists"],
        guard=_form_permission(form),
    )


def adding(addition: Addition, menu: str = _("Add")) -> Action:
    async def prepare(request: Any, action: Action, _keys: Values) -> Action:
        guest = await config.load(request)
        title = f"{gettext('Add')}: {gettext(addition.form.label)}"
        return replace(await _new_device(request, action, addition, guest), title=title)

    return Action(
        f"add-{addition.form.name}",
        addition.form.label if menu else _("Add"),
        ApiCall("PUT", ""),
        title=addition.form.label,
        dialog=Dialog(intro=addition.intro, submit=_("Add")),
        button=Button(
            addition.form.icon if menu else "plus",
            menu=menu,
            visible=lambda rows: not (addition.single and any(row["form"] == addition.form.name for row in rows)),
        ),
        prepare=prepare,
        guard=_form_permission(addition.form),
    )


def attaching(addition: Addition) -> Action:
    """Adds the volume of an unused disk as a device."""

    async def prepare(request: Any, action: Action, keys: Values) -> Action:
        guest, key = await config.load(request), keys["key"]
        if not key.startswith("unused") or key not in guest.config:
            raise NotFound(gettext("{key} no longer exists.").format(key=key[:40]))
        volume = Field("volume", _("Volume"), "info", value=guest.config[key])
        unused = replace(addition, base=lambda values: guest.config[key], fields=(volume,))
        action = replace(await _new_device(request, action, unused, guest), title=f"{gettext('Attach')}: {key}")
        return _guarded(action, guest, (key,), cast(Run, action.run))

    return Action(
        "attach",
        _("Attach"),
        ApiCall("PUT", ""),
        keys=KEYS,
        dialog=Dialog(submit=_("Attach")),
        prepare=prepare,
        applies=lambda row: row["form"] == "unused" and row["exists"],
        guard=permission("unused0"),
    )


def operating(action: Action, perform: Perform, subject: str = "", check: Check | None = None) -> Action:
    """An action on one config key. Among storages, the key's own is offered last."""

    async def prepare(request: Any, action: Action, keys: Values) -> Action:
        guest, key = await config.load(request), keys["key"]
        if key not in guest.config:
            raise NotFound(gettext("{key} no longer exists.").format(key=key[:40]))
        choices = await lookups.for_guest(request, guest, _sources(action.fields))
        own = volumes.volume_of(guest.config[key]).partition(":")[0]
        choices = {name: tuple(sorted(found, key=lambda each: each[0] == own)) for name, found in choices.items()}
        if check:
            action = replace(action, check=lambda request, values: check(request, guest, key, values))
        fields = (*_volume_facts(guest, key), *(_with_choices(each, choices) for each in action.fields))
        action = replace(
            action, title=f"{gettext(action.label)}: {gettext(subject) if subject else key}", fields=fields
        )
        return _guarded(action, guest, (key,), lambda request, values: perform(request, guest, key, values))

    return replace(action, keys=KEYS, dialog=replace(action.dialog, submit=action.label), prepare=prepare)


def removing(name: str, label: str, intro: str, *forms: str, dangerous: bool = False, subject: str = "") -> Action:
    async def remove(request: Any, guest: Guest, key: str, _values: Values) -> None:
        await config.save(request, guest, {key: ""})

    action = Action(
        name,
        label,
        ApiCall("PUT", ""),
        dialog=Dialog(intro=intro),
        dangerous=dangerous,
        applies=lambda row: row["form"] in forms and row["exists"] and row["is_set"],
        guard=Guard(
            lambda privs, row: _holds(privs, row, row["remove_requires"]),
            _("You do not have permission to change this setting."),
        ),
    )
    return operating(action, remove, subject)


def permission(key: str, value: str = "") -> Guard:
    """The guard of an action that changes this setting."""
    return requiring(privileges_for(key, value))


def requiring(groups: Sequence[Sequence[str]]) -> Guard:
    """Requires one privilege out of each group."""
    privilege = ", ".join(dict.fromkeys(group[0] for group in groups))
    return Guard(lambda privs, row: _holds(privs, row, groups), _requires_text(privilege))


def _form_permission(form: Form) -> Guard:
    if form.root_only:
        return Guard(lambda privs, row: privs.is_root, _("Only root@pam can do this."))
    return permission(form.first_key, form.example)


def _holds(privs: Privileges, row: Values, groups: Sequence[Sequence[str]]) -> bool:
    return all(any(privs.holds(each, f"/vms/{row['vmid']}") for each in group) for group in groups)


async def _revert(request: Any, values: dict[str, Any]) -> None:
    await config.call(request, await config.load(request), "PUT", "config", {"revert": values["revert"]})


REVERT = Action(
    "revert",
    _("Revert"),
    ApiCall("PUT", ""),
    title=_("Revert pending change"),
    keys=("revert",),
    dialog=Dialog(intro=_("The pending change is discarded and the current value is kept."), submit=_("Revert")),
    button=Button(prominent=True),
    run=_revert,
    applies=lambda row: bool(row["revert"]),
    guard=Guard(
        lambda privs, row: _holds(privs, row, row["revert_requires"]),
        _("You do not have permission to change this setting."),
    ),
)


def _guarded(action: Action, guest: Guest, keys: Sequence[str], run: Run) -> Action:
    """The action, refused if one of `keys` has changed since its dialog opened."""
    digest = hashlib.sha256(repr([guest.config.get(key) for key in keys]).encode()).hexdigest()[:32]

    async def checked(request: Any, values: dict[str, Any]) -> Any:
        if values["digest"] != digest:
            raise Changed(gettext("This setting was changed after you opened the dialog. Reopen it to see the change."))
        return await run(request, values)

    return replace(action, fields=(*action.fields, Field("digest", "", "hidden", value=digest)), run=checked)


async def _new_device(request: Any, action: Action, addition: Addition, guest: Guest) -> Action:
    if any(each.name == "format" for each in addition.fields) and any(
        (is_pool := await lookups.storage_types(request)).values()
    ):
        on_files = ("storage", *(name for name in is_pool if not is_pool[name]))
        extra = (replace(each, when=on_files) if each.name == "format" else each for each in addition.fields)
        addition = replace(addition, fields=tuple(extra))
    form, buses = addition.form, addition.buses
    by_bus = {bus: {each.name: each for each in form.bind(guest.kind, f"{bus}0", {})} for bus in buses}
    found: dict[str, Bound] = {name: each for inputs in by_bus.values() for name, each in inputs.items()}
    inputs = [found[each.field_name] for each in form.inputs if each.field_name in found]
    choices = await lookups.for_guest(request, guest, [*_sources(addition.fields), *(i.input.lookup for i in inputs)])
    free = {bus: free_keys(guest, bus) for bus in buses}
    number = next((keys[0].removeprefix(bus) for bus, keys in free.items() if keys), "")

    def field_of(bound: Bound) -> Field:
        one, supported = bound.field(choices), [bus for bus in buses if bound.name in by_bus[bus]]
        if bound.name in addition.initial:
            one = replace(one, value=addition.initial[bound.name].format(number=number))
        elif bound.input.lookup == "bridges" and choices.get("bridges"):
            one = replace(one, value=choices["bridges"][0][0])
        return one if len(supported) == len(buses) else replace(one, when=("bus", *supported))

    def device(values: Values) -> tuple[str, str]:
        key, base = _chosen_key(free, values), addition.base(values)
        return key, form.changes(guest.kind, key, {key: base}, values).get(key, base)

    async def check(request: Any, values: dict[str, Any]) -> list[Consequence]:
        return await config.preview(request, guest, dict([device(values)]))

    async def run(request: Any, values: dict[str, Any]) -> None:
        key, value = device(values)
        with _errors_of(key):
            await config.save(request, guest, {key: value})

    fields = [*(_with_choices(each, choices) for each in addition.fields), *map(field_of, inputs)]
    if not addition.single:
        first_advanced = next((index for index, each in enumerate(fields) if each.layout.advanced), len(fields))
        fields.insert(first_advanced, _NUMBER)
    if len(buses) > 1:
        places = tuple((bus, f"{BUSES[bus]} ({keys[0]})") for bus, keys in free.items() if keys)
        fields.insert(0, Field("bus", _("Bus"), "choice", choices=places, layout=INLINE))
    return replace(action, fields=tuple(fields), run=run, check=check)


def free_keys(guest: Guest, series: str) -> list[str]:
    first = schema.find(guest.kind, f"{series}0")
    keys = (f"{series}{number}" for number in range(first.count if first else 0))
    return [key for key in keys if key not in guest.config and key not in guest.current]


def _chosen_key(free: Mapping[str, Sequence[str]], values: Values) -> str:
    bus, number = values.get("bus") or next(iter(free)), values.get("number", "")
    if not free.get(bus):
        raise InvalidInput(gettext("The guest already has the maximum number of these devices."))
    if number and f"{bus}{number}" not in free[bus]:
        reason = gettext("This number is in use or out of range. The first free device is {key}.")
        raise InvalidInput("invalid number", fields={"number": reason.format(key=free[bus][0])})
    return f"{bus}{number}" if number else free[bus][0]


def _volume_facts(guest: Guest, key: str) -> Iterator[Field]:
    if is_drive(key) or is_mount(key) or key.startswith("unused"):
        summary = volumes.summary(key, guest.config)
        yield Field("volume", _("Volume"), "info", value=", ".join((*summary.details, summary.headline)))


def _sources(fields: Sequence[Field]) -> list[str]:
    return [each.choices for each in fields if isinstance(each.choices, str)]


def _with_choices(given: Field, choices: Mapping[str, Choices]) -> Field:
    if not isinstance(given.choices, str):
        return given
    found = choices.get(given.choices, ())
    return replace(given, choices=found, hint=given.hint if found else _("No suitable storage is available."))


@contextmanager
def _errors_of(device: str) -> Iterator[None]:
    """A device's fields receive the errors of the parameter DEVICE, whichever key the device has."""
    try:
        yield
    except InvalidInput as error:
        fields = {DEVICE if name == device else name: reason for name, reason in error.fields.items()}
        raise InvalidInput(error.message, fields=fields) from None
