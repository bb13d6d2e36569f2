"""The requests that the test sends, each with a model of what it may do to the guests' data."""

from __future__ import annotations

from dataclasses import dataclass, field

from cluster.control import guest_requests as requests
from cluster.control.migration_requests import MigrateGuest
from cluster.control.request import Request
from cluster.control.storage_requests import VolumeRemove
from tests.node.guests.races.state import BLANK, Slot, Violation, slot_key

IDS, KEYS, SNAPSHOTS, STORAGES = (100, 101, 102, 103), ("scsi0", "scsi1", "scsi2"), ("one", "two"), ("local", "nas")
SIZE = "0.0001"  # GiB
NEW = Slot(0, "new")  # the source of a blank disk
WEIGHTS = {
    "add_disk": 2, "import_disk": 4, "move": 3, "resize": 1, "reassign": 3, "detach": 2, "delete_disk": 3, "clone": 5,
    "snapshot": 3, "rollback": 3, "delete_snapshot": 3, "template": 1, "destroy": 3, "destroy_for_good": 3, "start": 1,
    "stop": 2, "migrate": 4, "delete_volume": 3, "purge": 3, "attach": 3,
}  # fmt: skip
FREE_ID_WEIGHTS = {"create": 3, "untrash": 3, "purge": 2, "delete_volume": 1}


@dataclass
class Operation:
    """`flows` are the pairs of slots between which it copies or moves data; `drops` are those that it may empty."""

    name: str
    node: str
    request: Request
    flows: list[tuple[Slot, Slot]] = field(default_factory=list)
    drops: list[Slot] = field(default_factory=list)
    status: str = ""
    has_begun: bool = False  # it had passed its checks and reached a volume before the next operation started

    @property
    def succeeded(self):
        return self.status == "OK" or self.status.startswith("WARNINGS")


def check_contents(before, after, operations, attached):
    """`operations` may have taken effect, in any order. No data may be lost, or appear where none of them put it."""
    flows = [flow for each in operations for flow in each.flows]
    drops = {NEW, *(slot for each in operations for slot in each.drops)}
    before, explained = {NEW: {BLANK}, **before}, set()
    for origin, contents in before.items():
        reached = {origin}
        for _ in range(len(operations) + 1):
            reached |= {target for source, target in flows if source in reached}
            reached |= {each._replace(key="unused") for each in reached if not each.snapshot}
        explained |= {(slot, content) for slot in reached for content in contents}
        if not reached & drops and contents.difference(*(after.get(slot, ()) for slot in reached)):
            raise Violation(f"the data of {origin} is lost")
    for slot, contents in after.items():
        if any((slot, each) not in explained for each in contents):
            raise Violation(f"the data of {slot} has changed")
    if len(operations) == 1 and operations[0].succeeded:
        for source, target in flows:
            is_promised = source in {NEW, *attached} and not source.in_trash and source not in operations[0].drops
            if is_promised and not before[source] & after.get(target, set()):
                raise Violation(f"{target} does not have the data of {source}")


def slots_of(guest_id, in_trash=False):
    return [Slot(guest_id, key, snapshot, in_trash) for key in (*KEYS, "unused") for snapshot in ("", *SNAPSHOTS)]


class Generator:
    """Builds random operations on one guest. Raises IndexError if the guest has nothing to which one applies."""

    def __init__(self, nodes, state, random, guest_id):
        self._nodes, self._state, self._random, self._id = nodes, state, random, guest_id
        self._node = state.owners.get(guest_id) or self._choose(nodes)
        self._volumes = state.volumes[guest_id]

    def build(self, name=""):
        weights = WEIGHTS if self._id in self._state.owners else FREE_ID_WEIGHTS
        name = name or self._random.choices(list(weights), list(weights.values()))[0]
        arguments = getattr(self, f"_{name}")()
        return Operation(name, self._node, *arguments)

    def _choose(self, choices):
        return self._random.choice(sorted(choices))

    def _disk(self, guest_id=None):
        return self._choose(self._state.volumes[guest_id or self._id].keys() & KEYS)

    def _neighbors(self):
        return {each for each, node in self._state.owners.items() if node == self._node}

    def _new_disk(self):
        return f"{self._choose(STORAGES)}:{SIZE},format=qcow2"

    def _set(self, value, source):
        key = self._choose(KEYS)
        request = requests.ChangeGuest(self._id, {key: value}, background=self._choose((False, True)))
        return request, [(source, Slot(self._id, key))]

    def _create(self):
        disks = {key: self._new_disk() for key in KEYS[:2]}
        return requests.CreateGuest(disks | {"memory": "16"}, self._id), [(NEW, Slot(self._id, key)) for key in disks]

    def _add_disk(self):
        return self._set(self._new_disk(), NEW)

    def _import_disk(self):
        key = self._disk(other := self._choose(self._neighbors()))
        value = f"{self._choose(STORAGES)}:0,format=qcow2,import-from={self._state.volumes[other][key]}"
        return self._set(value, Slot(other, key))

    def _move(self):
        storage = "nas" if self._volumes[key := self._disk()].startswith("local") else "local"
        format_ = self._choose(["qcow2"] * 4 + ["raw"])
        return (requests.MoveDisk(self._id, key, storage, format_, delete=self._choose((False, True))),)

    def _resize(self):
        return (requests.ResizeDisk(self._id, self._disk(), "+64K"),)

    def _reassign(self):
        key, other = self._choose(self._volumes), self._choose(self._neighbors() - {self._id})
        target = self._choose(KEYS - self._state.volumes[other].keys())
        request = requests.MoveDisk(self._id, key, other=other, other_disk=target)
        return request, [(Slot(self._id, slot_key(key)), Slot(other, target))]

    def _attach(self):
        return self._set(self._volumes[self._choose(self._volumes.keys() - KEYS)], Slot(self._id, "unused"))

    def _detach(self):
        return (requests.ChangeGuest(self._id, delete=[self._disk()]),)

    def _delete_disk(self):
        key = self._choose(self._volumes)
        return requests.ChangeGuest(self._id, delete=[key], force=True), [], [Slot(self._id, slot_key(key))]

    def _clone(self):
        new, snapshot = (
            self._choose(IDS - self._state.owners.keys()),
            self._choose({"", *self._state.snapshots[self._id]}),
        )
        remote = {"full": True, "storage": "nas", "target": self._choose(self._nodes.keys() - {self._node})}
        request = requests.CloneGuest(self._id, new, snapshot=snapshot, **self._random.choice(({}, {}, remote)))
        return request, [(Slot(self._id, key, snapshot), Slot(new, key)) for key in KEYS]

    def _snapshot(self):
        name = self._choose(SNAPSHOTS)
        return requests.TakeSnapshot(self._id, name), [(Slot(self._id, key), Slot(self._id, key, name)) for key in KEYS]

    def _rollback(self):
        name = self._choose(self._state.snapshots[self._id])
        flows = [(Slot(self._id, key, name), Slot(self._id, key)) for key in KEYS]
        return requests.RollBack(self._id, name), flows, [Slot(self._id, "unused")]

    def _delete_snapshot(self):
        name = self._choose(self._state.snapshots[self._id])
        return requests.DeleteSnapshot(self._id, name), [], [Slot(self._id, key, name) for key in KEYS]

    def _template(self):
        return (requests.MakeTemplate(self._id),)

    def _destroy(self):
        return requests.DestroyGuest(self._id), list(zip(slots_of(self._id), slots_of(self._id, True), strict=True))

    def _destroy_for_good(self):
        return requests.DestroyGuest(self._id, for_good=True), self._destroy()[1], slots_of(self._id)

    def _go_to_trash(self):
        self._node = self._choose(node for each, node in self._state.trash.items() if each == self._id)

    def _untrash(self):
        self._go_to_trash()
        return requests.RestoreGuest(self._id), [(target, source) for source, target in self._destroy()[1]]

    def _purge(self):
        self._go_to_trash()
        return requests.PurgeGuest(self._id), [], slots_of(self._id, True)

    def _start(self):
        return (requests.StartGuest(self._id),)

    def _stop(self):
        return (requests.EndGuest(self._id, "stop"),)

    def _migrate(self):
        target = self._choose(self._nodes.keys() - {self._node})
        return (MigrateGuest(self._id, target, online=True, storages=self._choose(("", "", "local:nas"))),)

    def _delete_volume(self):
        """The guest's newest file, which a paused operation may just have created. Either node may delete it."""
        files = [
            (path.stat().st_ctime_ns, self._random.random(), node.name, storage, path.name)
            for node in self._nodes.values()
            for storage, folder in node.images.items()
            for path in sorted(folder.glob(f"{self._id}/*"))
        ]
        *_, self._node, storage, name = sorted(files)[-1]
        return (VolumeRemove("root@pam", storage, f"{self._id}/{name}"),)
