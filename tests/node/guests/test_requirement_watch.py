"""What a node lacks for the HA guests of other nodes."""

import pytest

from cluster.devices.mappings import PATHS
from cluster.guests.config import parse
from cluster.guests.keys import Kind
from cluster.hypervisor.containers.simulated import SimulatedContainers
from cluster.node.guests.status.requirement_watch import RequirementWatch
from cluster.replica.operations import Mkdir, Write
from tests.node.guests.doubles import SIMULATED_VLANS


@pytest.mark.parametrize(
    ("kind", "entry", "reason"),
    [
        ("dir", "node=alpha,path=/usr", ""),
        ("dir", "node=alpha,path=/missing", "/missing does not exist"),
        ("dir", "node=beta,path=/usr", "no entry for alpha"),
        ("usb", "node=alpha,id=1234:5678", ""),
        ("pci", "node=alpha,path=0000:7f:00.0,id=1234:5678", "0000:7f:00.0"),
    ],
)
async def test_a_pending_mapping_must_be_present_unless_it_is_usb(office, kind, entry, reason):
    setting = {"dir": {"virtiofs0": "it"}, "usb": {"usb0": "mapping=it"}, "pci": {"hostpci0": "mapping=it"}}[kind]
    await office.store.propose([Mkdir("mapping"), Write(PATHS[kind], f"it\n\tmap {entry}\n".encode())], "root@pam")
    await office.files.hand_over(100, "beta", lambda config: config.pending.update(setting), "root@pam")
    watch = RequirementWatch(
        office.files,
        SIMULATED_VLANS,
        office.power.devices.resolver,
        office.containers.host,
        office.volumes,
        bool,
        pytest.fail,
    )
    unmet = await watch.unmet()
    assert reason in unmet[100] if reason else unmet == {}


async def test_a_node_without_lxc_takes_no_containers(office):
    await office.files.create(200, parse(b"hostname: web\n", Kind.CONTAINER), "root@pam")
    lxc = SimulatedContainers(float, "LXC is not installed.")
    watch = RequirementWatch(
        office.files, SIMULATED_VLANS, office.power.devices.resolver, lxc, office.volumes, bool, pytest.fail
    )
    assert await watch.unmet() == {200: "LXC is not installed."}
