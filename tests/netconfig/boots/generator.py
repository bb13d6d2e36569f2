"""Random interfaces files as people write them, and random changes. A line with `kept` in it concerns no change."""

import random

from cluster.network.host.topology import holders

MAIN = "# kept: written by the installer\nsource /etc/network/interfaces.d/*\n\nauto lo\niface lo inet loopback\n\n"
IPV4 = (
    ["address 198.51.100.30/27", "gateway 198.51.100.1"],
    ["address   198.51.100.30", "netmask 255.255.255.224", "broadcast 198.51.100.31", "gateway 198.51.100.1"],
    ["address 198.51.100.30/32", "pointopoint 198.51.100.1", "gateway 198.51.100.1"],
    ["address 198.51.100.30", "netmask 255.255.255.224", "gateway 198.51.100.1", "pointopoint 198.51.100.1"],
    ["address 198.51.100.30/32", "up route add 198.51.100.1 dev NIC", "up route add default gw 198.51.100.1"],
    [
        "address 198.51.100.30/27",
        "gateway 198.51.100.1",
        "up route add -net 198.51.100.0 netmask 255.255.255.224 gw 198.51.100.1 dev NIC",
    ],
)
EXTRAS = (
    ["post-up route add -host 203.0.113.254 dev NIC", "post-up ip route add 10.50.0.0/16 via 203.0.113.254"],
    ["up ip route add 10.9.0.0/16 via 198.51.100.1", "down ip route del 10.9.0.0/16 via 198.51.100.1"],
    ["post-up ip route add 10.8.0.0/16 via 198.51.100.1 dev $IFACE table 7"],
    ["post-up ip route add 10.7.0.0/16 via 100.64.0.1 dev NIC onlink metric 5 || true"],
    ["up ip addr add 192.0.2.9/32 dev NIC", "down ip addr del 192.0.2.9/32 dev NIC"],
    ["# kept: a note", "dns-search  kept.example"],
    ["post-up echo kept >/dev/null"],
    ["post-up echo tuning $IFACE && ip link set $IFACE txqueuelen 2000"],
)
MTUS = (
    "mtu 9000",
    "post-up ifconfig NIC mtu 9000",
    "post-up /sbin/ip link set dev $IFACE mtu 9000",
    "up echo 9000 > /sys/class/net/NIC/mtu",
)
IPV6 = (
    ["address 2001:db8:151::2/128", "gateway fe80::1"],
    ["address 2001:db8:151::2", "netmask 64", "gateway 2001:db8:151::1"],
    [
        "address 2001:db8:151::2/64",
        "post-up /sbin/ip -f inet6 route add 2001:db8:ff::ff dev NIC",
        "post-up /sbin/ip -f inet6 route add default via 2001:db8:ff::ff",
        "pre-down /sbin/ip -f inet6 route del default via 2001:db8:ff::ff",
    ],
)


def files(dice: random.Random, native):
    ipv4, ipv6 = dice.choice(IPV4), dice.choice(IPV6)
    if native:  # ifupdown2 fails on `broadcast`, and gives the first netmask to the first address
        ipv4 = [line for line in ipv4 if not line.startswith("broadcast")]
        ipv6 = IPV6[0] if "/" in ipv4[0] and "/" not in ipv6[0] else ipv6
    indent, is_bridged = dice.choice(["\t", "    ", "  "]), dice.random() < 0.25
    uplink = "vmbr0" if is_bridged else "eno1"

    def some(*choices, chance=0.4):
        return [line for each in dice.sample(choices, len(choices)) if dice.random() < chance for line in each]

    def stanza(head, lines):
        return (f"{head}\n" + "".join(f"{indent}{line}\n" for line in lines) + "\n").replace("NIC", uplink)

    bridge = ["bridge_ports eno1", "bridge_fd 0", "bridge_maxwait 0", "hwaddress 52:54:00:00:00:01"]
    link = bridge if is_bridged else some([dice.choice(MTUS)])
    first = stanza("iface eno1 inet manual", []) * is_bridged
    start = dice.choice(["auto NIC", "auto NIC eno2", "auto NIC" if is_bridged else "allow-hotplug NIC"])
    first += stanza(f"{start}\niface NIC inet static", [*ipv4, *some(*EXTRAS), *link])
    if dice.random() < 0.5:
        first += stanza("iface NIC inet6 static", [*ipv6, "dad-attempts 0"])
    for number in some([1], [2], chance=0.3):
        head = f"auto NIC:{number}\n" * (number == 2) + f"iface NIC:{number} inet static"
        first += stanza(head, [f"address 192.0.2.2{number}/32"])
    hooks = some(["post-up ip route add 203.0.113.128/26 via 198.51.100.1 dev NIC"]) * start.startswith("auto")
    hooks += some(["post-up ip route add 10.60.0.0/16 via 10.1.0.9"])
    head = "# kept: storage\n" + "auto eno2\n" * ("eno2" not in start) + "iface eno2 inet static"
    second = stanza(head, ["address 10.1.0.2/24", *hooks])
    if dice.random() < 0.3:
        return {"interfaces": MAIN + second, "interfaces.d/uplink": first}
    return {"interfaces": MAIN + first + second}


def call(dice: random.Random, layout):
    uplink = next((name for name, each in layout.items() if each.ipv4.gateway), "eno1")
    other = holders(layout).get("10.1.0.2", "eno2")
    own, _, prefix = (*layout[uplink].ipv4.addresses, "198.51.100.30/27")[0].partition("/")
    name = dice.choice([uplink, uplink, other])
    is_nic = layout[name].type == "eth"
    moving = f"create vmbr{int(name[-1]) - 1} type=bridge bridge_ports={name}" if is_nic else f"delete {name}"
    return dice.choice(
        [
            *[f"{moving} take-over=1"] * 6,
            f"update {name} comments=Note{dice.randrange(9)}",
            *([f"update {name} mtu=1500", f"update {name} mtu=4000", f"update {name} delete=mtu"] * is_nic),
            *([f"update {name} bridge_ports={','.join({*layout[name].ports} ^ {'eno3'})}"] * 3 * (not is_nic)),
            f"update {uplink} cidr=198.51.100.29/{prefix}",
            f"update {uplink} cidr={own}/{dice.choice([24, 32])}",
            f"update {uplink} cidr=198.18.0.5/{prefix} gateway=198.18.0.1",
            f"update {uplink} cidr=198.18.0.5/24 extra-cidrs={own}/{prefix}",
            f"update {uplink} gateway=198.51.100.2",
            f"update {uplink} extra-cidrs=192.0.2.22/32,172.16.0.1/24",
            f"update {uplink} delete={dice.choice(['extra-cidrs', 'cidr6', 'gateway6', 'routed-cidrs'])}",
            f"update {uplink} cidr6=2001:db8:151::3/64",
            f"update {uplink} cidr6=2001:db8:7::3/128 gateway6=2001:db8:8::1",
            f"update {other} {dice.choice(['cidr=10.2.0.2/24', 'delete=cidr', 'routed-cidrs=10.3.0.0/24'])}",
            f"create vmbr8 type=bridge autostart=1 bridge_ports=eno3 {dice.choice(['', 'cidr6=fd00::1/64'])}",
            f"create vmbr9 type=bridge autostart=1 cidr={own}/32 routed-cidrs=203.0.113.5,203.0.113.16/28",
        ]
    )
