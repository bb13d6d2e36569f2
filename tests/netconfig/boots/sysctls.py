"""`python -m tests.netconfig.boots.sysctls`: routed setups on hosts where others set the same sysctls."""

import asyncio
from pathlib import Path

import pytest

from cluster.errors import InvalidInput
from cluster.netconfig import kernel, routing
from cluster.netconfig.ifupdown.manager import Ifupdown
from cluster.netconfig.trial import boot, checks, files
from cluster.netconfig.trial.journal import Edit, Journal, Record, Trial
from cluster.network.sdn.model import Subnet, Vnet, Zone
from cluster.node.guest_networks import iptables
from cluster.node.guest_networks.routing import Routing
from tests.netconfig.boots import sandbox
from tests.netconfig.boots.__main__ import SCRATCH, layout
from tests.netconfig.boots.sandbox import shell
from tests.network.host.hosts import edited

UPLINK = "auto eno1\niface eno1 inet static\n  address 192.0.2.7/24\n"
ROUTED = "create vmbr0 type=bridge cidr=203.0.113.17/28 autostart=1 forwarding=1"
DUAL_STACK = f"{ROUTED} cidr6=2001:db8:1::1/64"


def sysctl(key):
    return shell(f"sysctl -n net.{key}").strip()


async def trial(call, *, keep=False):
    shell(f"rm -f {SCRATCH}/*")
    change, state = edited(routing.overlaid(await layout()), call), await kernel.state()
    written = {**routing.files(change, state), **await Ifupdown().files(change)}
    async with routing.activating(change, state, SCRATCH):
        await Ifupdown().activate(change, SCRATCH)
    for path, content in written.items() if keep else ():
        path.write_bytes(content or b"")
    return change


async def roll_back(change):
    await Ifupdown().deactivate(change, SCRATCH)
    routing.deactivate(SCRATCH)


async def persisted(call):
    paths = [str(routing.PATH), str(sandbox.FOLDER / "interfaces")]
    old = files.read(paths)
    return Edit("ifupdown", await trial(call, keep=True), old, files.read(paths))


async def reboot(record):
    sandbox.boot()
    shell(f"sysctl net.ipv4.ip_forward=0; sysctl --load={routing.PATH}")
    (journal := Journal(Path("/run/state"))).save(record)
    await boot.check(journal)
    return journal.load()


async def reconcile_nat():
    """Return the rules."""
    subnets = (Subnet(cidr="10.9.0.0/24", gateway="10.9.0.1"), Subnet(cidr="fd09::/64", gateway="fd09::1"))
    vnets = [Vnet(name="nat0", zone=Zone(name="nat", type="simple"), subnets=subnets)]
    nat, links = Routing(Path("/run/nat.json")), (await kernel.state()).links
    nat.enable(vnets, await nat.protect(vnets, {}, links), links)
    return shell("nft list ruleset")


async def a_rollback_keeps_redirects_off():
    shell("sysctl net.ipv4.conf.all.accept_redirects=0")
    await roll_back(await trial(ROUTED))
    assert sysctl("ipv4.conf.all.accept_redirects") == sysctl("ipv4.ip_forward") == "0"


async def a_rollback_restricts_a_nat_host_again():
    await trial("create vmbr1 type=bridge cidr=10.1.0.1/24 autostart=1", keep=True)
    rules, takeover = await reconcile_nat(), "create vmbr0 type=bridge bridge_ports=eno1 take-over=1"
    for call in (DUAL_STACK, f"{takeover} forwarding=1", f"{takeover} proxy-arp=1", "delete vmbr1"):
        change = await trial(call)
        assert await reconcile_nat() != rules
        await roll_back(change)
        assert await reconcile_nat() == rules, call


async def a_rollback_keeps_the_advertised_route_of_a_nat_host():
    await reconcile_nat()
    sandbox.advertise("eno1", router_s=1800)
    await roll_back(await trial(ROUTED))
    assert "proto ra" in shell("ip -6 route show default")


async def a_network_without_a_router_keeps_autoconfiguration():
    sandbox.advertise("eno1", router_s=0)
    await trial(DUAL_STACK)
    assert sysctl("ipv6.conf.eno1.accept_ra") == "2"


async def a_deleted_bridge_returns_with_its_settings():
    await trial(f"{ROUTED} proxy-arp=1", keep=True)
    await roll_back(await trial("delete vmbr0"))
    assert sysctl("ipv4.conf.vmbr0.proxy_arp") == "1"


async def a_deleted_bridge_returns_without_forwarding():
    await trial(ROUTED, keep=True)
    await trial("update vmbr0 forwarding=0", keep=True)
    await roll_back(await trial("delete vmbr0"))
    assert sysctl("ipv4.conf.vmbr0.forwarding") == "0"


async def the_boot_check_restores_forwarding():
    async def only_the_old_files_work(test, log):
        return [] if routing.PATH.read_bytes() else ["The gateway does not respond."]

    await trial("update eno1 forwarding=1 proxy-arp=1", keep=True)
    edit = await persisted("update eno1 forwarding=0 proxy-arp=0")
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(checks, "wait", only_the_old_files_work)
        assert (await reboot(Record(unbooted=edit))).restored
    assert sysctl("ipv4.ip_forward") == sysctl("ipv4.conf.eno1.proxy_arp") == "1"


async def a_power_loss_during_the_commit_ends_the_new_settings():
    sandbox.advertise("eno1", router_s=1800)
    edit = await persisted("update eno1 cidr6=2001:db8:1::1/64 forwarding=1 proxy-arp=1")
    await reboot(Record(trial=Trial("interrupted", "", edit, "writing")))
    assert sysctl("ipv6.conf.eno1.forwarding") == sysctl("ipv4.conf.eno1.proxy_arp") == "0"


async def the_uplink_keeps_forwarding_for_docker():
    shell("sysctl net.ipv4.ip_forward=1")
    await trial("update eno1 forwarding=1", keep=True)
    await trial("update eno1 forwarding=0", keep=True)
    assert sysctl("ipv4.conf.eno1.forwarding") == "1"


async def a_file_that_wins_at_boot_is_named():
    (path := Path("/etc/sysctl.d/99-hardening.conf")).write_text("# CIS\r\nnet.ipv4.ip_forward = 0\r\n")
    await trial("update eno1 comments=Uplink")
    with pytest.raises(InvalidInput, match="99-hardening.conf"):
        await trial(ROUTED)
    path.rename(path.with_name("60-hardening.conf"))
    await trial(ROUTED)


async def dockers_policy_is_reported():
    shell("iptables-nft -P FORWARD DROP")
    shell("iptables-nft -A FORWARD -i vmbr+ -m physdev --physdev-is-bridged -j ACCEPT")
    change = await trial(DUAL_STACK)
    (warning,) = await iptables.dropped_routes(change)
    assert "drops the traffic of vmbr0" in warning
    shell(warning.partition("with: ")[2])
    assert not await iptables.dropped_routes(change)


def run(scenario):
    sandbox.write({"interfaces": UPLINK})
    sandbox.boot()
    shell("mkdir -p /etc/sysctl.d; mount -t tmpfs sysctl /etc/sysctl.d; sysctl net.ipv4.ip_forward=0")
    asyncio.run(scenario())


SCENARIOS = (
    a_rollback_keeps_redirects_off,
    a_rollback_restricts_a_nat_host_again,
    a_rollback_keeps_the_advertised_route_of_a_nat_host,
    a_network_without_a_router_keeps_autoconfiguration,
    a_deleted_bridge_returns_with_its_settings,
    a_deleted_bridge_returns_without_forwarding,
    the_boot_check_restores_forwarding,
    a_power_loss_during_the_commit_ends_the_new_settings,
    the_uplink_keeps_forwarding_for_docker,
    a_file_that_wins_at_boot_is_named,
    dockers_policy_is_reported,
)

if __name__ == "__main__":
    sandbox.enter("ifupdown")
    for each in SCENARIOS:
        run(each)
