"""A node with five guests: what its firewall's files say of a packet, and what the kernel does with it."""

import asyncio

from cluster.firewall.file import parse
from cluster.firewall.filters import Filters, Network
from cluster.firewall.nftables import ruleset
from cluster.firewall.nics import Nic
from cluster.firewall.verdicts import Packet, decide
from cluster.node.firewall.kernel import Nftables
from lab.wires import HOST, Wires

ON = "[OPTIONS]\nenable: 1\n"
OWN, OWN6 = "172.16.1.2", "fd00:1::2"
NODES = tuple(f"172.16.{link}.{number}" for link in (1, 2) for number in (2, 3, 11, 12))
MANAGED_AT = "172.16.9.3"  # a node's address that is on no corosync link
NETWORK = Network("172.16.1.0/24", (*NODES, MANAGED_AT), 8006, "5405:5412", links=NODES)
CONTAINERS = {200: ("10.0.200.1",), 201: ("10.0.200.2",)}
CARDS = {
    guest: tuple(
        Nic(f"net{n}", f"tap{guest}i{n}", HOST, f"02:00:00:00:{guest:x}:0{n}", True, CONTAINERS.get(guest, ()))
        for n in range(cards)
    )
    for guest, cards in {100: 3, 101: 1, 110: 1, 200: 1, 201: 1}.items()
}


def wired() -> Wires:
    ports = {card.device: card.mac for cards in CARDS.values() for card in cards}
    return Wires(ports | {"outside": "02:00:00:00:00:02", "nfvm": "02:00:00:00:00:03"}, (OWN, OWN6))


class World:
    def __init__(self, files: dict[str, str], network: Network = NETWORK) -> None:
        read = {name: parse(files.get(f"{name}.fw", "").encode()) for name in ("cluster", "host", *CARDS)}
        self.filters = Filters(read["cluster"], read["host"], network, {"ssh": 22})
        self.guests = {guest: (read[guest], cards) for guest, cards in CARDS.items()}

    def load(self, wires: Wires) -> None:
        tracks = wires.host.call(asyncio.run, Nftables().track_bridges())
        wires.host.call(asyncio.run, Nftables().load(ruleset(self.filters, self.guests, bridges_track=tracks)))

    def verdict(self, sender: str, receiver: str, packet: Packet, guests_reject: str = "DROP") -> str:
        for end, way in ((sender, "out"), (receiver, "in")):
            said = decide(self.filters.of_node(way), packet, HOST).verdict if end == HOST else "ACCEPT"
            if end.startswith("tap"):
                steps = self.filters.of_guest(*self.guests[int(end[3:6])], way)
                said = decide(steps, packet, f"net{end[-1]}").verdict.replace("REJECT", guests_reject)
            if said != "ACCEPT":
                return said
        return "ACCEPT"
