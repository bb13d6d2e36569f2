"""The one judgement of a change or failure: whether I/O continues, whether the data fits, and which copies remain."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator, Sequence
from functools import cache, cached_property

from cluster.ceph import crush
from cluster.ceph.capacity import Room
from cluster.ceph.maps import Maps, Osd, Pool, Rule
from cluster.message import Message, listed

NAMES_SHOWN = 8
ROUNDING = 1e-6


class Forecast:
    """Compares the maps before and after a change; see `changes.py`. Without `after`, it describes the present."""

    def __init__(self, before: Maps, after: Maps | None = None) -> None:
        self.before, self.after = before, after or before
        self._old_pools = {each.name: each for each in before.pools}
        self._running = {each.id for each in self.after.osds if each.is_up}
        self._stopped = [each for each in before.osds if each.is_up and each.id not in self._running]

    @property
    def has_quorum(self) -> bool:
        return 2 * sum(each.is_up for each in self.after.monitors) > len(self.after.monitors)

    @property
    def loses_quorum(self) -> bool:
        return self._present.has_quorum and not self.has_quorum

    @property
    def has_metadata_server(self) -> bool:
        return any(each.is_up for each in self.after.metadata_servers)

    @cached_property
    def copies(self) -> dict[str, int]:
        """By pool, those of its worst placement group right after the change, before any recovery."""
        return {each.name: self._copies_of(each) for each in self.after.pools}

    def placed(self, pool: Pool) -> int:
        """The copies after the recovery. The OSDs that the change only stops are expected to return."""
        return self._room.placed(pool)

    @property
    def degraded(self) -> list[str]:
        return [each.name for each in self.after.pools if self.copies[each.name] < each.size]

    @property
    def blocked(self) -> list[str]:
        """The pools whose I/O stops."""
        return [each.name for each in self.after.pools if self.copies[each.name] < each.min_size or not self.has_quorum]

    @property
    def lost(self) -> list[str]:
        """The pools that have some data only on OSDs that are down."""
        return [each.name for each in self.after.pools if self.copies[each.name] < each.copies_needed]

    @cached_property
    def shortage(self) -> str:
        """Why the running OSDs could not hold all copies with room to spare. Empty if they can."""
        return Room(self.after, self._running, self.before).shortage()

    @cached_property
    def obstacle(self) -> str:
        """Why the change must be refused, if so. What is wrong already is no obstacle, so that it can be repaired."""
        return next(self._obstacles(), "")

    def warnings(self) -> list[str]:
        """The redundancy and the space that the change costs."""
        found = [self._loss_of(each) for each in self.after.data_pools]
        if self._fills_beyond(self.after.nearfull_ratio):
            percent = f"{100 * self._room.fill:.0f}"
            found.append(Message("The fullest OSDs would be {percent} % full. Add disks soon.", percent=percent))
        if not self.after.has_manager and self._moves_data:
            found.append(Message("The data may not fit: its size is unknown, because no Ceph manager is responding."))
        return [each for each in found if each]

    def unplaced(self, pool: Pool) -> str:
        """Why the pool's rule cannot place all of its copies, if so."""
        if (count := self.placed(pool)) >= pool.size:
            return ""
        values = {"pool": pool.name, "count": count, "size": pool.size}
        takes_any = all(each.root in ("", "default") and not each.device_class for each in pool.rule.takes)
        if takes_any and pool.rule.failure_domain == "host":
            return Message(
                "Pool {pool} can place only {count} of its {size} replicas. Add OSDs on more hosts.", **values
            )
        return Message(
            "Pool {pool} can place only {count} of its {size} replicas, because its CRUSH rule {rule} needs a "
            "separate {type} with suitable OSDs for each. Add such OSDs, or select another rule.",
            rule=pool.rule.name,
            type=pool.rule.failure_domain,
            **values,
        )

    @cached_property
    def _present(self) -> Forecast:
        return Forecast(self.before)

    @cached_property
    def _room(self) -> Room:
        return Room(self.after, self._running | {each.id for each in self._stopped}, self.before)

    @property
    def _moves_data(self) -> bool:
        def placement(maps: Maps) -> object:
            return {(each.rule, each.size, each.id) for each in maps.pools}, [each.is_in for each in maps.osds]

        return placement(self.before) != placement(self.after)

    def _copies_of(self, pool: Pool) -> int:
        mapped = self._mapped(pool.rule, pool.size)
        old = self._old_pools.get(pool.name)
        if old is None:
            return mapped
        if 0 in (mapped, pool.placed) and not old.has_stand_ins:  # a group without an OSD has no primary to serve it
            return 0
        if old.groups:
            return min(pool.size, *map(len, map(self._running.intersection, old.groups)))
        return min(pool.size, self._held(old.rule, old.size))

    @cached_property
    def _mapped(self) -> Callable[[Rule, int], int]:
        """The running copies where the rule puts them afterwards."""
        return self._counter([each for each in self.after.osds if each.accepts_data])

    @cached_property
    def _held(self) -> Callable[[Rule, int], int]:
        """The running copies where they are now. An OSD that is out counts until they are restored elsewhere."""
        is_degraded = any("degraded" in each or "undersized" in each for each in self.before.pg_states)
        osds = self.before.osds
        return self._counter([each for each in osds if each.accepts_data or (each.pgs if each.is_up else is_degraded)])

    def _counter(self, osds: Sequence[Osd]) -> Callable[[Rule, int], int]:
        """Many pools share their rule and size."""
        down = {each.id for each in osds} - self._running
        return cache(lambda rule, size: crush.copies(rule, size, osds, down))

    def _obstacles(self) -> Iterator[str]:
        if self.loses_quorum:
            yield self._lost_quorum()
        data_pools = self.after.data_pools
        for pool in self.after.pools:
            if (old := self._old_pools.get(pool.name)) and (pool in data_pools or pool != old):
                yield from self._pool_obstacles(old, pool)
        if self._fills_beyond(self.after.backfillfull_ratio):
            yield Message(
                "The data does not fit: the fullest OSDs would be {percent} % full, and Ceph stops moving data at "
                "{limit} %. Add disks first.",
                percent=f"{100 * self._room.fill:.0f}",
                limit=f"{100 * self.after.backfillfull_ratio:.0f}",
            )
        yield from self._file_system_obstacles()

    def _pool_obstacles(self, old: Pool, pool: Pool) -> Iterator[str]:
        def is_worse(count: int, count_before: int) -> bool:
            return count - pool.min_size < min(count_before - old.min_size, 0)

        values = {"pool": pool.name, "min_size": pool.min_size}
        placed, copies = self.placed(pool), self.copies[pool.name]
        if is_worse(placed, self._present.placed(old)):
            yield Message(
                "Pool {pool} could place only {count} copies with the CRUSH rule {rule}, and needs a minimum of "
                "{min_size} for I/O. Add OSDs that the rule can use first.",
                count=placed,
                rule=pool.rule.name,
                **values,
            )
        elif is_worse(copies, self._present.copies[pool.name]) and self._stopped:
            yield Message(
                "Pool {pool} would block I/O without {osds}, because it needs {min_size} of its {size} copies.",
                osds=names(each.daemon for each in self._stopped),
                size=pool.size,
                **values,
            )
        elif is_worse(copies, self._present.copies[pool.name]):
            yield Message(
                "Pool {pool} would stop all I/O, because it needs {min_size} copies, and only {count} would be "
                "available at once. Wait until it has that many, or keep a lower minimum.",
                count=copies,
                **values,
            )

    def _lost_quorum(self) -> str:
        up = {each.name for each in self.after.monitors if each.is_up}
        leaving = names(f"mon.{each.name}" for each in self.before.monitors if each.is_up and each.name not in up)
        if not self.after.monitors:
            return Message("{daemon} is the last monitor. Create another one first, or purge Ceph.", daemon=leaving)
        if down := names(f"mon.{each.name}" for each in self.before.monitors if not each.is_up):
            return Message(
                "Ceph would lose its quorum without {daemons}. "
                "First start or delete the monitors that are down: {down}.",
                daemons=leaving,
                down=down,
            )
        return Message(
            "Ceph would lose its quorum without {daemons}. Create monitors on three nodes first; "
            "a witness or QDevice has no vote in Ceph.",
            daemons=leaving,
        )

    def _file_system_obstacles(self) -> Iterator[str]:
        staying = {each.name for each in self.after.metadata_servers if each.is_up}
        up = [each for each in self.before.metadata_servers if each.is_up]
        active = [f"mds.{each.name}" for each in up if each.name not in staying and "standby" not in each.state]
        standby = [each for each in up if each.name in staying and "standby" in each.state]
        if self.after.file_systems and len(active) > len(standby):
            yield Message(
                "CephFS would be unavailable without {daemons}. Create or start a standby metadata server first.",
                daemons=names(active),
            )

    def _loss_of(self, pool: Pool) -> str:
        old, copies = self._old_pools.get(pool.name), self.copies[pool.name]
        if (old != pool or self.placed(pool) < self._present.placed(pool)) and (reason := self.unplaced(pool)):
            return reason
        kept = {each.id for each in self.after.osds}
        leaving = [*self._stopped, *(each for each in self.before.osds if each.id not in kept)]
        if copies >= pool.size or not crush.candidates(pool.rule, leaving):
            return ""
        return Message("Pool {pool} keeps {count} of its {size} copies.", pool=pool.name, count=copies, size=pool.size)

    def _fills_beyond(self, ratio: float) -> bool:
        return self._room.fill > max(ratio, self._present._room.fill + ROUNDING)


def names(items: Iterable[object]) -> str:
    return listed([str(each) for each in items], NAMES_SHOWN)
