"""The files that pin NIC names. tests/hosts/test_nic_names.py boots with them."""

import asyncio
from dataclasses import replace

import pytest

from cluster.netconfig import kernel, nic_names
from cluster.netconfig.trial.files import Content
from cluster.netconfig.trial.journal import Edit, Journal, Record
from cluster.network.host.model import Change
from cluster.node.host import initramfs
from cluster.node.host_network.nic_pins import NicPins
from tests.netconfig.states import link, state
from tests.waiting import until

OLD_PIN = "[Match]\nPermanentMACAddress={}\n\n[Link]\nName={}\nAlternativeNamesPolicy=database onboard slot path\n"


def mac(number):
    return f"52:54:00:00:00:0{number}"


def nic(name, number, **more):
    return link(name, **{"parentbus": "pci", "address": mac(number)} | more)


class Host:
    def __init__(self, folder):
        self.journal, self.included = Journal(folder), set()

    async def update(self, *links, is_needed=False, **more):
        await NicPins(self.journal).update(replace(state(*links), **more), is_needed=is_needed)

    async def include(self, files):
        self.included = set(files)

    def pins(self):
        """The lines that decide, in udev's order."""
        found = (each.read_text().splitlines() for each in sorted(nic_names.FOLDER.glob("*-quire-*")))
        return [" ".join(each.partition("=")[2] for each in lines if "=" in each) for lines in found]


@pytest.fixture
def host(tmp_path, monkeypatch):
    host = Host(tmp_path)
    for name in ("FOLDER", "RULES"):
        monkeypatch.setattr(nic_names, name, tmp_path / name)
        (tmp_path / name).mkdir()
    monkeypatch.setattr(initramfs, "include", host.include)
    return host


async def test_every_nic_is_pinned_with_its_present_names_also_in_the_initramfs(host):
    await host.update(nic("eno1", 1, altnames=["enp1s0"]), nic("enp2s0", 9, permaddr=mac(2), master="vmbr0"))
    assert host.pins() == [f"{mac(1)} eno1 enp1s0", f"{mac(2)} enp2s0"]
    assert host.included == {*nic_names.FOLDER.iterdir(), *nic_names.RULES.iterdir()}
    assert '=="enp1s0", NAME=' in (nic_names.RULES / "81-quire-nic-names.rules").read_text()


async def test_a_host_is_left_alone_until_its_network_is_changed(host):
    await host.update(nic("eno1", 1))
    assert (host.pins(), host.included) == ([], set())
    await host.update(nic("eno1", 1), is_needed=True)
    assert host.pins() == [f"{mac(1)} eno1"]


async def test_a_nic_without_a_lasting_address_of_its_own_is_not_pinned(host):
    others = [nic("vf", 2), nic("wifi", 3), nic("bmc", 4, parentbus="usb"), nic("twin0", 5), nic("twin1", 5)]
    others += [nic("ib0", 6, link_type="infiniband"), link("vmbr0", kind="bridge", address=mac(1))]
    await host.update(nic("eno1", 1), *others, is_needed=True, transient={"vf"}, wireless={"wifi"})
    assert host.pins() == [f"{mac(1)} eno1"]


async def test_the_pins_of_the_previous_release_give_way_to_the_names_in_use(host):
    (nic_names.FOLDER / "98-quire-enp2s0.link").write_text(OLD_PIN.format(mac(2), "enp2s0"))
    await host.update(nic("enp2s0", 1), nic("enp3s0", 2))
    assert host.pins() == [f"{mac(1)} enp2s0", f"{mac(2)} enp3s0"]


async def test_an_old_pin_stays_until_the_boot_check_has_run(host):
    (old := nic_names.FOLDER / "98-quire-eno1.link").write_text(OLD_PIN.format(mac(1), "eno1"))
    async with host.journal.locked():
        edit = Edit("ifupdown", Change({}, {}), {str(old): None}, {str(old): Content(old.read_bytes(), 0o644)})
        host.journal.save(Record(unbooted=edit))
    await host.update(nic("eno1", 1))
    assert old.exists() and host.pins()[0] == f"{mac(1)} eno1"


async def test_a_pin_passes_only_to_a_card_that_has_replaced_its_nic(host):
    await host.update(nic("enp1s0", 1), nic("enp2s0", 2), is_needed=True)
    before = {each: each.stat().st_mtime_ns for each in host.included}
    await host.update(nic("enp2s0", 3), nic("enp3s0", 1), nic("enp4s0", 2))  # the pins have failed
    await host.update(nic("enp1s0", 1))
    assert {each: each.stat().st_mtime_ns for each in host.included} == before
    await host.update(nic("enp1s0", 1), nic("enp2s0", 3), nic("enp5s0", 4, altnames=["enp1s0"]))
    assert host.pins() == [f"{mac(1)} enp1s0", f"{mac(3)} enp2s0", f"{mac(4)} enp5s0"]


async def test_an_applied_change_pins_the_nics_and_a_failure_is_only_logged(host, monkeypatch, caplog):
    async def read():
        return state(nic("eno1", 1))

    async def fail(_files):
        raise OSError("No space left")

    monkeypatch.setattr(kernel, "state", read)
    monkeypatch.setattr(initramfs, "include", fail)
    watching = asyncio.create_task(NicPins(host.journal).watch(applied := asyncio.Event()))
    applied.set()
    await until(lambda: "No space left" in caplog.text)
    assert host.pins() == [f"{mac(1)} eno1"] and watching.cancel()
    await asyncio.wait([watching])
