"""The PCI devices of a running VM, as its firmware has numbered them."""

import asyncio


async def pci_devices(hypervisor, guest_id):
    """By alias, the `slot.function` of each bridge on the way and of the device, and the address in the guest."""
    async with asyncio.timeout(120):
        while True:
            devices = list(_walk((await hypervisor.monitor(guest_id, "query-pci"))[0]["devices"], ()))
            buses = [each["pci_bridge"]["bus"] for _, each in devices if "pci_bridge" in each]
            if all(0 < bus["secondary"] <= bus["subordinate"] < 255 for bus in buses):
                return {
                    each["qdev_id"]: (path, f"{each['bus']:02x}:{path[-1]}")
                    for path, each in devices
                    if each["qdev_id"]
                }
            await asyncio.sleep(0.05)


def _walk(devices, above):
    for each in devices:
        yield (path := (*above, f"{each['slot']:02x}.{each['function']}")), each
        yield from _walk(each.get("pci_bridge", {}).get("devices", ()), path)
