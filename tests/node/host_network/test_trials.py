"""Bridges on the real kernel, in the network namespace that this process has for itself."""

from __future__ import annotations

import asyncio
import contextlib
import time
from collections.abc import AsyncIterator
from pathlib import Path

import pytest

from cluster.deadline import time_limit
from cluster.errors import Conflict, InvalidInput
from cluster.netconfig import iproute
from cluster.node.host_network import trials
from cluster.node.host_network.trials import Bridges
from cluster.node.tasks.task_runner import TaskRunner

pytestmark = pytest.mark.corosync

BOOT = (
    "link add card0 up type veth peer name cable0", "link set cable0 up", "address add 192.0.2.7/24 dev card0",
    "address add 192.0.2.8/24 dev card0", "address add 2001:db8::7/64 dev card0 nodad",
    "route add 198.51.100.0/24 via 192.0.2.1 metric 5 onlink dev card0", "route add 2001:db8:1::/64 via 2001:db8::1",
)  # fmt: skip
WHOLE = (
    {"192.0.2.7", "192.0.2.8", "2001:db8::7"},
    {("198.51.100.0/24", "192.0.2.1"), ("2001:db8:1::/64", "2001:db8::1")},
)


async def power_off() -> None:
    for name in {"card0", "vmbr0"} & (await iproute.links()).keys():
        await iproute.ip("link", "delete", name)


async def boot() -> None:
    for line in BOOT:
        await iproute.ip(*line.split())


async def network_of(name: str) -> tuple[set, set]:
    addresses = {each["local"] for each in (await iproute.links())[name]["addr_info"] if each["scope"] == "global"}
    routes = [each for family in (await iproute.routes(name)).values() for each in family if "gateway" in each]
    return addresses, {(each["dst"], each["gateway"]) for each in routes}


@pytest.fixture
async def tasks(tmp_path: Path) -> AsyncIterator[TaskRunner]:
    await boot()
    yield (runner := TaskRunner(tmp_path / "tasks", "alpha", time.time))
    await runner.close()
    await power_off()


async def started(folder: Path, tasks: TaskRunner) -> Bridges:
    bridges = Bridges(folder / "bridges.json", tasks, time.time, has_host=True)
    await bridges.startup()
    return bridges


async def test_a_confirmed_bridge_has_the_card_s_network_also_after_a_restart_of_the_host(tmp_path, tasks) -> None:
    bridges = await started(tmp_path, tasks)
    upid = await bridges.begin("vmbr0", "card0", 60, "root@pam")
    await bridges.confirm("vmbr0")
    assert (await tasks.wait(upid, 30)).status == "OK"
    await power_off()
    await boot()
    bridges = await started(tmp_path, tasks)
    assert (await network_of("vmbr0"), await network_of("card0")) == (WHOLE, (set(), set()))
    await bridges.remove("vmbr0")
    assert await network_of("card0") == WHOLE


async def test_one_that_nobody_confirms_goes_again(tmp_path, tasks) -> None:
    bridges = await started(tmp_path, tasks)
    ended = await tasks.wait(await bridges.begin("vmbr0", "card0", 0, "root@pam"), 30)
    assert ended.status == "Bridge vmbr0 was not confirmed in time and was reverted."
    assert await network_of("card0") == WHOLE and "vmbr0" not in await iproute.links()


async def test_reverting_restores_the_network_at_once_and_spares_a_confirmed_bridge(tmp_path, tasks) -> None:
    bridges = await started(tmp_path, tasks)
    upid = await bridges.begin("vmbr0", "card0", 600, "root@pam")
    await bridges.revert()
    assert await network_of("card0") == WHOLE and "vmbr0" not in await iproute.links()
    again = await bridges.begin("vmbr0", "card0", 600, "root@pam")
    assert (await tasks.wait(upid, 30)).status == "Bridge vmbr0 was reverted."
    await bridges.confirm("vmbr0")
    await bridges.revert()
    assert (await tasks.wait(again, 30)).status == "OK" and await network_of("vmbr0") == WHOLE


async def test_so_does_one_whose_daemon_was_killed_meanwhile(tmp_path, tasks) -> None:
    killed = await started(tmp_path, tasks)
    await killed.begin("vmbr0", "card0", 60, "root@pam")
    with pytest.raises(Conflict, match="is pending confirmation"):
        await killed.begin("vmbr1", "cable0", 60, "root@pam")
    await started(tmp_path, tasks)
    assert await network_of("card0") == WHOLE and "vmbr0" not in await iproute.links()


@pytest.mark.parametrize(
    ("name", "port", "reason"),
    [
        ("-x", "card0", "must be a letter"), ("cable0", "card0", "already exists"), ("vmbr0", "eth9", "does not exist"),
        ("vmbr0", "lo", "must be a NIC"), ("vmbr0", "cable0", "uses DHCP"),
    ],
)  # fmt: skip
async def test_what_cannot_be_bridged_is_refused_with_the_reason(tmp_path, tasks, name, port, reason) -> None:
    await iproute.ip("address", "add", "203.0.113.7/24", "dev", "cable0", "valid_lft", "600", "preferred_lft", "600")
    with pytest.raises(InvalidInput, match=reason):
        await (await started(tmp_path, tasks)).begin(name, port, 60, "root@pam")
    assert await network_of("card0") == WHOLE


@pytest.fixture
async def confirmed(tmp_path, tasks, monkeypatch):
    monkeypatch.setattr(trials, "SETTLE_S", 0.01)
    bridges = await started(tmp_path, tasks)
    await bridges.begin("vmbr0", "card0", 60, "root@pam")
    await bridges.confirm("vmbr0")
    return bridges


async def watch_until(bridges: Bridges, expected: dict[str, tuple[set, set]], master: str | None, change) -> None:
    async def state():
        return {name: await network_of(name) for name in expected}, (await iproute.links())["card0"].get("master")

    watching = asyncio.create_task(bridges.watch())
    try:
        await change
        with contextlib.suppress(TimeoutError):
            async with time_limit(20):
                while await state() != (expected, master):  # noqa: ASYNC110 - the kernel's state is polled
                    await asyncio.sleep(0.02)
        assert await state() == (expected, master)
    finally:
        watching.cancel()
        await asyncio.gather(watching, return_exceptions=True)


ON_THE_BRIDGE = {"vmbr0": WHOLE, "card0": (set(), set())}


async def test_addresses_that_the_port_gets_after_the_start_move_to_the_bridge(tmp_path, tasks, confirmed) -> None:
    await power_off()
    await iproute.batch("ip", BOOT[:2])
    bridges = await started(tmp_path, tasks)
    await watch_until(bridges, ON_THE_BRIDGE, "vmbr0", iproute.batch("ip", BOOT[2:]))
    await bridges.remove("vmbr0")
    assert await network_of("card0") == WHOLE


async def test_a_port_that_is_recreated_while_the_daemon_is_down_is_attached_again(tmp_path, tasks, confirmed) -> None:
    """As a bond or a VLAN interface is when the network service restarts."""
    await iproute.batch("ip", ["link delete card0", "route flush dev vmbr0 proto boot"])
    await iproute.ip("-6", "route", "flush", "dev", "vmbr0", "proto", "boot")
    await iproute.batch("ip", [*BOOT[:-1], f"{BOOT[-1]} dev card0"])
    await started(tmp_path, tasks)
    assert {name: await network_of(name) for name in ON_THE_BRIDGE} == ON_THE_BRIDGE
    assert (await iproute.links())["card0"]["master"] == "vmbr0"


async def test_a_port_that_gets_a_dhcp_lease_leaves_the_bridge_and_the_log_says_why(confirmed, caplog) -> None:
    lease = iproute.ip("address", "add", "203.0.113.7/24", "dev", "card0", "valid_lft", "600", "preferred_lft", "600")
    on_the_port = {"vmbr0": (set(), set()), "card0": (WHOLE[0] | {"203.0.113.7"}, WHOLE[1])}
    await watch_until(confirmed, on_the_port, None, lease)
    await confirmed.startup()
    assert "Detaching card0 from the bridge vmbr0" in caplog.text and caplog.text.count("uses DHCP") == 1
