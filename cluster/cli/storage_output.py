"""The text output of `pvesm`. Scripts parse it, so the layout is Proxmox VE's."""

from __future__ import annotations

from collections.abc import Iterator

from cluster.cli.arguments import Values


def status_lines(rows: list[Values]) -> Iterator[str]:
    width = max((len(row["storage"]) for row in rows), default=0) + 1
    layout = f"{{:<{width}}} {{:>10}} {{:>10}} {{:>15}} {{:>15}} {{:>15}} {{:>8}}"
    yield layout.format("Name", "Type", "Status", "Total (KiB)", "Used (KiB)", "Available (KiB)", "%")
    for row in sorted(rows, key=lambda each: each["storage"]):
        total, used, free = (row.get(name, 0) >> 10 for name in ("total", "used", "avail"))
        state = "disabled" if not row.get("enabled", 1) else "active" if row.get("active") else "inactive"
        share = "N/A" if state == "disabled" else f"{used / (total or 1):.2%}"
        yield layout.format(row["storage"], row["type"], state, total, used, free, share)


def volume_lines(rows: list[Values]) -> Iterator[str]:
    """The volumes of guests come first, and the others by format."""
    name, size = (max((len(str(row[key])) for row in rows), default=1) for key in ("volid", "size"))
    layout = f"{{:<{name}}} {{:<7}} {{:<9}} {{:>{size}}} {{}}"
    yield layout.format("Volid", "Format", "Type", "Size", "VMID")
    for row in sorted(rows, key=lambda each: "" if each.get("vmid") else each["format"]):
        yield layout.format(row["volid"], row["format"], row["content"], row["size"], row.get("vmid", "")).rstrip()


def prune_lines(rows: list[Values]) -> Iterator[str]:
    if not rows:
        yield "No backups found"
        return
    yield from (
        "NOTE: This is a preview. The result can differ if backups",
        "are added or removed before you prune.",
        "",
    )
    layout = f"{{:<{max(len(row['volid']) for row in rows) + 1}}} {{:>15}} {{:>10}}"
    yield layout.format("Backup", "Backup-ID", "Prune-Mark")
    for row in sorted(rows, key=lambda each: (each.get("vmid", 0), each["ctime"])):
        yield layout.format(row["volid"], f"{row['type']}/{row['vmid']}" if "vmid" in row else row["type"], row["mark"])
