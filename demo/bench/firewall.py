"""The rules of many guests, loaded; and one TCP stream between two of them, beside none: `script/bench firewall`."""

from __future__ import annotations

import asyncio
import socket
import statistics
import time

from cluster.firewall.file import parse
from cluster.firewall.filters import Filters, Network
from cluster.firewall.nftables import NOTHING, ruleset
from cluster.firewall.nics import Nic
from cluster.node.firewall.kernel import Nftables
from demo.bench.ui import Line
from demo.noise import noise
from lab.wires import Namespace

GUESTS, RULES, ROUNDS, STREAM_S, PORT = 500, 20, 7, 1.0, 5000


def run_firewall() -> list[Line]:
    with noise("QUIRE_BENCH=firewall") as during, Namespace() as host, Namespace() as one, Namespace() as other:
        host.ip("link add vmbr0 up type bridge")
        for guest_id, guest in ((100, one), (101, other)):
            card = _card(guest_id)
            host.ip(f"link add {card.device} up master vmbr0 type veth peer eth0 netns {guest.thread}")
            guest.ip(f"link set eth0 address {card.mac} up", f"address add 10.0.0.{guest_id}/24 dev eth0")
        rounds = []
        for _ in range(ROUNDS):
            host.run("nft -f -", NOTHING)
            rounds.append((_rate(one, other), _load(host, GUESTS), _load(host, GUESTS), _rate(one, other)))
        tenfold_s = _load(host, GUESTS * 10)
    bare, first_s, again_s, filtered = map(statistics.median, zip(*rounds, strict=True))
    share, rates = during.foreign_share, f"{filtered:.1f} and {bare:.1f} Gbit/s; medians of {ROUNDS} in turns"
    return [
        Line(
            f"{GUESTS} guests of {RULES} rules: read, compiled, loaded",
            again_s,
            "s",
            1,
            share,
            f"first {first_s:.2f} s",
        ),
        Line("ten times the guests", tenfold_s, "s", round(10 * again_s, 1), share),
        Line("through the bridge, with and without", filtered / bare, "×", 0.95, share, rates, at_least=True),
    ]


def _card(guest_id: int) -> Nic:
    return Nic("net0", f"tap{guest_id}i0", "vmbr0", f"02:{guest_id.to_bytes(5).hex(':')}", True, ())


def _text(guest_id: int) -> bytes:
    """No two rules are alike, but for the last."""
    source = f"10.{guest_id // 256}.{guest_id % 256}.0/24"
    rules = "".join(f"IN ACCEPT -source {source} -p tcp -dport {port}\n" for port in range(1, RULES))
    return f"[OPTIONS]\nenable: 1\n[RULES]\n{rules}IN ACCEPT -p tcp -dport {PORT}\n".encode()


def _load(host: Namespace, count: int) -> float:
    tracks, began_s = host.call(asyncio.run, Nftables().track_bridges()), time.monotonic()
    filters = Filters(parse(b""), parse(b""), Network("10.0.0.0/24", (), 8006, "5405"), {})
    guests = {each: (parse(_text(each)), (_card(each),)) for each in range(100, 100 + count)}
    host.call(asyncio.run, Nftables().load(ruleset(filters, guests, bridges_track=tracks)))
    return time.monotonic() - began_s


def _rate(sender: Namespace, receiver: Namespace) -> float:
    """In Gbit/s."""
    address, piece, sent = ("10.0.0.101", PORT), bytes(1 << 20), 0
    with receiver.call(socket.create_server, address) as server:
        with sender.call(socket.create_connection, address, 10) as line:
            taken, began_s = receiver.submit(_drain, server), time.monotonic()
            while time.monotonic() - began_s < STREAM_S:
                sent += line.send(piece)
        taken.result(10)
    return sent * 8e-9 / (time.monotonic() - began_s)


def _drain(server: socket.socket) -> None:
    room = bytearray(1 << 20)
    with server.accept()[0] as line:
        while line.recv_into(room):
            pass
