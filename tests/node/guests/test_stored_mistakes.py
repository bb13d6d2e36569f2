"""A config with invalid values, as an earlier release accepted them, blocks no work with the guest."""

from __future__ import annotations

from collections.abc import AsyncIterator
from pathlib import Path

import pytest

from cluster.control import guest_requests as ask
from cluster.control.backup_requests import RestoreBackup
from cluster.errors import InvalidInput
from tests.node.backup.office import Office
from tests.node.guests.simulated_node import create, simulated_node

VM = {"bios": "uefi", "net0": "virtio=BC:24:11:00:00:01,vlan=20", "ipconfig0": "dhcp", "startup": "first"}
CONTAINER = {"ostype": "Debian 12", "startup": "first"}
UNREADABLE = "Owner is me\n"


@pytest.fixture
async def office(tmp_path: Path) -> AsyncIterator[Office]:
    async with simulated_node(tmp_path / "alpha") as started:
        yield started


@pytest.mark.parametrize("type_", ["qemu", "lxc"])
async def test_a_guest_with_invalid_values_changes_starts_clones_and_restores(office: Office, type_: str) -> None:
    mistakes, files = VM if type_ == "qemu" else CONTAINER, office.daemon.guests.files
    await create(office, 900, type_)
    await files.change(900, lambda config: config.main.update(mistakes), "root@pam")
    path, tree = files.here(900).path, office.daemon.local_store.tree
    await office.node.write(path, tree.read(path).decode() + UNREADABLE)

    with pytest.raises(InvalidInput):
        await office.ask(ask.ChangeGuest(900, {"startup": "second"}))
    await office.ask(ask.ChangeGuest(900, {"cores": "2", "startup": "first"}))  # Terraform sends unchanged values too
    assert tree.read(path).decode().endswith(UNREADABLE)
    assert "is kept but has no effect" in (await office.ask(ask.GuestConfig(900)))["notes"][0]
    assert 900 in [row["vmid"] for row in await office.ask(ask.Guests())]

    assert (await office.outcome(ask.CloneGuest(900, 901))).startswith(("OK", "WARNINGS")), office.log()
    volume = await office.back_up(900)
    assert (await office.outcome(RestoreBackup(volume, type_, 902))).startswith("WARNINGS"), office.log()
    assert all(f"Invalid {key}" in office.log() for key in mistakes)
    for guest_id in (901, 902):
        assert office.values(guest_id)["startup"] == "first" and "lock" not in office.values(guest_id)

    assert (await office.outcome(ask.StartGuest(900))).startswith("WARNINGS"), office.log()
    assert "is kept but has no effect" in office.log()
    assert all(f"Invalid {key}" in office.log() for key in mistakes)


async def test_new_guests_get_the_mac_prefix_of_the_datacenter(office: Office) -> None:
    await office.node.write("datacenter.cfg", "mac_prefix: 02:AA\n")
    for guest_id, type_, nic in ((900, "qemu", "virtio"), (910, "lxc", "name=eth1")):
        await create(office, guest_id, type_)
        await office.ask(ask.ChangeGuest(guest_id, {"net1": nic}))
        await office.done(ask.CloneGuest(guest_id, guest_id + 1))
        await office.done(RestoreBackup(await office.back_up(guest_id), type_, guest_id + 2, unique=True))
        for each in range(guest_id, guest_id + 3):
            assert all("=02:AA:" in office.values(each)[key] for key in ("net0", "net1")), each


async def test_a_custom_cpu_model_can_be_set_once_it_is_defined(office: Office) -> None:
    with pytest.raises(InvalidInput):
        await create(office, 900, cpu="custom-lab")
    await office.node.write("virtual-guest/cpu-models.conf", "cpu-model: lab\n\ncpu-model: other\n")
    await create(office, 900, cpu="custom-lab")
    await office.ask(ask.ChangeGuest(900, {"cpu": "custom-other"}))
    assert office.values(900)["cpu"] == "custom-other"
