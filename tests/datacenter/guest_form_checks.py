"""Checks that hold for the forms of any guest config."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from urllib.parse import urlencode

from django.http import QueryDict
from django.template.loader import render_to_string

from cluster.errors import InvalidInput
from cluster.guests import schema
from cluster.guests.keys import Kind
from datacenter.guest_forms import boot
from datacenter.guest_forms.form import Form
from datacenter.guest_forms.inputs import options_of
from datacenter.guest_forms.sections import FORMS
from datacenter.sheets import forms
from datacenter.sheets.actions import Action, ApiCall
from datacenter.sheets.context import bind_fields
from datacenter.sheets.fields import Field
from tests.datacenter.dialog_form import form_values

# What an edit may change besides its own option: a static address with its gateway, the size of the previous ISO
# image, the older notation of the boot order, and the encoding of SMBIOS texts.
IMPLIED = {"ipv4": {"gw"}, "ipv6": {"gw6"}, "file": {"size", "format"}, "order": {"legacy"}}


def dialogs(kind: Kind, config: Mapping[str, str]) -> Iterator[tuple[Form, str]]:
    for form in FORMS[kind]:
        for key in form.keys_in(kind, config) if form.series else [form.name]:
            yield from ((each, key) for each in (form, *form.related))


def check_round_trip(kind: Kind, form: Form, key: str, config: Mapping[str, str]) -> int:
    """Saving the unchanged dialog changes nothing, and editing one field changes one option. Returns the edits made."""
    inputs = form.bind(kind, key, config)
    action = Action(
        "edit", "", ApiCall("PUT", ""), tuple(each.field({"boot": boot.choices(config)}) for each in inputs)
    )
    unchanged = form_values(render_to_string("sheets/_fields.html", {"fields": bind_fields(action, {}, {})}))

    def changes(values: Mapping[str, list[str]]) -> dict[str, str]:
        return form.changes(kind, key, config, forms.read(action, QueryDict(urlencode(values, doseq=True))))

    assert changes(unchanged) == {}, (key, config.get(key))
    assert form.summary(kind, key, config).headline or not inputs
    edits = 0
    for bound, field in zip(inputs, action.fields, strict=True):
        try:
            changed = changes(unchanged | {field.name: _other_value(field, unchanged.get(field.name, []))})
        except InvalidInput:
            continue
        assert changed.keys() <= {bound.key}, (field.name, changed)
        if changed and bound.option and not _encodes_smbios(bound.key, config):
            setting = schema.find(kind, bound.key)
            before, after = (options_of(setting, each.get(bound.key, "")) for each in (config, changed))
            differing = {name for name in before | after if before.get(name) != after.get(name)}
            assert differing <= {bound.option, *IMPLIED.get(field.name, ())}, (field.name, before, after)
        edits += bool(changed)
    return edits


def _encodes_smbios(key: str, config: Mapping[str, str]) -> bool:
    return key == "smbios1" and "base64=1" not in config.get(key, "")


def _other_value(field: Field, values: list[str]) -> list[str]:
    if field.kind == "check":
        return [] if values else ["1"]
    if field.kind in ("choice", "multiple", "order"):
        return [value for value, _label in field.choices if value not in values][:1] or values[:-1]
    return ["33"]
