"""Options that apply to one start of a VM."""

from unittest.mock import AsyncMock, Mock
from xml.etree import ElementTree as ET

import pytest

from cluster.control.guest_requests import StartGuest
from cluster.errors import Forbidden, InvalidInput
from cluster.guests.start_options import StartOptions
from cluster.hypervisor.libvirt import LibvirtHypervisor
from cluster.node.guests import permissions
from tests.node.guests.office import ONLY_ROOT, Office


async def test_machine_and_cpu_apply_without_changing_the_config(office: Office) -> None:
    office.hypervisor.start = start = AsyncMock()
    office.power.start(100, "root@pam", options=StartOptions("pc-i440fx-6.2", "Westmere,enforce,+pcid,aes=off", 600))
    assert await office.tasks.outcome() == "OK"
    domain = ET.fromstring(start.call_args.args[1])
    assert domain.find("os/type").get("machine") == "pc-i440fx-6.2" and domain.findtext("cpu/model") == "Westmere"
    features = {each.get("name"): each.get("policy") for each in domain.iterfind("cpu/feature")}
    assert (features["pcid"], features["aes"]) == ("require", "disable")
    assert start.call_args.kwargs["timeout_s"] == 600
    assert not office.files.settings(100).keys() & {"machine", "cpu"}


async def test_the_chipset_and_the_hardware_of_a_hibernated_vm_are_fixed(office: Office) -> None:
    with pytest.raises(InvalidInput):
        office.power.start(100, "root@pam", options=StartOptions("q35"))
    await office.files.change(100, lambda config: config.main.update(lock="suspended"), "root@pam")
    with pytest.raises(InvalidInput):
        office.power.start(100, "root@pam", options=StartOptions(cpu="host"))


def test_only_root_forces_a_cpu() -> None:
    rights = Mock(demand_root=ONLY_ROOT.demand_root)
    permissions.start(rights, StartGuest(100, user="alice@pve", machine="pc"))
    with pytest.raises(Forbidden):
        permissions.start(rights, StartGuest(100, user="alice@pve", force_cpu="host"))


@pytest.mark.parametrize(("timeout_s", "limit_s"), [(5, 120), (600, 600)])
async def test_a_timeout_only_extends_the_wait_for_libvirt(timeout_s: int, limit_s: int) -> None:
    connection = AsyncMock()
    await LibvirtHypervisor.start(Mock(_libvirt=connection), 100, "", timeout_s=timeout_s)
    assert connection.call.call_args.args[1] == limit_s
