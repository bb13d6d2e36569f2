"""Check that a node has the memory and storage space for a guest before it is created or started."""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Iterable
from dataclasses import dataclass

from cluster.errors import InvalidInput
from cluster.guests.drives import DriveWish, Wish
from cluster.message import Message

MIB, GIB = 1 << 20, 1 << 30


@dataclass(frozen=True, slots=True)
class Room:
    """Sizes are in bytes; None if unknown or simulated. Disks are thin, so they are checked against a storage's total
    size and not its free space."""

    memory: Callable[[], int | None]
    storage: Callable[[str], int | None]

    def check_memory(self, mib: int) -> None:
        left = self.memory()
        if left is not None and mib * MIB > left:
            raise InvalidInput(
                Message(
                    "The VM needs {mib} MiB of memory, and this node has {left} MiB left.", mib=mib, left=left // MIB
                ),
                fields={"memory": Message("exceeds the {left} MiB that are free on the node", left=left // MIB)},
            )

    def check_disks(self, wishes: Iterable[DriveWish]) -> None:
        wanted: Counter[str] = Counter()
        for wish in wishes:
            if wish.wish not in (Wish.NEW, Wish.COPY):
                continue
            wanted[wish.storage] += wish.size
            size = self.storage(wish.storage)
            if size is not None and wanted[wish.storage] > size:
                needs, has = (f"{f'{each / GIB:.1f}'.removesuffix('.0')} GiB" for each in (wanted[wish.storage], size))
                raise InvalidInput(
                    Message(
                        "The disks need {needs} on {storage}, whose total size is {total}.",
                        needs=needs,
                        storage=wish.storage,
                        total=has,
                    ),
                    fields={
                        wish.key: Message(
                            "needs {needs} on {storage}, whose total size is {total}",
                            needs=needs,
                            storage=wish.storage,
                            total=has,
                        )
                    },
                )
