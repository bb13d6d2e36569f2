"""What the forms for VM disks and container volumes share: common fields, and their summary."""

from __future__ import annotations

import re

from django.utils.translation import gettext
from django.utils.translation import gettext_noop as _

from cluster.errors import InvalidInput
from cluster.guests.properties import parse_properties, size_bytes
from datacenter.guest_forms.form import Form, Summary
from datacenter.guest_forms.inputs import DEVICE, Config, Input
from datacenter.sheets.fields import INLINE, Field, Values

BACKUP = Input(".backup", _("Include in backups"))
REPLICATE = Input(".replicate", _("Include in replication"), advanced=True)
SHARED = Input(".shared", _("Available on all nodes"), advanced=True)
READ_ONLY = Input(".ro", _("Read-only"), advanced=True)


def volume_of(value: str) -> str:
    return parse_properties(value, "file").get("file", "")


def summary(key: str, config: Config) -> Summary:
    volume, size = volume_of(config[key]), size_bytes(parse_properties(config[key], "file").get("size", ""))
    return Summary(in_units(size), (volume,)) if size else Summary(volume)


def in_units(size: int) -> str:
    """Unrounded where that is short, because a configured size is exact: 1536 MiB is 1.5 GiB."""
    for shift, unit in ((40, "TiB"), (30, "GiB"), (20, "MiB"), (10, "KiB")):
        if size >> shift:
            return f"{round(size / (1 << shift), 2):g} {unit}"
    return f"{size} B"


def storage_field(content: str, label: str = _("Storage")) -> Field:
    return Field("storage", label, "choice", choices=content, layout=INLINE, required=True, parameter=DEVICE)


def size_field(value: str, label: str = _("Disk size (GiB)")) -> Field:
    return Field("size", label, value=value, layout=INLINE, required=True)


def gib(values: Values, name: str = "size") -> str:
    """A positive size as typed, also with a decimal comma or its unit. Raises InvalidInput."""
    match = re.fullmatch(r"\+?([0-9]{1,9}(?:[.,][0-9]{1,2})?) ?(?:G|GB|GiB)?", values[name], re.IGNORECASE)
    if match is None or not float(size := match[1].replace(",", ".")):
        raise InvalidInput("invalid size", fields={name: gettext("Enter a size in GiB that is greater than 0.")})
    return size


UNUSED = Form("unused", _("Unused disk"), (), "storage", ("unused",), headline=summary)
