"""The Summary's "Needs attention" list: every open problem with one link to its fix, worst first. Pure."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, replace

from django.urls import reverse
from django.utils.translation import gettext, gettext_noop, ngettext

from cluster.control.snapshot_requests import OLD_DAYS
from cluster.health.advice import advice
from cluster.health.summary import WORKLOAD_KINDS, health
from cluster.model import SECURITY_UPDATES, AlertState, ClusterState
from datacenter.language.translation import translate
from datacenter.machines.inventory import Guest
from datacenter.summary import figures
from datacenter.templatetags.widgets import BAD_FROM, WARNING_FROM

_ = gettext_noop
LEVELS = ("bad", "warning", "unknown", "info")
SEVERITY_LEVELS = {"critical": "bad", "warning": "warning", "info": "info"}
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
    dialog: str = ""  # opens on the page at `url`


def with_guest_names(cluster: ClusterState, guests: Sequence[Guest]) -> ClusterState:
    """Names the guests that the user may see in the alerts."""
    names = {guest.vmid: guest.name for guest in guests} if cluster.alerts else {}
    return replace(cluster, alerts=tuple(alert.named(names.get(alert.guest, "")) for alert in cluster.alerts))


def items(
    cluster: ClusterState,
    guests: Sequence[Guest],
    storages: Mapping[tuple[str, str], bool],
    old_snapshots: int,
    now_s: float,
) -> list[Item]:
    found = [
        *_of_health(cluster, guests, now_s),
        *_of_guests(guests),
        *_of_workload(cluster, guests),
        *_of_storages(cluster, storages),
        *_of_backups([guest for guest in guests if not guest.template]),
        *_of_updates(cluster),
        *_of_snapshots(old_snapshots),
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
        url, level = reverse(view), reason.level
        if reason.kind == "alert":
            alert = alerts[reason.sentence]
            if _is_listed_by_guest(alert, guests):
                continue
            label, view = FIXES.get(alert.kind, ALERTS)
            key, url, level = alert.key, reverse(view), SEVERITY_LEVELS[alert.severity]
        elif reason.kind == "node" and reason.level == "warning":
            node = next(offline).name
            key, label, url = f"node/{node}", _("Show node"), reverse("node", args=[node])
        elif reason.kind in host_notes:
            label, url = _("Show node"), reverse("node", args=[cluster.local_node])
        yield Item(key, level, translate(reason.sentence), gettext(label), url, since_s=reason.since_s)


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


def _of_workload(cluster: ClusterState, guests: Sequence[Guest]) -> Iterator[Item]:
    alerts = [each for each in cluster.alerts if each.kind in WORKLOAD_KINDS and not each.silenced]
    visible = {guest.vmid for guest in guests} if alerts else set()
    for alert in (each for each in alerts if not each.guest or each.guest in visible):
        if alert.kind == "snapshot-failed":
            fix, url = gettext("Show schedules"), reverse("snapshots-sheet", args=["schedules"])
        elif alert.guest:
            fix, url = gettext("Show guest"), reverse("machine", args=[alert.guest])
        else:
            fix, url = gettext("Show node"), reverse("node", args=[alert.node])
        yield Item(
            alert.key, SEVERITY_LEVELS[alert.severity], translate(alert.sentence), fix, url, since_s=alert.since_s
        )


def _of_updates(cluster: ClusterState) -> Iterator[Item]:
    counts = {node.name: node.sample.values.get(SECURITY_UPDATES) for node in cluster.nodes if node.sample}
    if nodes := [f"{name} ({count:.0f})" for name, count in counts.items() if count]:
        text = gettext("Security updates are pending on {nodes}.").format(nodes=_listed(nodes))
        yield Item("security-updates", "warning", text, gettext("Show updates"), reverse("updates"))


def _of_snapshots(count: int) -> Iterator[Item]:
    if count:
        text = ngettext(
            "%(count)s snapshot is older than %(days)s days.",
            "%(count)s snapshots are older than %(days)s days.",
            count,
        ) % {"count": count, "days": OLD_DAYS}
        yield Item("old-snapshots", "warning", text, gettext("Show snapshots"), f"{reverse('snapshots')}?kind=old")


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
            fix, url = gettext("Add to a job"), reverse("backup-sheet", args=["guests"])
        elif len(found) == 1:
            fix, url = gettext("Show backups"), reverse("machine-tab", args=[found[0].vmid, "backup"])
        else:
            fix, url = gettext("Show backups"), reverse("backup-sheet", args=["guests"])
        text = _backup_text(status, len(found)).format(guests=_names(found))
        yield Item(f"backup/{status}", level, text, fix, url, dialog=f"{url}/assign-all" if status == "no-job" else "")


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
