"""A node does not fence itself for a guest that no other node could start."""

import pytest

from cluster.node.availability.inventory import is_pinned
from tests.node.migration.steps import write

DISK = "sata1: local:100/vm-100-disk-0.raw\n"


@pytest.mark.parametrize(
    ("config", "tied"),
    [
        pytest.param("", False, id="no disk"),
        pytest.param(f"[PENDING]\n{DISK}", True, id="pending disk"),
        pytest.param(f"lock: suspended\n[PENDING]\n{DISK}", True, id="hibernated"),
    ],
)
async def test_a_local_disk_ties_a_guest_to_its_node(hall, config, tied):
    await hall.alpha.make(runs=False)
    await write(hall, "nodes/alpha/qemu-server/100.conf", f"memory: 32\n{config}".encode())
    assert is_pinned(hall.store.tree, "alpha", "vm:100") is tied
