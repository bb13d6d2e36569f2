"""Measures a guest's downtime: a network across the lab's nodes, and pings to the guest `echo.s` every 5 ms."""

from __future__ import annotations

import contextlib
import itertools
import select
import socket
import struct
import threading
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor

from lab.hosts import Lab
from lab.kernel import enter_netns, ip_batch, until

BRIDGE, NETWORK, INTERVAL_S = "vmbr9", "10.79.0", 0.005
GUEST, MAC = f"{NETWORK}.100", "BC:24:11:00:79:01"
NIC = f"rtl8139={MAC},bridge={BRIDGE}"
ECHO_REPLY, ECHO_REQUEST, IP_HEADER_BYTES, ANSWER_S = 0, 8, 20, 60.0


def connect(lab: Lab) -> None:
    """Give every node the bridge, on one learning switch."""
    ip_batch(lab.switch, ["link add guests up type bridge"])
    for node in lab.nodes:
        number = lab.number(node)
        ip_batch(lab.switch, [f"link add n{number}g up master guests type veth peer guests netns {lab.netns(node)}"])
        lines = [
            f"link add {BRIDGE} up address 02:4c:42:79:00:{number:02x} type bridge",
            f"link set guests up master {BRIDGE}",
            f"address add {NETWORK}.{number}/24 dev {BRIDGE}",
            f"neighbour add {GUEST} lladdr {MAC} dev {BRIDGE}",
        ]
        ip_batch(lab.netns(node), lines)


class Replies(list[float]):
    """The times at which they arrived."""

    def await_more(self) -> None:
        wanted = len(self) + 3
        until(lambda: len(self) >= wanted, ANSWER_S, "the guest does not answer pings")

    def longest_gap_s(self, since_s: float) -> float:
        return max(later - earlier for earlier, later in itertools.pairwise(self[:]) if later > since_s)


@contextlib.contextmanager
def pinging(lab: Lab, node: str) -> Iterator[Replies]:
    """From this node. Enters once the guest answers."""
    replies, stop = Replies(), threading.Event()
    with ThreadPoolExecutor(1, initializer=enter_netns, initargs=(lab.netns(node),)) as thread:
        running = thread.submit(_ping, replies, stop)
        try:
            replies.await_more()
            yield replies
        finally:
            stop.set()
            running.result()


def _ping(replies: Replies, stop: threading.Event) -> None:
    request = struct.pack(">BxH60x", ECHO_REQUEST, 0xFFFF - (ECHO_REQUEST << 8))
    with socket.socket(socket.AF_INET, socket.SOCK_RAW, socket.IPPROTO_ICMP) as icmp:
        icmp.connect((GUEST, 0))
        while not stop.is_set():
            icmp.send(request)
            due_s = time.monotonic() + INTERVAL_S
            while (left_s := due_s - time.monotonic()) > 0 and select.select([icmp], [], [], left_s)[0]:
                if icmp.recv(256)[IP_HEADER_BYTES] == ECHO_REPLY:
                    replies.append(time.monotonic())
