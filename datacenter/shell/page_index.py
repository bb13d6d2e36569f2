"""Search entries for the Datacenter and account pages, their tabs, and the dialogs that create something on them."""

from __future__ import annotations

from collections.abc import Iterable, Iterator

from django.urls import reverse
from django.utils.translation import gettext

from datacenter.account.tables import TABLES as ACCOUNT_TABLES
from datacenter.acme import tables as acme
from datacenter.alerts import tables as alerts
from datacenter.availability import views as availability
from datacenter.backups import views as backups
from datacenter.ceph import urls as ceph
from datacenter.firewall import views as firewall
from datacenter.guest_forms.create import may_create
from datacenter.machines import views as machines
from datacenter.mappings import tables as mappings
from datacenter.networks import views as networks
from datacenter.nodes import capacity
from datacenter.options import tables as options
from datacenter.permissions import views as permissions
from datacenter.replication import tables as replication
from datacenter.sections import SectionMenu
from datacenter.sheets.privileges import Privileges
from datacenter.sheets.tables import TableView
from datacenter.shell import synonyms
from datacenter.shell.entries import Entry
from datacenter.snapshots import views as snapshots
from datacenter.storage import library
from datacenter.storage import tables as storage

TABLE_PAGES = (
    acme.PAGE, alerts.PAGE, availability.PAGE, backups.PAGE, firewall.PAGE, library.PAGE, machines.PAGE, mappings.PAGE,
    capacity.PAGE, options.PAGE, replication.PAGE, snapshots.PAGE, storage.PAGE,
)  # fmt: skip


def entries(menu: SectionMenu, privs: Privileges) -> Iterator[Entry]:
    tabs = {reverse(page.name): page.tabs for page in TABLE_PAGES}
    tabs[reverse("permissions")] = permissions.usable_tabs(privs)
    tabs[reverse("networks")] = tuple(table for name, table in networks.TABLES.items() if name in networks.TABS)
    for section in menu.sections:
        yield _page(section.label, gettext("Datacenter"), section.url)
        yield from _tabs(gettext(section.label), section.url, tabs.get(section.url, ()), privs, {})
        if section.url == reverse("ceph"):
            urls = {f"{section.url}/{name}": label for name, label in ceph.TABS.items()}
            yield from (_page(label, "Ceph", url) for url, label in urls.items() if _synonyms(url))
    yield from _tabs(gettext("My account"), reverse("account"), ACCOUNT_TABLES.values(), privs, {"userid": privs.user})
    yield Entry(gettext("My permissions"), gettext("My account"), ("file",), reverse("rights"))
    if may_create(privs):
        for label, view in (
            (gettext("Create VM"), "create-vm"),
            (gettext("Create container"), "create-container"),
            (gettext("Import VM"), "import-vm"),
        ):
            yield Entry(label, gettext("Action"), ("plus",), dialog=reverse(view), keywords="new add create")


def _tabs(
    page: str, url: str, tables: Iterable[TableView], privs: Privileges, scope: dict[str, str]
) -> Iterator[Entry]:
    for table in tables:
        tab_url, title = f"{url}/{table.name}", gettext(table.title)
        if title != page or _synonyms(tab_url):
            yield _page(table.title, page, tab_url)
        for action in table.actions:
            if not action.dangerous and action.applies(scope) and action.guard.allows(privs, scope):
                dialog, note = f"{tab_url}/{action.name}", page if title == page else f"{page} → {title}"
                yield Entry(
                    gettext(action.title), note, ("plus",), tab_url, dialog, f"new add create {_synonyms(dialog)}"
                )


def _page(label: str, note: str, url: str) -> Entry:
    """The English label finds it in every language."""
    return Entry(gettext(label), note, ("file",), url, keywords=f"{label} {_synonyms(url)}")


def _synonyms(url: str) -> str:
    return synonyms.PAGES.get(url.removeprefix("/datacenter/"), "")
