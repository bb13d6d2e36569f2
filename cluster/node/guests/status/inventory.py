"""What the store holds about every guest, for the web UI's lists. Usage is not included: it comes with node status."""

from __future__ import annotations

from collections.abc import Callable, Container, Iterable, Mapping
from functools import cache

from cluster.backup import coverage
from cluster.control.guest_requests import ConfiguredGuest, InventoryRow
from cluster.guests.keys import Kind
from cluster.guests.tags import TagStyle, split_tags
from cluster.node.backup.jobs.files import JobFiles
from cluster.node.guests.config.files import GuestFiles
from cluster.node.guests.status import addresses, listing

AGENT_PRIVILEGES = ("VM.GuestAgent.Audit", "VM.GuestAgent.Unrestricted")
CACHE_S = 60  # a backup's status also changes with time


class Inventory:
    """All open pages request the rows after a change, so they are computed once per version of the store."""

    def __init__(self, files: GuestFiles, jobs: JobFiles, ha_state: Callable[[int], Mapping[str, str]]) -> None:
        self._files, self._jobs, self._ha_state = files, jobs, ha_state
        self._version: tuple[int, ...] = ()
        self._rows: list[InventoryRow] = []
        self._configured: dict[int, tuple[Mapping[str, str], ConfiguredGuest]] = {}
        self._tag_style = TagStyle()

    def all(self, now_s: float) -> list[InventoryRow]:
        """By ID. The rows are shared: do not change them."""
        tree = self._jobs.store.tree
        version = (id(tree), tree.version, int(now_s // CACHE_S))
        if version != self._version:
            self._rows, self._version = self._build(self._jobs.guests(with_temporary=True), now_s), version
            self._configured = {row["vmid"]: self._configured[row["vmid"]] for row in self._rows}
        return self._rows

    def one(self, guest_id: int, now_s: float) -> list[InventoryRow]:
        """Empty if there is no such guest."""
        return self._build(self._jobs.guests(only=guest_id, with_temporary=True), now_s)

    def _build(self, guests: list[coverage.Guest], now_s: float) -> list[InventoryRow]:
        if (style := self._files.tag_style()) != self._tag_style:
            self._tag_style, self._configured = style, {}
        job_file, adopted = self._jobs.read(), self._files.all_adopted()
        jobs = coverage.jobs_by_guest(job_file, guests)
        return [
            {
                **self._from_config(guest),
                "node": guest.node,
                "pool": guest.pool,
                "adopted": guest.guest_id in adopted,
                "ha": self._ha_state(guest.guest_id).get("hastate", ""),
                "backup_s": guest.record.good.time if guest.record.good else 0,
                "backup_status": coverage.standing(guest, jobs[guest.guest_id], job_file, now_s),
            }
            for guest in guests
        ]

    def _from_config(self, guest: coverage.Guest) -> ConfiguredGuest:
        guest_id, values, cached = guest.guest_id, guest.values, self._configured.get(guest.guest_id)
        if cached is None or cached[0] is not values:
            kind, values = Kind(guest.kind), dict(values)
            cpus, memory = listing.cores_and_memory(values)
            row: ConfiguredGuest = {
                "vmid": guest_id,
                "type": kind.value,
                "name": listing.name_of(guest_id, kind, values),
                "template": values.get("template") == "1",
                "lock": values.get("lock", ""),
                "tags": self._tag_style.arrange(split_tags(values.get("tags", ""))),
                "cpus": cpus if kind is Kind.MACHINE else listing.whole(values.get("cores"), 0),
                "maxmem": memory,
                "maxdisk": listing.boot_disk_size(values),
                "addresses": addresses.configured(values),
            }
            cached = self._configured[guest_id] = (guest.values, row)
        return cached[1]


def visible(
    rows: Iterable[InventoryRow],
    reported: Mapping[int, addresses.Addresses],
    privileges: Callable[[str], Container[str]],
) -> list[InventoryRow]:
    """What a user with these `privileges` by path may see. `reported` addresses replace configured ones."""
    may_see_pool = cache(lambda pool: "Pool.Audit" in privileges(f"/pool/{pool}"))
    found = []
    for shared in rows:
        held = privileges(f"/vms/{shared['vmid']}")
        if "VM.Audit" not in held:
            continue
        row = shared.copy()
        if row["pool"] and not may_see_pool(row["pool"]):
            row["pool"] = ""
        if row["type"] == Kind.CONTAINER.value or any(each in held for each in AGENT_PRIVILEGES):
            row["addresses"] = reported.get(row["vmid"], row["addresses"])
        found.append(row)
    return found
