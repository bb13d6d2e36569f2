"""A replicated guest with snapshots on three nodes, and an independent account of what each replica must contain.

The daemons' code is real. `zfs` executes its ZFS commands, and each node has its own dataset in that one pool.
"""

from __future__ import annotations

import asyncio
import contextlib
import itertools
import json
import random
from dataclasses import dataclass, replace

from cluster import codec
from cluster.errors import Conflict, QuireError, TaskFailed
from cluster.guests import snapshots
from cluster.guests.config import parse
from cluster.guests.config_volumes import volumes_of as named_in
from cluster.guests.keys import Kind
from cluster.guests.migration import Space
from cluster.node.guests.config.files import written
from cluster.node.guests.tasks import Account
from cluster.node.migration import relays
from cluster.node.migration.planning import Wish
from cluster.process import blocking
from cluster.process.base import Result
from cluster.replica.operations import Write
from cluster.replication import records
from cluster.storage import streams
from cluster.storage.definition import storages
from cluster.storage.drivers import volumes_of
from cluster.storage.pools import zfs as zfs_pool
from cluster.storage.pools.zfs import ZfsPool
from cluster.storage.replicas import process, worker
from cluster.storage.volumes import act
from tests.node.migration.hall import ROOT, Node
from tests.node.replication.hall import Copier, CopyHall

MIB = 1 << 20
STEPS = {
    "write": 2, "snapshot": 3, "delete": 1, "rollback": 1, "sync": 2, "interrupt": 2, "migrate": 1, "failover": 1,
    "sweep": 1, "foreign": 0.5, "obstruct": 2, "unreplicated": 0.7,
}  # fmt: skip


@dataclass(frozen=True)
class Snapshot:
    """`guids` and `data` are by volume. Its state volumes contain its `serial`."""

    serial: str
    guids: dict[str, str]
    data: dict[str, str]
    states: list[str]


class ZfsGuest:
    """Guest 100. `room` is the free space of each node's storages. `commands_left` counts down to an interruption."""

    def __init__(self, zfs, folder, monkeypatch) -> None:
        self.zfs, self.room, self.commands_left = zfs, {"tank": 1 << 40, "local": 1 << 40}, -1
        self._patch(monkeypatch)
        self.hall, self._serials = CopyHall(folder), map(str, itertools.count(1))
        self.node, self.data, self.snapshots = self.hall.alpha, {}, {}
        self.synced: dict[str, tuple[dict[str, str], set[str]]] = {}
        self.log: list[str] = []
        self.unreplicated: set[str] = set()

    def _execute(self, command, stream=b""):
        if self.commands_left == 0:
            return 1, b"", "interrupted"
        self.commands_left -= 1
        return self.zfs.execute(command, stream)

    def _patch(self, monkeypatch) -> None:
        files, host, run, stream_program = Node.storage, Node.host, blocking.run, streams._run

        def storage(node, name):
            text = f"zfspool: tank\n\tpool {self.zfs.root}/{node.name}\n\tsparse 1\n"
            return storages(text.encode())[1] if name == "tank" else files(node, name)

        async def look(node, name, operation, /, **given):
            def work():
                answer = act(volumes_of(node.storage(name)), operation, json.loads(json.dumps(given)))
                return json.loads(json.dumps(answer))

            return await asyncio.to_thread(work) if self.zfs.is_slow else work()

        async def with_pool(node):
            found = await host(node)
            spaces = found.storages | {"tank": Space(pool="zfspool")}
            return replace(
                found, storages=spaces, converts_disks=True, sets_zfs_properties=True, replicates_snapshots=True
            )

        def program(*command, **options):
            is_for_pool = command[0] in ("zfs", "zpool", "umount")
            return Result(*self._execute(command)) if is_for_pool else run(*command, **options)

        async def stream_through(command, *more, **ends):
            if command[0] != "zfs":
                return await stream_program(command, *more, **ends)
            return await asyncio.to_thread(carry, command, **ends)

        def carry(command, stream=None, sink=None):
            """Like a real stream, it shows where it ends."""
            data = b""
            if stream:
                with stream.makefile("rb") as file:
                    data = file.read(size := int(file.readline() or 1))
                if len(data) < size:
                    raise TaskFailed("cannot receive: failed to read from stream")
            status, output, error = self._execute(command, data)
            if status:
                raise TaskFailed(error)
            if sink:
                with contextlib.suppress(OSError):
                    sink.sendall(b"%d\n%s" % (len(output), output))

        async def ask(name, timeout_s=0, **given):
            return worker.act(name, json.loads(codec.to_json(given)), [], print)

        def no_relay(*_):
            raise relays.RelayFailed("a process for each stream is too slow")

        def here(copier, name):
            return copier.node.storage(name)

        for owner, name, value in (
            (Node, "storage", storage), (Node, "look", look), (Node, "work", look), (Node, "host", with_pool),
            (Copier, "here", here), (Copier, "one", here), (Copier, "room", lambda _, name: self.room[name]),
            (Copier, "all", lambda copier: [copier.here("local"), copier.here("tank")]),
            (blocking, "run", program), (streams, "_run", stream_through), (process, "ask", ask),
            (zfs_pool, "BUSY_PAUSE_S", zfs_pool.BUSY_PAUSE_S * self.zfs.is_slow),
            (relays, "started", no_relay), (ZfsPool, "_device", lambda pool, name: f"/dev/zvol/{pool.dataset(name)}"),
        ):  # fmt: skip
            monkeypatch.setattr(owner, name, value)

    def run(self, *words: str) -> list[str]:
        status, output, error = self.zfs.execute(("zfs", *words))
        assert not status, error
        return output.decode().split()

    def dataset(self, volume: str, node: str = "", prefix: str = "") -> str:
        return f"{self.zfs.root}/{node or self.node.name}/{prefix}{volume.partition(':')[2]}"

    def listing(self, dataset: str) -> dict[str, str]:
        """The GUID of each snapshot that is not internal."""
        words = self.run("list", "-Hp", "-t", "snapshot", "-d", "1", "-s", "createtxg", "-o", "name,guid", dataset)
        return {
            name.partition("@")[2]: guid for name, guid in zip(*[iter(words)] * 2, strict=True) if "@__" not in name
        }

    def datasets(self, node: str) -> list[str]:
        names = self.run("list", "-H", "-t", "volume,filesystem", "-d", "1", "-o", "name", f"{self.zfs.root}/{node}")
        return sorted(each.rpartition("/")[2] for each in names[1:])

    @property
    def config(self):
        return self.node.files.find(100).config

    @property
    def disks(self):
        return self.hall.copiers[self.node.name].disks

    async def create(self, kind: Kind, targets=("beta",), disks: int = 1) -> None:
        self.kind, (keys, stem) = (
            kind,
            (("scsi0", "scsi1"), "vm") if kind is Kind.MACHINE else (("rootfs", "mp0"), "subvol"),
        )
        for name in self.hall.nodes:
            self.run("create", f"{self.zfs.root}/{name}")
        await self.hall.store.propose([Write("storage.cfg", b"zfspool: tank\n\tpool tank\n")], ROOT)
        text = "memory: 100\n"
        for number, key in enumerate(keys[:disks]):
            await self.disks.empty(100, volume := f"tank:{stem}-100-disk-{number}", MIB)
            self.data[volume], text = "", f"{text}{key}: {volume}{',mp=/a' * (key == 'mp0')}\n"
        await self.node.files.create(100, parse(text.encode(), kind), ROOT)
        self.disk = next(iter(self.data))
        await self.write()
        for number, target in enumerate(targets):
            await self.hall.add(target, f"100-{number}", schedule="2099-01-01")

    async def add_unreplicated_disk(self) -> None:
        key, stem, more = ("scsi5", "vm", "") if self.kind is Kind.MACHINE else ("mp5", "subvol", ",mp=/b")
        await self.disks.empty(100, volume := f"tank:{stem}-100-scratch-{next(self._serials)}", MIB)
        await self.change(lambda config: config.main.update({key: f"{volume}{more},replicate=0"}))
        self.unreplicated.add(volume)
        self.data[volume] = self.zfs.read(self.dataset(volume))

    async def remove_unreplicated_disk(self) -> None:
        await self.change(lambda config: config.main.pop("scsi5" if self.kind is Kind.MACHINE else "mp5", None))

    def obstruct(self, how: str, name: str) -> None:
        """An administrator keeps ZFS from destroying this snapshot or, by opening it, this dataset."""
        if how == "clone":
            self.run("clone", name, f"{self.zfs.root}/inspect{next(self._serials)}_{name.split('/')[-1].split('@')[0]}")
        elif how == "hold":
            self.run("hold", "keep", name)
        else:
            self.zfs.open(name)

    def _rows(self, kinds: str, column: str, top: str) -> dict[str, str]:
        words = self.run("list", "-Hp", "-t", kinds, "-d", "3", "-o", f"name,{column}", top)
        return dict(zip(*[iter(words)] * 2, strict=True))

    def clear_obstacles(self, node: str) -> None:
        """The administrator releases the holds on this node, and deletes the clones, including the stale ones."""
        self.zfs.close_all()
        top, foreign = f"{self.zfs.root}/{node}", self.foreign()
        for name, holds in self._rows("snapshot", "userrefs", top).items():
            if holds != "0":
                self.run("release", "keep", name)
        origins = self._rows("volume,filesystem", "origin", self.zfs.root)

        def destroy_clones(of: str) -> None:
            for name, origin in origins.items():
                if origin.startswith(f"{of}@") and ("/inspect" in name or "-stale-" in name):
                    destroy_clones(name)
                    self.zfs.execute(("zfs", "destroy", "-r", name))

        for name in self.datasets(node):
            destroy_clones(f"{top}/{name}")
        self.log += foreign - self.foreign()

    async def change(self, edit) -> None:
        self.hall.now_s += 10
        await self.node.files.change(100, edit, ROOT)

    async def write(self) -> None:
        for _, volume in snapshots.volumes(self.config, self.config.main):
            self.data[volume] = next(self._serials)
            self.zfs.write(self.dataset(volume), self.data[volume])

    async def snapshot(self, name: str, *, states: bool = False) -> None:
        """With `states`, it has RAM in a file, and a TPM state on the pool."""
        serial, kept = next(self._serials), {}
        volumes = [volume for _, volume in snapshots.volumes(self.config, self.config.main)]
        if states:
            kept = {"vmstate": f"local:100/vm-100-state-{serial}.raw", "vmstate-tpm": f"tank:vm-100-state-{serial}-tpm"}
            for volume in kept.values():
                await self.disks.empty(100, volume, MIB)
            self._ram(kept["vmstate"]).write_text(serial)
            self.zfs.write(self.dataset(kept["vmstate-tpm"]), serial)
        for volume in volumes:
            await self.disks.act(volume, "snapshot", act="create", snapshot=name)

        def record(config):
            snapshots.prepare(config, name, int(self.hall.now_s), memory=kept)
            snapshots.commit(config, name)

        await self.change(record)
        guids = {volume: self.listing(self.dataset(volume))[name] for volume in volumes}
        self.snapshots[name] = Snapshot(serial, guids, dict(self.data), [*kept.values()])

    def _ram(self, volume: str):
        return self.hall.disk(self.node.name, volume.rpartition("/")[2])

    async def delete(self, name: str) -> None:
        snapshot = self.snapshots.pop(name)
        for volume in snapshot.guids:
            await self.disks.act(volume, "snapshot", act="delete", snapshot=name)
        await self.change(lambda config: snapshots.finish_deletion(config, name))
        await self.disks.free(100, snapshot.states, self.log.append)

    async def roll_back(self, name: str) -> None:
        for volume in self.snapshots[name].guids:
            await self.disks.act(volume, "snapshot", act="apply", snapshot=name)
            self.data[volume] = self.snapshots[name].data[volume]
        await self.change(lambda config: snapshots.finish_rollback(config, name))

    async def sync(self, target: str = "beta", interrupt_after: int = -1) -> str:
        """Runs only this job. Returns its log."""
        self.hall.now_s += 10
        tree, runs = self.hall.store.tree, self.hall.copiers[self.node.name].runs
        (job,) = (each for each in records.jobs_of(tree, 100) if each.target == target)
        before, self.commands_left = records.copy_on(tree, target, 100), interrupt_after
        runs._online, lines = list(self.hall.nodes), Account("")
        try:
            await runs._watched(job, lines, self.hall.now_s)
        except QuireError:
            if self.commands_left:
                raise
            await self.hall.rest()
        self.was_interrupted, self.commands_left = not self.commands_left, -1
        if records.copy_on(self.hall.store.tree, target, 100) != before:
            self.note_replica(target)
        self.log += lines.lines
        return "\n".join(lines.lines)

    def note_replica(self, node: str) -> None:
        self.synced[node] = dict(self.data), {each.serial for each in self.snapshots.values()}

    async def sweep(self) -> None:
        for copier in self.hall.copiers.values():
            await copier.sweeper.sweep(lambda guest_id: False)

    async def migrate(self, target: str = "beta", *, running: bool = True, status: str = "OK") -> str:
        """Returns the task's log."""
        self.hall.now_s += 10
        source = self.node
        if running:
            await self._power().power_on(Account(""), 100)
        try:
            upid = await source.migration.departure.begin(Wish(100, target), ROOT)
            outcome = (await source.runner.wait(upid, 3600)).status
            self.node = self.hall.nodes[source.files.find(100).node]
        finally:
            if running:
                await self._power().power_off(100)
        self.log += (lines := [line for _, line in source.runner.log(upid, 0, 1000)[1]])
        assert outcome.startswith(status) and self.node.name == target, lines
        self.synced.pop(target, None)
        self.note_replica(source.name)
        self.check()
        return "\n".join(lines)

    def _power(self):
        return self.node.power if self.kind is Kind.MACHINE else self.node.containers.power

    async def move_config(self, target: str) -> None:
        self.hall.now_s += 10
        await self.hall.store.propose(written(self.node.files.find(100), target), ROOT)
        self.node = self.hall.nodes[target]

    async def fail_over(self, target: str = "beta", *, loses=(), interrupt_after: int = -1) -> str:
        """`loses` are synced snapshots that the replica is expected to lack. Returns the log."""
        await self.move_config(target)
        before = self.datasets(target)
        lines: list[str] = []
        take_over, self.commands_left = self.hall.copiers[target].takeover.take_over, interrupt_after
        with contextlib.suppress(QuireError) if interrupt_after >= 0 else contextlib.nullcontext():
            await take_over(100, lines.append)
        self.commands_left = -1
        await take_over(100, lines.append)
        self.data, serials = self.synced.pop(target)
        self.snapshots = {
            name: each
            for name, each in self.snapshots.items()
            if each.serial in serials and name not in loses and not self.unreplicated & each.guids.keys()
        }
        self.log += lines
        self.check()
        new = {f"tank:{each}" for each in self.datasets(target) if each not in before and "_" not in each}
        assert all("-stale-" in each for each in new - {*named_in(self.config)}), "a volume has no reference"
        return "\n".join(lines)

    def check(self) -> None:
        """The guest's node has its data, and exactly its snapshots."""
        config = self.config
        assert sorted(config.snapshots) == sorted(self.snapshots)
        assert {each.get("parent") for each in (config.main, *config.snapshots.values())} <= {None, *self.snapshots}
        attached = [volume for _, volume in snapshots.volumes(config, config.main)]
        for volume in {*attached, *(one for each in self.snapshots.values() for one in each.guids)}:
            assert self.zfs.read(self.dataset(volume)) == self.data[volume]
            found = [each for each in self.listing(self.dataset(volume)).items() if not each[0].startswith("foreign")]
            found = [each for each in found if not self._awaits_deletion(volume, each[0])]
            assert found == [
                (name, each.guids[volume]) for name, each in self.snapshots.items() if volume in each.guids
            ]
        for name, each in self.snapshots.items():
            assert all(volume in config.snapshots[name].values() for volume in each.states)
            for volume in each.states:
                is_file = volume.startswith("local:")
                assert (
                    self._ram(volume).read_text() if is_file else self.zfs.read(self.dataset(volume))
                ) == each.serial

    def _awaits_deletion(self, volume: str, snapshot: str) -> bool:
        full = f"{self.dataset(volume)}@{snapshot}"
        return "-stale-" in snapshot and self.run("get", "-Hpo", "value", "defer_destroy", full) == ["on"]

    def foreign(self) -> set[str]:
        names = self.run("list", "-H", "-t", "snapshot", "-d", "3", "-o", "name", self.zfs.root)
        return {each.partition("@")[2] for each in names if "@foreign" in each}

    async def random_step(self, chance: random.Random) -> str:
        """Returns what it did."""
        name, target = (
            chance.choice(("aa", "bb", "cc")),
            chance.choice(sorted(self.hall.nodes.keys() - {self.node.name})),
        )
        (step,) = chance.choices([*STEPS], [*STEPS.values()])
        holds_oldest = any(
            each.serial in self.synced.get(target, ((), ()))[1] for each in [*self.snapshots.values()][:1]
        )
        if step == "write":
            await self.write()
        elif step in ("snapshot", "delete"):
            if name in self.snapshots:
                self.clear_obstacles(self.node.name)
                await self.delete(name)
            if step == "snapshot":
                await self.snapshot(name, states=self.kind is Kind.MACHINE and chance.random() < 0.3)
        elif step == "rollback" and self.snapshots:
            self.clear_obstacles(self.node.name)
            try:
                await self.roll_back(name := [*self.snapshots][-1])
            except Conflict as error:
                assert "newer snapshot 'foreign" in error.message
        elif step in ("sync", "interrupt"):
            log = await self.sync(target, chance.randrange(150) if step == "interrupt" else -1)
            assert not (holds_oldest and "full transfer (zfs send)" in log), log
        elif step == "migrate" and (
            self.kind is Kind.MACHINE or not any("foreign" in each for each in self.listing(self.dataset(self.disk)))
        ):
            await self.sweep()
            is_replicated = not self.unreplicated & {*named_in(self.config)}
            if is_replicated and self.disk.partition(":")[2] not in self.datasets(target):
                log = await self.migrate(target, status="")
                self.zfs.close_all()
                assert "to the replica" in log and not (holds_oldest and "full transfer (zfs send)" in log), log
        elif step == "failover" and target in self.synced:
            await self.remove_unreplicated_disk()
            await self.fail_over(target, interrupt_after=chance.randrange(100))
            self.zfs.close_all()
        elif step == "unreplicated":
            await self.remove_unreplicated_disk()
            if chance.random() < 0.7:
                await self.add_unreplicated_disk()
        elif step == "obstruct":
            how = chance.choice(("clone", "hold", "open"))
            kinds = "volume,filesystem" if how == "open" else "snapshot"
            names = self._rows(kinds, "type", f"{self.zfs.root}/{target}")
            if names := [each for each in names if "/replica_" in each or "/incoming_" in each]:
                self.obstruct(how, name := chance.choice(names))
                step = how
        elif step == "sweep":
            self.commands_left = chance.randrange(100)
            await self.sweep()
            self.commands_left = -1
        elif step == "foreign":
            node = chance.choice([self.node.name, target])
            prefix = "" if node == self.node.name else "replica_"
            if prefix + self.disk.partition(":")[2] in self.datasets(node):
                self.run("snapshot", f"{self.dataset(self.disk, node, prefix)}@foreign{next(self._serials)}x")
        return f"{step} {name} {target}"
