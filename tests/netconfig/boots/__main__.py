"""`python -m tests.netconfig.boots ifupdown|ifupdown2 FIRST COUNT` runs seeds, and `... PROGRAM NAME` a scenario."""

import asyncio
import random
import socket
import sys
from pathlib import Path

from cluster.errors import InvalidInput, QuireError
from cluster.netconfig import kernel, routing
from cluster.netconfig.ifupdown.manager import Ifupdown
from cluster.network.host import validation
from tests.netconfig.boots import generator, sandbox
from tests.network.host.hosts import edited

CHANGES, SCRATCH = 3, Path("/run/scratch")


async def layout():
    running = await kernel.read()
    return kernel.merge(running, await Ifupdown().read(running))


async def apply(call, *, rolls_back_first=False):
    """Raises InvalidInput if Quire refuses the change."""
    manager, change = Ifupdown(), edited(await layout(), call)
    for problem in validation.new_problems(change, {}, []):
        raise InvalidInput(problem.reason)
    files = await manager.files(change)
    if rolls_back_first:
        before = sandbox.state()
        await manager.activate(change, SCRATCH)
        await manager.deactivate(change, SCRATCH)
        assert sandbox.state() == before, f"the rollback changed {sorted(sandbox.state() ^ before)}"
    await manager.activate(change, SCRATCH)
    for path, content in files.items():
        path.write_bytes(content)


async def run_seed(seed, history):
    """Return the number of changes that were applied."""
    dice, applied = random.Random(seed), 0
    sandbox.write(generator.files(dice, Ifupdown().name == "ifupdown2"))
    history.append(sandbox.text())
    kept = sorted(line for line in sandbox.text().splitlines() if "kept" in line)
    sandbox.boot()
    for _ in range(CHANGES):
        call, before = generator.call(dice, await layout()), sandbox.text().splitlines()
        history.append(f"--- {call}")
        try:
            await apply(call, rolls_back_first=dice.random() < 0.4)
        except InvalidInput as refusal:
            history.append(f"Refused: {refusal}")
            continue
        history.append(sandbox.text())
        running, after = sandbox.state(), sandbox.text().splitlines()
        sandbox.boot()
        booted = sandbox.state()
        assert running == booted, f"only running: {sorted(running - booted)}; only booted: {sorted(booted - running)}"
        assert sorted(line for line in after if "kept" in line) == kept
        if "take-over" not in call:
            common = {line for line in before if before.count(line) == after.count(line) == 1}
            common = {line for line in common if "address" not in line or line.split()[-1] not in call}
            assert [line for line in before if line in common] == [line for line in after if line in common]
        applied += 1
    return applied


async def run_seeds(first, count):
    applied = failed = 0
    for seed in range(first, first + count):
        history = []
        try:
            applied += await run_seed(seed, history)
        except (AssertionError, QuireError) as error:
            failed += 1
            print(*history, f"Seed {seed} failed: {error!r}", sep="\n", flush=True)
    print(f"{count} seeds, {applied} changes compared, {failed} failed")
    assert applied and not failed


async def late_port():
    sandbox.write({"interfaces": "allow-hotplug eno1\niface eno1 inet manual\n"})
    sandbox.boot()
    await apply("create vmbr0 type=bridge bridge_ports=eno1,eno2 autostart=1")
    sandbox.boot(["eno2"])
    sandbox.plug("eno1")
    sandbox.shell("ifup --allow=hotplug eno1")
    assert "eno1 up=True mtu=1500 master=vmbr0" in sandbox.state()


async def reload():
    sandbox.write({"interfaces": "auto eno1\niface eno1\n  address 192.0.2.7/24\n  gateway 192.0.2.1\n"})
    sandbox.boot()
    assert Ifupdown().name == "ifupdown2"
    await apply("create vmbr0 type=bridge bridge_ports=eno1 take-over=1", rolls_back_first=True)
    await apply("create vmbr1 type=bridge bridge_ports=eno2 autostart=1")
    sandbox.shell("ip link add veth100i0 up master vmbr0 type veth peer name guest")
    running = sandbox.state()
    sandbox.shell("ifreload -a")
    assert sandbox.state() == running
    sandbox.boot()
    assert sandbox.state() == {line for line in running if "veth100i0" not in line}, sandbox.state()


def claims(nic, address, own):
    """Whether the NIC answers a conflict probe. It must answer the probe for its `own` address, which follows."""
    with socket.socket(socket.AF_PACKET, socket.SOCK_DGRAM) as lan:
        lan.bind(peer := (f"veth{nic[-1]}", 0x806))
        lan.settimeout(30)
        for each in (address, own):
            probe = bytes.fromhex("0001 0800 06 04 0001 525400000001") + bytes(10) + socket.inet_aton(each)
            lan.sendto(probe, (*peer, 0, 0, b"\xff" * 6))
        return socket.inet_ntoa(lan.recv(100)[14:18]) == address


async def shared_address():
    addresses = {"eno1": "192.0.2.7/24", "eno2": "10.2.0.7/24", "eno3": "10.3.0.7/32\n  pointopoint 10.3.0.1"}
    stanzas = (f"auto {name}\niface {name} inet static\n  address {each}\n" for name, each in addresses.items())
    sandbox.write({"interfaces": "".join(stanzas)})
    sandbox.boot()
    call, state = "create vmbr0 type=bridge cidr=192.0.2.7/32 autostart=1", await kernel.state()
    change, probe = edited(await layout(), call), ("eno2", "192.0.2.7", "10.2.0.7")
    routing.PATH.parent.mkdir(exist_ok=True)
    routing.PATH.write_bytes(routing.files(change, state).get(routing.PATH, b""))
    await apply(call)
    sandbox.boot()
    sandbox.shell(f"sysctl --load={routing.PATH}")
    assert not claims(*probe) and claims("eno3", "10.3.0.7", "10.3.0.7")
    assert routing.files(edited(await layout(), "update eno1 comments=Uplink"), state) == {}
    assert routing.files(edited(await layout(), "delete vmbr0"), state) == {routing.PATH: None}

    routing.PATH.unlink()
    sandbox.boot()
    async with routing.activating(change, state, SCRATCH):
        assert not claims(*probe)
    routing.deactivate(SCRATCH)
    assert claims(*probe)


if __name__ == "__main__":
    program, *arguments = sys.argv[1:]
    sandbox.enter(program)
    scenario = {"late_port": late_port, "reload": reload, "shared_address": shared_address}.get(arguments[0])
    asyncio.run(scenario() if scenario else run_seeds(*map(int, arguments)))
