"""Seeded random sequences of disk operations, checked after each step against the volumes themselves.

The checker reads the config files with its own parser, so that it shares no mistake with the ownership code.
To run more seeds: `python -m tests.node.guests.volume_sequences FIRST COUNT [zfs|lvm|share PLACE STEPS]`.
"""

from __future__ import annotations

import asyncio
import random
import re
import subprocess
import sys
import tempfile
from collections import Counter
from pathlib import Path
from typing import NamedTuple

from cluster.control.backup_requests import RestoreBackup
from cluster.errors import QuireError
from cluster.node.guests.lifecycle.settings import Wanted
from cluster.node.guests.tasks import Account
from cluster.node.migration.planning import Wish
from tests.node.guests.pair import ROOT, Pair
from tests.node.guests.pool_readers import ThinReader, ZfsReader

IDS, KEYS, STORAGES = (100, 101, 102, 103), ("scsi0", "scsi1", "scsi2"), ("local", "nas")
SIZE = "0.0001"  # GiB
POOL = Path("pool")  # stands for the directory of a pool's volumes
WEIGHTS = {
    "add_disk": 4,
    "attach": 4,
    "detach": 6,
    "delete_unused": 6,
    "write": 4,
    "snapshot": 4,
    "rollback": 4,
    "delete_snapshot": 2,
    "template": 1,
    "move": 3,
    "reassign": 2,
    "migrate": 3,
    "destroy": 2,
    "purge": 1,
    "back_up": 1,
    "restore": 2,
    "clone": 3,
    "untrash": 3,
}


class DataLost(AssertionError):
    pass


class Slot(NamedTuple):
    """Where a config names a volume. `holder` is a guest's ID, or the path of a trash entry."""

    holder: int | str
    snapshot: str
    key: str


class Disk(NamedTuple):
    volume: str
    path: Path
    content: bytes


class Sequence:
    """The storage `nas` is the pool of a reader from `pool_readers.py`, or the empty directory `share`."""

    def __init__(self, folder, seed, pool=None, share=None):
        if share:
            (folder / "nas").symlink_to(share)
        self.pair, self.random, self.seed = Pair(folder, pool and pool.files), random.Random(seed), seed
        self._pool = pool
        self.disks, self.history, self.succeeded = {}, [], Counter()
        self._backups, self._read, self._writes = [], {}, 0

    async def run(self, steps):
        try:
            for _ in range(steps):
                await self._step()
        finally:
            await self.pair.close()
        return self.succeeded

    async def _step(self):
        self.id = self.random.choice(IDS)
        guest = self.pair.tree.guests.get(self.id)
        self.node = self.pair.nodes[guest.node if guest else self.random.choice(("alpha", "alpha", "beta"))]
        self.guests = self.node.guests
        if guest:
            names = [name for name in WEIGHTS if name not in ("clone", "untrash")]
            name = self.random.choices(names, [WEIGHTS[each] for each in names])[0]
        else:
            name = self.random.choice(("create", "create", "clone", "clone", "untrash", "restore"))
        # What a successful step must leave in the slots that it changes; None for new content.
        self.expected, self.written = {}, set()
        self.history.append(f"{name} {self.id} on {self.node.name}")
        try:
            upid = await getattr(self, name)()
            status = await self.node.outcome(upid) if upid else "OK"
        except QuireError as error:
            status = error.message
        except IndexError:  # nothing to choose from
            status = "not applicable"
        self.history[-1] += f" -> {status}"
        if status == "OK" or status.startswith("WARNINGS"):
            self.succeeded[name] += 1
        else:
            self.expected, self.written = {}, set()
        self._check()
        await self._check_names_are_free()

    def _choose(self, choices):
        chosen = self.random.choice(sorted(choices))
        self.history[-1] += f" {chosen}"
        return chosen

    def _slots(self, holder, snapshot="", prefix="scsi"):
        found = self.disks.items()
        return {s.key: disk for s, disk in found if s[:2] == (holder, snapshot) and s.key.startswith(prefix)}

    def _expect(self, holder, disks):
        self.expected |= {Slot(holder, "", key): disk.content for key, disk in disks.items()}

    async def _set(self, given=None, delete=(), force=False):
        await self.guests.settings.change(Account(""), self.id, Wanted(given or {}, delete, force=force))

    # --- operations -------------------------------------------------------------------------------------------------

    def _new_disk(self):
        storage, format = self._choose(STORAGES), self.random.choice(["qcow2"] * 7 + ["raw"])
        return f"{storage}:{SIZE},format={self._format(storage, format)}"

    def _format(self, storage, wanted="qcow2"):
        return "raw" if self._pool and storage == "nas" else wanted

    async def create(self):
        return (await self.guests.provisioning.create({"scsi0": self._new_disk()}, ROOT, self.id))[0]

    async def add_disk(self):
        self.expected[Slot(self.id, "", key := self._choose(KEYS))] = None
        await self._set({key: self._new_disk()})

    async def attach(self):
        key, volume = self._choose(KEYS), self._choose({disk.volume for disk in self.disks.values()})
        self.expected[Slot(self.id, "", key)] = None
        await self._set({key: volume})

    async def detach(self):
        await self._set(delete=(self._choose(self._slots(self.id)),), force=self._choose((False, False, True)))

    async def delete_unused(self):
        await self._set(delete=(self._choose(self._slots(self.id, prefix="unused")),))

    async def write(self):
        """As the guest's operating system would."""
        disks = self._slots(self.id)
        path = disks[self._choose(key for key, disk in disks.items() if not disk.path.name.startswith("base-"))].path
        self.written.add(path)
        self._fill(path)

    async def snapshot(self):
        name = self._choose(("one", "two"))
        self.expected = {Slot(self.id, name, key): disk.content for key, disk in self._slots(self.id).items()}
        return self.guests.snapshots.take(self.id, name, ROOT)

    async def rollback(self):
        name = self._choose(self.guests.files.here(self.id).config.snapshots)
        self._expect(self.id, disks := self._slots(self.id, name))
        others = {disk.path for slot, disk in self.disks.items() if slot.holder != self.id}
        self.written = {disk.path for disk in disks.values()} - others
        return self.guests.snapshots.roll_back(self.id, name, ROOT)

    async def delete_snapshot(self):
        return self.guests.snapshots.delete(
            self.id, self._choose(self.guests.files.here(self.id).config.snapshots), ROOT
        )

    async def clone(self):
        source, full = self._choose(self.guests.files.own_ids()), self.random.choice((None, None, True))
        snapshot = self._choose(["", *self.guests.files.here(source).config.snapshots])
        self._expect(self.id, self._slots(source, snapshot))
        return (await self.guests.provisioning.clone(source, ROOT, self.id, full=full, snapshot=snapshot))[0]

    async def template(self):
        return self.guests.provisioning.make_template(self.id, ROOT)

    async def move(self):
        key, storage, delete = self._choose(self._slots(self.id)), self._choose(STORAGES), self._choose((False, True))
        return self.guests.disk_moves.to_storage(self.id, key, storage, self._format(storage), ROOT, delete)

    async def reassign(self):
        disks = self._slots(self.id, prefix="")
        key, other, target = self._choose(disks), self._choose(set(IDS) - {self.id}), self._choose(KEYS)
        self._expect(other, {target: disks[key]})
        return self.guests.disk_moves.to_guest(self.id, key, other, target, ROOT)

    async def migrate(self):
        target = self._choose(self.pair.nodes.keys() - {self.node.name})
        storages = self.random.choice(({}, {"nas": "local"} if self._pool else {}, {"local": "nas"}))
        return await self.guests.migration.departure.begin(Wish(self.id, target, storages=storages), ROOT)

    async def destroy(self):
        return self.guests.provisioning.destroy(self.id, ROOT, for_good=self._choose((False, False, True)))

    async def purge(self):
        return self.guests.deleted.purge(self._choose(each.guest_id for each in self.guests.deleted.all()), ROOT)

    async def untrash(self):
        self._expect(self.id, self._slots(self.guests.deleted.one(self.id, ROOT).path))
        await self.guests.deleted.bring_back(self.id, ROOT)

    async def back_up(self):
        # A backup is named after the second in which it starts, so each gets a directory of its own.
        (folder := self.pair.folder / f"backup-{len(self.history)}").mkdir()
        upid = self.node.backups.start({"vmid": str(self.id), "dumpdir": str(folder)}, ROOT)
        if await self.node.outcome(upid) == "OK":
            self._backups.append((str(next(folder.glob("*.disks"))), self._slots(self.id)))
        return upid

    async def restore(self):
        path, disks = self.random.choice(self._backups)
        self._expect(self.id, disks)
        return (await self.node.backups.restores.guest(RestoreBackup(path, "qemu", self.id, force=True)))[0]

    # --- the check --------------------------------------------------------------------------------------------------

    def _check(self):
        before, now = self.disks, dict(self._scan())
        current = {disk.path: disk.content for slot, disk in before.items() if not slot.snapshot}
        for slot, content in self.expected.items():
            if content is not None and (slot not in now or now[slot].content != content):
                self._fail(f"{slot} does not have the data that the operation promised")
        for slot, disk in now.items():
            if slot in self.expected or (disk.path in self.written and not slot.snapshot):
                continue
            same_slot = before[slot].content if slot in before and not slot.key.startswith("unused") else None
            same_file = None if slot.snapshot else current.get(disk.path)
            if any(content not in (None, disk.content) for content in (same_slot, same_file)):
                self._fail(f"{disk.volume} of {slot} has changed")
        if blank := {disk.path for disk in now.values() if not any(disk.content)}:
            for path in sorted(blank):
                self._fill(path)
            now = dict(self._scan())
        self.disks = now

    async def _check_names_are_free(self):
        """The trash holds a guest's volume under its usual name only while an existing guest needs that volume."""
        if self._held_names():  # its last user has just gone
            for node in self.pair.nodes.values():
                for guest_id in IDS:
                    await node.guests.deleted.volumes.release(guest_id, self.history.append)
            self.expected, self.written = {}, set()
            self._check()
        if held := self._held_names():
            self._fail(f"the trash holds the name of {held[0]}")

    def _held_names(self):
        used = " ".join(disk.volume for slot, disk in self.disks.items() if isinstance(slot.holder, int))
        return [
            disk.volume
            for slot, disk in self.disks.items()
            if (own := re.search(r"deleted-guests/(\d+)-", str(slot.holder)))
            and re.match(rf"(vm|base)-{own[1]}-disk-", disk.path.name)
            and disk.path.name not in used
        ]

    def _scan(self):
        tree = self.pair.tree
        for node in self.pair.nodes.values():
            for folder in ("qemu-server", "deleted-guests"):
                for entry in tree.listing(f"nodes/{node.name}/{folder}") or ():
                    path = f"nodes/{node.name}/{folder}/{entry.name}"
                    holder = int(entry.name.removesuffix(".conf")) if folder == "qemu-server" else path
                    yield from self._scan_config(node, holder, tree.read(path).decode())

    def _scan_config(self, node, holder, text):
        snapshot = ""
        for line in text.splitlines():
            if line.startswith("lock:"):
                self._fail(f"{holder} is left with {line}")
            if line.startswith("["):
                snapshot = line.strip("[]")
            elif found := re.match(r"((?:scsi|unused)\d+): ((\w+):([^,]+))", line):
                slot, path = Slot(holder, snapshot, found[1]), node.images[found[3]].joinpath(*found[4].split("/")[-2:])
                if self._pool and found[3] == "nas":
                    path = POOL / path.name
                yield slot, Disk(found[2], path, self._content(slot, path))

    def _content(self, slot, path):
        if path.parent == POOL:
            return self._pool.read(path.name, slot.snapshot) or self._fail(f"{path.name} of {slot} has disappeared")
        if not path.exists():
            self._fail(f"{path.name} of {slot} has disappeared")
        chain = [path, *sorted(path.parents[1].glob("*/base-*"))]
        state = (slot.snapshot, *((each, hash(each.read_bytes())) for each in chain))
        if state not in self._read:
            copy, snapshot = self.pair.folder / "read", ["-l", f"snapshot.name={slot.snapshot}"] * bool(slot.snapshot)
            command = ["qemu-img", "convert", *snapshot, "-f", path.suffix[1:], "-O", "raw", path, copy]
            if (ran := subprocess.run(command, capture_output=True, text=True, check=False)).returncode:
                self._fail(f"{path.name} of {slot} cannot be read: {ran.stderr}")
            self._read[state] = copy.read_bytes()[:1024]
        return self._read[state]

    def _fill(self, path):
        """With content that no other disk has had."""
        self._writes += 1
        high, low = divmod(self._writes, 256)
        if path.parent == POOL:
            self._pool.write(path.name, bytes([high] * 512 + [low] * 512))
            return
        commands = ["-c", f"write -q -P {high} 0 512", "-c", f"write -q -P {low} 512 512"]
        subprocess.run(["qemu-io", "-f", path.suffix[1:], *commands, path], check=True)

    def _fail(self, reason):
        raise DataLost("\n".join([f"seed {self.seed}: {reason}", *self.history]))


if __name__ == "__main__":
    first, count = map(int, sys.argv[1:3])
    kind, place, steps = sys.argv[3:] or ("share", None, 150)
    where = {"share": place} if kind == "share" else {"pool": {"zfs": ZfsReader, "lvm": ThinReader}[kind](place)}
    for seed in range(first, first + count):
        with tempfile.TemporaryDirectory() as name:
            print(seed, dict(asyncio.run(Sequence(Path(name), seed, **where).run(int(steps)))))
