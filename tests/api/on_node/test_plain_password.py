"""A Windows VM's password is stored in plain text. Only root@pam can read it, and nobody can test a guess."""

import hashlib

import pytest

from tests.api.on_node.conftest import NODE, RealNode

VM, FILE, USER = f"{NODE}/qemu/100", "nodes/alpha/qemu-server/100.conf", "ann@pve"
STALE = "detected modified configuration"


@pytest.fixture(autouse=True)
async def windows(site: RealNode) -> None:
    await site.api(
        "POST",
        f"{NODE}/qemu",
        vmid=100,
        memory=64,
        ostype="win10",
        cipassword="hunter2",
        scsi0="local:0.01,format=qcow2",
    )


async def digest(site: RealNode, vm: str = VM) -> str:
    return (await site.api("GET", f"{vm}/config"))["digest"]


def file_digest(site: RealNode) -> str:
    return hashlib.sha1(site.text(FILE).encode()).hexdigest()


async def test_only_root_reads_the_password_in_a_backup(site: RealNode) -> None:
    await site.api("POST", "/access/users", userid=USER)
    await site.api("PUT", "/access/acl", path="/", roles="Administrator", users=USER)
    path, volume = f"{NODE}/vzdump/extractconfig", await site.back_up()
    saved = await site.api("GET", path, volume=volume)
    assert "cipassword: hunter2\n" in saved
    shown = (await site.call(USER, "GET", path, {"volume": volume})).json()["data"]
    assert shown == saved.replace("hunter2", "**********")


async def test_no_digest_is_computed_from_the_password(site: RealNode) -> None:
    await site.api("POST", f"{VM}/snapshot", snapname="first")
    await site.api("PUT", f"{VM}/config", delete="cipassword")  # the snapshot still has it
    for path in ("config", "pending", "snapshot", "snapshot/first/config"):
        assert file_digest(site) not in str(await site.api("GET", f"{VM}/{path}")), path
    assert STALE in await site.failure("PUT", f"{VM}/config", cores=2, digest=file_digest(site))
    await site.api("DELETE", f"{VM}/snapshot/first")
    assert await digest(site) == file_digest(site)  # as in Proxmox VE and on older nodes


async def test_the_digest_guards_every_change(site: RealNode) -> None:
    other = f"{NODE}/qemu/101"
    await site.api("POST", f"{NODE}/qemu", vmid=101, memory=64, ostype="win10", cipassword="hunter2")
    move = {"disk": "scsi0", "target-vmid": 101, "target-digest": await digest(site, other)}
    for number, (method, path, values) in enumerate((
        ("PUT", "config", {"cores": 2}),
        ("POST", "config", {"scsi1": "local:0.01"}),
        ("PUT", "resize", {"disk": "scsi0", "size": "+1M"}),
        ("PUT", "config", {"delete": "lock", "skiplock": 1}),
        ("POST", "move_disk", move),
    )):  # fmt: skip
        stale = await digest(site)
        await site.api("PUT", f"{VM}/config", cipassword=f"secret{number}")
        assert STALE in await site.failure(method, f"{VM}/{path}", digest=stale, **values), values
        await site.api(method, f"{VM}/{path}", digest=await digest(site), **values)
