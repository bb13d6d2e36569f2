"""A node's PCI and USB devices as the choices of a dialog. Pure."""

from __future__ import annotations

from collections import Counter
from collections.abc import Sequence

from django.utils.translation import gettext

from datacenter.sheets.fields import Choices, Values

_USB_HUB = 9


def pci_choices(rows: Sequence[Values]) -> Choices:
    """A card with several functions can also be chosen as a whole."""
    functions, choices = Counter(row["id"][:-2] for row in rows), []
    for row in rows:
        name = f"{row.get('vendor_name', row['vendor'])} {row.get('device_name', row['device'])}"
        group = (
            gettext("IOMMU group {group}").format(group=row["iommugroup"])
            if row["iommugroup"] >= 0
            else gettext("No IOMMU")
        )
        short = row["id"].removeprefix("0000:")
        if functions.pop(row["id"][:-2], 1) > 1:
            choices.append((row["id"][:-2], _label(row, f"{short[:-2]} ({gettext('all functions')})", name, group)))
        choices.append((row["id"], _label(row, short, name, group)))
    return tuple(choices)


def usb_choices(rows: Sequence[Values]) -> Choices:
    """Each device by its ID, and then by its port."""
    by_id, by_port = {}, {}
    for row in (row for row in rows if row["class"] != _USB_HUB):
        name, (id_, port) = f"{row.get('manufacturer', '')} {row.get('product', '')}".strip(), usb_names(row)
        by_id[id_] = _label(row, id_, name)
        by_port[port] = _label(row, gettext("Port {port}").format(port=port), name)
    return (*by_id.items(), *by_port.items())


def usb_names(row: Values) -> tuple[str, str]:
    return f"{row['vendid']}:{row['prodid']}", f"{row['busnum']}-{row['usbpath']}"


def _label(row: Values, *parts: str) -> str:
    used = gettext("used by the host ({name})").format(name=row["used-by-host"]) if "used-by-host" in row else ""
    return " · ".join(filter(None, (*parts, used)))
