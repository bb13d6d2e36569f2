"""Requests about which storages there are."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

from cluster.access.pools import forget_storage
from cluster.control.conversation import Handler
from cluster.control.request import Request
from cluster.control.storage_requests import (
    StorageAdd,
    StorageChange,
    StorageRemove,
    Storages,
    StorageShow,
    StorageStates,
)
from cluster.errors import Changed, wrong_field
from cluster.node.access.directory import Draft
from cluster.node.storage.listing import rows
from cluster.replica.operations import digest_of
from cluster.storage import definition, edits
from cluster.storage.definition import PATH, REPOSITORY, Storage, told

if TYPE_CHECKING:
    from cluster.node.parts import Parts

# Whoever has one of these on a storage may see that it is there.
SEES = ("Datastore.Audit", "Datastore.AllocateSpace")
# What a storage of whatever type may have put beside the file that everybody reads.
SECRETS = (
    "priv/storage/{}.pw", "priv/storage/{}.enc", "priv/storage/{}.master.pem", "priv/ceph/{}.keyring",
    "priv/ceph/{}.secret", "priv/storage/{}.key",
)  # fmt: skip


def handlers(node: Parts) -> dict[type[Request], Handler]:
    directory, rights = node.access.directory, node.access.rights

    def digest() -> str:
        return digest_of(directory.read(PATH) or b"")

    def seen_by(user: str) -> list[Storage]:
        return [
            each for each in node.storages.all() if any(rights.may(user, f"/storage/{each.name}", one) for one in SEES)
        ]

    async def listing(request: Storages) -> Any:
        return [{**told(each), "digest": digest()} for each in seen_by(request.user)]

    async def states(request: StorageStates) -> Any:
        state = node.publisher.state
        nodes = state.nodes if state is not None else ()
        return rows(seen_by(request.user), [each for each in nodes if request.node in ("", each.name)])

    async def show(request: StorageShow) -> Any:
        return {**told(node.storages.one(request.storage)), "digest": digest()}

    async def add(request: StorageAdd) -> Any:
        def edit(draft: Draft) -> None:
            data = draft.tree.read(PATH) or b""
            draft.put(PATH, edits.added(data, request.type, request.storage, _plain(request.settings, is_restic)))
            _keep_secrets(draft, request.storage, request.settings)

        if is_restic := REPOSITORY in request.settings:
            rights.demand_root(request.user)  # it is reached with root's keys
            if not request.settings.get("password"):
                raise wrong_field("password", "is required with restic-repository")

        await directory.change(edit, user=request.user)

    async def change(request: StorageChange) -> Any:
        def edit(draft: Draft) -> None:
            data = _unchanged(draft, request.digest)
            settings = _plain(request.settings, REPOSITORY in node.storages.one(request.storage).properties)
            draft.put(PATH, edits.changed(data, request.storage, settings, request.delete))
            _keep_secrets(draft, request.storage, request.settings)

        await directory.change(edit, user=request.user)
        return {"type": node.storages.one(request.storage).kind}

    async def remove(request: StorageRemove) -> Any:
        def edit(draft: Draft) -> None:
            draft.put(PATH, edits.removed(_unchanged(draft, request.digest), request.storage))
            forget_storage(draft.users, request.storage)
            for secret in SECRETS:
                draft.put(secret.format(request.storage), None)

        await directory.change(edit, user=request.user)

    return {
        Storages: listing, StorageShow: show, StorageStates: states, StorageAdd: add, StorageChange: change,
        StorageRemove: remove,
    }  # fmt: skip


def _plain(settings: dict[str, str], has_secrets: bool) -> dict[str, str]:
    """What stands in the file that everybody reads."""
    return {key: value for key, value in settings.items() if not has_secrets or key not in definition.SECRETS}


def _keep_secrets(draft: Draft, storage: str, settings: dict[str, str]) -> None:
    for key, path in definition.SECRETS.items():
        if settings.get(key):
            draft.put(path.format(storage), f"{settings[key]}\n".encode())


def _unchanged(draft: Draft, digest: str | None) -> bytes:
    data = draft.tree.read(PATH) or b""
    if digest and digest != digest_of(data):
        raise Changed(
            "detected modified configuration - the storages were changed by someone else. Reload them and try again."
        )
    return data
