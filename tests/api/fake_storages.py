"""What the fake node answers about storages and pools: by the real rules, on files that a test hands it."""

from __future__ import annotations

import hashlib
from typing import TYPE_CHECKING, Any

from cluster.access import pools
from cluster.access.user_cfg import UserConfig
from cluster.control import storage_requests as ask
from cluster.errors import NotFound
from cluster.node.storage.listing import rows
from cluster.node.storage.uploads import Uploads
from cluster.node.storage.volume_handlers import OPTIONAL
from cluster.storage import edits
from cluster.storage.definition import PATH, Storage, api_settings, storages
from cluster.storage.simulated import SimulatedVolumes
from cluster.storage.volumes import act

if TYPE_CHECKING:
    from tests.api.fake_node import FakeNode


def answers(node: FakeNode) -> dict[type[Any], Any]:
    def data() -> bytes:
        return node.stored.get(PATH, "").encode()

    def seen(user: str) -> tuple[Storage, ...]:
        return storages(data()) if user == "root@pam" or "Datastore.Audit" in node.held else ()

    def row(storage: Storage) -> dict[str, Any]:
        return {**api_settings(storage), "digest": hashlib.sha1(data()).hexdigest()}

    def write(new: bytes) -> None:
        node.stored[PATH] = new.decode()

    def show(request: ask.StorageShow) -> Any:
        found = next((each for each in storages(data()) if each.name == request.storage), None)
        if found is None:
            raise NotFound(f"storage '{request.storage}' does not exist")
        return row(found)

    def states(request: ask.StorageStates) -> Any:
        nodes = [each for each in node.cluster.nodes if request.node in ("", each.name)]
        return rows(seen(request.user), nodes)

    def change(request: ask.StorageChange) -> Any:
        write(edits.changed(data(), request.storage, request.settings, request.delete))
        return {"type": next(each.kind for each in storages(data()) if each.name == request.storage)}

    def users() -> UserConfig:
        return UserConfig(pools=node.pools)

    def pool_rows(request: ask.Pools) -> Any:
        if request.user != "root@pam" and "Pool.Audit" not in node.held:
            return []
        return [
            {
                "poolid": name,
                "comment": pool.comment,
                "guests": [{"vmid": int(each), **node.guests_at[int(each)]} for each in pool.guests],
                "storages": list(pool.storages),
            }
            for name, pool in sorted(node.pools.items())
        ]

    def change_pool(request: ask.PoolChange) -> None:
        if request.comment is not None:
            pools.pool(users(), request.poolid).comment = request.comment
        if request.delete:
            pools.take_out(users(), request.poolid, request.vms, request.storage)
        else:
            pools.put_in(users(), request.poolid, request.vms, request.storage, move=request.allow_move)

    def volumes(name: str, what: str, /, **given: Any) -> Any:
        storage = next(each for each in storages(data()) if each.name == name)
        found = act(node.volumes.setdefault(name, SimulatedVolumes(storage)), what, given)
        for each in found if what == "list" else [found] if what == "look" else []:
            each["volid"] = f"{name}:{each['name']}"
        if what == "list":
            return [{key: value for key, value in each.items() if value or key not in OPTIONAL} for each in found]
        return found

    def remove_volume(request: ask.VolumeRemove) -> Any:
        volumes(request.storage, "free", name=request.volume)
        return {"upid": None if request.wait_s else node.tasks[0].upid}

    def place_upload(request: ask.UploadPlace) -> str:
        if all(each.name != request.storage for each in storages(data())):
            raise NotFound(f"storage '{request.storage}' does not exist")
        return str(uploads.place())

    def take_upload(request: ask.UploadTake) -> Any:
        """What would be taken lies in `taken` then, under its name."""
        path = uploads.one(request.file)
        taken = node.socket.parent / "taken"
        taken.mkdir(exist_ok=True)
        (taken / request.filename).write_bytes(path.read_bytes()[request.start :][: request.size])
        path.unlink()
        return {"upid": node.tasks[0].upid}

    uploads = Uploads(node.socket.parent / "uploads", None)
    return {
        ask.UploadPlace: place_upload,
        ask.UploadTake: take_upload,
        ask.Download: lambda request: {"upid": node.tasks[0].upid},
        ask.LookAtAddress: lambda request: {"filename": "a.iso", "mimetype": "application/octet-stream", "size": None},
        ask.VolumeList: lambda request: volumes(request.storage, "list", content=request.content, guest=request.vmid),
        ask.VolumeShow: lambda request: volumes(request.storage, "look", name=request.volume),
        ask.VolumeAllocate: lambda request: f"{request.storage}:" + volumes(
            request.storage, "allocate", guest=request.vmid, size=request.size, format=request.format or "qcow2",
            name=request.filename,
        ),
        ask.VolumeChange: lambda request: volumes(
            request.storage, "describe", name=request.volume, notes=request.notes, protected=request.protected
        ),
        ask.VolumeRemove: remove_volume,
        ask.Storages: lambda request: [row(each) for each in seen(request.user)],
        ask.StorageShow: show,
        ask.StorageHistory: lambda request: [{"time": 60}, {"time": 120, "used": 1.0, "total": 4.0}],
        ask.StorageStates: states,
        ask.StorageAdd: lambda request: write(
            edits.added(data(), request.type, request.storage, request.settings)
        ),
        ask.StorageChange: change,
        ask.StorageRemove: lambda request: write(edits.removed(data(), request.storage)),
        ask.AcceptRepository: lambda request: "added" if request.keep is True else "replaced",
        ask.Pools: pool_rows,
        ask.PoolAdd: lambda request: pools.add(users(), request.poolid, request.comment),
        ask.PoolChange: change_pool,
        ask.PoolRemove: lambda request: pools.remove(
            users(), request.poolid, [str(each) for each in node.guests_at], [each.name for each in storages(data())]
        ),
    }  # fmt: skip
