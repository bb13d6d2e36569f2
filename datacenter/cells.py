"""Values for table columns of the format "template" that several pages share."""

from __future__ import annotations

from typing import Any


def status_cell(level: str, text: str, detail: str = "") -> dict[str, Any]:
    """`text` is a message ID, and `detail` a message from the daemon that appears below it."""
    return {"template": "components/_status_cell.html", "level": level, "text": text, "detail": detail}


def guest_cell(vmid: int, name: str, section: str, type_: str = "") -> dict[str, Any]:
    """A link to a section of the guest's page. `type_` is qemu or lxc."""
    return {"template": "components/_guest_cell.html", "vmid": vmid, "name": name, "section": section, "type": type_}
