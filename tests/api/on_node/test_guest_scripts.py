"""Sequences of guest requests that scripts for Proxmox VE send."""

import asyncio

import pytest

from cluster.node.guests import operations
from tests.api.on_node.conftest import NODE
from tests.waiting import until

ROOT, VM = "root@pam", f"{NODE}/qemu/100"


def volume(site, guest_id, key):
    return site.daemon.guests.files.settings(guest_id)[key].partition(",")[0]


async def status(site):
    return (await site.daemon.guests.hypervisor.running()).get(100)


async def test_power_actions_on_a_stopped_vm(site):
    await site.api("POST", f"{NODE}/qemu", vmid=100, memory=64)
    for action in ("stop", "shutdown"):
        assert await site.failure("POST", f"{VM}/status/{action}") == "OK"
    for action in ("reboot", "reset", "suspend", "resume"):
        response = await site.call(ROOT, "POST", f"{VM}/status/{action}", {})
        assert (response.status_code, response.json()["message"].strip()) == (500, "VM 100 not running")
    assert await status(site) is None


async def test_power_actions_on_a_paused_vm(site):
    await site.api("POST", f"{NODE}/qemu", vmid=100, memory=64, start=1)
    for action in ("resume", "suspend", "suspend", "reset"):
        await site.api("POST", f"{VM}/status/{action}")
    for action in ("shutdown", "reboot"):
        assert "VM is paused - cannot shutdown" in await site.failure("POST", f"{VM}/status/{action}")
    await site.api("POST", f"{VM}/status/shutdown", forceStop=1)
    assert await status(site) is None


class Gate:
    """Holds a method's calls until it is opened."""

    def __init__(self, monkeypatch, owner, name):
        self.reached, self.opened, method = asyncio.Event(), asyncio.Event(), getattr(owner, name)

        async def held(*arguments, **named):
            self.reached.set()
            await self.opened.wait()
            return await method(*arguments, **named)

        monkeypatch.setattr(owner, name, held)

    async def overlap(self, site, first, second):
        """Returns the result of the second request, which has reached the daemon before the first one continues."""
        upid = (await site.call(ROOT, *first)).json()["data"]
        await until(self.reached.is_set)
        result = asyncio.create_task(site.call(ROOT, *second))
        await asyncio.wait([result], timeout=0.2)  # a request that waits gives no sign of it
        self.opened.set()
        assert (await site.daemon.tasks.wait(upid, 100)).status == "OK"
        assert (response := await result).status_code == 200, response.content
        return (await site.daemon.tasks.wait(own, 100)).status if (own := response.json()["data"]) else "OK"


async def test_requests_wait_for_the_creation_of_their_guest(site, monkeypatch):
    requests = [
        ("POST", "/status/start", {}),
        ("PUT", "/config", {"cores": 2}),
        ("POST", "/config", {"cores": 2}),
        ("PUT", "/resize", {"disk": "scsi0", "size": "+1M"}),
        ("POST", "/snapshot", {"snapname": "first"}),
        ("POST", "/template", {}),
        ("POST", "/clone", {"newid": 200}),
        ("POST", "/move_disk", {"disk": "scsi0", "storage": "local", "format": "raw"}),
        ("DELETE", "", {}),
    ]
    for guest_id, (method, path, values) in enumerate(requests, 100):
        gate = Gate(monkeypatch, site.daemon.volumes, "work")
        create = ("POST", f"{NODE}/qemu", {"vmid": guest_id, "memory": 64, "scsi0": "local:0.001,format=qcow2"})
        assert await gate.overlap(site, create, (method, f"{NODE}/qemu/{guest_id}{path}", values)) == "OK", path


@pytest.mark.parametrize(
    ("first", "held", "second", "is_running"),
    [("start", "start", "stop", False), ("start", "start", "shutdown", False), ("stop", "stop", "start", True)],
)
async def test_a_power_action_waits_for_the_one_before_it(site, monkeypatch, first, held, second, is_running):
    await site.api("POST", f"{NODE}/qemu", vmid=100, memory=64, start=int(first == "stop"))
    gate = Gate(monkeypatch, site.daemon.guests.hypervisor, held)
    assert await gate.overlap(site, *(("POST", f"{VM}/status/{each}", {}) for each in (first, second))) == "OK"
    assert bool(await status(site)) == is_running


@pytest.mark.parametrize("is_new", [False, True])
async def test_a_stop_fails_if_the_start_before_it_takes_too_long(site, monkeypatch, is_new):
    monkeypatch.setattr(operations, "BRIEF_S", 0.01)
    request = ("POST", f"{NODE}/qemu", {"vmid": 100, "memory": 64, "scsi0": "local:0.001", "start": int(is_new)})
    if not is_new:
        await site.api(*request[:2], **request[2])
        request = ("POST", f"{VM}/status/start", {})
    gate = Gate(
        monkeypatch, *((site.daemon.volumes, "work") if is_new else (site.daemon.guests.power.launcher, "guard"))
    )
    upid = (await site.call(ROOT, *request)).json()["data"]
    await until(gate.reached.is_set)
    results = {await site.failure("POST", f"{VM}/status/{action}") for action in ("stop", "shutdown")}
    gate.opened.set()
    assert (await site.daemon.tasks.wait(upid, 100)).status == "OK"
    assert results == {"VM is locked (create)" if is_new else "VM 100 is still starting. Try again."}


async def test_a_vm_can_be_stopped_during_its_post_start_hook(site, monkeypatch):
    monkeypatch.setattr(operations, "BRIEF_S", 0.01)
    await site.api("POST", f"{NODE}/qemu", vmid=100, memory=64)
    gate = Gate(monkeypatch, site.daemon.guests.power.hooks, "_notify")
    upid = (await site.call(ROOT, "POST", f"{VM}/status/start", {})).json()["data"]
    await until(gate.reached.is_set)
    results = {await site.failure("POST", f"{VM}/status/{action}") for action in ("stop", "shutdown", "stop")}
    gate.opened.set()
    await site.daemon.tasks.wait(upid, 100)
    assert results == {"OK"} and await status(site) is None


@pytest.mark.parametrize(("kind", "folder", "key"), [("qemu", "qemu-server", "scsi0"), ("lxc", "lxc", "rootfs")])
async def test_stopping_all_guests_reports_one_that_is_still_starting(site, monkeypatch, kind, folder, key):
    disk = await site.api("POST", f"{NODE}/storage/local/content", vmid=100, filename="vm-100-disk-0.raw", size="1M")
    await site.node.write(f"nodes/alpha/{folder}/100.conf", f"{key}: {disk}\nmemory: 64\n")
    guests = site.daemon.guests
    gate = Gate(monkeypatch, (guests.power if kind == "qemu" else guests.containers.power).hooks, "before_start")
    upid = (await site.call(ROOT, "POST", f"{NODE}/{kind}/100/status/start", {})).json()["data"]
    await until(gate.reached.is_set)
    result = await site.failure("POST", f"{NODE}/stopall")
    gate.opened.set()
    await site.daemon.tasks.wait(upid, 100)
    assert result != "OK"


@pytest.mark.parametrize("is_gone", [False, True])
async def test_a_repeated_deletion_spares_a_new_guest_with_the_same_id(site, monkeypatch, is_gone):
    await site.api("POST", f"{NODE}/qemu", vmid=100, scsi0="local:0.001")
    guests = site.daemon.guests
    removal = Gate(monkeypatch, guests.files, "commit")
    cleanup = Gate(monkeypatch, guests.deleted.volumes, "release")
    upid = (await site.call(ROOT, "DELETE", VM, {})).json()["data"]
    if is_gone:
        removal.opened.set()
    await until((cleanup if is_gone else removal).reached.is_set)
    repeated = asyncio.create_task(site.call(ROOT, "DELETE", VM, {}))
    await asyncio.wait([repeated], timeout=0.2)  # a request that waits gives no sign of it
    removal.opened.set()
    await until(cleanup.reached.is_set)
    await site.node.write("nodes/alpha/qemu-server/100.conf", "name: new\n")
    cleanup.opened.set()
    await site.daemon.tasks.wait(upid, 100)
    if own := (await repeated).json()["data"]:
        await site.daemon.tasks.wait(own, 100)
    assert guests.files.settings(100) == {"name": "new"}


async def test_a_container_starts_after_the_operation_that_holds_it(site, monkeypatch):
    disk = await site.api("POST", f"{NODE}/storage/local/content", vmid=100, filename="vm-100-disk-0.raw", size="1M")
    await site.node.write("nodes/alpha/lxc/100.conf", f"rootfs: {disk}\n")
    gate, container = Gate(monkeypatch, site.daemon.volumes, "work"), f"{NODE}/lxc/100"
    snapshot = ("POST", f"{container}/snapshot", {"snapname": "first"})
    assert await gate.overlap(site, snapshot, ("POST", f"{container}/status/start", {})) == "OK"


async def test_every_new_disk_of_a_template_is_a_base_image(site):
    await site.api("POST", f"{NODE}/qemu", vmid=99_000, scsi0="local:0.001")
    imported = f"local:0,import-from={volume(site, 99_000, 'scsi0')}"
    await site.api("POST", f"{NODE}/qemu", vmid=100, template=1, scsi0=imported, ide2="local:cloudinit")
    await site.api("PUT", f"{VM}/config", scsi1="local:0.001")
    await site.api("POST", f"{VM}/config", scsi2=imported, scsi3="local:0.001,format=raw")
    await site.api("POST", f"{VM}/move_disk", disk="scsi3", storage="local", format="qcow2", delete=1)
    await site.api("POST", f"{VM}/clone", newid=101, full=0)
    for key in ("scsi0", "scsi1", "scsi2", "scsi3"):
        assert volume(site, 101, key).startswith(f"{volume(site, 100, key)}/101/"), key
    assert volume(site, 100, "ide2") == "local:100/vm-100-cloudinit.qcow2"
    assert "lock" not in site.daemon.guests.files.settings(100)


async def test_setting_the_template_flag_renames_no_disk_and_a_clone_reports_its_full_copy(site):
    await site.api("POST", f"{NODE}/qemu", vmid=100, scsi0="local:0.001,format=raw")
    await site.api("PUT", f"{VM}/config", template=1)
    assert volume(site, 100, "scsi0") == "local:100/vm-100-disk-0.raw"
    assert await site.failure("POST", f"{VM}/clone", newid=101, full=0) == "WARNINGS: 1"
    assert "qm template 100" in str(site.daemon.tasks.log(site.upid))


async def test_a_missing_container_is_reported_with_its_own_config_file(site):
    for method, path in (
        ("POST", "status/start"),
        ("POST", "status/stop"),
        ("GET", "status/current"),
        ("GET", "config"),
    ):
        assert "'nodes/alpha/lxc/798.conf' does not exist" in await site.failure(method, f"{NODE}/lxc/798/{path}")
        assert "/qemu-server/798.conf" in await site.failure(method, f"{NODE}/qemu/798/{path}")


@pytest.mark.parametrize(("kind", "folder", "key"), [("qemu", "qemu-server", "scsi0"), ("lxc", "lxc", "rootfs")])
async def test_an_invalid_size_is_refused_before_a_task_starts(site, kind, folder, key):
    await site.node.write(f"nodes/alpha/{folder}/100.conf", f"{key}: local:100/vm-100-disk-0.raw\n")
    for size in ("9" * 5000, f"+{'9' * 30}G", "large"):
        response = await site.call(ROOT, "PUT", f"{NODE}/{kind}/100/resize", {"disk": key, "size": size})
        assert response.status_code == 400 and "size" in response.json()["errors"]


async def test_a_forced_deletion_stays_forced_until_the_next_start_deletes_the_disk(site):
    disks = dict.fromkeys(("sata0", "sata1", "sata2"), "local:0.001")
    await site.api("POST", f"{NODE}/qemu", vmid=100, memory=64, start=1, **disks)
    kept = [volume(site, 100, key) for key in ("sata1", "sata2")]
    await site.api("PUT", f"{VM}/config", delete="sata0,sata2", force=1)
    await site.api("PUT", f"{VM}/config", delete="sata1")
    await site.api("PUT", f"{VM}/config", cores=2, revert="sata2")
    rows = await site.api("GET", f"{VM}/pending")
    assert {row["key"]: row["delete"] for row in rows if "delete" in row} == {"sata0": 2, "sata1": 1}
    await site.api("POST", f"{VM}/status/reboot")
    assert [each["volid"] for each in await site.api("GET", f"{NODE}/storage/local/content")] == kept
    assert volume(site, 100, "unused1") == kept[0] and "unused0" not in site.daemon.guests.files.settings(100)
