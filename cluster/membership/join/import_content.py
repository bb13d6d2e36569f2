"""Imports a node's previous configuration into the cluster that it has joined.

The plan is computed again once the store is synchronized. Anything not imported remains in the join's backup."""

from __future__ import annotations

from collections.abc import Iterator, Mapping

import msgspec

from cluster.errors import Conflict, PeerError
from cluster.membership.host import Host
from cluster.membership.join.import_plan import ImportPlan, plan_import
from cluster.membership.join.in_use import Taken, taken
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
        theirs = await content_in_use(host)
        plan = plan_import(own, host.name, theirs)
        first, *others = _batches(await _merged(host, plan, theirs), plan.files)
        try:
            await host.store_clean(first)
        except Conflict:
            if not tries_left:
                raise
            continue
        for batch in others:  # not retried: a new plan would import the first batch again under other names
            await host.store_clean(batch)
        return plan
    raise AssertionError("unreachable")


def _batches(batch: TreeChange, files: Mapping[str, bytes]) -> Iterator[TreeChange]:
    """Adds the files to `batch` and to further ones. Each write requires that the file does not exist."""
    for path, data in files.items():
        if sum(map(len, batch.written.values())) + len(data) > BATCH_BYTES:
            yield batch
            batch = TreeChange()
        batch = batch.beside(path, "", data)
    yield batch


async def _merged(host: Host, plan: ImportPlan, theirs: Taken) -> TreeChange:
    change = TreeChange(written=plan.secrets)
    for path, sections in plan.sections.items():
        stored = await host.store_read(path)
        before = stored.data.rstrip() + b"\n\n" if stored is not None and stored.data.strip() else b""
        change = change.beside(path, theirs.files.get(path, ""), before + b"\n".join(sections))
    return change
