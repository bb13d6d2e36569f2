"""The section menu beside the tree: its data structure, and the entries for the Datacenter pages.

Node and guest pages build their own `SectionMenu` and pass it to `pages.show`.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from dataclasses import dataclass, replace
from itertools import groupby
from typing import Any, NamedTuple

from django.urls import reverse
from django.utils.translation import gettext
from django.utils.translation import gettext_noop as _

from datacenter.access import rights
from datacenter.api.call import Call
from datacenter.api.permission import SIGNED_IN, Permission, permitted
from datacenter.sheets.privileges import ROOT, Privileges

Rule = Callable[[Privileges], bool]


@dataclass(frozen=True, slots=True)
class Section:
    """`label` and `group` are translated when rendered. Consecutive sections of one group share a heading."""

    label: str
    url: str
    group: str = ""
    permission: Permission = SIGNED_IN
    parent: str = ""  # the URL of the section that it is nested in
    is_tab: bool = False  # of its parent's page, which stands for it in the menu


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
        found = max(matches, key=lambda each: len(each.url), default=None)
        return self.current(found.parent) if found and found.is_tab else found

    async def permitted(self, request: Any) -> SectionMenu:
        call = Call.of(request)
        return replace(self, sections=[each for each in self.sections if await permitted(call, each.permission)])

    def expanded_at(self, current: Section | None) -> SectionMenu:
        """Nested sections are listed only while their parent or one of them is open."""
        expanded = (current.parent or current.url) if current else ""
        return replace(
            self, sections=[each for each in self.sections if each.parent in ("", expanded) and not each.is_tab]
        )


def anywhere(*privileges: str) -> Rule:
    """For users who hold one of the privileges on any path."""
    return lambda privs: any(privs.holds_within(each) for each in privileges)


def audits(privs: Privileges) -> bool:
    return privs.holds("Sys.Audit")


class Page(NamedTuple):
    """`is_useful` decides only whether menus and search offer the page; its view checks the permissions."""

    label: str
    view: str  # URL name
    is_useful: Rule = lambda privs: True
    parent: str = ""  # URL name
    is_tab: bool = False


USES_STORAGE = anywhere(
    "Datastore.Audit", "Datastore.Allocate", "Datastore.AllocateSpace", "Datastore.AllocateTemplate"
)
PERMISSION_TABS = {
    "users": anywhere("Sys.Audit", "User.Modify", "Realm.AllocateUser"),
    "groups": anywhere("Sys.Audit", "User.Modify", "Group.Allocate"),
    "pools": anywhere("Pool.Audit", "Pool.Allocate"),
    "roles": anywhere("Sys.Audit", "Sys.Modify", "Permissions.Modify"),
    "acl": anywhere("Sys.Audit", "Permissions.Modify"),
    "bridges": anywhere("Sys.Audit", "Permissions.Modify"),
    "tokens": anywhere("Sys.Audit", "User.Modify"),
    "realms": anywhere("Sys.Audit", "Realm.Allocate", "Realm.AllocateUser"),
    "two-factor": anywhere("Sys.Audit", "User.Modify"),
}
DATACENTER: dict[str, tuple[Page, ...]] = {
    "": (
        Page(_("Summary"), "summary", audits),
        Page(_("Guests"), "machines"),
        Page(_("Cluster"), "cluster", audits),
        Page(_("Capacity"), "capacity", audits, "cluster"),
        Page(_("Updates"), "updates", audits),
    ),
    _("Infrastructure"): (
        Page(_("Storage"), "storage", USES_STORAGE),
        Page("Ceph", "ceph", audits),
        Page(_("Networks"), "networks", anywhere("Sys.Audit", "SDN.Audit", "SDN.Allocate")),
        Page(_("Images"), "images", USES_STORAGE),
    ),
    _("Protect"): (
        Page(_("Backup"), "backup", audits),
        Page(_("Snapshots"), "snapshots", anywhere("VM.Audit")),
        Page(_("Replication"), "replication", anywhere("Sys.Audit", "VM.Replicate")),
        Page(_("High Availability"), "availability", audits),
        Page(_("Failure Simulator"), "what-if", audits),
        Page(_("Firewall"), "firewall", audits),
    ),
    _("Activity"): (
        Page(_("Alerts"), "alerts", audits),
        Page(_("Activity Log"), "events", audits),
        Page(_("Tasks"), "tasks", parent="events", is_tab=True),
        Page(_("Cluster Log"), "log", parent="events", is_tab=True),
    ),
    _("Administration"): (
        Page(_("Permissions"), "permissions", lambda privs: any(rule(privs) for rule in PERMISSION_TABS.values())),
        Page(_("Options"), "options", audits),
        Page("ACME", "acme", lambda privs: privs.is_root, "options"),
        Page(_("Mappings"), "mappings", anywhere("Mapping.Audit", "Mapping.Use", "Mapping.Modify"), "options"),
        Page(_("Config Files"), "config", audits),
        Page(_("API"), "api"),
    ),
}


async def datacenter_menu(request: Any) -> SectionMenu:
    """The Datacenter sections that the user can use. One whose parent is hidden moves to the top level."""
    user = request.quire_user.username
    # Root has the same privileges everywhere, which saves listing them for every path.
    privs = Privileges(user, {"/": await rights.held(user, "/")}) if user == ROOT else await Privileges.of(request)
    urls = {page.view: reverse(page.view) for pages in DATACENTER.values() for page in pages if page.is_useful(privs)}
    sections = [
        Section(
            page.label,
            urls[page.view],
            group,
            SIGNED_IN,
            urls.get(page.parent, ""),
            page.is_tab and page.parent in urls,
        )
        for group, pages in DATACENTER.items()
        for page in pages
        if page.view in urls
    ]
    return SectionMenu(gettext("Datacenter"), sections)
