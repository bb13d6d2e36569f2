"""Adapts the dialogs of VMs to containers."""

from __future__ import annotations

from dataclasses import replace

from datacenter.sheets.actions import Action
from datacenter.sheets.tables import TableView

_VM_ONLY = ("vmstate", "full")


def of_container(action: Action) -> Action:
    kept = (each for each in action.fields if each.name not in _VM_ONLY)
    fields = tuple(replace(each, when=()) if each.when and each.when[0] in _VM_ONLY else each for each in kept)
    return replace(action, call=replace(action.call, path=action.call.path.replace("/qemu/", "/lxc/")), fields=fields)


def of_containers(table: TableView, **intros: str) -> TableView:
    """`intros` replace the explanations of some of its dialogs."""
    actions, row_actions = (
        tuple(of_container(action).with_dialog(intro=intros.get(action.name, action.dialog.intro)) for action in each)
        for each in (table.actions, table.row_actions)
    )
    return replace(table, actions=actions, row_actions=row_actions)
