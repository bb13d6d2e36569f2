"""A guest does not migrate away from volumes on a storage that is marked as shared, but is not."""

from dataclasses import replace

import pytest

from cluster.errors import Conflict
from cluster.guests.config import parse
from cluster.guests.keys import Kind
from cluster.guests.migration import Space
from tests.node.migration.hall import CONTENT, ROOT, Hall, Node

DISK, FILE = "fast:100/vm-100-disk-0.raw", "fast/images/100/vm-100-disk-0.raw"


@pytest.fixture(autouse=True)
def fast_is_marked_as_shared(monkeypatch: pytest.MonkeyPatch) -> None:
    real = Node.host

    async def host(node: Node):
        found = await real(node)
        return replace(found, storages=found.storages | {"fast": Space(shared=True)})

    monkeypatch.setattr(Node, "host", host)


@pytest.mark.parametrize(
    ("kind", "text", "file"),
    [
        (Kind.MACHINE, f"scsi0: {DISK}", FILE),
        (Kind.MACHINE, f"unused0: {DISK}", FILE),
        (Kind.MACHINE, f"[before]\nscsi0: {DISK}", FILE),
        (Kind.MACHINE, f"[PENDING]\nscsi0: {DISK}", FILE),
        (Kind.MACHINE, "[before]\nvmstate: fast:100/vm-100-state-a.raw", "fast/images/100/vm-100-state-a.raw"),
        (Kind.MACHINE, "scsi0: fast:700/vm-700-disk-0.raw", "fast/images/700/vm-700-disk-0.raw"),
        (Kind.MACHINE, "scsi0: local:100/vm-100-disk-0.raw,shared=1", "local/images/100/vm-100-disk-0.raw"),
        (Kind.MACHINE, "ide2: fast:iso/a.iso,media=cdrom", "fast/template/iso/a.iso"),
        (Kind.CONTAINER, f"rootfs: {DISK}", FILE),
        (Kind.CONTAINER, f"mp0: {DISK},mp=/srv", FILE),
    ],
)
async def test_a_guest_migrates_only_to_a_node_that_has_its_volume(
    hall: Hall, kind: Kind, text: str, file: str
) -> None:
    (hall.alpha.folder / file).parent.mkdir(parents=True)
    (hall.alpha.folder / file).write_bytes(CONTENT)
    await hall.alpha.files.create(100, parse(text.encode(), kind), ROOT)
    version = hall.store.tree.version
    with pytest.raises(Conflict, match="is marked as shared, but beta cannot access it"):
        await hall.alpha.migrate("beta")
    assert hall.store.tree.version == version

    storage = file.partition("/")[0]
    hall.gamma.folder.mkdir(exist_ok=True)
    (hall.gamma.folder / storage).symlink_to(hall.alpha.folder / storage)
    assert await hall.alpha.migrate("gamma") == "OK"
    assert (hall.gamma.folder / file).read_bytes() == CONTENT


async def test_a_volume_that_no_node_has_does_not_block(hall: Hall) -> None:
    await hall.alpha.make(more=f"unused0: {DISK}", runs=False)
    assert await hall.alpha.migrate("beta") == "OK"
