"""Records what each VM has taken from the host. The files outlast the daemon, but not a reboot."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass, field
from pathlib import Path

import msgspec

from cluster import codec
from cluster.guests.passthrough import Assigned


@dataclass(slots=True)
class Claim:
    """`unbound` are other members of the IOMMU groups. `pages` are the huge pages to free, by NUMA node."""

    assigned: Assigned = field(default_factory=Assigned)
    unbound: list[str] = field(default_factory=list)
    pages: dict[str, int] = field(default_factory=dict)
    has_usb_controller: bool = False


class Claims(dict[int, Claim]):
    """By guest ID."""

    def __init__(self, folder: Path) -> None:
        files = folder.glob("*.devices")
        super().__init__({int(each.stem): msgspec.json.decode(each.read_bytes(), type=Claim) for each in files})
        self._folder = folder

    def save(self, guest_id: int) -> None:
        new = self._folder / f"{guest_id}.new"
        new.write_bytes(codec.to_json(self[guest_id]))
        new.replace(new.with_suffix(".devices"))

    def remove(self, guest_id: int) -> None:
        (self._folder / f"{guest_id}.devices").unlink(missing_ok=True)
        del self[guest_id]

    def pci_holders(self, parent_of: Callable[[str], str]) -> dict[str, int]:
        """A guest for each address that is passed through, or is the parent of a mediated device."""
        whole = {one: guest for guest, claim in self.items() for each in claim.assigned.pci.values() for one in each}
        return whole | {parent_of(one): guest for guest, claim in self.items() for one in claim.assigned.mdev.values()}
