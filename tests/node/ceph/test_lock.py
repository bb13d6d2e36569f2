"""The lock for disruptive Ceph operations survives a reboot, and never stays held for ever."""

import pytest

from cluster.node.ceph.lock import DURABLE_LEASE_S, STEP_LEASE_S, CephLock, Locked
from tests.node.guests.office import MemoryStore


class Cluster:
    def __init__(self):
        self.store, self.now_s = MemoryStore(), 10**9

    def start(self, node):
        return CephLock(node, self.store, lambda: self.now_s, lockout=lambda: "")


async def test_an_acquired_lock_survives_a_reboot_and_admits_only_its_owner():
    cluster = Cluster()
    await cluster.start("alpha").acquire("reboot", "Reboot")
    cluster.now_s += 900
    await cluster.start("alpha").maintain()
    beta = cluster.start("beta")
    async with beta.held("reboot", "Step"):
        await beta.release("other")
    with pytest.raises(Locked, match="alpha: Reboot"):
        async with beta.held("", "Step"):
            pass
    await beta.release("reboot")
    assert beta.holder() is None


@pytest.mark.parametrize("jump_s", [DURABLE_LEASE_S, -(10**8)])
async def test_the_lock_of_a_dead_node_expires(jump_s):
    cluster = Cluster()
    await cluster.start("alpha").acquire("reboot", "Reboot")
    cluster.now_s += jump_s
    await cluster.start("beta").acquire("retire", "Retire")
    assert cluster.start("alpha").holder().owner == "retire"


async def test_the_lock_is_renewed_only_while_it_is_claimed():
    cluster, claimed = Cluster(), {"drain"}
    alpha = cluster.start("alpha")
    alpha.keep_while(claimed.__contains__)
    await alpha.acquire("drain", "Drain")
    for _ in range(2):
        for _ in range(4):
            cluster.now_s += DURABLE_LEASE_S / 2
            await alpha.maintain()
        assert bool(alpha.holder()) == bool(claimed)
        claimed.clear()


async def test_a_step_holds_the_lock_as_long_as_its_process_lives():
    cluster = Cluster()
    alpha = cluster.start("alpha")
    async with alpha.held("", "Outer") as owner:
        for _ in range(4):
            async with alpha.held(owner, "Inner"):
                cluster.now_s += STEP_LEASE_S / 2
        assert alpha.holder().purpose == "Outer"
        await cluster.start("alpha").maintain()
        assert alpha.holder() is None
