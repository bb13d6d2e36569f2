"""A model of the `zfs` command, with OpenZFS's rules for streams, clones, holds and rollbacks.

A dataset's data is a string. `tests/hosts/test_replica_snapshots.py` runs the same steps on real ZFS.
"""

from __future__ import annotations

import getopt
import itertools
import json
import re
from dataclasses import dataclass, field

MIB = 1 << 20
OPTIONS = {
    "list": "Hpt:d:s:o:",
    "get": "Hpd:s:o:",
    "send": "i:I:",
    "receive": "uFo:",
    "create": "sV:o:",
    "destroy": "rd",
}


class Refused(Exception):
    pass


@dataclass
class Item:
    """A dataset, snapshot or bookmark."""

    txg: int
    guid: int
    data: str = ""
    origin: str = ""
    properties: dict[str, str] = field(default_factory=dict)
    is_held: bool = False
    is_deferred: bool = False
    is_open: bool = False
    is_mounted: bool = False


def dataset_of(name: str) -> str:
    return re.split("[@#]", name)[0]


class ZfsModel:
    is_slow = False

    def __init__(self) -> None:
        self.root, self._counter = "tank", itertools.count(1)
        self.items = {"tank": Item(0, 0)}

    def write(self, dataset: str, text: str) -> None:
        self.items[dataset].data = text

    def read(self, dataset: str) -> str:
        return self.items[dataset].data

    def open(self, name: str) -> None:
        """A process opens the zvol, enters the file system, or sends the snapshot."""
        self.items[name].is_open, self.items[name].is_mounted = True, self._value(name, "type") == "filesystem"

    def close_all(self) -> None:
        for item in self.items.values():
            item.is_open = False

    def execute(self, command: tuple[str, ...], stream: bytes = b"") -> tuple[int, bytes, str]:
        if command[0] == "zpool":
            return 0, b"\nerrors: No known data errors\n", ""
        if command[:2] == ("umount", "--lazy"):
            self.items[command[2]].is_mounted = False
            return 0, b"", ""
        verb = command[1]
        options, names = getopt.getopt(command[2:], OPTIONS.get(verb, "rSo:"), ["large-block", "compressed", "raw"])
        self._stream, self._settings = stream, dict(v.split("=", 1) for k, v in options if k == "-o" and "=" in v)
        try:
            return 0, (getattr(self, f"_{verb}")(dict(options), *names) or "").encode(), ""
        except Refused as error:
            return 1, b"", str(error)
        finally:
            for name in [name for name, item in self.items.items() if item.is_deferred and not item.is_held]:
                if not self._value(name, "clones"):
                    del self.items[name]

    def _item(self, name: str) -> Item:
        if name not in self.items:
            raise Refused(f"cannot open '{name}': dataset does not exist")
        return self.items[name]

    def _add(self, name: str, guid: int = 0, **values) -> None:
        if name in self.items:
            raise Refused(f"'{name}' already exists")
        self.items[name] = Item(txg := next(self._counter), guid or txg, **values)

    def _below(self, top: str, depth: int = 9) -> list[str]:
        self._item(top)
        rests = {name: name.removeprefix(top) for name in self.items if name.startswith(top)}
        found = (name for name, rest in rests.items() if rest[:1] in "/@#" and sum(map(rest.count, "/@#")) <= depth)
        return sorted(found, key=lambda name: (name != top, self.items[name].txg))

    def _snapshots(self, dataset: str) -> list[str]:
        return [each for each in self._below(dataset, 1) if "@" in each]

    def _value(self, name: str, key: str) -> str:
        item, is_volume = self.items[name], re.search(r"[/_]vm-", name)
        if key.startswith("written@"):
            return str(int(item.data != self._item(name + key.removeprefix("written")).data))
        kind = "snapshot" if "@" in name else "bookmark" if "#" in name else "volume" if is_volume else "filesystem"
        known = {
            "name": name, "type": kind, "guid": item.guid, "origin": item.origin or "-", "creation": 1,
            "referenced": MIB, "usedbysnapshots": 0, "mountpoint": f"/{name}",
            "mounted": "yes" if item.is_mounted else "no", "defer_destroy": "on" if item.is_deferred else "off",
            "userrefs": int(item.is_held),
            "clones": ",".join(each for each, one in self.items.items() if one.origin == name),
            **({"volsize": MIB} if is_volume else {"refquota": 0}),
        }  # fmt: skip
        return str(item.properties.get(key, known.get(key, "-"))).replace("none", "0")

    def _list(self, options, top):
        names = self._below(top, int(options.get("-d", 0)))
        names = [each for each in names if self._value(each, "type") in options.get("-t", "volume,filesystem")]
        return "".join("\t".join(self._value(each, key) for key in options["-o"].split(",")) + "\n" for each in names)

    def _get(self, options, keys, top):
        names = self._below(top, int(options.get("-d", 0)))
        if keys != "all":
            return "".join(f"{self._value(top, key)}\n" for key in keys.split(","))
        return "".join(
            f"{each}\t{key}\t{self._value(each, key)}\n" for each in names for key in self.items[each].properties
        )

    def _set(self, _, *words):
        for name in (each for each in words if "=" not in each):
            self._item(name).properties.update(each.split("=", 1) for each in words if "=" in each)

    def _inherit(self, _, key, name):
        self._item(name).properties.pop(key, None)

    def _mount(self, _, name):
        self._item(name)

    def _unmount(self, _, name):
        if (item := self._item(name)).is_mounted and item.is_open:
            raise Refused(f"cannot unmount '/{name}': pool or dataset is busy")
        item.is_mounted = False

    def _hold(self, _, tag, name):
        self._item(name).is_held = True

    def _release(self, _, tag, name):
        self._item(name).is_held = False

    def _create(self, _, name):
        self._add(name)

    def _snapshot(self, _, *names):
        for name in names:
            self._add(name, data=self._item(dataset_of(name)).data, properties=dict(self._settings))

    def _bookmark(self, _, snapshot, name):
        self.items[name] = Item(self._item(snapshot).txg, self._item(snapshot).guid)

    def _clone(self, _, snapshot, name):
        self._add(name, data=self._item(snapshot).data, origin=snapshot, properties=dict(self._settings))

    def _remove(self, names):
        if any(item.origin in names for name, item in self.items.items() if name not in names):
            raise Refused(f"cannot destroy '{names[0]}': it has dependent clones")
        for name in reversed(names):
            self._check_idle(name)
            if self.items[name].is_held:
                raise Refused(f"cannot destroy snapshot {name}: it's being held")
            del self.items[name]

    def _check_idle(self, name):
        if self._item(name).is_open:
            raise Refused(f"'{name}': dataset is busy")

    def _destroy(self, options, name):
        if "-d" in options:
            self._check_idle(name)
            self.items[name].is_deferred = True
        else:
            self._unmount({}, name)
            self._remove(self._below(name))

    def _move(self, names):
        if taken := set(names.values()) & self.items.keys():
            raise Refused(f"'{min(taken)}' already exists")
        self.items = {names.get(name, name): item for name, item in self.items.items()}
        for item in self.items.values():
            item.origin = names.get(item.origin, item.origin)

    def _rename(self, _, old, new):
        self._unmount({}, old)
        self._move({each: new + each.removeprefix(old) for each in self._below(old)})

    def _newer(self, snapshot):
        dataset, txg = dataset_of(snapshot), self._item(snapshot).txg
        return [each for each in self._below(dataset, 1)[1:] if self.items[each].txg > txg]

    def _rollback(self, _, snapshot):
        self._remove(self._newer(snapshot))
        self.items[dataset_of(snapshot)].data = self.items[snapshot].data

    def _promote(self, _, clone):
        origin = self._item(clone).origin
        parent, newer = dataset_of(origin), self._newer(origin)
        for each in (shared := [each for each in self._snapshots(parent) if each not in newer]):
            self._check_idle(each)
        self._move({each: clone + each.removeprefix(parent) for each in shared})
        self.items[parent].origin, self.items[clone].origin = self.items[clone].origin, self.items[parent].origin

    def _send(self, options, snapshot):
        item, since = self._item(snapshot), options.get("-i") or options.get("-I")
        base = self._item(dataset_of(snapshot) + since) if since else None
        if base and base.txg >= item.txg:
            raise Refused("not an earlier snapshot from the same fs")
        return json.dumps([snapshot.partition("@")[2], item.guid, item.data, base and base.guid])

    def _receive(self, options, name):
        snapshot, guid, data, base = json.loads(self._stream)
        dataset, origin = dataset_of(name), self._settings.get("origin", "")
        snapshot = name if "@" in name else f"{dataset}@{snapshot}"
        if origin and self._item(origin).guid != base:
            raise Refused("most recent snapshot does not match incremental source")
        if origin or not base:
            self._add(dataset, origin=origin)
        else:
            start = next((each for each in self._snapshots(dataset) if self.items[each].guid == base), None)
            if start is None:
                raise Refused("most recent snapshot does not match incremental source")
            if snapshot in self.items:
                raise Refused("destination already exists")
            if "-F" in options:
                self._remove(self._newer(start))
            elif self.items[dataset].data != self.items[start].data:
                raise Refused("destination has been modified since most recent snapshot")
        self.items[dataset].data = data
        self._add(snapshot, guid, data=data)
