"""What a node has left for another machine; what has no room is refused before it starts, with the figures."""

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
    """In bytes; None where nobody knows, or nothing is really used. Disks grow as they are filled, so a storage has to
    be as large as they may become, and not as empty."""

    memory: Callable[[], int | None] = lambda: None
    storage: Callable[[str], int | None] = lambda name: None

    def check_memory(self, mib: int) -> None:
        """Raises InvalidInput."""
        left = self.memory()
        if left is not None and mib * MIB > left:
            raise InvalidInput(
                Message(
                    "The VM needs {mib} MiB of memory, and this node has {left} MiB left.", mib=mib, left=left // MIB
                ),
                fields={"memory": Message("exceeds the {left} MiB that are free on the node", left=left // MIB)},
            )

    def check_disks(self, wishes: Iterable[DriveWish]) -> None:
        """Raises InvalidInput naming a disk."""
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


ANY_ROOM = Room()
