"""Who may read a volume: whoever has its storage, and for a guest's own whoever has enough on the guest."""

from __future__ import annotations

from cluster.errors import Forbidden
from cluster.message import Message
from cluster.node.access.rights import Rights
from cluster.storage.names import Place, parse

READABLE = ("iso", "vztmpl", "import")  # by whoever may see the storage


def may_read(rights: Rights, user: str, storage: str, place: Place) -> bool:
    held = rights.held(user, f"/storage/{storage}")
    if "Datastore.Allocate" in held or (
        place.content in READABLE and {"Datastore.Audit", "Datastore.AllocateSpace"} & held.keys()
    ):
        return True
    if place.guest is None:
        return False
    on_storage, on_guest = {
        "backup": ("Datastore.AllocateSpace", "VM.Backup"), "images": ("Datastore.Audit", "VM.Config.Disk"),
    }[place.content]  # fmt: skip
    return on_storage in held and rights.may(user, f"/vms/{place.guest}", on_guest)


def demand_read(rights: Rights, user: str, volume: str) -> None:
    """`volume` is its id. Raises Forbidden, InvalidInput for what is no volume."""
    storage, _, name = volume.partition(":")
    if not may_read(rights, user, storage, parse(name)):
        raise Forbidden(Message("Permission check failed (/storage/{storage}, Datastore.Allocate)", storage=storage))
