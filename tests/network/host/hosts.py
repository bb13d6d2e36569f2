"""Sample hosts, and a shorthand for editing them as the API does."""

from __future__ import annotations

from msgspec.structs import replace

from cluster.network.host import edits, pending
from cluster.network.host.model import Addressing, Change, Interface, Route

MAC1, MAC2, MAC3 = (f"52:54:00:00:00:0{number}" for number in (1, 2, 3))
STATIC = Addressing(
    method="static",
    addresses=("192.0.2.7/24", "192.0.2.8/24"),
    gateway="192.0.2.1",
    routes=(Route(destination="198.51.100.0/24", gateway="192.0.2.2"),),
    dns_servers=("192.0.2.53",),
)
DHCP = Addressing(method="dhcp", leased=("192.0.2.7/24",))
SLAAC = Addressing(method="auto", leased=("2001:db8::7/64",))


def host(ipv4=STATIC, **more):
    """Three NICs. The second one has the addresses, so that it is not simply the first."""
    nics = (
        Interface(name="eno1", type="eth", mac=MAC1, autostart=False),
        Interface(name="eno2", type="eth", mac=MAC2, ipv4=ipv4, dns_domains=("example.org",), **more),
        Interface(name="eno3", type="eth", mac=MAC3, autostart=False),
    )
    return {each.name: each for each in nics}


def edited(layout, *calls):
    """Each call is written as `create vmbr0 type=bridge bridge_ports=eno1`, or as (action, name, settings)."""
    change = Change(layout, layout)
    for call in calls:
        if isinstance(call, str):
            action, name, *pairs = call.split()
            call = (action, name, dict(each.split("=", 1) for each in pairs))
        change = pending.extended(change, getattr(edits, call[0])(pending.settled(change.after), *call[1:]))
    return change


def applied(layout, *calls):
    return pending.settled(edited(layout, *calls).after)


def with_fields(layout, name, **fields):
    return layout | {name: replace(layout[name], **fields)}


BRIDGE = "create vmbr0 type=bridge bridge_ports=eno2 take-over=1"
