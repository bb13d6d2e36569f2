"""A storage over all nodes, put together from what each says of it."""

from __future__ import annotations

from typing import Any

from datacenter.storage.usage import Missing, places, usage


def row(node: str, used: int = 0, total: int = 0, **more: Any) -> dict[str, Any]:
    known = {"status": "available", "disk": used, "maxdisk": total} if total else {"status": "unknown"}
    return {"node": node, "storage": "data", **known, **more}


def test_what_every_node_has_for_itself_is_added_up_and_what_is_shared_is_not() -> None:
    rows = [row("alpha", 10, 100), row("beta", 30, 100), row("gamma")]
    own, shared = usage(rows, shared=False), usage(rows, shared=True)
    assert own is not None and (own.used, own.total, own.share) == (40, 200, 0.2)
    assert shared is not None and (shared.used, shared.total) == (30, 100)
    assert usage([row("alpha")], shared=True) is None


def test_nodes_that_miss_it_for_one_reason_are_named_together() -> None:
    gone = [row(f"n{number}", reason="The storage is not responding.", since=9.0 - number) for number in range(8)]
    found = places([row("alpha", 1, 2), *gone, row("beta", reason="The node is offline.")])
    assert (found.there, found.wanted) == (("alpha",), 10)
    assert found.missing == (
        Missing("The storage is not responding.", ("n0", "n1", "n2", "n3", "n4", "n5"), 2, 2.0),
        Missing("The node is offline.", ("beta",)),
    )
