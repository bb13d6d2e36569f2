"""EFI disks and TPM state between their volumes and libvirt's files. The VMs are simulated; OVMF and swtpm are real."""

from __future__ import annotations

import shutil
import subprocess
from pathlib import Path

import pytest

from cluster.errors import InvalidInput
from cluster.guests import tpm_volume
from cluster.guests.config import parse
from cluster.guests.firmware import OVMF, STORE_2M, choose_ovmf
from cluster.hypervisor.state_files import StateFiles
from cluster.node.guests.lifecycle.settings import Wanted
from cluster.node.guests.tasks import Account
from cluster.node.guests.volumes.firmware import FirmwareState
from cluster.node.guests.volumes.state_volumes import read_state, write_state
from cluster.replica.tree import Tree

pytestmark = pytest.mark.skipif(not (Path(OVMF).is_dir() and shutil.which("swtpm_setup")), reason="needs ovmf, swtpm")

USER, UUID = "root@pam", "0b9c1a52-7c1e-4b7e-9a53-0d2c8e5b3f10"
DEBIAN_13 = {"OVMF_CODE_4M.fd", "OVMF_CODE_4M.secboot.fd", "OVMF_VARS_4M.fd", "OVMF_VARS_4M.ms.fd"}


@pytest.fixture
def local(office, tmp_path):
    files = StateFiles(tmp_path / "libvirt")
    office.hypervisor.opens_disks = True
    state = FirmwareState(office.files, office.hypervisor, office.disks, lambda _: False, files)
    vars(office.power.firmware).update(vars(state))  # in place, because several services share it
    return files


@pytest.fixture
def tpm_file(local):
    return local.tpm_path(UUID, "2.0")


async def add_disk(office, key, options, guest_id=100, format="raw", **settings):
    volume = "local:" + await office.volumes.work("local", "allocate", guest=guest_id, size=528 << 10, format=format)
    settings[key] = f"{volume},{options}"
    await office.files.change(guest_id, lambda config: config.main.update(settings), USER)
    return volume


async def add_tpm(office, guest_id=100):
    return await add_disk(office, "tpmstate0", "version=v2.0", guest_id, smbios1=f"uuid={UUID.upper()}")


async def do(office, action, guest_id=100):
    getattr(office.power, action)(guest_id, USER)
    outcome = await office.tasks.outcome()
    await office.power.firmware.save_all()
    return outcome


def new_tpm_state(folder, version):
    command = ["swtpm_setup", "--tpmstate", folder, *(["--tpm2"] if version == "2.0" else [])]
    subprocess.run(command, check=True, capture_output=True, timeout=60)
    return next(folder.glob("*.permall")).read_bytes()


async def tpm_in(office, volume):
    return tpm_volume.unpack(await read_state(office.disks, volume))


@pytest.mark.parametrize("machine", ["pc", "q35"])
@pytest.mark.parametrize(
    ("options", "template"),
    [
        ("efitype=4m,pre-enrolled-keys=1", "OVMF_VARS_4M.ms.fd"),
        ("efitype=4m", "OVMF_VARS_4M.fd"),
        ("size=528K", "OVMF_VARS_4M.fd"),
        ("efitype=2m,pre-enrolled-keys=1", "OVMF_VARS.ms.fd"),
        ("efitype=2m", "OVMF_VARS.fd"),
    ],
)
async def test_a_blank_efi_disk_is_filled_at_start(office, local, machine, options, template):
    if not Path(OVMF, template).exists():
        pytest.skip("this release of ovmf has no 2m build")
    volume = await add_disk(office, "efidisk0", options, bios="ovmf", machine=machine)
    assert await do(office, "start") == "OK"
    assert await read_state(office.disks, volume) == Path(OVMF, template).read_bytes().rstrip(b"\0")


async def test_variables_and_unknown_data_are_never_overwritten(office, local):
    volume = await add_disk(office, "efidisk0", "efitype=4m,pre-enrolled-keys=1", bios="ovmf", machine="q35")
    for content, outcome in ((b"a file system", "not an OVMF"), (Path(OVMF, "OVMF_VARS_4M.fd").read_bytes(), "OK")):
        await write_state(office.disks, volume, content)
        assert outcome in await do(office, "start")
        assert await read_state(office.disks, volume) == content


def test_debian_13_gives_a_blank_2m_disk_the_4m_build_and_refuses_2m_variables():
    values = {"efidisk0": "local:100/vm-100-disk-0.raw,efitype=2m"}
    assert choose_ovmf(values, 0, lambda path: Path(path).name in DEBIAN_13).code.endswith("OVMF_CODE_4M.fd")
    with pytest.raises(InvalidInput, match="efitype=4m"):
        choose_ovmf(values, STORE_2M, lambda path: Path(path).name in DEBIAN_13)


async def test_the_tpm_state_reaches_its_volume_while_the_vm_runs_and_returns_at_start(office, local, tpm_file):
    volume = await add_tpm(office)
    assert await do(office, "start") == "OK"
    local.write(tpm_file, b"running")
    await office.power.firmware.save_all()
    assert await tpm_in(office, volume) == b"running"
    local.write(tpm_file, b"last\0")
    assert await do(office, "stop") == "OK"
    assert not tpm_file.parent.exists()
    assert await do(office, "start") == "OK"
    assert tpm_file.read_bytes() == b"last\0"


async def test_a_stop_saves_the_tpm_state_before_it_detaches_the_volume(office, local, tpm_file):
    volume = await add_tpm(office)
    assert await do(office, "start") == "OK"
    await office.files.change(100, lambda config: config.pending.update(delete="tpmstate0"), USER)
    local.write(tpm_file, b"last")
    assert await do(office, "stop") == "OK"
    assert office.files.here(100).config.main["unused0"] == volume and await tpm_in(office, volume) == b"last"


@pytest.mark.parametrize(("version", "other"), [("2.0", ""), ("2.0", ",version=v1.2"), ("1.2", ",version=v2.0")])
@pytest.mark.parametrize("is_detached", [False, True])
async def test_a_tpm_never_starts_with_a_state_of_the_other_version(
    office, local, tmp_path, version, other, is_detached
):
    async def change(given, *delete):
        await office.settings.change(Account(""), 100, Wanted(given, delete))

    volume = await add_tpm(office)
    await write_state(office.disks, volume, tpm_volume.pack(state := new_tpm_state(tmp_path, version)))
    await change({"tpmstate0": f"{volume},version=v{version}"})
    if is_detached:
        await change({}, "tpmstate0")
    await change({"tpmstate0": f"{volume}{other}"})
    assert f"{volume},version=v{version}" in await do(office, "start")
    assert await office.hypervisor.running() == {} and await tpm_in(office, volume) == state

    await change({"tpmstate0": f"{volume},version=v{version}"})
    assert await do(office, "start") == "OK"
    assert local.tpm_path(UUID, version).read_bytes() == state


async def test_a_pending_tpm_version_cannot_replace_the_state_of_a_running_vm(office, local, tpm_file, tmp_path):
    volume = await add_tpm(office)
    assert await do(office, "start") == "OK"
    await office.settings.change(Account(""), 100, Wanted({"tpmstate0": volume}))
    local.write(tpm_file, state := new_tpm_state(tmp_path, "2.0"))
    assert await do(office, "stop") == "OK"
    assert "TPM 2.0" in await do(office, "start")
    assert await tpm_in(office, volume) == state


async def test_the_tpm_state_of_release_0_2_goes_to_every_vm_that_used_it(office, local, tpm_file):
    await office.files.create(101, parse(b"memory: 64\n"), USER)
    volumes = [await add_tpm(office), await add_tpm(office, 101)]
    local.write(tpm_file, b"disk keys")
    assert await do(office, "start") == "OK"
    assert [await tpm_in(office, each) for each in volumes] == [b"disk keys"] * 2
    assert "same UUID" in await do(office, "start", 101)
    assert tpm_file.read_bytes() == b"disk keys"


async def test_a_node_that_returns_after_a_failover_does_not_overwrite_the_newer_state(office, local, tpm_file):
    volume = await add_tpm(office)
    assert await do(office, "start") == "OK"
    local.write(tpm_file, b"unsaved")
    await office.hypervisor.stop(100)
    await write_state(office.disks, volume, tpm_volume.pack(b"from the other node"))
    assert await do(office, "start") == "OK"
    assert tpm_file.read_bytes() == b"from the other node"
    (kept,) = local.conflicts(100)
    assert kept.read_bytes() == b"unsaved" and any(str(kept) in line for line in office.tasks.lines)


async def test_a_vm_that_arrives_paused_keeps_its_variables(office, local):
    volume = await add_disk(office, "efidisk0", "efitype=4m", format="qcow2", bios="ovmf")
    variables = Path(OVMF, "OVMF_VARS_4M.ms.fd").read_bytes()
    await write_state(office.disks, volume, variables)
    local.write(local.efi_path(100), Path(OVMF, "OVMF_VARS_4M.fd").read_bytes())
    await office.hypervisor.start(100, "<domain><memory>1</memory></domain>", paused=True)
    await office.power.firmware.save_all()
    assert await do(office, "stop") == "OK"
    assert await read_state(office.disks, volume) == variables


def test_the_volume_format_is_the_one_that_swtpm_writes_and_reads(tmp_path):
    """Proxmox VE runs swtpm on the volume itself."""

    def set_up(state, *options):
        command = ["swtpm_setup", "--tpm2", "--tpmstate", state, *options]
        return subprocess.run(command, check=True, capture_output=True, text=True, timeout=60).stdout

    volume = tmp_path / "volume"
    volume.write_bytes(bytes(4 << 20))
    set_up(f"file://{volume}", "--overwrite")
    state = tpm_volume.unpack(volume.read_bytes().rstrip(b"\0"))
    (tmp_path / "tpm2-00.permall").write_bytes(state)
    volume.write_bytes(tpm_volume.pack(state).ljust(4 << 20, b"\0"))
    for place in (f"dir://{tmp_path}", f"file://{volume}"):  # this fails without a valid state
        assert "Successfully" in set_up(place, "--reconfigure", "--pcr-banks", "sha1")


async def test_an_unsaved_state_outlasts_a_daemon_start_with_an_empty_store(office, local, tpm_file):
    volume = await add_tpm(office)
    assert await do(office, "start") == "OK"
    local.write(tpm_file, b"unsaved")
    await office.hypervisor.stop(100)
    loaded, office.store.tree = office.store.tree, Tree()
    await office.power.firmware.save_all()
    office.store.tree = loaded
    await office.power.firmware.save_all()
    assert await tpm_in(office, volume) == b"unsaved"
