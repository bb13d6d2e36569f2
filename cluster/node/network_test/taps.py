"""A temporary port on a bridge, through which probes take the same path as a guest's frames.

The port is a tap device, which the kernel deletes when its file is closed, even if the daemon is killed.
"""

from __future__ import annotations

import asyncio
import contextlib
import fcntl
import os
import struct
from collections.abc import Callable, Sequence

from cluster.deadline import time_limit
from cluster.errors import Unavailable
from cluster.message import Message
from cluster.netconfig import iproute, kernel

FORWARDING_S = 35.0  # with STP, a new port listens and learns for 30 s
_TUNSETIFF, _IFF_TAP_NO_PI = 0x400454CA, 0x1002
_HIGHEST_MAC = "fe:ff:ff:ff:ff:ff"  # a bridge without an address of its own takes the lowest one of its ports
_FRAME_MAX, _READS_AT_ONCE, _QUEUE = 65_600, 256, 20_000


class Tap:
    def __init__(self, on_frame: Callable[[bytes], None]) -> None:
        """Raises OSError."""
        self._on_frame, self._file = on_frame, os.open("/dev/net/tun", os.O_RDWR | os.O_NONBLOCK)
        try:
            reply = fcntl.ioctl(self._file, _TUNSETIFF, struct.pack("16sH22x", b"tapprobe%d", _IFF_TAP_NO_PI))
        except OSError:
            os.close(self._file)
            raise
        self._name, self.untagged = reply[:16].rstrip(b"\0").decode(), 0
        asyncio.get_running_loop().add_reader(self._file, self._read)

    async def attach(self, bridge: kernel.Link, tags: Sequence[int]) -> None:
        """Sets `untagged` to the VLAN that a VLAN-aware bridge passes without a tag. Raises Unavailable."""
        device, settings = f"link set dev {self._name}", kernel.details(bridge)
        with contextlib.suppress(Unavailable):  # the host has no IPv6
            await iproute.batch("ip", [f"{device} addrgenmode none"])
        options = f"address {_HIGHEST_MAC} mtu {bridge['mtu']} txqueuelen {_QUEUE}"
        await iproute.batch("ip", [f"{device} {options}", f"{device} master {bridge['ifname']} up"])
        if settings.get("vlan_filtering"):
            self.untagged = settings.get("vlan_default_pvid", 0)
            tagged = (tag for tag in tags if tag not in (0, self.untagged))
            await iproute.batch("bridge", (f"vlan add dev {self._name} vid {tag}" for tag in tagged))
        try:
            async with time_limit(FORWARDING_S):
                while not await self._is_forwarding():  # noqa: ASYNC110
                    await asyncio.sleep(0.2)
        except TimeoutError:
            raise Unavailable(Message("The spanning tree protocol blocks new ports of the bridge.")) from None

    def send(self, frame: bytes) -> None:
        with contextlib.suppress(OSError):  # the same as a lost frame
            os.write(self._file, frame)

    def close(self) -> None:
        asyncio.get_running_loop().remove_reader(self._file)
        os.close(self._file)

    async def _is_forwarding(self) -> bool:
        (link,) = await iproute.ip("link", "show", "dev", self._name)
        return bool(link["linkinfo"].get("info_slave_data", {}).get("state") == "forwarding")

    def _read(self) -> None:
        try:
            for _ in range(_READS_AT_ONCE):
                self._on_frame(os.read(self._file, _FRAME_MAX))
        except BlockingIOError:
            pass
        except OSError:  # the device was deleted
            asyncio.get_running_loop().remove_reader(self._file)
