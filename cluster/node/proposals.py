"""Proposing a change of the store again when another writer was faster."""

from __future__ import annotations

from collections.abc import Callable, Sequence

from cluster.access.names import ROOT
from cluster.conflicts import CONTENDED, TRIES, read_modify_write
from cluster.errors import Changed
from cluster.message import Message
from cluster.node.guests.config.files import Store
from cluster.replica.operations import AnyOperation, digest_of


async def propose(
    store: Store, make: Callable[[], Sequence[AnyOperation]], user: str = ROOT, tries: int = TRIES
) -> None:
    """`make` builds the operations from the current tree, once for each try."""

    async def attempt() -> None:
        if operations := make():
            await store.propose(operations, user)

    await read_modify_write(attempt, Changed(CONTENDED), tries)


def check_digest(data: bytes | None, digest: str | None) -> None:
    """`digest`, if given, is that of the file when the client read it. Raises Changed."""
    if digest and digest != digest_of(data or b""):
        raise Changed(Message("detected modified configuration - file changed by other user? Try again."))
