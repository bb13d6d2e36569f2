"""Storages as the cluster's files define them, and as its nodes measure them."""

from __future__ import annotations

from dataclasses import replace

import pytest

from cluster.model import StorageState
from tests.api.conftest import Api, body, data
from tests.api.fake_node import ALPHA, BETA, CLUSTER, FakeNode
from tests.cast import ALICE

STORAGES = """dir: local
\tpath /var/lib/vz
\tcontent iso,backup

# a comment
nfs: disks
\texport /disks
\tserver 10.0.0.9
\tnodes beta
\tdisable

pbs: vault
\tserver 10.0.0.8
\tport 8007
\tdatastore main
"""
GIB = 1 << 30
LOCAL = StorageState("local", True, 5.0, 100 * GIB, 25 * GIB, 70 * GIB)


@pytest.fixture(autouse=True)
def defined(node: FakeNode) -> None:
    node.stored = {"storage.cfg": STORAGES}
    measured = (LOCAL, StorageState("nas", False, 5.0, reason="Nothing is mounted at /mnt/pve/nas."))
    node.cluster = replace(CLUSTER, nodes=(replace(ALPHA, storages=measured), BETA))


async def test_storages_are_listed_as_they_are_defined(api: Api) -> None:
    local, disks, vault = data(await api.get("/storage"))
    assert (local["storage"], local["type"], local["path"], local["content"]) == (
        "local", "dir", "/var/lib/vz", "iso,backup",
    )  # fmt: skip
    assert (disks["server"], disks["disable"], disks["shared"], disks["path"]) == ("10.0.0.9", 1, 1, "/mnt/pve/disks")
    assert (vault["port"], vault["datastore"]) == (8007, "main")
    assert data(await api.get("/storage", type="nfs")) == [disks]
    assert data(await api.get("/storage/disks")) == disks
    assert len(disks["digest"]) == 40
    assert (await api.get("/storage/none")).status_code == 500


async def test_a_node_s_storages_have_the_sizes_that_it_measured(api: Api) -> None:
    (local, vault) = data(await api.get("/nodes/alpha/storage"))
    assert local == {
        "storage": "local", "type": "dir", "content": "iso,backup", "active": 1, "enabled": 1, "shared": 0,
        "total": 100 * GIB, "used": 25 * GIB, "avail": 70 * GIB, "used_fraction": 0.25,
    }  # fmt: skip
    assert (vault["active"], vault["total"]) == (0, 0)
    status = data(await api.get("/nodes/alpha/storage/local/status"))
    assert status == {name: value for name, value in local.items() if name not in ("storage", "used_fraction")}
    assert (await api.get("/nodes/alpha/storage/disks/status")).status_code == 400


async def test_a_node_that_is_away_has_nothing_active(api: Api) -> None:
    rows = data(await api.get("/nodes/beta/storage"))
    assert {row["storage"]: (row["active"], row["enabled"]) for row in rows} == {
        "local": (0, 1), "disks": (0, 0), "vault": (0, 1),
    }  # fmt: skip


async def test_a_node_s_storages_are_chosen_by_what_is_asked(api: Api) -> None:
    async def names(node: str = "alpha", **asked: object) -> list[str]:
        return [row["storage"] for row in data(await api.get(f"/nodes/{node}/storage", **asked))]

    assert await names("beta", enabled=1) == ["local", "vault"]
    assert await names(content="backup,images") == ["local"]
    assert await names(storage="local") == ["local"]
    assert await names(target="beta") == ["vault"]
    assert body(await api.get("/nodes/alpha/storage", storage="none"))["errors"] == {"storage": "No such storage."}
    local = data(await api.get("/nodes/alpha/storage", storage="local", format=1))[0]
    assert local["formats"] == {"supported": ["qcow2", "raw", "subvol", "vmdk"], "default": "raw"}


async def test_resources_tell_each_node_s_storages_with_their_sizes(api: Api) -> None:
    rows = {row["id"]: row for row in data(await api.get("/cluster/resources", type="storage"))}
    alphas, betas = rows["storage/alpha/local"], rows["storage/beta/local"]
    assert (alphas["status"], alphas["disk"], alphas["maxdisk"]) == ("available", 25 * GIB, 100 * GIB)
    assert betas["status"] == "unknown" and "disk" not in betas
    assert "storage/alpha/disks" not in rows and rows["storage/beta/disks"]["shared"] == 1


async def test_a_storage_is_added_changed_and_removed(api: Api, node: FakeNode) -> None:
    made = await api.post("/storage", storage="isos", type="dir", path="/srv/isos", content="iso vztmpl", shared=1)
    assert data(made) == {"storage": "isos", "type": "dir"}
    assert "dir: isos\n\tpath /srv/isos\n\tcontent iso,vztmpl\n\tshared 1\n" in node.stored["storage.cfg"]
    assert data(await api.call("PUT", "/storage/isos", disable=1, delete="shared"))["type"] == "dir"
    shown = data(await api.get("/storage/isos"))
    assert shown["disable"] == 1 and "shared" not in shown
    assert data(await api.delete("/storage/isos")) is None
    assert node.stored["storage.cfg"] == STORAGES


async def test_what_cannot_be_a_storage_is_refused_by_name(api: Api) -> None:
    again = await api.post("/storage", storage="disks", type="dir", path="/srv")
    assert (again.status_code, "already defined" in body(again)["message"]) == (500, True)
    wrong = await api.post("/storage", storage="more", type="nfs", server="10.0.0.1")
    assert body(wrong)["errors"] == {"export": "is required"}
    other = await api.post("/storage", storage="more", type="pbs", datastore="a", server="10.0.0.1", password="secret")
    assert body(other)["errors"] == {"type": "must be one of dir, nfs, cifs, cephfs, rbd, zfspool, lvmthin"}
    assert (await api.call("PUT", "/storage/vault", nodes="alpha")).status_code == 500


async def test_who_has_no_rights_on_them_sees_none(node: FakeNode) -> None:
    alice = Api().sign_in(ALICE)
    assert data(await alice.get("/storage")) == data(await alice.get("/pools")) == []
    assert [row["type"] for row in data(await alice.get("/cluster/resources"))] == ["node", "node"]


async def test_a_repository_is_accepted_beside_the_earlier_ones(api: Api) -> None:
    assert data(await api.post("/nodes/localhost/storage/local/repository", keep=1)) == "added"
