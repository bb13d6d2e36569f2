"""Imports a node's previous configuration into the cluster that it has joined.

The plan is computed again once the store is synchronized. Anything not imported remains in the join's backup."""

from __future__ import annotations

from collections.abc import Iterator, Mapping

import msgspec

from cluster.errors import Conflict, PeerError
from cluster.membership.host import Host
from cluster.membership.join.import_plan import STORAGE, ImportPlan, Taken, plan_import, taken
from cluster.membership.tree_change import TreeChange

BATCH_BYTES = 512 << 10  # a corosync message carries slightly less than 1 MiB
TRIES = 5


async def own_files(host: Host) -> dict[str, bytes]:
    """All files in the store, or none if it is pristine."""
    if await host.store_is_pristine():
        return {}
    stored = {path: await host.store_read(path) for path in await host.store_paths()}
    return {path: one.data for path, one in stored.items() if one is not None}


async def content_in_use(host: Host) -> Taken:
    """Omits the files in priv/."""
    return taken({path: data for path, data in (await own_files(host)).items() if not path.startswith("priv/")})


def read_taken(data: object) -> Taken:
    """Validates the peer's response. Raises PeerError."""
    try:
        return msgspec.convert(data, Taken)
    except msgspec.ValidationError as error:
        raise PeerError("The peer's list of names and IDs in use is malformed.") from error


async def bring(host: Host, own: Mapping[str, bytes]) -> ImportPlan:
    """Raises NoQuorum, Conflict (after repeated concurrent changes), StoreRefusal, OutcomeUnknown."""
    for tries_left in reversed(range(TRIES)):
        plan = plan_import(own, host.name, await content_in_use(host))
        try:
            for batch in _batches(plan):
                await host.store_clean(batch)
            await _add_storages(host, plan)
            return plan
        except Conflict:
            if not tries_left:
                raise
    raise AssertionError("unreachable")


def _batches(plan: ImportPlan) -> Iterator[TreeChange]:
    """Each write requires that the file does not exist."""
    batch: dict[str, bytes] = {}
    for path, data in plan.files.items():
        if sum(map(len, batch.values())) + len(data) > BATCH_BYTES:
            yield TreeChange(expected=dict.fromkeys(batch, ""), written=batch)
            batch = {}
        batch[path] = data
    if batch:
        yield TreeChange(expected=dict.fromkeys(batch, ""), written=batch)


async def _add_storages(host: Host, plan: ImportPlan) -> None:
    if not plan.storages:
        return
    stored = await host.store_read(STORAGE)
    before = stored.data.rstrip() + b"\n\n" if stored is not None and stored.data.strip() else b""
    expected = {STORAGE: stored.digest if stored is not None else ""}
    await host.store_clean(TreeChange(expected=expected, written={STORAGE: before + b"\n".join(plan.storages)}))
