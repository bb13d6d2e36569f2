"""Links to the Ceph page from the tables where users look for shared storage."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

from django.utils.translation import gettext_noop as _

from datacenter.sheets.tables import Tip


def _tip(text: str, applies: Callable[[list[dict[str, Any]]], bool]) -> Tip:
    return Tip(text, "Ceph", "ceph", lambda privs, rows: privs.is_root and applies(rows))


STORAGE = _tip(
    _("Three nodes with empty disks are enough for shared storage, without a NAS."),
    lambda rows: not any(row.get("shared") or row["type"] in ("rbd", "cephfs", "nfs", "cifs") for row in rows),
)
AVAILABILITY = _tip(_("Failover needs replication or shared storage, such as Ceph."), lambda rows: not rows)
DISKS = _tip(
    _("Ceph can combine the empty disks of several nodes into shared storage."),
    lambda rows: any("used" not in row for row in rows),
)
