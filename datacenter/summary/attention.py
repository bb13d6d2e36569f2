"""The Summary's "Needs attention" list: every open problem with one link to its fix, worst first. Pure."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass

from django.urls import reverse
from django.utils.translation import gettext, gettext_noop, ngettext

from cluster.health.advice import advice
from cluster.health.summary import health
from cluster.model import AlertState, ClusterState
from datacenter.language.translation import translate
from datacenter.machines.inventory import Guest
from datacenter.summary import figures
from datacenter.templatetags.widgets import BAD_FROM, WARNING_FROM

_ = gettext_noop
LEVELS = ("bad", "warning", "unknown", "info")
NAMES_MAX = 3
BACKUP_GAPS = {"failed": "bad", "drill-failed": "bad", "no-job": "warning", "no-backup": "info", "unproven": "info"}
# A label and the URL name of the page with the fix, by the kind of a health reason or an alert.
CLUSTER = (_("Show cluster"), "cluster")
ALERTS = (_("Show alerts"), "alerts")
CONFIG = (_("Show config files"), "config")
HA = (_("Show HA status"), "availability")
FIXES = {
    "configuration": CONFIG,
    "encryption": CONFIG,
    "latency": CLUSTER,
    "partial-partition": CLUSTER,
    "task-failed": (_("Show tasks"), "tasks"),
    "backup-failed": (_("Show backup jobs"), "backup"),
    "replication-failed": (_("Show replication"), "replication"),
    "update-failed": (_("Show updates"), "updates"),
    "ha-failed": HA,
    "ha-unprotected": HA,
}


@dataclass(frozen=True, slots=True)
class Item:
    """`text`, `detail` and `fix` are translated. `key` stays the same while the problem lasts."""

    key: str
    level: str
    text: str
    fix: str
    url: str
    detail: str = ""
    since_s: float | None = None


def items(
    cluster: ClusterState, guests: Sequence[Guest], storages: Mapping[tuple[str, str], bool], now_s: float
) -> list[Item]:
    found = [
        *_of_health(cluster, guests, now_s),
        *_of_guests(guests),
        *_of_storages(cluster, storages),
        *_of_backups([guest for guest in guests if not guest.template]),
        *_of_advice(cluster, now_s),
    ]
    return sorted(found, key=lambda item: LEVELS.index(item.level))


def _of_health(cluster: ClusterState, guests: Sequence[Guest], now_s: float) -> Iterator[Item]:
    """The health reasons include the alerts that are not silenced."""
    alerts = {alert.sentence: alert for alert in cluster.alerts}
    offline = iter([node for node in cluster.nodes if node.online is False])
    host_notes = {note.kind for note in cluster.host_notes}
    for reason in health(cluster, now_s).reasons:
        key = f"{reason.kind}/{reason.short}"
        label, view = FIXES.get(reason.kind, CLUSTER)
        url = reverse(view)
        if reason.kind == "alert":
            alert = alerts[reason.sentence]
            if _is_listed_by_guest(alert, guests):
                continue
            label, view = FIXES.get(alert.kind, ALERTS)
            key, url = alert.key, reverse(view)
        elif reason.kind == "node" and reason.level == "warning":
            node = next(offline).name
            key, label, url = f"node/{node}", _("Show node"), reverse("node", args=[node])
        elif reason.kind in host_notes:
            label, url = _("Show node"), reverse("node", args=[cluster.local_node])
        yield Item(key, reason.level, translate(reason.sentence), gettext(label), url, since_s=reason.since_s)


def _is_listed_by_guest(alert: AlertState, guests: Sequence[Guest]) -> bool:
    if alert.kind == "ha-failed":
        return any(guest.ha == "error" and alert.key.endswith(f":{guest.vmid}") for guest in guests)
    return alert.kind == "backup-unproven" and any(guest.backup_status in BACKUP_GAPS for guest in guests)


def _of_guests(guests: Sequence[Guest]) -> Iterator[Item]:
    if found := [guest for guest in guests if guest.ha == "error"]:
        text = ngettext("{guests} is in the HA error state.", "{guests} are in the HA error state.", len(found))
        yield Item("ha-error", "bad", text.format(guests=_names(found)), gettext(HA[0]), reverse(HA[1]))
    if found := [guest for guest in guests if guest.status == "io-error"]:
        text = ngettext("{guests} is paused by an I/O error.", "{guests} are paused by an I/O error.", len(found))
        yield Item("io-error", "bad", text.format(guests=_names(found)), gettext("Show storage"), reverse("storage"))


def _of_storages(cluster: ClusterState, visible: Mapping[tuple[str, str], bool]) -> Iterator[Item]:
    fix, url = gettext("Show storage"), reverse("storage")
    inactive: dict[str, list[str]] = {}
    reasons = {}
    for node, state in figures.node_storages(cluster.nodes, visible):
        if not state.active:
            inactive.setdefault(state.name, []).append(node)
            reasons[state.name] = state.reason
    for name, nodes in inactive.items():
        text = gettext("Storage {storage} is not available on {nodes}.").format(storage=name, nodes=_listed(nodes))
        yield Item(f"inactive/{name}", "warning", text, fix, url, translate(reasons[name]))
    for usage in sorted(figures.storage_usage(cluster.nodes, visible), key=lambda one: -one.fraction):
        if usage.fraction >= WARNING_FROM:
            on_node = gettext("Storage {storage} on {node} is {percent} % full.")
            shared = gettext("Storage {storage} is {percent} % full.")
            text = (on_node if usage.node else shared).format(
                storage=usage.name, node=usage.node, percent=int(usage.fraction * 100)
            )
            level = "bad" if usage.fraction >= BAD_FROM else "warning"
            yield Item(f"full/{usage.name}/{usage.node}", level, text, fix, url)


def _of_backups(guests: Sequence[Guest]) -> Iterator[Item]:
    for status, level in BACKUP_GAPS.items():
        found = [guest for guest in guests if guest.backup_status == status]
        if not found:
            continue
        if status == "no-job":
            fix, url = gettext("Add to a job"), reverse("backup")
        elif len(found) == 1:
            fix, url = gettext("Show backups"), reverse("machine-tab", args=[found[0].vmid, "backup"])
        else:
            fix, url = gettext("Show backups"), reverse("backup-sheet", args=["guests"])
        yield Item(f"backup/{status}", level, _backup_text(status, len(found)).format(guests=_names(found)), fix, url)


def _backup_text(status: str, count: int) -> str:
    return {
        "failed": ngettext("The last backup of {guests} failed.", "The last backups of {guests} failed.", count),
        "drill-failed": ngettext(
            "The restore test of {guests} failed.", "The restore tests of {guests} failed.", count
        ),
        "no-job": ngettext("{guests} is not in any backup job.", "{guests} are not in any backup job.", count),
        "no-backup": ngettext("{guests} has no backup yet.", "{guests} have no backup yet.", count),
        "unproven": ngettext(
            "The backup of {guests} is not verified.", "The backups of {guests} are not verified.", count
        ),
    }[status]


def _of_advice(cluster: ClusterState, now_s: float) -> Iterator[Item]:
    for piece in advice(cluster, now_s):
        label, view = CLUSTER
        yield Item(
            f"advice/{piece.code}",
            "info",
            translate(piece.sentence),
            gettext(label),
            reverse(view),
            translate(piece.step),
        )


def _names(guests: Sequence[Guest]) -> str:
    return _listed([f"{guest.name} ({guest.vmid})" for guest in guests])


def _listed(names: Sequence[str]) -> str:
    shown = ", ".join(names[:NAMES_MAX])
    if len(names) <= NAMES_MAX:
        return shown
    return gettext("{names} and {count} more").format(names=shown, count=len(names) - NAMES_MAX)
