"""Reads the configs and images with its own parser, so that the check shares no mistake with the code under test."""

from __future__ import annotations

import re
import subprocess
from collections import defaultdict
from typing import NamedTuple

BLANK = 0
CONFIG = re.compile(r"/(\d+)(-\d+)?\.conf$")  # the second number marks a trash entry


class Violation(AssertionError):
    pass


class Slot(NamedTuple):
    """Where a config names a volume. All unused disks share one key, and all trash entries of a guest one slot."""

    guest_id: int
    key: str
    snapshot: str = ""
    in_trash: bool = False


class Images:
    """The content of a disk is a number that no other disk has had."""

    def __init__(self, folder):
        self._copy, self._known, self._writes = folder / "read", {}, 0

    def read(self, path, snapshot):
        chain = [path, *sorted(path.parents[1].glob("*/base-*"))]
        key = (snapshot, *((each, hash(each.read_bytes())) for each in chain))
        if key not in self._known:
            options = ["-f", path.suffix[1:], *(["-l", f"snapshot.name={snapshot}"] if snapshot else [])]
            command = ["qemu-img", "convert", *options, "-O", "raw", path, self._copy]
            if (ran := subprocess.run(command, capture_output=True, text=True, check=False)).returncode:
                raise Violation(f"{path} cannot be read: {ran.stderr}")
            self._known[key] = int.from_bytes(self._copy.read_bytes()[511:513])
        return self._known[key]

    def write(self, path):
        self._writes += 1
        high, low = divmod(self._writes, 256)
        commands = ["-c", f"write -q -P {high} 0 512", "-c", f"write -q -P {low} 512 512"]
        subprocess.run(["qemu-io", "-t", "unsafe", "-f", path.suffix[1:], *commands, path], check=True)


class State:
    """Of an idle cluster. Raises Violation for a missing volume, and for one that nothing refers to."""

    def __init__(self, nodes, images):
        self.owners, self.trash = {}, {}  # the node, by guest
        self.volumes, self.snapshots = defaultdict(dict), defaultdict(set)  # by guest
        self.contents, self.writable = defaultdict(set), {}  # by slot; by path
        self.attached = set()  # the slots that are not only pending
        self._images, self._referenced = images, set()
        for node in nodes:
            for path, text in node.texts("qemu-server", "deleted-guests").items():
                if match := CONFIG.search(path):
                    self._scan(node, int(match[1]), text, in_trash=bool(match[2]))
        if unexplained := stored_images(nodes) - self._referenced:
            raise Violation(f"nothing refers to {min(unexplained)}")

    def _scan(self, node, guest_id, text, in_trash):
        (self.trash if in_trash else self.owners)[guest_id], snapshot, is_pending = node.name, "", False
        for line in text.splitlines():
            if line.startswith("["):
                snapshot, is_pending = line.strip("[]").replace("PENDING", ""), line == "[PENDING]"
                self.snapshots[guest_id] |= {snapshot} if snapshot and not in_trash else set()
            elif match := re.match(r"((?:scsi|unused)\d+): ((\w+):([^,]+))", line):
                key, volume, storage, name = match.groups()
                slot = Slot(guest_id, slot_key(key), snapshot, in_trash)
                path = node.images[storage].joinpath(*name.split("/")[-2:])
                if not path.exists():
                    raise Violation(f"{volume} of {slot} has disappeared")
                self._referenced.add(path)
                self.attached |= set() if is_pending else {slot}
                self.contents[slot].add(content := self._images.read(path, snapshot))
                if not (snapshot or in_trash):
                    self.volumes[guest_id][key] = volume
                    self.writable |= {} if path.name.startswith("base-") else {path: content}


def stored_images(nodes):
    return {path for node in nodes for folder in node.images.values() for path in folder.glob("*/*")}


def slot_key(key):
    return "unused" if key.startswith("unused") else key
