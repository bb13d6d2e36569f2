"""Adapts the dialogs of VMs to containers."""

from __future__ import annotations

from dataclasses import replace
from typing import Any

from datacenter.sheets.sheet import Act, Sheet

_VM_ONLY = ("vmstate", "full")


def of_container(act: Act, **different: Any) -> Act:
    kept = (each for each in act.fields if each.name not in _VM_ONLY)
    fields = tuple(replace(each, when=()) if each.when and each.when[0] in _VM_ONLY else each for each in kept)
    return replace(act, **{"path": act.path.replace("/qemu/", "/lxc/"), "fields": fields, **different})


def of_containers(sheet: Sheet, **leads: str) -> Sheet:
    """`leads` replace the explanations of some of its dialogs."""
    acts, of_row = (
        tuple(of_container(act, lead=leads.get(act.name, act.lead)) for act in each)
        for each in (sheet.acts, sheet.of_row)
    )
    return replace(sheet, acts=acts, of_row=of_row)
