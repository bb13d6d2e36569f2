"""The tabs Hardware and Options of a machine's page, over a real daemon with a simulated hypervisor."""

from __future__ import annotations

import re
from collections.abc import AsyncIterator
from pathlib import Path
from typing import Any

import pytest

from datacenter import gateway
from datacenter.access import tickets
from tests.datacenter.reader import Reader, text
from tests.node.alone import Alone, alone

FILE = "nodes/alpha/qemu-server/100.conf"
WEB = "name: web\ncores: 2\nmemory: 512\nnet0: virtio=BC:24:11:00:00:01,bridge=vmbr0,firewall=1\nwarp: 9\n"
HARDWARE, OPTIONS = "/machines/100/hardware", "/machines/100/options"


@pytest.fixture
async def node(tmp_path: Path, settings: Any) -> AsyncIterator[Alone]:
    tickets.forget_all()
    async with alone(tmp_path / "alpha", hypervisor="simulated") as started:
        settings.QUIRE_SOCKET = str(started.daemon.options.socket)
        await started.write("storage.cfg", f"dir: vm\n\tpath {tmp_path / 'vz'}\n\tcontent images\n")
        await started.write(FILE, WEB)
        yield started
        await gateway.client().close()


@pytest.fixture
def root(node: Alone) -> Reader:
    return Reader(node, "root@pam")


def config(node: Alone) -> str:
    found = node.daemon.local_store.tree.read(FILE)
    assert found is not None
    return found.decode()


async def run(node: Alone, root: Reader) -> None:
    """Have it running."""
    await root.post("/machines/100/life/start", node="alpha", vmid="100")
    while "/life/stop" not in await root.page("/machines/100"):
        pass


def digest_in(dialog: str) -> str:
    found = re.search(r'name="digest" value="(\w+)"', dialog)
    assert found is not None
    return found[1]


async def test_memory_and_processors_are_changed_in_their_dialogs(node: Alone, root: Reader) -> None:
    dialog = await root.page(f"{HARDWARE}/edit-memory?key=memory")
    assert 'value="512"' in dialog
    answer = await root.post(
        f"{HARDWARE}/edit-memory", key="memory", memory="1024", balloon="", digest=digest_in(dialog)
    )
    assert answer.status_code == 200
    given = {"key": "cores", "cores": "4", "sockets": "2", "cpu": "host", "cpulimit": ""}
    assert (await root.post(f"{HARDWARE}/edit-processors", **given)).status_code == 200
    assert {"memory: 1024", "cores: 4", "sockets: 2", "cpu: host"} <= set(config(node).splitlines())
    page = await root.page(HARDWARE)
    assert "1024 MiB" in page and '<span class="sheet-text">8</span>' in page


async def test_a_change_over_somebodys_unseen_one_is_refused(node: Alone, root: Reader) -> None:
    seen = digest_in(await root.page(f"{OPTIONS}/edit-name?key=name"))
    await node.write(FILE, WEB.replace("web", "shop"))
    answer = await root.post(f"{OPTIONS}/edit-name", key="name", name="mine", digest=seen)
    assert answer.status_code == 422 and "form-error" in text(answer)
    assert "name: shop" in config(node)


async def test_what_a_running_machine_cannot_take_waits_and_can_be_taken_back(node: Alone, root: Reader) -> None:
    await run(node, root)
    assert (await root.post(f"{HARDWARE}/edit-memory", key="memory", memory="2048", balloon="")).status_code == 200
    page = await root.page(HARDWARE)
    assert "512 MiB" in page and re.search(
        r"From the next start:</span>|From the next start:[\s\S]{0,60}2048 MiB", page
    )
    assert (await root.post(f"{HARDWARE}/revert", revert="memory")).status_code == 200
    assert "From the next start:" not in await root.page(HARDWARE)


async def test_a_disk_is_added_made_larger_taken_out_used_again_and_deleted(node: Alone, root: Reader) -> None:
    dialog = await root.page(f"{HARDWARE}/add-disk")
    assert 'value="vm"' in dialog and 'value="scsi0"' in dialog
    given = {"storage": "vm", "size": "1", "key": "scsi0", "format": "qcow2", "digest": digest_in(dialog)}
    assert (await root.post(f"{HARDWARE}/add-disk", **given)).status_code == 200
    assert "scsi0: vm:100/vm-100-disk-0.qcow2" in config(node)
    value = "vm:100/vm-100-disk-0.qcow2,size=1G"
    given = {"key": "scsi0", "value": value, "has-discard": "1", "has-ssd": "1", "its-cache": "writeback"}
    assert (await root.post(f"{HARDWARE}/edit-disk", **given)).status_code == 200
    assert re.search(r"scsi0: \S+,(?=\S*discard=on)(?=\S*ssd=1)(?=\S*cache=writeback)\S*size=1G", config(node))
    assert (await root.post(f"{HARDWARE}/detach", key="scsi0")).status_code == 200
    assert "Unused disk" in await root.page(HARDWARE) and "unused0: vm:100/vm-100-disk-0.qcow2" in config(node)
    dialog = await root.page(f"{HARDWARE}/use?key=unused0")
    value = re.findall(r'name="value" value="([^"]+)"', dialog)[0]
    assert (await root.post(f"{HARDWARE}/use", key="unused0", value=value, place="virtio0")).status_code == 200
    assert "virtio0: vm:100" in config(node) and "unused0" not in config(node)
    assert (await root.post(f"{HARDWARE}/detach", key="virtio0")).status_code == 200
    assert (await root.post(f"{HARDWARE}/delete", key="unused0")).status_code == 200
    assert "vm-100-disk-0" not in config(node)


async def test_a_network_card_keeps_its_address_and_what_its_dialog_does_not_show(node: Alone, root: Reader) -> None:
    await node.write(FILE, WEB.replace("firewall=1", "firewall=1,queues=4"))
    dialog = await root.page(f"{HARDWARE}/edit-card?key=net0")
    assert 'value="BC:24:11:00:00:01"' in dialog
    value = "virtio=BC:24:11:00:00:01,bridge=vmbr0,firewall=1,queues=4"
    given = {"its-model": "e1000", "its-address": "BC:24:11:00:00:01", "its-bridge": "vmbr1", "its-tag": "7"}
    answer = await root.post(f"{HARDWARE}/edit-card", key="net0", value=value, **given, **{"is-link_down": "1"})
    assert answer.status_code == 200
    line = next(line for line in config(node).splitlines() if line.startswith("net0"))
    assert line.startswith("net0: e1000=BC:24:11:00:00:01,")
    assert {"bridge=vmbr1", "tag=7", "link_down=1", "queues=4"} <= set(line.split(",")) and "firewall=1" not in line


async def test_a_part_of_any_kind_is_added_by_its_name(node: Alone, root: Reader) -> None:
    assert (await root.post(f"{HARDWARE}/add-other", key="serial0", text="socket")).status_code == 200
    assert "Serial port (serial0)" in await root.page(HARDWARE) and "serial0: socket" in config(node)
    refused = await root.post(f"{HARDWARE}/add-other", key="name", text="x")
    assert refused.status_code == 422 and 'data-field="key"' in text(refused)


async def test_an_unknown_key_is_named_and_kept(node: Alone, root: Reader) -> None:
    page = await root.page(OPTIONS)
    assert "warp is not a setting of a VM and has no effect." in page
    assert (await root.post(f"{OPTIONS}/edit-onboot", key="onboot", onboot="1")).status_code == 200
    assert "warp: 9" in config(node) and "onboot: 1" in config(node)


async def test_an_option_that_is_emptied_has_its_default_again(node: Alone, root: Reader) -> None:
    await root.post(f"{OPTIONS}/edit-tags", key="tags", tags="shop")
    assert "tags: shop" in config(node)
    await root.post(f"{OPTIONS}/edit-tags", key="tags", tags="")
    assert "tags" not in config(node)


async def test_whoever_may_only_look_is_offered_nothing_that_would_be_refused(node: Alone) -> None:
    await node.write("user.cfg", "user:bob@pve:1:0::::::\nacl:1:/vms/100:bob@pve:PVEAuditor:\n")
    bob = Reader(node, "bob@pve")
    for path in (HARDWARE, OPTIONS):
        page = await bob.page(path)
        assert "This needs" in page and f'hx-get="{path}/' not in page
