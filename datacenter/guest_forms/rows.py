"""The table rows of a guest's configuration sections. Pure."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from typing import Any

from django.utils.translation import gettext

from cluster.guests import schema
from cluster.guests.keys import series_of
from cluster.guests.privileges import privileges_for
from datacenter.guest_forms import volumes
from datacenter.guest_forms.config import Guest
from datacenter.guest_forms.form import Form, Summary
from datacenter.guest_forms.inputs import Config

Row = dict[str, Any]
# Other pages show and change these: the guest's heading, and the boot order.
_SHOWN_ELSEWHERE = frozenset({"lock", "template", "bootdisk"})


def of_forms(guest: Guest, forms: Iterable[Form]) -> list[Row]:
    return [_row(guest, form, key) for form in forms for key in _row_keys(guest, form)]


def without_form(guest: Guest, forms: Iterable[Form]) -> list[str]:
    """The config keys that none of these forms edits: unknown ones, and those that Quire does not apply."""
    covered = {each for form in forms for key in _row_keys(guest, form) for each in form.keys_for(key)}
    return [
        key
        for key in sorted({*guest.current, *guest.config} - covered - _SHOWN_ELSEWHERE)
        if (setting := schema.find(guest.kind, key)) is None or setting.support is not schema.Support.INTERNAL
    ]


def unsupported(guest: Guest, key: str, labels: Mapping[str, str]) -> Row:
    """A setting that can only be removed."""
    label = labels.get((series_of(key) or ("",))[0])
    form = Form(key, label or key, (), "warning" if label else "", headline=lambda key, config: Summary(config[key]))
    row: Row = _row(guest, form, key, is_device=True) | {"form": "unsupported"}
    row["name"] |= {"label": gettext(label), "key": key} if label else {"label": "", "key": key}
    return row


def _row_keys(guest: Guest, form: Form) -> list[str]:
    both = {**guest.current, **guest.config}
    if form.optional:  # one for each network device
        both = {key.replace("net", form.name): "" for key in both if key.startswith("net")} | both
    if form.series:
        return form.keys_in(guest.kind, both)
    return [form.name] if not form.inputs or form.bind(guest.kind, form.name, both) else []


def _privileges(guest: Guest, keys: Iterable[str]) -> list[tuple[str, ...]]:
    """Both the current and the pending value count."""
    settings = [(key, values[key]) for key in keys for values in (guest.current, guest.config) if key in values]
    return [group for key, value in settings for group in privileges_for(key, value)]


def _row(guest: Guest, form: Form, key: str, is_device: bool = False) -> Row:
    is_device = is_device or bool(form.series and not form.optional)
    keys = form.keys_for(key)
    pending = [each for each in keys if each in guest.pending]

    def summary(config: Config) -> Summary | None:
        return None if is_device and key not in config else form.summary(guest.kind, key, config)

    values = {each: guest.config[each] for each in keys if each in guest.config}
    return {
        "vmid": guest.vmid,
        "key": key,
        "form": form.name,
        "label": form.title(key),
        "exists": key in guest.config or not is_device,
        "is_set": key in guest.config,
        "is_on_storage": ":" in volumes.volume_of(guest.current.get(key, "")).partition("/")[0],
        "revert": ",".join(pending),
        "remove_requires": _privileges(guest, [key]),
        "revert_requires": _privileges(guest, pending),
        "name": {
            "template": "guest_forms/_name.html",
            "icon": form.icon,
            "label": gettext(form.label),
            "key": form.shown_key(key),
        },
        "value": {
            "template": "guest_forms/_value.html",
            "current": summary(guest.current),
            "is_pending": bool(pending),
            "pending": summary(guest.config) if pending else None,
            "warnings": schema.warnings(guest.kind, values),
        },
    }
