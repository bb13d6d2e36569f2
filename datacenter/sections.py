"""The section menu beside the tree: its data structure, and the entries for the Datacenter pages.

Node and guest pages build their own `SectionMenu` and pass it to `pages.show`.
"""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass
from itertools import groupby
from typing import Any

from django.urls import reverse
from django.utils.translation import gettext
from django.utils.translation import gettext_noop as _

from datacenter.api.call import Call
from datacenter.api.permission import AUDIT, ROOT, SIGNED_IN, Permission, permitted


@dataclass(frozen=True, slots=True)
class Section:
    """`label` and `group` are translated when rendered. Consecutive sections of one group share a heading."""

    label: str
    url: str
    group: str = ""


@dataclass(frozen=True, slots=True)
class SectionMenu:
    """`label` names the menu for screen readers."""

    label: str
    sections: Sequence[Section]

    @property
    def groups(self) -> list[tuple[str, list[Section]]]:
        return [(group, list(sections)) for group, sections in groupby(self.sections, lambda each: each.group)]

    def current(self, path: str) -> Section | None:
        """The section with the longest URL that `path` is equal to or below."""
        matches = [each for each in self.sections if f"{path}/".startswith(f"{each.url}/")]
        return max(matches, key=lambda each: len(each.url), default=None)


# Group, then label, URL name and required permission of each section.
DATACENTER: dict[str, tuple[tuple[str, str, Permission], ...]] = {
    "": (
        (_("Summary"), "summary", AUDIT),
        (_("Guests"), "machines", SIGNED_IN),
        (_("Cluster"), "cluster", AUDIT),
        (_("Updates"), "updates", AUDIT),
    ),
    _("Infrastructure"): (
        (_("Storage"), "storage", SIGNED_IN),
        ("Ceph", "ceph", AUDIT),
        (_("Networks"), "networks", SIGNED_IN),
        (_("Images"), "images", SIGNED_IN),
        (_("Mappings"), "mappings", SIGNED_IN),
    ),
    _("Protect"): (
        (_("Backup"), "backup", AUDIT),
        (_("Replication"), "replication", SIGNED_IN),
        (_("High Availability"), "availability", AUDIT),
        (_("Failure Simulator"), "what-if", AUDIT),
        (_("Firewall"), "firewall", AUDIT),
    ),
    _("Activity"): (
        (_("Alerts"), "alerts", AUDIT),
        (_("Events"), "events", AUDIT),
        (_("Tasks"), "tasks", SIGNED_IN),
        (_("Cluster Log"), "log", SIGNED_IN),
    ),
    _("Administration"): (
        (_("Permissions"), "permissions", SIGNED_IN),
        ("ACME", "acme", ROOT),
        (_("Options"), "options", AUDIT),
        (_("Config Files"), "config", AUDIT),
        (_("API"), "api", SIGNED_IN),
    ),
}


async def datacenter_menu(request: Any) -> SectionMenu:
    """The Datacenter sections that the user may open."""
    call = Call.of(request)
    sections = [
        Section(label, reverse(view), group)
        for group, entries in DATACENTER.items()
        for label, view, permission in entries
        if await permitted(call, permission)
    ]
    return SectionMenu(gettext("Datacenter"), sections)
