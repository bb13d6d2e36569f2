"""Every guest setting and option, from the schema in cluster/guests/schema/."""

from __future__ import annotations

from collections.abc import Iterator, Mapping

from cluster.guests import schema
from cluster.guests.keys import Kind
from cluster.guests.schema import Setting, Support
from cluster.guests.schema.setting import Options
from docgen.tables import code_list, table

TITLES = {Kind.MACHINE: "VM", Kind.CONTAINER: "Container"}
COLUMNS = ("Value", "Default", "Description")
BUSES = ("ide", "sata", "scsi", "virtio")


def label(name: str, setting: Setting) -> str:
    if setting.count > 1:
        return f"`{name}0`–`{name}{setting.count - 1}`"
    return f"`{name}0`" if setting.count else f"`{name}`"


def row(name: str, setting: Setting, remark: str = "") -> tuple[str, ...]:
    if setting.support is Support.UNSUPPORTED:
        remark = "**Not supported.**"
    elif setting.unsupported_values:
        remark = f"**Not supported:** {code_list(setting.unsupported_values)}."
    value = "options, see below" if setting.options else setting.format.expected
    if setting.options and setting.support is Support.UNSUPPORTED:
        value = f"options: {code_list(setting.options)}"
    default = "required" if setting.required else f"`{setting.default}`" if setting.default else ""
    return label(name, setting), value, default, f"{setting.description} {remark}".strip()


def options(heading: str, format: Options, remarks: Mapping[str, str]) -> Iterator[str]:
    yield f"\n### {heading}"
    if format.default:
        yield f"\n`{format.default}=` can be omitted."
    rows = (row(name, setting, remarks.get(name, "")) for name, setting in format.options.items())
    yield from table(("Option", *COLUMNS), rows)


def drive_options() -> Iterator[str]:
    """One table for all buses."""
    drives = {name: setting for name, setting in schema.declared(Kind.MACHINE) if name in BUSES}
    merged, remarks = dict(drives["scsi"].options), {}
    for name in merged:
        buses = [bus for bus in BUSES if drives[bus].options[name].support is not Support.UNSUPPORTED]
        if 0 < len(buses) < len(BUSES):
            merged[name], remarks[name] = drives[buses[0]].options[name], f"Only on {', '.join(buses)}."
    yield from options(f"VM: {', '.join(f'`{bus}N`' for bus in BUSES)}", Options(merged, "file"), remarks)


def reference(kind: Kind) -> Iterator[str]:
    settings = [(name, each) for name, each in schema.declared(kind) if each.support is not Support.INTERNAL]
    settings.sort(key=lambda entry: entry[0])
    yield f"\n## {TITLES[kind]} settings"
    yield from table(("Key", *COLUMNS), (row(name, setting) for name, setting in settings))
    if kind is Kind.MACHINE:
        yield from drive_options()
    for name, setting in settings:
        if isinstance(setting.format, Options) and name not in BUSES and setting.support is not Support.UNSUPPORTED:
            number = "N" if setting.count > 1 else "0" * setting.count
            yield from options(f"{TITLES[kind]}: `{name}{number}`", setting.format, {})


def lines() -> Iterator[str]:
    for kind in Kind:
        yield from reference(kind)
