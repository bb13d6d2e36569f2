"""What requests about the store have in common: who may see and change what, and how a change is proposed.

Private keys, `priv/` and `nodes/*/priv/` are for root@pam; so is changing anything but the options, which have a
privilege of their own (`cluster/node/access/needs.py`).
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import TYPE_CHECKING, Any

from cluster.access import user_cfg
from cluster.control.store_requests import StoreConflictRestore, StoreRestore, StoreWrite
from cluster.errors import Forbidden, InvalidInput
from cluster.replica.machine import CONFIGURATION
from cluster.replica.operations import Remove, Write
from cluster.replica.tree import AnyOperation
from cluster.store import syntax
from cluster.store.mount.attributes import is_private

if TYPE_CHECKING:
    from cluster.node.parts import Parts

ROOT = "root@pam"
DOORS = ("api", "cli", "page")


def sees(user: str, path: str) -> bool:
    path = clean(path)
    return user == ROOT or not (is_private(path) or path.endswith(".key"))


def may_see(user: str, path: str) -> None:
    """Raises Forbidden."""
    if not sees(user, path):
        raise Forbidden(f"{clean(path)} is for {ROOT} only.")


def may_change(user: str) -> None:
    """Raises Forbidden."""
    if user != ROOT:
        raise Forbidden(f"Only {ROOT} may change the configuration.")


def clean(path: str) -> str:
    return "/".join(part for part in path.split("/") if part)


async def checked(node: Parts, path: str, data: bytes) -> dict[str, Any]:
    """The result of StoreCheck."""
    if clean(path) == user_cfg.PATH:
        notes = [{"line": 0, "sentence": str(note)} for note in user_cfg.parse(data).notes]
        return {"grammar": "users and rights", "errors": [], "warnings": notes}
    if clean(path) != CONFIGURATION:
        findings = [{"line": one.line, "sentence": one.sentence} for one in syntax.check(clean(path), data)]
        return {"grammar": syntax.kind_of(clean(path)), "errors": findings, "warnings": []}
    verdict = await node.check.judge(data)
    return {
        "grammar": CONFIGURATION,
        "errors": [{"line": 0, "sentence": sentence} for sentence in verdict.errors],
        "warnings": [{"line": 0, "sentence": sentence} for sentence in verdict.warnings],
    }


async def propose(
    node: Parts, operations: Sequence[AnyOperation], request: StoreWrite | StoreRestore | StoreConflictRestore
) -> list[int]:
    """Make the change; returns its revision. A new corosync.conf is checked, whoever asked, and made known to
    corosync."""
    if request.door not in DOORS:
        raise InvalidInput(f"{request.door} is not a door to the store.")
    revision = await node.local_store.driver.propose(
        await node.check.admit(operations),
        user=request.user,
        door=request.door,
        request_id=request.request_id,
        timeout_s=request.timeout_s,
    )
    written = {clean(one.path) for one in operations if isinstance(one, Write | Remove)}
    if CONFIGURATION in written and node.document() is not None:
        await node.host.activate_configuration()
    return [revision.epoch, revision.index]
