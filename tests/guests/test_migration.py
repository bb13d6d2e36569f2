"""What hinders a migration is said before it, with a way out; and so is what it takes."""

from dataclasses import replace

import pytest

from cluster.errors import InvalidInput
from cluster.guests.config import parse
from cluster.guests.config_volumes import volumes_of
from cluster.guests.forecast import SWITCH_S, forecast
from cluster.guests.keys import Kind
from cluster.guests.migration import Image, Migrant, Plan, Space
from cluster.guests.migration_planner import plan, storage_map
from cluster.guests.placement import emptying
from cluster.guests.processors import Processor, common_model
from cluster.guests.required_cpu import RequiredCpu, at_next_start
from tests.guests.examples import ALPHA, MIB, NEW, OLD
from tests.translatable import is_translatable

DISK = "local:100/vm-100-disk-0.qcow2"


def migrant(text: str, running: bool = True, guest_id: int = 100) -> Migrant:
    config = parse(text.encode())
    images = {each: Image(each, 200 * MIB, 60 * MIB) for each in volumes_of(config) if each.startswith("local:")}
    cpu = at_next_start(config, {})
    if running:
        cpu = replace(cpu or RequiredCpu("host", {"avx2": True}), running=True, multicore="cores" in config.main)
    return Migrant(guest_id, config, images, running, 512 * MIB, 256 * MIB, cpu=cpu)


def planned(text: str, running: bool = True, **beta: object) -> Plan:
    return plan(migrant(text, running), ALPHA, replace(ALPHA, name="beta", **beta))


@pytest.mark.parametrize(
    ("text", "beta", "told", "only_running"),
    [
        ("cpu: host", {"processor": OLD}, "CPU type to x86-64-v2 ", True),
        ("cpu: x86-64-v3", {"processor": OLD}, "CPU type to x86-64-v2 ", False),
        ("cpu: Haswell", {"processor": OLD}, "CPU type Haswell", False),
        ("cpu: kvm64,flags=+avx2", {"processor": OLD}, "Missing CPU features: avx2.", False),
        ("cores: 2", {"qemu": (10, 0, 13)}, "several cores from an older QEMU. Update that node", True),
        ("", {"kvm": False}, "KVM is not available", True),
        ("", {"memory_free": 100 * MIB}, "needs 512 MiB of memory, and beta has 100 MiB", True),
        ("net0: virtio,bridge=vmbr1", {}, "beta has no bridge vmbr1", False),
        ("net0: virtio,bridge=vmbr0,tag=20", {"bridges": None}, "cannot apply VLAN tags", False),
        ("usb0: host=1-2", {}, "usb0 is a local device", False),
        ("lock: suspended", {}, "Resume it first", False),
        ("scsi0: /dev/sdb", {}, "/dev/sdb is a local device", False),
        ("scsi0: gone:100/a.raw", {}, "cannot be read on alpha", False),
        ("scsi0: nas:100/a.raw", {"storages": {}}, "'nas' is not available", False),
        ("scsi0: local:100/a.raw", {}, "take 200 MiB, and local has 100 MiB left", True),
        ("scsi0: local:101/a.qcow2", {}, "another guest ID (101). Move the disk", False),
        ("unused0: local:101/a.qcow2", {}, "another guest ID (101). Remove the unused disk", False),
        ("[before]\nscsi0: local:101/a.qcow2", {}, "another guest ID (101). Delete the snapshots", False),
        ("scsi0: local:900/base-900-disk-0.qcow2/100/a.qcow2", {}, "linked to a template", False),
        (f"scsi0: {DISK}", {"storages": {"local": Space(content=frozenset())}}, "does not allow VM disks", False),
        (f"scsi0: {DISK}\n[before]\nscsi0: {DISK}", {}, "delete the snapshots", True),
        (f"[before]\nscsi0: {DISK}\nvmstate: nas:100/a.raw", {"volumes": {DISK: 1}}, "would be renamed", False),
        ("ide2: local:iso/a.iso,media=cdrom", {"volumes": {"local:iso/a.iso": 1}}, "a different file", False),
        ("cicustom: user=local:snippets/a.yaml", {}, "does not have local:snippets/a.yaml", False),
    ],
)
def test_each_hindrance_has_a_way_out_and_a_translation(text: str, beta: dict, told: str, only_running: bool) -> None:
    (found,) = planned(text, **beta).hindrances
    assert told in str(found) and is_translatable(found.cause) and is_translatable(found.way_out)
    assert bool(planned(text, running=False, **beta).hindrances) != only_running


@pytest.mark.parametrize("text", ["cpu: host", "cpu: Nehalem,flags=+aes;-popcnt"])
def test_release_0_3_0_with_the_same_cpu_and_another_kernel_is_a_target(text: str) -> None:
    there = replace(NEW, lacked=frozenset({"Nehalem"}))
    alpha = replace(ALPHA, processor=replace(there, flags=there.flags | {"xtopology"}))
    assert not plan(migrant(text), alpha, replace(ALPHA, name="beta", processor=there)).hindrances


def test_a_disc_that_the_target_lacks_is_copied_and_stays_here() -> None:
    found = planned("ide2: local:iso/a.iso,media=cdrom\nserial0: socket", storages={"local": Space()})
    assert (found.hindrances, found.transfers, found.discs) == ((), (), {"local:iso/a.iso": 200 * MIB})


def test_the_common_model_is_the_best_that_all_have() -> None:
    assert [common_model(each) for each in ([NEW], [NEW, OLD], [NEW, Processor()])] == [
        "x86-64-v3",
        "x86-64-v2",
        "kvm64",
    ]


def test_storages_are_mapped_as_people_type_it() -> None:
    assert storage_map("1") == {} and storage_map(" local:fast, slow ") == {"local": "fast", "": "slow"}
    with pytest.raises(InvalidInput):
        storage_map("local:")


def test_emptying_counts_what_it_has_placed_already() -> None:
    plans = emptying([migrant("", guest_id=each) for each in (100, 101)], ALPHA, [replace(ALPHA, name="beta")])
    assert not plans[100].hindrances and "288 MiB left" in plans[101].hindrances[0].cause


def test_the_faster_memory_changes_the_more_is_sent() -> None:
    idle, busy, frantic = (forecast(0, 1000 * MIB, rate * MIB, 100 * MIB) for rate in (0, 30, 300))
    assert (idle.size, idle.pause_s) == (1000 * MIB, SWITCH_S)
    assert busy.size == pytest.approx(1000 * MIB / 0.7, rel=0.01) and not busy.slowed
    assert frantic.slowed and frantic.pause_s > busy.pause_s and frantic.duration_s > busy.duration_s


@pytest.mark.parametrize("running", [True, False])
def test_a_vm_with_a_tpm_migrates_only_to_a_node_that_uses_the_state_volume(running: bool) -> None:
    assert not planned("tpmstate0: nas:100/a.raw", running, loads_tpm=True).hindrances
    assert "TPM" in planned("tpmstate0: nas:100/a.raw", running).hindrances[0].cause


@pytest.mark.parametrize(("running", "qemu", "refused"), [(True, 7, True), (True, 10, False), (False, 7, False)])
def test_io_threads_do_not_migrate_live_to_an_old_qemu(running: bool, qemu: int, refused: bool) -> None:
    vm = migrant("virtio0: nas:100/a.raw,iothread=1", running)
    found = plan(vm, replace(ALPHA, qemu=(10, 0)), replace(ALPHA, name="beta", qemu=(qemu, 2)))
    assert any("IO threads" in each.cause for each in found.hindrances) == refused


@pytest.mark.parametrize("running", [True, False])
@pytest.mark.parametrize(
    ("pending", "cause"),
    [
        ("usb0: host=1-2", "usb0 is a local device"),
        ("hostpci0: mapping=gpu", "Mapping gpu has no entry for beta"),
        ("net0: virtio,bridge=vmbr1", "beta has no bridge vmbr1"),
    ],
)
def test_the_target_must_provide_what_pending_changes_need(pending, cause, running):
    assert planned(f"[PENDING]\n{pending}", running).refusal.count(cause) == 1


def test_a_pending_mapped_device_does_not_block_a_live_migration():
    assert not planned("[PENDING]\nhostpci0: mapping=gpu", mappings={"pci/gpu"}).hindrances


def test_only_a_running_guest_needs_a_bridge_whose_removal_is_pending():
    text = "net0: virtio,bridge=vmbr1\n[PENDING]\ndelete: net0"
    assert "vmbr1" in planned(text).refusal and not planned(text, running=False).hindrances


def test_a_container_that_restarts_on_the_target_needs_its_memory_there():
    container = Migrant(100, parse(b"", Kind.CONTAINER), {}, True, 512 * MIB, 256 * MIB)
    found = plan(container, ALPHA, replace(ALPHA, name="beta", memory_free=100 * MIB)).hindrances
    assert any("needs 512 MiB of memory" in str(each) for each in found)
