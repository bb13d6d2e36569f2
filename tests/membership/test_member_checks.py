"""The checks of a member's own state."""

from cluster.membership.preflight.local import inspect_now


async def test_each_fault_fails_its_own_check(world):
    async def problems():
        return {each.code: each.severity for each in await inspect_now(world.alpha) if each.severity != "ok"}

    await world.three_nodes()
    assert await problems() == {}
    world.gamma.engine_runs = False
    assert await problems() == {"links": "warning"}
    world.beta.engine_runs = False
    expected = {"links": "warning", "quorum": "error", "store": "error"}
    assert await problems() == expected
    world.alpha.disk.conf += b"# edited\n"
    world.alpha.disk.key, world.alpha.addresses = None, {}
    assert await problems() == expected | dict.fromkeys(["configuration", "key", "address"], "error")
